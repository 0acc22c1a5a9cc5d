//! `name publish`, `resolve`, `import`, `show`, `ls` and `rm`.

use std::io::Write;

use data_encoding::BASE64;
use ipfs_kit_content::ipns::MAX_RECORD_LEN_BYTES;
use ipfs_kit_core::ops::{
    NameImport, NameImportRequest, NameLocalLs, NameLocalRm, NameLs, NamePublish,
    NamePublishRequest, NameRequest, NameResolve, NameResolveRequest, NameRm, NameShow,
};

use super::args::{NameCommand, millis};
use super::error::{Done, VerbResult};
use super::local_rows;
use super::output::{Column, Show};
use super::session::Session;
use super::source::Source;

static NAME: &[Column] = &[
    Column::text("NAME", "/name"),
    Column::text("VALUE", "/value"),
    Column::text("SEQUENCE", "/sequence"),
    Column::shown("TTL", "/ttl_ms", Show::Millis),
    Column::shown("EXPIRES", "/expires_ms", Show::Time),
];

static PUBLISHED: &[Column] = &[
    Column::text("NAME", "/name"),
    Column::text("VALUE", "/value"),
    Column::text("SEQUENCE", "/sequence"),
    Column::shown("TTL", "/ttl_ms", Show::Millis),
    Column::shown("EXPIRES", "/expires_ms", Show::Time),
    Column::text("STORED", "/stored"),
    Column::text("DHT PEERS", "/dht_peers"),
];
static RESOLVED: &[Column] =
    &[Column::text("PATH", "/path"), Column::shown("TTL", "/ttl_ms", Show::Millis)];

/// Runs the command.
pub async fn run<W: Write>(session: &mut Session<W>, command: NameCommand) -> VerbResult {
    let client = &session.client;
    let info = match command {
        NameCommand::Publish { path, key, lifetime, ttl } => {
            let (lifetime_ms, ttl_ms) = (lifetime.map(millis), ttl.map(millis));
            return publish(session, NamePublishRequest { path, key, lifetime_ms, ttl_ms }).await;
        }
        NameCommand::Resolve { name, nocache } => {
            let resolved = client.run::<NameResolve>(&NameResolveRequest { name, nocache }).await?;
            session.print(&resolved, RESOLVED, "/path")?;
            return Ok(Done::Fully);
        }
        NameCommand::Import { name, file } => {
            let record =
                Source::open(&file)?.read_bounded(MAX_RECORD_LEN_BYTES as u64, "an IPNS record")?;
            client
                .run::<NameImport>(&NameImportRequest { name, record: BASE64.encode(&record) })
                .await?
        }
        NameCommand::Show { name } => client.run::<NameShow>(&NameRequest { name }).await?,
        NameCommand::Rm { name, local: true } => {
            client.run::<NameLocalRm>(&NameRequest { name }).await?
        }
        NameCommand::Rm { name, local: false } => {
            client.run::<NameRm>(&NameRequest { name }).await?
        }
        NameCommand::Ls => {
            let names =
                local_rows::read::<NameLocalLs, NameLs, _>(session, |it| (it.items, it.next))
                    .await?;
            return local_rows::print(session, &names, NAME, "ipfs-kit name rm --local");
        }
    };
    session.print(&info, NAME, "/value")?;
    Ok(Done::Fully)
}

async fn publish<W: Write>(session: &mut Session<W>, request: NamePublishRequest) -> VerbResult {
    let published = session.client.run::<NamePublish>(&request).await?;
    session.print(&published, PUBLISHED, "/name")?;
    for warning in &published.warnings {
        session.say(&format!("warning: {warning}"));
    }
    if !published.warnings.is_empty() {
        return Ok(Done::Degraded);
    }
    if published.dht_peers.is_none() {
        session.say("ipfs.network is off, so IPFS peers can't resolve the name");
    }
    Ok(Done::Fully)
}
