//! `pin add`, `rm`, `ls`, `status`: what the cluster keeps.

use std::collections::BTreeMap;
use std::io::Write;
use std::time::Duration;

use ipfs_kit_client::{Client, Error};
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    CidRequest, NodeRequest, PinAddRequest, PinAdopt, PinInfo, PinKnown, PinKnownRequest, PinLs,
    PinLsRequest, PinPage, PinRecover, PinRm, PinRmRequest, PinStatus, PinStatusKind, PinUpdate,
    PinUpdateRequest, PinWait, PinWaitRequest,
};
use ipfs_kit_core::pin::network::ORIGINS_KEY;
use serde::Deserialize;
use serde_json::Value;

use super::args::{PinAddArgs, PinCommand, PinLsArgs, PinRmArgs, PinUpdateArgs, WaitArgs, WaitFor};
use super::error::{CliError, Done, VerbResult, ended};
use super::output::{Column, Show, display_time, text};
use super::session::{Session, to_value};

mod progress;

/// Pause after a look at a pin that nobody answered.
const ASK_AGAIN: Duration = Duration::from_millis(100);
/// Bytes of metadata that fit a URL, however many of them have to be escaped.
const UPLOAD_METADATA_BYTES_MAX: usize = 8 * 1024;
/// Pins asked for at once while listing.
const PAGE_PINS: usize = 500;

static LIST: &[Column] = &[
    Column::text("CID", "/cid"),
    Column::text("STATUS", "/status"),
    Column::shown("COPIES", "/replicas_live", Show::Custom(copies)),
    Column::shown("SIZE", "/size_bytes", Show::Size),
    Column::text("NAME", "/name"),
    Column::text("CLAIMS", "/claim_count"),
];

static FIELDS: &[Column] = &[
    Column::text("CID", "/cid"),
    Column::text("NAME", "/name"),
    Column::text("STATUS", "/status"),
    Column::shown("COPIES", "/replicas_live", Show::Custom(copies)),
    Column::text("TYPE", "/kind"),
    Column::shown("SIZE", "/size_bytes", Show::Size),
    Column::shown("CREATED", "/created_ms", Show::Custom(created)),
    Column::shown("EXPIRES", "/expires_ms", Show::Time),
    Column::shown("HOLDERS", "/replicas", Show::Custom(holders)),
    Column::shown("CLAIMS", "/claims", Show::Custom(claims)),
];

static REMOVED: &[Column] = &[Column::text("CID", "/cid"), Column::text("INDEX", "/index")];

static ADOPTED: &[Column] = &[Column::text("NODE", "/node"), Column::text("INDEX", "/index")];

/// `2 of 2-3`: live copies, then what was asked for.
fn copies(row: &Value) -> String {
    let (live, min, max) = (&row["replicas_live"], &row["replicas_min"], &row["replicas_max"]);
    if min == max { format!("{live} of {max}") } else { format!("{live} of {min}-{max}") }
}

/// A node without a cluster writes no times down.
fn created(row: &Value) -> String {
    match row["created_ms"].as_u64() {
        Some(0) | None => "-".to_owned(),
        Some(ms) => display_time(ms),
    }
}

/// `a (pinned), b (failed: why)`.
fn holders(row: &Value) -> String {
    let replicas = row["replicas"].as_array().map(Vec::as_slice).unwrap_or_default();
    let each = replicas.iter().map(|replica| {
        let id = format!("n{}", replica["node"]);
        let name = match replica["name"].as_str() {
            Some(name) if !name.is_empty() => text(&replica["name"]),
            _ => id,
        };
        let state = match &replica["state"] {
            Value::Object(state) => state
                .iter()
                .map(|(state, details)| format!("{state}: {}", text(&details["reason"])))
                .collect(),
            state => text(state) + &progress::fetched(&replica["fetch"]),
        };
        match replica["liveness"].as_str() {
            Some("alive") if replica["away"] == Value::Bool(true) => {
                format!("{name} ({state}, away)")
            }
            Some("alive") => format!("{name} ({state})"),
            liveness => format!("{name} ({state}, {})", liveness.unwrap_or("gone")),
        }
    });
    let all = each.collect::<Vec<_>>().join(", ");
    if all.is_empty() { "-".to_owned() } else { all }
}

/// `backup (cluster, 3, for ever), photo (n7, 1, until …)`.
fn claims(row: &Value) -> String {
    let listed = row["claims"].as_array().map(Vec::as_slice).unwrap_or_default();
    let mut each: Vec<String> = listed.iter().map(claim).collect();
    let count = row["claim_count"].as_u64().unwrap_or_default();
    if let Some(more @ 1..) = count.checked_sub(listed.len() as u64).filter(|_| !listed.is_empty())
    {
        each.push(format!("{more} more"));
    }
    if each.is_empty() { "-".to_owned() } else { each.join(", ") }
}

fn claim(claim: &Value) -> String {
    let name = match claim["name"].as_str() {
        None | Some("") => "no name".to_owned(),
        Some(_) => text(&claim["name"]),
    };
    let owner = match (claim["owner"]["node"].as_u64(), claim["owner"]["user"].as_u64()) {
        (Some(node), _) => format!("n{node}"),
        (_, Some(user)) => format!("u{user}"),
        (None, None) => "cluster".to_owned(),
    };
    let (min, max) = (&claim["replicas_min"], &claim["replicas_max"]);
    let copies = if min == max { max.to_string() } else { format!("{min}-{max}") };
    let end = claim["expires_ms"].as_u64().map(|at_ms| format!(", until {}", display_time(at_ms)));
    let (end, place) = (end.unwrap_or_default(), place(&claim["constraint"]));
    format!("{name} ({owner}, {copies}{place}{end})")
}

/// ` in zone eu or n4`, where that matters.
fn place(constraint: &Value) -> String {
    let constraint = Constraint::deserialize(constraint).unwrap_or_default();
    if constraint == *Constraint::ANYWHERE {
        return String::new();
    }
    format!(" in {constraint}")
}

/// Runs `pin …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: PinCommand) -> VerbResult {
    match command {
        PinCommand::Add(args) => add(session, args).await,
        PinCommand::Rm(args) => rm(session, args).await,
        PinCommand::Update(args) => update(session, args).await,
        PinCommand::Recover { cid } => {
            let info = session.client.run::<PinRecover>(&CidRequest { cid }).await?;
            session.print(&info, FIELDS, "/status")?;
            Ok(Done::Fully)
        }
        PinCommand::Adopt { node } => {
            let adopted = session.client.run::<PinAdopt>(&NodeRequest { node }).await?;
            session.print(&adopted, ADOPTED, "/index")?;
            Ok(Done::Fully)
        }
        PinCommand::Explain { cid } => super::rebalance::explain(session, &cid).await,
        PinCommand::Follows => super::follows::list(session).await,
        PinCommand::Unfollow(args) => super::follows::unfollow(session, args).await,
        PinCommand::Ls(args) => ls(session, args).await,
        PinCommand::Status(args) => {
            let (cid, _) = super::names::pin(&session.client, &args.cid).await?;
            let request = CidRequest { cid };
            let said = session.client.run::<PinStatus>(&request).await;
            let known = known_pin(&session.client, &request.cid);
            let (info, undecided) = session.or_last_known(said, known).await?;
            if undecided.is_some() {
                session.print(&info, FIELDS, "/status")?;
                return ended(undecided);
            }
            if args.wait.wait.is_some() {
                return settle(session, info, args.wait).await;
            }
            session.print(&progress::added_to(&session.client, &info).await?, FIELDS, "/status")?;
            Ok(Done::Fully)
        }
    }
}

/// Key-value pairs as they were given; of two values for one key none is the right one.
pub(super) fn metadata(pairs: Vec<(String, String)>) -> Result<BTreeMap<String, String>, CliError> {
    let mut metadata = BTreeMap::new();
    for (key, value) in pairs {
        if metadata.contains_key(&key) {
            return Err(CliError::new(Code::Usage, format!("--meta sets {key:?} twice"))
                .hint("specify each key once"));
        }
        metadata.insert(key, value);
    }
    Ok(metadata)
}

/// The same for an upload, whose options travel in its URL.
pub(super) fn metadata_of_upload(
    pairs: Vec<(String, String)>,
) -> Result<BTreeMap<String, String>, CliError> {
    let metadata = metadata(pairs)?;
    let len_bytes: usize = metadata.iter().map(|(key, value)| key.len() + value.len()).sum();
    if len_bytes > UPLOAD_METADATA_BYTES_MAX {
        let message = format!(
            "the metadata is {len_bytes} bytes; the limit for an upload is {UPLOAD_METADATA_BYTES_MAX}"
        );
        return Err(CliError::new(Code::TooLarge, message)
            .hint("nothing was added; omit the metadata here and set it with ipfs-kit pin add"));
    }
    Ok(metadata)
}

async fn add<W: Write>(session: &mut Session<W>, args: PinAddArgs) -> VerbResult {
    let cid = super::names::root(&session.client, args.cid.clone()).await?;
    let origins = (!args.origin.is_empty()).then(|| (ORIGINS_KEY.into(), args.origin.join(" ")));
    let request = PinAddRequest {
        name: args.name,
        direct: args.direct,
        replicas_min: args.replicas.map(|replicas| replicas.min),
        replicas_max: args.replicas.map(|replicas| replicas.max),
        expires_in_ms: args.expire.map(super::args::millis),
        metadata: metadata(args.metadata.pairs().into_iter().chain(origins).collect())?,
        constraint: super::names::constraint(&session.client, &args.place).await?,
        ..PinAddRequest::of(cid)
    };
    let cid = request.cid.clone();
    let pinned = super::follows::pin(&session.client, args.cid, args.follow, request);
    let info = progress::shown(session, &cid, pinned).await?;
    settle(session, info, args.wait).await
}

async fn update<W: Write>(session: &mut Session<W>, args: PinUpdateArgs) -> VerbResult {
    let PinUpdateArgs { from, to, name, rename, expire, keep } = args;
    let expires_in_ms = expire.map(super::args::millis);
    let request =
        PinUpdateRequest { from, to, name, new_name: rename, expires_in_ms, unpin: !keep };
    let info = session.client.run::<PinUpdate>(&request).await?;
    session.print(&info, FIELDS, "/status")?;
    Ok(Done::Fully)
}

/// Ends a claim on each CID. What is not pinned keeps none of the others, and is the error in the end; at any other
/// failure the rest is left as it is.
async fn rm<W: Write>(session: &mut Session<W>, args: PinRmArgs) -> VerbResult {
    let PinRmArgs { cids, name, all } = args;
    let mut requests = Vec::new();
    for word in &cids {
        let (cid, named) = super::names::pin(&session.client, word).await?;
        requests.push(PinRmRequest {
            cid,
            name: name.clone().or(named.filter(|_| !all)),
            all,
            id: None,
        });
    }
    if let [request] = &requests[..] {
        let (removed, cid) = (session.client.run::<PinRm>(request).await?, &request.cid);
        session.print(&removed, REMOVED, "/cid")?;
        if removed.claims_left > 0 {
            session.say(&format!("{cid} is still pinned by other claims"));
        }
        return Ok(Done::Fully);
    }
    let count = cids.len();
    let what = format!(
        "{count} pins will be removed, and content that nothing else references will be deleted."
    );
    session.confirm_on_terminal(&what, &count.to_string()).await?;
    let mut failed = None;
    let mut rows = session.out.rows(REMOVED);
    for request in &requests {
        match session.client.run::<PinRm>(request).await {
            Ok(removed) => rows.push(&to_value(&removed)?)?,
            Err(error) => {
                if error.code() != Code::NotFound {
                    failed = Some(error);
                    break;
                }
                failed.get_or_insert(error);
            }
        }
    }
    rows.finish()?;
    failed.map_or(Ok(Done::Fully), |error| Err(error.into()))
}

async fn known_pins(client: &Client, page: &PinLsRequest) -> Result<PinPage, Error> {
    client.run::<PinKnown>(&PinKnownRequest { cid: None, page: page.clone() }).await
}

async fn known_pin(client: &Client, cid: &Cid) -> Result<PinInfo, CliError> {
    let request = PinKnownRequest { cid: Some(cid.clone()), ..Default::default() };
    let page = client.run::<PinKnown>(&request).await?;
    page.items.into_iter().next().ok_or_else(|| CliError::new(Code::NotFound, "no such pin"))
}

async fn ls<W: Write>(session: &mut Session<W>, args: PinLsArgs) -> VerbResult {
    let status = args.status.map(Into::into);
    let mut left = args.limit.map_or(usize::MAX, |limit| limit.try_into().unwrap_or(usize::MAX));
    let limit = Some(PAGE_PINS.min(left));
    let mut request = PinLsRequest { after: args.after, limit, name: args.name, status };
    // The first page comes before the first byte, so that a failure leaves no half table.
    let said = session.client.run::<PinLs>(&request).await;
    let known = known_pins(&session.client, &request);
    let (mut page, undecided) = session.or_last_known(said, known).await?;
    let mut rows = session.out.rows(LIST);
    loop {
        for pin in &page.items {
            rows.push(&to_value(pin)?)?;
        }
        left = left.saturating_sub(page.items.len());
        let Some(next) = page.next.filter(|_| left > 0) else { break };
        (request.after, request.limit) = (Some(next), Some(PAGE_PINS.min(left)));
        page = match undecided {
            Some(_) => known_pins(&session.client, &request).await?,
            None => session.client.run::<PinLs>(&request).await?,
        };
    }
    rows.finish()?;
    ended(undecided)
}

/// Prints a pin, after waiting for its copies where that was asked for.
async fn settle<W: Write>(
    session: &mut Session<W>,
    mut info: PinInfo,
    wait: WaitArgs,
) -> VerbResult {
    let mut done = Done::Fully;
    if let Some(target) = wait.wait {
        (info, done) = wait_for(session, info, target).await?;
    }
    session.print(&info, FIELDS, "/status")?;
    if done == Done::Degraded {
        let cid = &info.cid;
        session.say(&format!("pinning {cid} failed on every holder; see the reasons above"));
    }
    Ok(done)
}

async fn wait_for<W: Write>(
    session: &Session<W>,
    mut info: PinInfo,
    target: WaitFor,
) -> Result<(PinInfo, Done), CliError> {
    let mut progress = session.progress(waiting(&info), None);
    let mut shown = info.replicas_live;
    loop {
        if reached(info.status, target) {
            return Ok((info, Done::Fully));
        }
        if info.status == PinStatusKind::Failed {
            return Ok((info, Done::Degraded));
        }
        let (cid, change) = (info.cid.clone(), next_change(session, info));
        info = progress::during(&session.client, &cid, |bytes| progress.set(bytes), change).await?;
        if info.replicas_live != shown {
            shown = info.replicas_live;
            progress.stage(waiting(&info));
        }
    }
}

/// The pin once it has changed, or as it was after a while; an election or a restart of the node is waited out.
async fn next_change<W: Write>(session: &Session<W>, info: PinInfo) -> Result<PinInfo, CliError> {
    match session.client.run::<PinWait>(&PinWaitRequest::after(&info)).await {
        Err(error) if error.is_retryable() && error.code() != Code::NoNode => {
            session.detail(&format!("retrying: {}", error.code()));
            tokio::time::sleep(ASK_AGAIN).await;
            Ok(info)
        }
        result => Ok(result?),
    }
}

fn waiting(info: &PinInfo) -> String {
    let needed = info.replicas_min;
    format!("{} of {needed}-{} replicas", info.replicas_live, info.replicas_max)
}

fn reached(status: PinStatusKind, target: WaitFor) -> bool {
    match target {
        WaitFor::Min => matches!(
            status,
            PinStatusKind::Pinned | PinStatusKind::Partial | PinStatusKind::Surplus
        ),
        WaitFor::Max => status == PinStatusKind::Pinned,
    }
}

#[cfg(test)]
mod tests;
