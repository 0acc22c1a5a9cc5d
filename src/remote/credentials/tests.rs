//! Reading credentials, and keeping them out of messages.

use std::fs;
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
    let wide = Vec::from_iter(
        "\u{feff}[unit-test]\r\ntoken = t".encode_utf16().flat_map(u16::to_le_bytes),
    );
    assert_eq!(load(&wide, 0o600).unwrap().get("token"), Some("t"));
    for (result, expected) in [
        (load(b"", 0o640), "mode 640"),
        (load(b"\xff", 0o600), "UTF-8"),
        (load(&vec![b'\n'; ini::FILE_BYTES_MAX as usize + 1], 0o600), "more than"),
        (Credentials::load(directory.path(), "unit-test"), "not a regular file"),
    ] {
        let error = result.unwrap_err();
        assert_eq!(error.fault, RemoteFault::Credentials);
        assert!(error.reason.contains(expected), "{error}");
    }
}

#[test]
fn quotes_and_comments_are_not_part_of_a_value() {
    for (written, value) in [
        ("\"a\"", "a"),
        ("'a # b'; c", "a # b"),
        ("a  # b", "a"),
        ("#a;b", "#a;b"),
        ("'a'b", "'a'b"),
    ] {
        let parsed = parse(&format!("[r] # remote\ntoken = {written}"), "r").unwrap();
        assert_eq!(parsed.get("token"), Some(value));
    }
}

#[test]
fn only_root_may_let_a_group_read_the_file() {
    let accepted = [(0o440, 0), (0o440, 1000), (0o444, 0), (0o460, 0)]
        .map(|it| check_mode(it.0, it.1).is_ok());
    assert_eq!(accepted, [true, false, false, false]);
}

#[test]
fn names_come_from_sections_and_variables() {
    let variables = ["IPFS_KIT_REMOTE_OFF_SITE_ACCESS_KEY_ID", "IPFS_KIT_REMOTE_PINS_TOKEN"];
    let file = "[cold]\naccess_key_id = [x]\n[Not a name]\nauth=role\n[hot] # a\nauth=role\n[pins]\ntoken=t";
    let names = s3_names_in(file, variables.into_iter().map(str::to_owned));
    assert_eq!(Vec::from_iter(names), ["cold", "hot", "off-site"]);
}
