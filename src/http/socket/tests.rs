//! Sockets are for whom they should be, wherever they lie.

use super::*;

fn mode_of(path: &Path) -> u32 {
    std::fs::metadata(path).unwrap().mode() & 0o777
}

#[tokio::test]
async fn a_socket_is_reached_however_long_its_path_is() {
    let place = tempfile::tempdir().unwrap();
    let folder = place.path().join("a".repeat(120)).join("b".repeat(200));
    std::fs::create_dir_all(&folder).unwrap();
    let path = folder.join("api.sock");
    let listener = listen(&path, None).await.unwrap();
    let (there, here) = tokio::join!(connect(&path), listener.accept());
    assert_eq!(
        there.unwrap().peer_cred().unwrap().uid(),
        here.unwrap().0.peer_cred().unwrap().uid()
    );
    assert_eq!(mode_of(&path), 0o600);
    assert_eq!(listen(&path, None).await.unwrap_err().kind(), io::ErrorKind::AddrInUse);
}

#[tokio::test]
async fn a_group_is_let_in_and_nobody_else() {
    let place = tempfile::tempdir().unwrap();
    let path = place.path().join("s");
    let own = rustix::process::getegid().as_raw();
    let _listener = listen(&path, Some(own)).await.unwrap();
    assert_eq!((mode_of(&path), std::fs::metadata(&path).unwrap().gid()), (0o660, own));
}
