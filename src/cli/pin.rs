//! `pin add`, `rm`, `ls`, `status`: what the cluster keeps.

use std::collections::BTreeMap;
use std::io::Write;
use std::time::Duration;

use ipfs_kit_client::{Client, Error};
use ipfs_kit_core::claim::Source;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::{LAYOUT_KEY, WHOLE};
use ipfs_kit_core::ops::{
    CidRequest, LayoutState, NodeRequest, PinAddRequest, PinAdopt, PinArchive, PinArchiveRequest,
    PinClaims, PinClaimsRequest, PinInfo, PinKnown, PinKnownRequest, PinLs, PinLsRequest, PinPage,
    PinRecover, PinRestore, PinRm, PinRmRequest, PinSet, PinSetRequest, PinStatus, PinStatusKind,
    PinUpdate, PinUpdateRequest, PinWait, PinWaitRequest,
};
use ipfs_kit_core::pin::ReplicaState;
use ipfs_kit_core::pin::network::ORIGINS_KEY;
use ipfs_kit_core::remote::marks;
use ipfs_kit_core::replicas::groups::SPREAD_BYTES_MIN;

use super::args::{
    PinAddArgs, PinCommand, PinLsArgs, PinRmArgs, PinSetArgs, PinUpdateArgs, WaitFor,
};
use super::error::{CliError, Done, VerbResult, ended};
use super::output::{Column, Format};
use super::remote::watch::Watch;
use super::session::{Session, to_value};
use columns::{FIELDS, LIST};

pub(crate) mod columns;
mod damage;
mod progress;
pub(crate) mod remotes;

/// Pause after a look at a pin that nobody answered.
const ASK_AGAIN: Duration = Duration::from_millis(100);
/// How long the leader may take to spread a pin that has failed for lack of space.
const SPREAD_WITHIN: Duration = Duration::from_secs(5);
/// Bytes of metadata that fit a URL, however many of them have to be escaped.
const UPLOAD_METADATA_BYTES_MAX: usize = 8 * 1024;
/// Pins asked for at once while listing.
const PAGE_PINS: usize = 500;

static REMOVED: &[Column] = &[Column::text("CID", "/cid"), Column::text("INDEX", "/index")];

static ADOPTED: &[Column] = &[Column::text("NODE", "/node"), Column::text("INDEX", "/index")];

/// Runs `pin …`.
pub async fn run<W: Write>(session: &mut Session<W>, command: PinCommand) -> VerbResult {
    match command {
        PinCommand::Add(args) => add(session, args).await,
        PinCommand::Rm(args) => rm(session, args).await,
        PinCommand::Set(args) => set(session, args).await,
        PinCommand::Update(args) => update(session, args).await,
        PinCommand::Recover { cid } => {
            let info = session.client.run::<PinRecover>(&CidRequest { cid }).await?;
            session.print(&info, FIELDS, "/status")?;
            Ok(Done::Fully)
        }
        PinCommand::Archive { cid, remote, no_wait } => {
            archive(session, &cid, remote, no_wait).await
        }
        PinCommand::Restore { cid, no_wait } => restore(session, &cid, no_wait).await,
        PinCommand::Adopt { node } => {
            let adopted = session.client.run::<PinAdopt>(&NodeRequest { node }).await?;
            session.print(&adopted, ADOPTED, "/index")?;
            Ok(Done::Fully)
        }
        PinCommand::Damage { cid } => damage::list(session, &cid).await,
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
                let is_archiving = marks::is_archived(&info.metadata);
                return settle(session, info, args.wait.wait, is_archiving).await;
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
            .hint("nothing was added; omit the metadata here and set it with ipfs-kit pin set"));
    }
    Ok(metadata)
}

async fn add<W: Write>(session: &mut Session<W>, args: PinAddArgs) -> VerbResult {
    let cid = super::names::root(&session.client, args.cid.clone()).await?;
    let origins = (!args.origin.is_empty()).then(|| (ORIGINS_KEY.into(), args.origin.join(" ")));
    let request = PinAddRequest {
        name: args.name,
        direct: args.direct,
        private: args.privacy.private,
        replicas_min: args.replicas.map(|replicas| replicas.min),
        replicas_max: args.replicas.map(|replicas| replicas.max),
        expires_in_ms: args.expire.map(super::args::millis),
        metadata: metadata(args.metadata.pairs().into_iter().chain(origins).collect())?,
        constraint: super::names::constraint(&session.client, &args.place).await?,
        ..PinAddRequest::of(cid)
    };
    let (cid, has_no_replicas) = (request.cid.clone(), request.replicas_max == Some(0));
    let pinned = super::follows::pin(&session.client, args.cid, args.follow, request);
    let info = progress::shown(session, &cid, pinned).await?;
    report_dropped(session, &cid, &info.dropped);
    if info.private {
        report_public_claims(session, &cid, info.still_public).await;
    }
    let is_archiving = has_no_replicas || marks::is_archived(&info.metadata);
    settle(session, info, args.wait.wait, is_archiving).await
}

/// A public claim of another name keeps the content public. The pin is committed, so a failed look is no error.
async fn report_public_claims<W: Write>(session: &Session<W>, cid: &Cid, is_public: bool) {
    let request = PinClaimsRequest { cid: cid.clone(), prefix: String::new() };
    let mut claims = session.client.run::<PinClaims>(&request).await.unwrap_or_default().items;
    claims.retain(|it| !it.private && it.claim.source() != Source::Replaced);
    for own in &claims {
        session.say(&format!("{cid} is still public, because of your claim {:?}", own.claim.name));
    }
    if is_public && claims.is_empty() {
        session.say(&format!(
            "{cid} is still public, because of a claim that is not yours; an administrator sees it in ipfs-kit pin status"
        ));
    }
}

/// Says what a claim has lost by being pinned again.
pub(super) fn report_dropped<W: Write>(session: &Session<W>, cid: &Cid, dropped: &[String]) {
    if !dropped.is_empty() {
        session.say(&format!(
            "{cid} was pinned already, and its new options dropped {}; ipfs-kit pin set changes only what you name",
            dropped.join(", ")
        ));
    }
}

async fn set<W: Write>(session: &mut Session<W>, args: PinSetArgs) -> VerbResult {
    let (cid, named) = super::names::pin(&session.client, &args.cid).await?;
    let constraint = super::names::constraint(&session.client, &args.place).await?;
    let whole = args.whole.then(|| (LAYOUT_KEY.to_owned(), WHOLE.to_owned()));
    let request = PinSetRequest {
        cid,
        name: args.name.or(named),
        replicas_min: args.replicas.map(|replicas| replicas.min),
        replicas_max: args.replicas.map(|replicas| replicas.max),
        expires_in_ms: args.expire.map(super::args::millis),
        no_expire: args.no_expire,
        metadata: metadata(args.metadata.pairs().into_iter().chain(whole).collect())?,
        unset: args.unset,
        constraint: (args.anywhere || !constraint.is_anywhere()).then_some(constraint),
    };
    let info = session.client.run::<PinSet>(&request).await?;
    let is_archiving = request.replicas_max == Some(0) || marks::is_archived(&info.metadata);
    let asked = request.metadata.get(LAYOUT_KEY).filter(|_| !is_archiving);
    let Some((asked, target)) = asked.zip(args.wait.wait) else {
        return settle(session, info, args.wait.wait, is_archiving).await;
    };
    let (info, done) = wait_for(session, info, target).await?;
    let is_wanted = |code| info.layouts.iter().any(|it| !it.replaced && it.code == code);
    if !asked.parse().map_or(!info.split, is_wanted) {
        let message = format!("another request has changed the layout of {} meanwhile", info.cid);
        return Err(CliError::new(Code::Conflict, message)
            .hint("`ipfs-kit pin status` shows it")
            .into());
    }
    report(session, &info, done)
}

/// Degraded if the pin has its remote copy but is not archived, for example because it has a new claim.
async fn archive<W: Write>(
    session: &mut Session<W>,
    word: &str,
    remote: Option<String>,
    no_wait: bool,
) -> VerbResult {
    let (cid, _) = super::names::pin(&session.client, word).await?;
    let info = session.client.run::<PinArchive>(&PinArchiveRequest { cid, remote }).await?;
    if no_wait {
        return report(session, &info, Done::Fully);
    }
    let info = remotes::until_archived(session, info).await?;
    let has_failed = info.status == PinStatusKind::Failed;
    let done = report(session, &info, if has_failed { Done::Degraded } else { Done::Fully })?;
    if !has_failed && info.replicas_max > 0 {
        session.say(&format!("{} keeps its replicas, because a claim asks for them", info.cid));
        return Ok(Done::Degraded);
    }
    Ok(done)
}

async fn restore<W: Write>(session: &mut Session<W>, word: &str, no_wait: bool) -> VerbResult {
    let (cid, _) = super::names::pin(&session.client, word).await?;
    let info = session.client.run::<PinRestore>(&CidRequest { cid }).await?;
    if no_wait {
        return report(session, &info, Done::Fully);
    }
    let watch = Watch::restoring(&info);
    let (info, done) = watch.during(&session.client, wait_for(session, info, WaitFor::Min)).await?;
    report(session, &info, done)
}

async fn update<W: Write>(session: &mut Session<W>, args: PinUpdateArgs) -> VerbResult {
    let PinUpdateArgs { from, to, name, rename, expire, keep } = args;
    let expires_in_ms = expire.map(super::args::millis);
    let request = PinUpdateRequest {
        from,
        to,
        name,
        new_name: rename,
        expires_in_ms,
        unpin: !keep,
        source: Source::Native,
    };
    let info = session.client.run::<PinUpdate>(&request).await?;
    report_dropped(session, &info.cid, &info.dropped);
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
            name: name.clone().or(named.filter(|_| !all)),
            all,
            ..PinRmRequest::of(cid)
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
    let status = args.status.map(Into::into).or(args.archived.then_some(PinStatusKind::Pinned));
    let mut left = args.limit.map_or(usize::MAX, |limit| limit.try_into().unwrap_or(usize::MAX));
    let shows_system = args.all || args.name.is_some() || session.out.format() != Format::Table;
    let limit = Some(PAGE_PINS.min(left));
    let mut request = PinLsRequest {
        after: args.after,
        limit,
        name: args.name,
        status,
        archived: args.archived.then_some(true),
    };
    // The first page comes before the first byte, so that a failure leaves no half table.
    let said = session.client.run::<PinLs>(&request).await;
    let known = known_pins(&session.client, &request);
    let (mut page, undecided) = session.or_last_known(said, known).await?;
    let (mut rows, mut omitted) = (session.out.rows(LIST), 0);
    loop {
        let is_shown = |pin: &&PinInfo| {
            let is_shown = shows_system || pin.unavailable || !pin.is_system();
            omitted += usize::from(!is_shown);
            is_shown
        };
        for pin in page.items.iter().filter(is_shown).take(left) {
            let mut row = to_value(pin)?;
            if pin.is_system() {
                row["system"] = true.into();
            }
            rows.push(&row)?;
            left -= 1;
        }
        let Some(next) = page.next.filter(|_| left > 0) else { break };
        let limit = PAGE_PINS.min(left.saturating_add(omitted));
        (request.after, request.limit) = (Some(next), Some(limit));
        page = match undecided {
            Some(_) => known_pins(&session.client, &request).await?,
            None => session.client.run::<PinLs>(&request).await?,
        };
    }
    rows.finish()?;
    if omitted > 0 {
        session.say(&format!("pins of tasks that are not shown: {omitted}; --all includes them"));
    }
    ended(undecided)
}

/// Prints a pin, after waiting for its copies where that was asked for.
async fn settle<W: Write>(
    session: &mut Session<W>,
    mut info: PinInfo,
    wait: Option<WaitFor>,
    is_archiving: bool,
) -> VerbResult {
    let mut done = Done::Fully;
    if let Some(target) = wait {
        if is_archiving {
            info = remotes::until_archived(session, info).await?;
        }
        (info, done) = wait_for(session, info, target).await?;
    }
    report(session, &info, done)
}

/// Prints a pin, and says what it still lacks. `done` is degraded if it has failed.
fn report<W: Write>(session: &mut Session<W>, info: &PinInfo, done: Done) -> VerbResult {
    session.print(info, FIELDS, "/status")?;
    if done == Done::Degraded {
        let cid = &info.cid;
        session.say(&match info.replicas_max {
            _ if info.layouts.iter().any(|it| !it.replaced) => {
                format!("the parts of {cid} are incomplete; see LAYOUT above")
            }
            0 => format!("{cid} is archived, and has no intact remote copy"),
            _ => format!("pinning {cid} failed on too many holders; see the reasons above"),
        });
    } else if let Some(note) = remotes::pending_note(info) {
        session.say(&note);
    }
    Ok(done)
}

pub(super) async fn wait_for<W: Write>(
    session: &Session<W>,
    mut info: PinInfo,
    target: WaitFor,
) -> Result<(PinInfo, Done), CliError> {
    let mut progress = session.progress(waiting(&info), None);
    let mut shown = waiting(&info);
    loop {
        if reached(info.status, target) {
            return Ok((info, Done::Fully));
        }
        if info.status == PinStatusKind::Failed {
            match until_spread(session, &info).await {
                Some(spread) => info = spread,
                None => return Ok((info, Done::Degraded)),
            }
            continue;
        }
        let (cid, change) = (info.cid.clone(), next_change(session, info));
        info = progress::during(&session.client, &cid, |bytes| progress.set(bytes), change).await?;
        if waiting(&info) != shown {
            shown = waiting(&info);
            progress.stage(waiting(&info));
        }
    }
}

/// The pin once it has a layout, if its holders have run out of space and the cluster spreads it.
async fn until_spread<W: Write>(session: &Session<W>, failed: &PinInfo) -> Option<PinInfo> {
    let is_full = failed
        .replicas
        .iter()
        .any(|it| it.state.reason_after(ReplicaState::DISCARDED_NEW).is_some());
    let may_spread = is_full
        && failed.layouts.is_empty()
        && failed.size_bytes.is_none_or(|it| it > SPREAD_BYTES_MIN);
    let (mut info, until) =
        (may_spread.then(|| failed.clone())?, tokio::time::Instant::now() + SPREAD_WITHIN);
    while info.layouts.is_empty() {
        info = tokio::time::timeout_at(until, next_change(session, info)).await.ok()?.ok()?;
    }
    Some(info)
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
    if let Some(layout) = info.layouts.iter().find(|it| it.state != LayoutState::Complete) {
        return format!("{} parts so far", layout.parts);
    }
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
