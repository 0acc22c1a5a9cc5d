//! `name import`, `show`, `ls` and `rm`.

use std::io::Write;

use data_encoding::BASE64;
use ipfs_kit_content::ipns::MAX_RECORD_LEN_BYTES;
use ipfs_kit_core::ops::{
    KeyPageRequest, NameImport, NameImportRequest, NameLs, NameRequest, NameRm, NameShow,
};

use super::args::NameCommand;
use super::error::{Done, VerbResult};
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

/// Runs the command.
pub async fn run<W: Write>(session: &mut Session<W>, command: NameCommand) -> VerbResult {
    let client = &session.client;
    let info = match command {
        NameCommand::Import { name, file } => {
            let record =
                Source::open(&file)?.read_bounded(MAX_RECORD_LEN_BYTES as u64, "an IPNS record")?;
            client
                .run::<NameImport>(&NameImportRequest { name, record: BASE64.encode(&record) })
                .await?
        }
        NameCommand::Show { name } => client.run::<NameShow>(&NameRequest { name }).await?,
        NameCommand::Rm { name } => client.run::<NameRm>(&NameRequest { name }).await?,
        NameCommand::Ls => {
            let (mut names, mut next) = (Vec::new(), Some(String::new()));
            while let Some(after) = next {
                let page = client.run::<NameLs>(&KeyPageRequest { after }).await?;
                names.extend(page.items);
                next = page.next;
            }
            session.print_all(&names, NAME)?;
            return Ok(Done::Fully);
        }
    };
    session.print(&info, NAME, "/value")?;
    Ok(Done::Fully)
}
