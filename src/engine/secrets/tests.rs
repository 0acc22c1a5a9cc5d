//! Whose secrets are safe.

use std::os::unix::fs::PermissionsExt;

use super::*;

#[test]
fn only_the_owner_and_root_may_have_a_secret() {
    let trusted = [0, 7];
    for (mode, owner) in [(0o600, 7), (0o400, 7), (0o600, 0)] {
        assert_eq!(judge(0o100_000 | mode, owner, &trusted), None);
    }
    for mode in [0o640, 0o604, 0o620, 0o602, 0o610, 0o601] {
        assert_eq!(judge(0o100_000 | mode, 7, &trusted), Some(Exposure::Mode(mode)));
    }
    assert_eq!(judge(0o100_600, 8, &trusted), Some(Exposure::Owner(8)));
    let text = Exposure::Mode(0o44).to_string();
    assert!(text.contains("044"), "{text}");
}

#[test]
fn the_credentials_of_remotes_are_a_secret() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join(CREDENTIALS_FILE);
    let chmod = |path: &Path, mode| fs::set_permissions(path, fs::Permissions::from_mode(mode));
    fs::write(&file, "").unwrap();
    chmod(folder.path(), 0o700).unwrap();
    chmod(&file, 0o600).unwrap();
    assert_eq!(exposed(folder.path()).unwrap(), None);
    chmod(&file, 0o644).unwrap();
    assert_eq!(exposed(folder.path()).unwrap(), Some((file, Exposure::Mode(0o644))));
}
