//! Each fault raises one alert and each recovery clears it, whoever leads; webhooks and the event stream say the same.

use ipfs_kit_core::alert::{Alert, AlertKind};
use ipfs_kit_core::event::EventPage;
use ipfs_kit_core::ops::{
    AlertsHistory, AlertsLs, ClusterConfigSet, ConfigSetRequest, EventsLs, EventsRequest, Nothing,
    Operation,
};
use ipfs_kit_simulations::checkers::at_rest;
use ipfs_kit_simulations::runner::play_scene;
use ipfs_kit_simulations::scenarios::{self, LEECHER, WORKERS, convergence, story};
use ipfs_kit_simulations::stage::{Broken, Stage};
use ipfs_kit_simulations::world::HostId;
use ipfs_kit_simulations::world::net::Outage;
use ipfs_kit_simulations::world::webhook::SimWebhook;

/// How long an alert may take to be raised or cleared, in virtual milliseconds.
const WITHIN_MS: u64 = 120_000;

async fn ask<O: Operation>(
    stage: &mut Stage,
    at: HostId,
    request: O::Request,
) -> Result<O::Response, Broken> {
    let handle = stage.cluster.borrow().machine(at).handle().expect("it runs");
    Ok(stage.during(handle.operate::<O>(request)).await?.expect(O::NAME))
}

fn leader(stage: &Stage) -> HostId {
    stage.cluster.borrow().leader().expect("somebody leads").0
}

fn other_masters(stage: &Stage) -> Vec<HostId> {
    scenarios::shape().masters.into_iter().filter(|host| *host != leader(stage)).collect()
}

/// A cluster at rest whose nodes all have one webhook.
async fn begin(stage: &mut Stage, settings: &[(&str, &str)]) -> Result<SimWebhook, Broken> {
    let hook = SimWebhook::default();
    stage.cluster.borrow_mut().webhooks = vec![hook.clone()];
    story::gather(stage).await?;
    stage.until("rest", convergence::REST_MS, at_rest).await?;
    stage.pass(2_000).await?;
    let values = settings.iter().map(|(key, value)| (key.to_string(), value.to_string())).collect();
    let (at, request) = (leader(stage), ConfigSetRequest { values, base: None });
    ask::<ClusterConfigSet>(stage, at, request).await?;
    Ok(hook)
}

/// Waits until the leecher lists exactly these kinds.
async fn until_active(stage: &mut Stage, kinds: &[AlertKind]) -> Result<Vec<Alert>, Broken> {
    let until_ms = stage.now_ms() + WITHIN_MS;
    loop {
        let active = ask::<AlertsLs>(stage, LEECHER, Nothing {}).await?.items;
        if active.iter().map(|alert| alert.kind).eq(kinds.iter().copied()) {
            return Ok(active);
        }
        assert!(stage.now_ms() < until_ms, "{active:#?} instead of {kinds:?}");
        stage.pass(500).await?;
    }
}

/// The statuses of the notifications of one kind, in order.
fn received(hook: &SimWebhook, kind: AlertKind) -> Vec<&'static str> {
    let status =
        |body: &String| if body.contains(r#""status":"raised""#) { "raised" } else { "cleared" };
    let of_kind = format!(r#""kind":"{kind}""#);
    hook.received
        .read(|all| all.iter().filter(|body| body.contains(&of_kind)).map(status).collect())
}

fn actions(page: &EventPage) -> Vec<&str> {
    page.items.iter().map(|event| &*event.action).collect()
}

#[test]
fn a_lost_worker_is_raised_once_and_cleared_once_across_a_change_of_leader() {
    play_scene(81, async |stage| {
        let hook = begin(stage, &[("alerts.after", "1h")]).await?;
        let first = leader(stage);
        let start = ask::<EventsLs>(stage, first, EventsRequest::default()).await?.next;
        hook.is_down.write(|is_down| *is_down = true);
        stage.cluster.borrow_mut().crash(WORKERS[0], Outage::Process);
        let raised = until_active(stage, &[AlertKind::MemberLost]).await?;

        // The next leader has to deliver what this one could not.
        let next = other_masters(stage)[0];
        let node = stage.cluster.borrow().machine(next).node().unwrap();
        stage.cluster.borrow().leader().unwrap().1.hand_over(node);
        stage.pass(3_000).await?;
        assert_eq!(leader(stage), next);
        hook.is_down.write(|is_down| *is_down = false);
        stage.pass(30_000).await?;
        assert_eq!(until_active(stage, &[AlertKind::MemberLost]).await?, raised);
        assert_eq!(received(&hook, AlertKind::MemberLost), ["raised"]);

        stage.cluster.borrow_mut().start(WORKERS[0]);
        until_active(stage, &[]).await?;
        stage.pass(3_000).await?;
        assert_eq!(received(&hook, AlertKind::MemberLost), ["raised", "cleared"]);
        let history = ask::<AlertsHistory>(stage, LEECHER, Nothing {}).await?.items;
        assert_eq!(history.iter().map(|alert| alert.id).collect::<Vec<_>>(), [raised[0].id]);

        let kinds = "member,leader,alert".to_owned();
        let request = EventsRequest { after: Some(start), kinds, ..EventsRequest::default() };
        let of_first = ask::<EventsLs>(stage, first, request.clone()).await?;
        assert_eq!(actions(&of_first), ["lost", "raised", "elected", "alive", "cleared"]);
        let of_next = ask::<EventsLs>(stage, next, request).await?;
        let ids = |page: &EventPage| page.items.iter().map(|event| event.id).collect::<Vec<_>>();
        assert_eq!(ids(&of_first), ids(&of_next), "every master gives the same ids");
        Ok(())
    });
}

#[test]
fn a_lost_quorum_is_reported_without_a_commit_and_enters_the_history() {
    play_scene(82, async |stage| {
        let hook = begin(stage, &[("alerts.after", "5s"), ("members.repair_grace", "1h")]).await?;
        let others = other_masters(stage);
        stage.cluster.borrow_mut().crash(others[0], Outage::Process);
        until_active(stage, &[AlertKind::QuorumAtRisk]).await?;
        stage.cluster.borrow_mut().crash(others[1], Outage::Process);
        until_active(stage, &[AlertKind::QuorumLost, AlertKind::QuorumAtRisk]).await?;
        stage.pass(10_000).await?;
        // From one master, three workers and the leecher.
        assert_eq!(received(&hook, AlertKind::QuorumLost), ["raised"; 5]);

        // This one lacks an entry, so the master that saw the outage is elected.
        stage.cluster.borrow_mut().start(others[0]);
        until_active(stage, &[AlertKind::QuorumAtRisk]).await?;
        stage.cluster.borrow_mut().start(others[1]);
        until_active(stage, &[]).await?;
        let cleared =
            received(&hook, AlertKind::QuorumLost).into_iter().filter(|it| *it == "cleared");
        assert!(cleared.count() >= 5);
        let history = ask::<AlertsHistory>(stage, LEECHER, Nothing {}).await?.items;
        let kinds: Vec<AlertKind> = history.iter().map(|alert| alert.kind).collect();
        assert_eq!(kinds, [AlertKind::QuorumAtRisk, AlertKind::QuorumLost]);
        Ok(())
    });
}

#[test]
fn restarts_a_wrong_clock_and_a_slow_disk_are_raised_and_cleared() {
    play_scene(83, async |stage| {
        let settings =
            [("alerts.after", "5s"), ("alerts.restarts", "1"), ("alerts.restart_window", "1m")];
        begin(stage, &settings).await?;
        let slow = other_masters(stage)[0];
        let set_faults = |stage: &Stage, offset_ms: i64, sync_us: u32| {
            let cluster = stage.cluster.borrow();
            cluster.world.host(WORKERS[1]).clock.set_offset_ms(offset_ms);
            cluster.world.host(slow).machine.change(|probe| probe.sync_us = Some(sync_us));
        };
        set_faults(stage, 20_000, 400_000);
        stage.cluster.borrow_mut().crash(WORKERS[0], Outage::Process);
        stage.cluster.borrow_mut().start(WORKERS[0]);
        let kinds = [AlertKind::RestartLoop, AlertKind::ClockSkew, AlertKind::SlowRaftDisk];
        let active = until_active(stage, &kinds).await?;
        let nodes =
            [WORKERS[0], WORKERS[1], slow].map(|host| stage.cluster.borrow().machine(host).node());
        assert_eq!(active.iter().map(|alert| alert.node).collect::<Vec<_>>(), nodes);
        set_faults(stage, 0, 1_000);
        until_active(stage, &[]).await?;
        Ok(())
    });
}

#[test]
fn a_receiver_that_forgets_gets_active_alerts_every_minute_until_they_clear() {
    play_scene(81, async |stage| {
        let hook = begin(stage, &[("alerts.after", "1h")]).await?;
        hook.needs_repeats.write(|it| *it = true);
        stage.cluster.borrow_mut().crash(WORKERS[0], Outage::Process);
        until_active(stage, &[AlertKind::MemberLost]).await?;
        stage.pass(3_000).await?;
        hook.received.write(Vec::clear);
        stage.pass(125_000).await?;
        assert!((2..=3).contains(&received(&hook, AlertKind::MemberLost).len()));
        stage.cluster.borrow_mut().start(WORKERS[0]);
        until_active(stage, &[]).await?;
        stage.pass(70_000).await?;
        assert_eq!(received(&hook, AlertKind::MemberLost).last(), Some(&"cleared"));
        Ok(())
    });
}
