//! Which claims are announced, and invalid values.

use crate::claim::Claim;
use crate::claim::Owner;
use crate::claim::{ClaimId, RECOVERED};
use crate::constraint::Constraint;
use crate::pin::network::*;
use crate::task::{TaskId, shared_claim_name};

fn metadata(key: &str, value: &str) -> Metadata {
    [(key.to_owned(), value.to_owned())].into()
}

#[test]
fn only_what_users_chose_is_announced() {
    let (plain, public, private) =
        (Metadata::new(), metadata(PUBLIC_KEY, "true"), metadata(PUBLIC_KEY, "false"));
    let (log, result) = (shared_claim_name("log", 1, None), TaskId(7).claim_name(""));
    let cases = [
        (Owner::Cluster, "photos", &plain, [false, false, true]),
        (Owner::Cluster, "photos", &public, [false, true, true]),
        (Owner::Cluster, "photos", &private, [false; 3]),
        (Owner::Cluster, &log, &plain, [false; 3]),
        (Owner::Cluster, &result, &plain, [false; 3]),
        (Owner::Cluster, RECOVERED, &plain, [false; 3]),
        (Owner::Cluster, "recovered (n2)", &plain, [false; 3]),
        (Owner::Index, "", &public, [false; 3]),
        (Owner::Files, "", &public, [false; 3]),
    ];
    for (owner, name, metadata, expected) in cases {
        let claim = Claim {
            id: ClaimId::FIRST,
            owner,
            source: Default::default(),
            name: name.to_owned(),
            metadata: metadata.clone(),
            replicas_min: 1,
            replicas_max: 1,
            constraint: Constraint::default(),
            expires_ms: None,
            created_ms: 0,
        };
        let settings = [Announce::None, Announce::Public, Announce::All];
        assert_eq!(settings.map(|it| it.covers_claim(&claim)), expected, "{claim:?}");
    }
}

#[test]
fn values_that_would_be_ignored_are_rejected() {
    let origin = "/ip4/127.0.0.1/tcp/1/p2p/id ";
    let listed = metadata(ORIGINS_KEY, &origin.repeat(ORIGINS_MAX));
    assert_eq!((check(&listed), origins(&listed).len()), (Ok(()), ORIGINS_MAX));
    for (key, value) in [
        (PUBLIC_KEY, "yes"),
        (ORIGINS_KEY, "/ip4/127.0.0.1/tcp/1"),
        (ORIGINS_KEY, &origin.repeat(ORIGINS_MAX + 1)),
    ] {
        assert!(check(&metadata(key, value)).is_err(), "{value}");
    }
}
