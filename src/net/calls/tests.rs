//! One call over bytes in memory, in paused time: who ends it, and what the caller is told.

use futures_util::future::join;
use tokio_util::compat::TokioAsyncReadCompatExt;

use super::*;
use crate::identity::Keypair;

const STALL: Duration = Duration::from_secs(3600);

/// A call that nobody answers. The callee is looked at first whenever both have something to do, as a busy
/// machine may have it.
async fn unanswered(deadline: Duration) -> Result<Bytes, CallError> {
    let limits = NetLimits::default();
    let (queue, mut calls) = mpsc::channel(1);
    let server = Arc::new(CallServer::new(queue.clone(), queue, &limits, STALL));
    let (near, far) = tokio::io::duplex(4096);
    let from = Keypair::from_seed([2; 32]).peer_key();
    let serve = serve(server, ClassGates::new(&limits), from, far.compat());
    let request = Request {
        class: CallClass::Control,
        payload: Bytes::from_static(b"slow"),
        max_response_bytes: 10,
        deadline,
    };
    let call = within(deadline, exchange(near.compat(), &request, deadline, STALL));
    let hold = async {
        let mut inbound = calls.recv().await.expect("the call comes");
        inbound.reply.cancelled().await;
        assert_eq!(inbound.reply.send("late".into()), Err(NobodyWaits));
    };
    let ((_, ()), outcome) = join(join(serve, hold), call).await;
    outcome
}

#[tokio::test(start_paused = true)]
async fn the_deadline_ends_a_call_for_its_caller_whoever_sees_it_first() {
    for micros in [1, 999, 1_000, 1_001, 300_000, 300_900, 90_000_001] {
        let deadline = Duration::from_micros(micros);
        let deadline_ms = micros / 1000;
        let exceeded = Err(CallError::DeadlineExceeded { deadline_ms });
        assert_eq!(unanswered(deadline).await, exceeded, "{deadline:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stall_that_passes_both_deadlines_is_the_deadline_too() {
    let deadline = Duration::from_millis(300);
    let stalled = async {
        // Neither end was looked at for a minute; then the callee is, before the caller.
        tokio::task::yield_now().await;
        tokio::time::advance(Duration::from_secs(60)).await;
    };
    let (outcome, ()) = join(unanswered(deadline), stalled).await;
    assert_eq!(outcome, Err(CallError::DeadlineExceeded { deadline_ms: 300 }));
}

#[tokio::test(start_paused = true)]
async fn a_loss_before_the_deadline_is_a_loss() {
    let lost = || CallError::Lost { detail: "it broke".to_owned() };
    let deadline = Duration::from_millis(300);
    let early = within::<()>(deadline, async { Err(lost()) }).await;
    assert_eq!(early, Err(lost()));
}

#[test]
fn the_callee_is_told_a_deadline_that_is_not_before_the_callers() {
    let told = |remaining| {
        let request = Request {
            class: CallClass::Control,
            payload: Bytes::new(),
            max_response_bytes: 0,
            deadline: remaining,
        };
        let [_, a, b, c, d, ..] = request.header(remaining);
        Duration::from_millis(u64::from(u32::from_be_bytes([a, b, c, d])))
    };
    for micros in [1, 999, 1_000, 300_900, 10_000_000, 600_000_000] {
        let remaining = Duration::from_micros(micros);
        let most = remaining + remaining / CLOCKS_APART + Duration::from_millis(1);
        assert!((remaining..=most).contains(&told(remaining)), "{remaining:?}");
    }
    assert_eq!(told(Duration::ZERO), Duration::ZERO);
    assert_eq!(told(Duration::MAX), Duration::from_millis(u64::from(u32::MAX)));
}

#[test]
fn statuses_keep_their_bytes() {
    use Status::*;
    let all = [Answered, Busy, Unanswered, ResponseTooLarge];
    assert_eq!(all.map(|variant| variant as u8), [0, 1, 2, 3]);
}

#[test]
fn call_classes_keep_their_bytes() {
    use crate::config::CallClass::*;
    let all = [Control, Pulse, Bulk];
    assert_eq!(all.map(|variant| variant as u8), [0, 1, 2]);
}
