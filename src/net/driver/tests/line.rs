//! Pulses have a connection that stays open, and never depend on it.

use bytes::Bytes;

use super::*;

fn pulse(caller: &Node, callee: &Node) -> JoinHandle<Result<Bytes, CallError>> {
    let (net, peer) = (caller.net.clone(), callee.key);
    tokio::spawn(async move { net.call(peer, CallClass::Pulse, "there?".into(), 100).await })
}

async fn is_answered(caller: &Node, callee: &mut Node) {
    let called = pulse(caller, callee);
    tokio::select! {
        biased;
        call = callee.until_call() => call.reply.send("yes".into()).unwrap(),
        () = eventually("an end", async || called.is_finished()) => {}
    }
    assert_eq!(called.await.unwrap().unwrap(), "yes");
}

fn is_idle(caller: &Node, callee: &Node) -> bool {
    caller.net.shared.links.get(&callee.key).unwrap().line.is_idle()
}

/// Two members, the first of which has a line to the second.
async fn with_line() -> (Node, Node) {
    let [mut first, mut second] = start_all().await;
    introduce(&mut first, &mut second).await;
    is_answered(&first, &mut second).await;
    eventually("a line", async || is_idle(&first, &second)).await;
    (first, second)
}

#[tokio::test]
async fn pulses_take_the_line_and_the_swarm_while_it_is_busy() {
    let (first, mut second) = with_line().await;
    let slow = pulse(&first, &second);
    let held = second.until_call().await;
    assert!(!is_idle(&first, &second), "the pulse has taken it");
    is_answered(&first, &mut second).await;
    held.reply.send("late".into()).unwrap();
    assert_eq!(slow.await.unwrap().unwrap(), "late");
    assert!(is_idle(&first, &second), "it waits for the next pulse");
}

#[tokio::test]
async fn a_cancelled_pulse_ends_at_the_other_end_and_the_line_comes_back() {
    let (first, mut second) = with_line().await;
    let cancelled = pulse(&first, &second);
    let mut call = second.until_call().await;
    cancelled.abort();
    timeout(PATIENCE, call.reply.cancelled()).await.unwrap();
    is_answered(&first, &mut second).await;
    eventually("another line", async || is_idle(&first, &second)).await;
}

#[tokio::test]
async fn a_line_that_the_other_end_has_closed_costs_no_pulse() {
    let [mut first, mut second] = start_all().await;
    introduce(&mut first, &mut second).await;
    // It finishes every handshake, and hangs up.
    second.net.shared.links.get(&first.key).unwrap().tls.refuse_all();
    is_answered(&first, &mut second).await;
    let link = first.net.shared.links.get(&second.key).unwrap();
    eventually("a line that is closed", async || link.line.is_hung_up()).await;
    is_answered(&first, &mut second).await;
}

#[tokio::test]
async fn where_no_line_can_be_made_pulses_take_the_swarm() {
    let [mut first, mut second] = start_all().await;
    introduce_unreachable(&mut first, &mut second).await;
    for _ in 0..3 {
        is_answered(&first, &mut second).await;
    }
}

#[tokio::test]
async fn other_calls_get_lines_only_when_they_are_frequent() {
    let (first, mut second) = with_line().await;
    let (link, peer) = (first.net.shared.links.get(&second.key).unwrap(), second.key);
    let idle = || link.lines.all.iter().filter(|line| line.is_idle()).count();
    for calls in 0..100_000 {
        let before = idle();
        let answer = async {
            let call = second.until_call().await;
            let is_on_line = idle() < before;
            call.reply.send("yes".into()).unwrap();
            is_on_line
        };
        let (answer, is_on_line) =
            tokio::join!(first.net.call(peer, CallClass::Control, "?".into(), 9), answer);
        assert_eq!(answer.unwrap(), "yes");
        if is_on_line {
            return assert!(calls > 16);
        }
    }
    panic!("no call took a line");
}
