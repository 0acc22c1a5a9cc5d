//! The event stream. A master lists events; any member follows them by listing again and again, so a follower survives
//! the loss of that master.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use ipfs_kit_actors::api::{Failure, Io, Items};
use ipfs_kit_actors::node::Cluster;
use ipfs_kit_core::alert::Alert;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::event::log::Selection;
use ipfs_kit_core::event::{Event, EventId, EventKind, EventPage};
use ipfs_kit_core::limits;
use ipfs_kit_core::ops::{self, EventsFollowRequest, EventsRequest, Handles, Opens, Operation};
use ipfs_kit_core::state::ClusterState;
use ipfs_kit_handlers::authentication::authorise_client;
use ipfs_kit_handlers::{Caller, Context, failure};
use tokio::time::{Instant, sleep, timeout};

use crate::Alerts;
use crate::table::{check_version, lost_quorum};

const LIMIT_DEFAULT: usize = 100;

/// The longest wait for an event, in milliseconds; well within the time that an operation has.
const WAIT_MS_MAX: u64 = 10_000;

/// Between two requests of a follower that has caught up, so that a busy cluster sends it batches.
const BATCH_PAUSE: Duration = Duration::from_millis(100);

/// Between two looks at the quorum, and after a failed request.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// How long a follower's requests may fail although this node has a leader.
const PATIENCE: Duration = Duration::from_secs(60);

impl Handles<ops::EventsLs, Caller> for Alerts {
    async fn handle(&self, request: EventsRequest, caller: Caller) -> Result<EventPage, Failure> {
        let consensus = self.ctx.consensus();
        let kinds = EventKind::parse_list(&request.kinds)
            .map_err(|error| failure(Code::Usage, error.to_string()))?;
        let (after, visibility) = (request.after, caller.principal.visibility());
        let limit = request.limit.unwrap_or(LIMIT_DEFAULT).min(limits::PAGE_MAX);
        let selection = Selection { after, kinds: &kinds, visibility, limit };
        let Some(after) = after.filter(|_| request.within_ms > 0) else {
            let read = |state: &ClusterState| {
                check_position(after, state.event_position()).map(|()| state.event_page(&selection))
            };
            return self.ctx.linearizable(read).await?;
        };
        // A caller that waits will ask again, so it needs a read barrier only if another master was ahead of this one.
        if after > consensus.state.read(|state| state.event_position()) {
            self.ctx
                .linearizable(|state| check_position(Some(after), state.event_position()))
                .await??;
        }
        let has_news = || consensus.state.read(|state| state.has_events_after(after)).then_some(());
        let within = Duration::from_millis(request.within_ms.min(WAIT_MS_MAX));
        // Without news, the page is empty.
        let _ = timeout(within, consensus.until(has_news)).await;
        Ok(consensus.state.read(|state| state.event_page(&selection)))
    }
}

/// A position that no entry has reached would silently hide all events until one has.
fn check_position(after: Option<EventId>, head: EventId) -> Result<(), Failure> {
    match after.filter(|after| *after > head) {
        Some(after) => {
            Err(failure(Code::Usage, format!("{after} is not a position in this cluster's events"))
                .hint("omit the position to begin with the latest events"))
        }
        None => Ok(()),
    }
}

/// One open stream.
struct Follower {
    ctx: Arc<Context>,
    cluster: Cluster,
    caller: Caller,
    kinds: String,
    position: EventId,
    /// The lost quorum that it has been told of.
    outage: Option<Alert>,
    pause: Duration,
}

impl Follower {
    fn page_of(&self, items: Vec<Event>) -> EventPage {
        EventPage { items, next: self.position, missed: false }
    }

    /// The next page. It is empty after a while without events, which keeps the connection alive.
    async fn next_page(&mut self) -> Result<EventPage, Failure> {
        let begun = Instant::now();
        loop {
            sleep(self.pause).await;
            // A stream may outlive its token.
            let caller = authorise_client(&self.ctx, self.caller, ops::EventsLs::NAME)?;
            let request = EventsRequest {
                after: Some(self.position),
                kinds: self.kinds.clone(),
                limit: Some(limits::PAGE_MAX),
                within_ms: WAIT_MS_MAX,
            };
            let listed = tokio::select! {
                biased;
                alert = self.quorum_change() => Err(alert),
                page = self.ctx.ask_for::<ops::EventsLs>(request, caller) => Ok(page),
            };
            self.pause = RETRY_PAUSE;
            match listed {
                Ok(Ok(page)) => {
                    let is_behind = page.items.len() == limits::PAGE_MAX;
                    self.pause = if is_behind { Duration::ZERO } else { BATCH_PAUSE };
                    self.position = page.next;
                    return Ok(page);
                }
                Ok(Err(error)) if !error.code.is_retryable() => return Err(error),
                Ok(Err(_)) if self.outage.is_some() => return Ok(self.page_of(Vec::new())),
                Ok(Err(error)) if begun.elapsed() >= PATIENCE => return Err(error),
                Ok(Err(_)) => {}
                Err(alert) => {
                    self.outage = alert.cleared_ms.is_none().then(|| alert.clone());
                    return Ok(self.page_of(vec![Event::of_alert(alert)]));
                }
            }
        }
    }

    /// Ends when the quorum is lost or regained. Every follower is told, since it explains why no events arrive.
    async fn quorum_change(&self) -> Alert {
        loop {
            match (&self.outage, lost_quorum(&self.ctx, &self.cluster)) {
                (None, Some(lost)) => return lost,
                (Some(told), None) => {
                    let cleared_ms = Some(self.ctx.clock.wall_ms());
                    return Alert { cleared_ms, ..told.clone() };
                }
                _ => {}
            }
            sleep(RETRY_PAUSE).await;
        }
    }
}

impl Opens<ops::EventsFollow, Io, Caller> for Alerts {
    async fn open(
        self: Arc<Self>,
        request: EventsFollowRequest,
        caller: Caller,
    ) -> Result<Items<EventPage>, Failure> {
        let cluster = self.ctx.cluster.clone();
        check_version(&cluster)?;
        let EventsFollowRequest { after, kinds, last } = request;
        let limit = Some(if after.is_some() { limits::PAGE_MAX } else { last });
        let request = EventsRequest { after, kinds: kinds.clone(), limit, within_ms: 0 };
        let first = self.ctx.ask_for::<ops::EventsLs>(request, caller).await?;
        let (position, outage, pause) = (first.next, None, Duration::ZERO);
        let follower = Follower {
            ctx: Arc::clone(&self.ctx),
            cluster,
            caller,
            kinds,
            position,
            outage,
            pause,
        };
        let rest = stream::unfold(Some(follower), |follower| async move {
            let mut follower = follower?;
            let page = follower.next_page().await;
            let follower = page.is_ok().then_some(follower);
            Some((page, follower))
        });
        Ok(stream::iter([Ok(first)]).chain(rest).boxed())
    }
}
