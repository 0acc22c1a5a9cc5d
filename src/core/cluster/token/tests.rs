//! A token survives its text form, and every damaged one is refused without echoing the secret.

use super::*;

fn token() -> JoinToken {
    JoinToken {
        cluster: ClusterId([1; 16]),
        epoch: 1,
        token: TokenId([2; 8]),
        secret: [3; 16],
        role_cap: Role::Worker,
        expires_ms: 1_000,
        masters: vec![(PeerKey([4; 32]), vec!["127.0.0.1:4701".into()])],
        level: Level::KNOWN,
    }
}

#[test]
fn a_token_reads_back() {
    assert_eq!(JoinToken::from_text(&token().to_text()).unwrap(), token());
}

#[test]
fn a_token_of_a_cluster_at_the_first_level_is_as_programs_of_then_know_it() {
    let first = JoinToken { level: Level::FIRST, ..token() };
    let text = first.to_text();
    let bytes = BASE32_NOPAD.decode(text[PREFIX.len()..].to_ascii_uppercase().as_bytes()).unwrap();
    assert_eq!(bytes[..2], [Kind::Token as u8, first::VERSION]);
    assert_eq!(JoinToken::from_text(&text).unwrap(), first);
}

#[test]
fn every_single_character_error_is_noticed() {
    let text = token().to_text();
    for (at, old) in text.char_indices().skip(PREFIX.len()) {
        let new = if old == 'a' { 'b' } else { 'a' };
        let mut damaged = text.clone();
        damaged.replace_range(at..=at, &new.to_string());
        assert!(JoinToken::from_text(&damaged).is_err(), "damage at {at} went unnoticed");
        assert!(JoinToken::from_text(&text[..at]).is_err(), "cut at {at} went unnoticed");
    }
}

#[test]
fn neither_errors_nor_debug_output_show_the_secret() {
    let text = token().to_text();
    let error = JoinToken::from_text(&text[..text.len() - 1]).unwrap_err().to_string();
    assert!(!error.contains(&text[20..60]));
    assert!(!format!("{:?}", token()).contains("3, 3, 3"));
}

#[test]
fn a_token_of_a_level_that_is_not_known_is_refused() {
    let level: Level = serde_json::from_str("99").unwrap();
    let error = JoinToken::from_text(&JoinToken { level, ..token() }.to_text()).unwrap_err();
    assert!(error.to_string().contains("upgrade ipfs-kit"), "{error}");
}
