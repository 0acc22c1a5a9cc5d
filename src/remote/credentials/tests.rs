//! Reading credentials, and keeping them out of messages.

use std::os::unix::fs::PermissionsExt;

use super::*;

#[test]
fn a_remote_gets_only_its_own_section() {
    let text = "\u{feff}# comment\r\n[hot]\r\ntoken = other\r\n\r\n[ cold ]\r\n; comment\r\n\
                AWS_ACCESS_KEY_ID=id\r\nsecret_access_key = a#b== \r\nregion = x\r\nkey =\r\n";
    let cold = parse(text, "cold").unwrap();
    assert_eq!(cold.get("access_key_id"), Some("id"));
    assert_eq!(cold.get("secret_access_key"), Some("a#b=="));
    assert_eq!(["token", "region", "key"].map(|key| cold.get(key)), [None; 3]);
    assert_eq!(parse(text, "warm").unwrap(), Credentials::default());
}

#[test]
fn variables_take_precedence_key_by_key() {
    let in_file = Credentials::of(&[("access_key_id", "file"), ("token", "file")]);
    let merged = in_file.with_variables("off-site", |name| match name {
        "IPFS_KIT_REMOTE_OFF_SITE_ACCESS_KEY_ID" => Some("id".to_owned()),
        "IPFS_KIT_REMOTE_OFF_SITE_AWS_SECRET_ACCESS_KEY" => Some("secret".to_owned()),
        "IPFS_KIT_REMOTE_OFF_TOKEN" => Some("other".to_owned()),
        _ => None,
    });
    let expected = [("access_key_id", "id"), ("secret_access_key", "secret"), ("token", "file")];
    assert!(merged == Credentials::of(&expected));
}

#[test]
fn no_message_contains_a_secret() {
    for text in ["[a]\nhunter2", "\ntoken = hunter2", "[a]\ntoken=hunter2\ntoken=hunter2"] {
        let reason = parse(text, "a").unwrap_err();
        assert!(reason.ends_with(&format!("line {}", text.lines().count())), "{reason}");
        assert!(!reason.contains("hunter2"), "{reason}");
    }
    assert_eq!(
        format!("{:?}", parse("[a]\ntoken=hunter2\nhunter2==", "a").unwrap()),
        r#"{"token"}"#
    );
}

#[test]
fn a_credentials_file_is_absent_or_private_and_small() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("credentials");
    let load = |text: &[u8], mode| {
        fs::write(&file, text).unwrap();
        fs::set_permissions(&file, fs::Permissions::from_mode(mode)).unwrap();
        Credentials::load(&file, "unit-test")
    };
    assert_eq!(Credentials::load(&file, "unit-test").unwrap(), Credentials::default());
    assert_eq!(load(b"[unit-test]\ntoken = t", 0o600).unwrap().get("token"), Some("t"));
    for (result, expected) in [
        (load(b"", 0o640), "mode 640"),
        (load(b"\xff", 0o600), "UTF-8"),
        (load(&vec![b'\n'; FILE_BYTES_MAX as usize + 1], 0o600), "more than"),
        (Credentials::load(directory.path(), "unit-test"), "not a regular file"),
    ] {
        let error = result.unwrap_err();
        assert_eq!(error.fault, RemoteFault::Credentials);
        assert!(error.reason.contains(expected), "{error}");
    }
}
