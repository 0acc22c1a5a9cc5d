//! What a proof is good for.

use super::*;

const ENDS: (PeerKey, PeerKey) = (PeerKey([1; 32]), PeerKey([2; 32]));

/// One secret for each letter.
fn set(letters: &str) -> SecretSet {
    let text = String::from_iter(letters.chars().map(|it| it.to_string().repeat(32) + "\r\n"));
    SecretSet::parse(&text).unwrap_or_default()
}

fn secrets(workers: &str, masters: &str) -> Secrets {
    Secrets::new(set(workers), set(masters)).unwrap()
}

#[test]
fn one_common_secret_is_enough_and_none_is_sent() {
    let sent = secrets("ab", "").sign(Role::Worker, ENDS, &7u8);
    assert_eq!(secrets("cb", "m").verify(ENDS, &sent), Some((Role::Worker, 7u8)));
    assert_eq!(secrets("c", "m").verify::<u8>(ENDS, &sent), None);
    assert_eq!(
        secrets("", "").verify::<u8>(ENDS, &secrets("", "").sign(Role::Worker, ENDS, &7u8)),
        None
    );
    assert!(!sent.windows(32).any(|it| it == [b'a'; 32] || it == set("a").0[0]));
}

#[test]
fn a_proof_holds_for_one_role_and_one_direction_between_two_keys() {
    let master = secrets("w", "m");
    assert_eq!(master.verify::<u8>(ENDS, &secrets("", "w").sign(Role::Master, ENDS, &7u8)), None);
    let (sent, other) = (master.sign(Role::Master, ENDS, &7u8), PeerKey([3; 32]));
    for ends in [(ENDS.1, ENDS.0), (other, ENDS.1), (ENDS.0, other)] {
        assert_eq!(master.verify::<u8>(ends, &sent), None);
    }
}

#[test]
fn weak_and_shared_secrets_are_refused() {
    assert_eq!(SecretSet::parse("# new\n\nhunter2\n").err(), Some(SecretError::Line(3)));
    assert_eq!(SecretSet::parse("\n").err(), Some(SecretError::Count));
    assert_eq!(Secrets::new(set("ab"), set("bm")).err(), Some(SecretError::Shared));
}
