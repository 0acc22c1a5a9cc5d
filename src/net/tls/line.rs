//! TLS connections that stay open for one member's pulses, and for its other small calls while they are frequent.
//!
//! A stream of the swarm is opened, negotiated and closed for each call, which takes a dozen packets; here a call takes
//! one each way. The leader pays that for every member every second. A pulse never waits for the line: while that is
//! busy, being dialled or out of reach, it takes the swarm.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::{AsyncReadExt, FutureExt};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::pool::{Outbound, RETRY_FIRST, RETRY_MAX, REUSE_WITHIN, TlsPool};

/// Calls a second from which they get connections of their own.
const FREQUENT: u32 = 16;

/// The lines for control calls. A member that is called seldom costs no connection.
#[derive(Default)]
pub(crate) struct Lines {
    pub(crate) all: [Line; 4],
    /// When a bucket that every call fills by `1 / FREQUENT` seconds is empty.
    empty_at: Mutex<Option<Instant>>,
}

impl Lines {
    /// A connection that is open and free.
    pub(crate) fn take(&self) -> Option<Taken<'_>> {
        let (now, second) = (Instant::now(), Duration::from_secs(1));
        let mut empty_at = self.empty_at.lock().unwrap_or_else(PoisonError::into_inner);
        let level = empty_at.map_or(Duration::ZERO, |at| at - now) + second / FREQUENT;
        *empty_at = Some(now + level.min(2 * second));
        drop(empty_at);
        self.all.iter().filter(|_| level > second).find_map(Line::take)
    }
}

/// One of them.
#[derive(Default)]
pub(crate) struct Line {
    state: Mutex<State>,
    /// Rings when a pulse has found no connection.
    missed: Notify,
    /// Rings when a pulse has taken the connection and not given it back.
    broken: Notify,
}

#[derive(Default)]
struct State {
    idle: Option<Outbound>,
    /// Whether a pulse was answered since the last look.
    has_served: bool,
    /// Calls that this connection has carried.
    calls: u32,
}

/// The connection, for one call. Unless it is given back it is closed, which cancels the call at the other end.
pub(crate) struct Taken<'a> {
    pub(crate) stream: Outbound,
    loan: Loan<'a>,
}

struct Loan<'a>(Option<&'a Line>);

impl Line {
    /// The connection, if it is open and free.
    pub(crate) fn take(&self) -> Option<Taken<'_>> {
        let stream = self.state().idle.take();
        let taken = stream.map(|stream| Taken { stream, loan: Loan(Some(self)) });
        let taken = taken.and_then(|mut taken| (!is_hung_up(&mut taken.stream)).then_some(taken));
        if taken.is_none() {
            self.missed.notify_one();
        }
        taken
    }

    /// Keeps a connection open for as long as pulses use it. Never ends.
    pub(crate) async fn keep(&self, pool: &TlsPool) {
        let mut pause = RETRY_FIRST;
        loop {
            self.missed.notified().await;
            let begun = Instant::now();
            if let Some(stream) = pool.for_pulses().await {
                self.offer(stream).await;
            }
            // Where connections keep breaking, handshakes would cost more than they save.
            let calls = std::mem::take(&mut self.state().calls);
            let was_useful = calls > FREQUENT || begun.elapsed() > RETRY_MAX;
            pause = if was_useful { RETRY_FIRST } else { RETRY_MAX.min(pause * 2) };
            sleep(pause).await;
        }
    }

    /// Ends when the connection is broken, or unused. The other end waits longer than two looks.
    async fn offer(&self, stream: Outbound) {
        self.state().idle = Some(stream);
        while tokio::time::timeout(REUSE_WITHIN, self.broken.notified()).await.is_err() {
            let mut state = self.state();
            if !std::mem::take(&mut state.has_served) && state.idle.take().is_some() {
                return;
            }
        }
    }

    #[cfg(test)]
    pub(crate) fn is_idle(&self) -> bool {
        self.state().idle.is_some()
    }

    #[cfg(test)]
    pub(crate) fn is_hung_up(&self) -> bool {
        self.state().idle.as_mut().is_some_and(is_hung_up)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Between two calls the other end has nothing to say but that it has closed the connection.
fn is_hung_up(stream: &mut Outbound) -> bool {
    stream.read(&mut [0]).now_or_never().is_some()
}

impl Taken<'_> {
    /// The call was answered.
    pub(crate) fn give_back(mut self) {
        if let Some(line) = self.loan.0.take() {
            let mut state = line.state();
            *state = State {
                idle: Some(self.stream),
                has_served: true,
                calls: state.calls.saturating_add(1),
            };
        }
    }
}

impl Drop for Loan<'_> {
    fn drop(&mut self) {
        if let Some(line) = self.0 {
            line.broken.notify_one();
        }
    }
}
