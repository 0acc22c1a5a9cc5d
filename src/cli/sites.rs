//! `publish` and `site …`.

use std::io::Write;
use std::path::Path;
use std::time::Duration;

use ipfs_kit_client::address::{ApiAddress, Endpoint};
use ipfs_kit_client::walk::{Hidden, Walk};
use ipfs_kit_core::claim::Source;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, AddOptions, GatewayLocation, KeyExportRequest, KeyFormat, KeyImportRequest, KeyRequest,
    NameRequest, Nothing, PinAddRequest, SiteInfo, SitePublishRequest, SiteRequest,
    SiteRollbackRequest,
};
use ipfs_kit_core::pin::network::PUBLIC_KEY;

use crate::args::{PublishArgs, SiteCommand, SiteKeyCommand, WaitFor, millis};
use crate::error::{CliError, Done, Halt, VerbResult};
use crate::output::{Column, Show};
use crate::session::{Session, to_value};
use crate::{add, ignored, keys, pin};

/// How long the upload of an interrupted command stays pinned.
const PENDING_FOR: Duration = Duration::from_hours(24);
/// How long a member may take to learn of the new record.
const VISIBLE_WITHIN: Duration = Duration::from_secs(10);

static PUBLISHED: &[Column] = &[
    Column::text("NAME", "/name"),
    Column::text("ROOT", "/root"),
    Column::text("URL", "/url"),
    Column::text("DNSLINK", "/dnslink"),
];

static SITES: &[Column] = &[
    Column::text("NAME", "/name"),
    Column::text("ID", "/id"),
    Column::text("ROOT", "/versions/0/root"),
    Column::shown("PUBLISHED", "/versions/0/published_ms", Show::Time),
    Column::text("KEY", "/has_key"),
];

static VERSIONS: &[Column] =
    &[Column::text("ROOT", "/root"), Column::shown("PUBLISHED", "/published_ms", Show::Time)];

fn unknown(name: &str) -> CliError {
    CliError::new(Code::NotFound, format!("there is no site {name}"))
        .hint("ipfs-kit site ls lists them")
}

async fn find<W: Write>(session: &Session<W>, name: &str) -> Result<Option<SiteInfo>, CliError> {
    let sites = session.client.run::<ops::SiteLs>(&Nothing {}).await?;
    Ok(sites.items.into_iter().find(|it| it.name == name))
}

/// Runs `site …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: SiteCommand) -> VerbResult {
    match command {
        SiteCommand::Ls { name: None } => {
            let sites = session.client.run::<ops::SiteLs>(&Nothing {}).await?;
            session.print_all(&sites.items, SITES)?;
        }
        SiteCommand::Ls { name: Some(name) } => {
            let site = find(session, &name).await?.ok_or_else(|| unknown(&name))?;
            session.print_all(&site.versions, VERSIONS)?;
        }
        SiteCommand::Rm { name } => {
            session
                .confirm("The site's key will be deleted, and all its versions unpinned.", &name)
                .await?;
            let site = session.client.run::<ops::SiteRm>(&SiteRequest { name }).await?;
            session.print(&site, SITES, "/id")?;
        }
        SiteCommand::Key(SiteKeyCommand::Export { name, dest, format }) => {
            return keys::export::<ops::SiteKeyExport, W>(session, name, dest, format).await;
        }
        SiteCommand::Key(SiteKeyCommand::Import { name, file }) => {
            let site = session
                .client
                .run::<ops::SiteKeyImport>(&keys::import_request(name, &file)?)
                .await?;
            session.print(&site, SITES, "/id")?;
        }
    }
    Ok(Done::Fully)
}

/// Runs `publish`.
pub async fn publish<W: Write>(session: &mut Session<W>, args: PublishArgs) -> VerbResult {
    // First, so that a caller who may not publish uploads nothing.
    let (before, name) = (find(session, &args.name).await?, args.name.clone());
    let site = if let Some(dir) = &args.dir {
        let root = upload(session, dir, &args).await.map_err(|halt| match halt {
            Halt::Failed(error) => error.or_hint("the site is unchanged; publish again").into(),
            Halt::PipeClosed => Halt::PipeClosed,
        })?;
        let hint = format!("ipfs-kit site ls {name} shows whether {root} was published");
        publish_root(session, root, &args).await.map_err(|error| error.or_hint(hint))?
    } else {
        let versions = before.ok_or_else(|| unknown(&name))?.versions;
        let previous = versions.get(1).filter(|it| it.published_ms <= versions[0].published_ms);
        let root =
            args.rollback.clone().flatten().or(previous.map(|it| it.root.clone())).ok_or_else(
                || {
                    CliError::new(Code::NotFound, format!("{name} has no earlier version")).hint(
                        format!("ipfs-kit site ls {name} lists the CIDs that --rollback takes"),
                    )
                },
            )?;
        session.client.run::<ops::SiteRollback>(&SiteRollbackRequest { name, root }).await?
    };
    let mut report = to_value(&site)?;
    report["root"] = report["versions"][0]["root"].clone();
    report["url"] = url_of(session, &site).await?.into();
    report["dnslink"] =
        format!("_dnslink.{}. TXT \"dnslink=/ipns/{}\"", args.domain, site.id).into();
    session.print(&report, PUBLISHED, "/url")?;
    Ok(Done::Fully)
}

/// Stores the directory, pins it for a day, and waits for its replicas.
async fn upload<W: Write>(
    session: &mut Session<W>,
    dir: &Path,
    args: &PublishArgs,
) -> Result<Cid, Halt> {
    if !dir.is_dir() {
        let message = format!("{} is not a directory", dir.display());
        return Err(CliError::new(Code::Path, message)
            .hint("name the directory that has the site's index.html")
            .into());
    }
    let hidden = [".*", "!.well-known"].into_iter().filter(|_| !args.hidden).map(String::from);
    let (paths, rules) = ([dir.join(".")], Vec::from_iter(hidden.chain(args.ignore.clone())));
    let (walk, survey) = add::survey(session, move || {
        ignored::leave_out(Walk::new(&paths, Hidden::Take)?, &rules, None)
    })
    .await?;
    if survey.bytes == 0 {
        let message = format!("{} has no content", dir.display());
        return Err(CliError::new(Code::Usage, message)
            .hint("nothing was published; check that the site was built")
            .into());
    }
    if !dir.join("index.html").exists() {
        session.say("there is no index.html, so browsers will show a list of files");
    }
    // With its own pin, `add` would replace the one claim that a standalone node's operator has on a root.
    let options = AddOptions { pin: Some(false), private: Some(false), ..AddOptions::default() };
    let root = add::upload(session, add::Upload::Walk(walk, survey.bytes), &options).await?.root;
    let request = PinAddRequest {
        name: ops::pending_claim_name(&args.name),
        source: Source::Site,
        expires_in_ms: Some(millis(PENDING_FOR)),
        replicas_min: args.replicas.map(|it| it.min),
        replicas_max: args.replicas.map(|it| it.max),
        metadata: [(PUBLIC_KEY.into(), true.to_string())].into(),
        ..PinAddRequest::of(root.clone())
    };
    let pinned = session.client.run::<ops::PinAdd>(&request).await?;
    if !matches!(pin::wait_for(session, pinned, WaitFor::Min).await?.1, Done::Fully) {
        let hint = format!("the site is unchanged; ipfs-kit pin status {root} shows why");
        return Err(CliError::new(Code::TooFewHolders, format!("{root} did not get its replicas"))
            .hint(hint)
            .into());
    }
    Ok(root)
}

/// A key is deleted from the node only when the cluster has published with it.
async fn publish_root<W: Write>(
    session: &Session<W>,
    root: Cid,
    args: &PublishArgs,
) -> Result<SiteInfo, CliError> {
    let (client, name) = (&session.client, args.name.clone());
    if let Some(own) = args.key.clone() {
        let key = client
            .run::<ops::KeyExport>(&KeyExportRequest { name: own, format: KeyFormat::Protobuf })
            .await?
            .key;
        client.run::<ops::SiteKeyImport>(&KeyImportRequest { name: name.clone(), key }).await?;
    }
    let request =
        SitePublishRequest { name, root, keep: args.keep, lifetime_ms: args.lifetime.map(millis) };
    let site = client.run::<ops::SitePublish>(&request).await?;
    // After a failover, the name may be that of another node's key.
    if let Some(name) = args.key.clone()
        && client
            .run::<ops::KeyLs>(&Nothing {})
            .await?
            .items
            .iter()
            .any(|it| it.name == name && it.id == site.id)
    {
        client.run::<ops::KeyRm>(&KeyRequest { name }).await?;
    }
    if site.versions.len() == 1 {
        session.say(&format!(
            "backups omit the site's key; save it with ipfs-kit site key export {}",
            site.name
        ));
    }
    Ok(site)
}

/// Waits until the node serves the new version.
async fn url_of<W: Write>(session: &Session<W>, site: &SiteInfo) -> Result<String, CliError> {
    let (client, request) = (&session.client, NameRequest { name: site.id.clone() });
    let visible = async {
        while !client
            .run::<ops::NameShow>(&request)
            .await
            .is_ok_and(|it| it.sequence >= site.sequence)
        {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    if tokio::time::timeout(VISIBLE_WITHIN, visible).await.is_err() {
        session.say("the site is published, but this node does not serve the new version yet");
    }
    let Some(url) = gateway_url(client).await? else {
        session.say("for an HTTP URL, set gateway.listen or gateway.url on the node");
        return Ok(format!("ipns://{}", site.id));
    };
    Ok(format!("{url}/ipns/{}/", site.id))
}

/// The node's gateway as this machine reaches it, without a trailing slash.
pub(crate) async fn gateway_url(
    client: &ipfs_kit_client::Client,
) -> Result<Option<String>, CliError> {
    let GatewayLocation { url, any_host } = client.run::<ops::SiteGateway>(&Nothing {}).await?;
    let Some(mut url) = url else { return Ok(None) };
    if let (Ok(Endpoint { address: ApiAddress::Tcp(mut gateway), is_tls }), ApiAddress::Tcp(api)) =
        (url.parse(), client.address())
        && any_host
        && !api.is_loopback()
    {
        gateway.host = api.host.clone();
        url = ApiAddress::Tcp(gateway).url(is_tls);
    }
    Ok(Some(url.trim_end_matches('/').to_owned()))
}
