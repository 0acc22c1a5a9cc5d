//! When clients are replaced, and where their requests run.

use std::os::unix::fs::PermissionsExt;

use futures_util::FutureExt;
use ipfs_kit_core::remote::RemotePolicy;
use tokio::sync::oneshot;

use super::*;

/// Its check never ends; the sender is dropped when the check is cancelled.
struct Hanging(Mutex<Option<oneshot::Sender<()>>>);

impl RemoteClient for Hanging {
    fn check(&self) -> Reply<'_, ()> {
        Box::pin(async move {
            let _running = lock(&self.0).take();
            std::future::pending().await
        })
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_is_replaced_when_its_remote_or_credentials_change() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("credentials");
    let disk = Arc::new(ipfs_kit_store::disk::RealDisk::new(directory.path()).unwrap());
    let clients = Clients::new(file.clone(), disk, Handle::current());
    let mut remote = Remote {
        name: "unit-test".to_owned(),
        kind: RemoteKind::Pinning,
        url: "http://127.0.0.1/a".to_owned(),
        endpoint: None,
        region: None,
        service_did: None,
        prefix: "unit-test-0000000000000000".to_owned(),
        policy: RemotePolicy::of(RemoteKind::Pinning),
    };
    assert!(clients.open(&remote, None).await.unwrap().is_none());
    let open_with = async |token: &str, remote: &Remote| {
        std::fs::write(&file, format!("[unit-test]\ntoken = {token}\n")).unwrap();
        std::fs::set_permissions(&file, std::fs::Permissions::from_mode(0o600)).unwrap();
        tokio::time::advance(RELOAD_AFTER).await;
        clients.open(remote, None).await.unwrap().unwrap()
    };
    let first = open_with("a", &remote).await;
    assert!(Arc::ptr_eq(&first, &open_with("a", &remote).await));
    let second = open_with("b", &remote).await;
    assert!(!Arc::ptr_eq(&first, &second));
    remote.url.push('b');
    assert!(!Arc::ptr_eq(&second, &clients.open(&remote, None).await.unwrap().unwrap()));
}

#[tokio::test]
async fn dropping_a_reply_cancels_its_request() {
    let (sender, cancelled) = oneshot::channel();
    let hanging = Arc::new(Hanging(Mutex::new(Some(sender))));
    let spawned = Spawned { client: hanging.clone(), runtime: Handle::current() };
    let mut reply = spawned.check();
    assert!((&mut reply).now_or_never().is_none());
    while lock(&hanging.0).is_some() {
        tokio::task::yield_now().await;
    }
    drop(reply);
    assert!(cancelled.await.is_err());
}
