//! The bucket keeps the port's contract, and each failure has its effect.

use ipfs_kit_core::remote::{RemotePolicy, prefix};

use super::*;
use crate::trace::Lines;

const BODY: Bytes = Bytes::from_static(b"content");

fn remote() -> Remote {
    Remote {
        name: "cold".into(),
        kind: RemoteKind::S3,
        url: "s3://bucket".into(),
        endpoint: None,
        region: None,
        service_did: None,
        prefix: prefix("cold", [0; 8]),
        policy: RemotePolicy::of(RemoteKind::S3),
    }
}

async fn open(sim: &SimRemote, host: usize, role: Role) -> Option<Arc<dyn RemoteClient>> {
    sim.provision(HostId(host), role);
    let (clients, remote) = (sim.clients(HostId(host)), remote());
    clients.open(&remote, None).await.unwrap()
}

async fn begin() -> (SimRemote, Arc<dyn RemoteClient>, RemoteObject) {
    let sim = SimRemote::new(1, Trace::begin(Lines::Recent));
    let client = open(&sim, 0, Role::Master).await.unwrap();
    (sim, client, RemoteObject::named("packs/a".into()))
}

fn fail(sim: &SimRemote, mode: FailureMode) {
    sim.set_failures(vec![RemoteFailure { mode, per_mille: 1_000, latency_ms: 0 }]);
}

async fn objects_later(sim: &SimRemote) -> usize {
    tokio::time::sleep(Duration::from_millis(WRITE_DELAY_MAX_MS)).await;
    sim.objects(BTreeMap::len)
}

#[tokio::test(start_paused = true)]
async fn objects_are_stored_read_listed_and_deleted() {
    let (sim, client, object) = begin().await;
    client.put(&object, BODY).await.unwrap();
    assert_eq!(client.get(&object, 1..3).await.unwrap(), BODY.slice(1..3));
    assert_eq!(client.get(&object, 1..8).await.unwrap_err().fault, RemoteFault::Corrupt);
    let listed = ListedObject { name: object.name.clone(), bytes: 7 };
    assert_eq!(client.list("packs", "").await.unwrap(), [listed]);
    assert!(client.list("packs", "packs/a").await.unwrap().is_empty());
    assert!(client.list("backups", "").await.unwrap().is_empty());
    client.delete(&object).await.unwrap();
    assert_eq!(client.get(&object, 0..1).await.unwrap_err().fault, RemoteFault::Missing);
    let counts = [(Method::Put, 1), (Method::Get, 3), (Method::List, 3), (Method::Delete, 1)];
    assert_eq!(sim.requests(), BTreeMap::from(counts));
}

#[tokio::test(start_paused = true)]
async fn only_a_write_that_arrives_takes_effect() {
    let (sim, client, object) = begin().await;
    for (mode, fault, objects) in [
        (FailureMode::Unreachable, RemoteFault::Endpoint, 0),
        (FailureMode::Throttled, RemoteFault::Throttled, 0),
        (FailureMode::LostResponse, RemoteFault::Endpoint, 1),
    ] {
        fail(&sim, mode);
        assert_eq!(client.put(&object, BODY).await.unwrap_err().fault, fault);
        assert_eq!(objects_later(&sim).await, objects, "{mode:?}");
    }
    sim.set_failures(Vec::new());
    assert_eq!(client.delete(&object).now_or_never(), None, "the caller does not wait");
    assert_eq!(objects_later(&sim).await, 0);
}

#[tokio::test(start_paused = true)]
async fn wrong_bytes_are_not_stored() {
    let (sim, client, object) = begin().await;
    fail(&sim, FailureMode::Corrupt);
    client.put(&object, BODY).await.unwrap();
    assert_ne!(client.get(&object, 0..7).await.unwrap(), BODY);
    sim.set_failures(Vec::new());
    assert_eq!(client.get(&object, 0..7).await.unwrap(), BODY);
}

#[tokio::test(start_paused = true)]
async fn credentials_follow_the_role() {
    let (sim, ..) = begin().await;
    let steps =
        [(Role::Worker, false), (Role::Master, true), (Role::Worker, true), (Role::Leecher, false)];
    for (role, has_credentials) in steps {
        assert_eq!(open(&sim, 1, role).await.is_some(), has_credentials, "{role}");
    }
    assert!(open(&sim, 2, Role::Worker).await.is_some());
}
