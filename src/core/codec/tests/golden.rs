//! Golden bytes of every variant of every enum that is stored or sent. The encoding is positional, so reordering
//! variants or fields would silently change what stored data means.
//!
//! A line of `golden.txt` never changes. `IPFS_KIT_UPDATE=1` adds the lines of new variants.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use super::sample::sample;
use super::*;

type Samples = BTreeMap<String, String>;

/// The encoded sample of each variant, or of the type itself if it is a struct.
fn samples_of<T: Serialize + DeserializeOwned>(name: &str) -> Samples {
    let variants: Vec<_> = sample::<T>(None).1.into_iter().map(Some).collect();
    let encode = |variant: Option<&str>| {
        let sealed = seal(Kind::Record, &sample::<T>(variant).0);
        let decoded: T = open(Kind::Record, &sealed, sealed.len()).unwrap();
        assert_eq!(seal(Kind::Record, &decoded), sealed, "{name} {variant:?}");
        let key = format!("{}/{}", name.replace(' ', ""), variant.unwrap_or("-"));
        (key, hex::encode(&sealed[ENVELOPE_BYTES..]))
    };
    if variants.is_empty() {
        [encode(None)].into()
    } else {
        variants.into_iter().map(encode).collect()
    }
}

macro_rules! samples {
    ($($type:ty),* $(,)?) => {{
        use crate::cluster::{bootstrap, delta, token};
        use crate::*;
        [$(samples_of::<$type>(stringify!($type))),*].into_iter().flatten().collect::<Samples>()
    }};
}

#[expect(clippy::too_many_lines, reason = "a list with one line for each enum")]
fn current() -> Samples {
    samples![
        access::Credential,
        access::Scope,
        alert::AlertKind,
        alert::Severity,
        bootstrap::SeedReply,
        bootstrap::SeedRequest,
        cache::figures::LocalTier,
        cache::figures::Pattern,
        cache::figures::Tier,
        claim::Owner,
        claim::Source,
        claim::Which,
        command::ClientOp,
        command::Entry,
        command::MemberOp,
        command::Op,
        command::Outcome,
        command::PushedWrite,
        command::Refusal,
        delta::Change,
        error_code::Reason,
        event::EventKind,
        health::ReasonCode,
        index::facts::TextTable,
        layout::LayoutOp,
        layout::Phase,
        machine::SandboxPolicy,
        member::Cordon,
        member::HoldChoice,
        member::HoldPolicy,
        member::Liveness,
        member::RaftStanding,
        member::Role,
        ops::Ack,
        ops::BuildLimit,
        ops::FetchSource,
        ops::HealthLevel,
        ops::KeyFormat,
        ops::LayoutBuilt,
        ops::LayoutState,
        ops::LayoutStep,
        ops::MemberState,
        ops::OfferedPart,
        ops::PinStatusKind,
        ops::PlacementReason,
        ops::RebalanceWait,
        ops::ReconcileAction,
        ops::RemoteCopyState,
        ops::RoleStep,
        ops::ShardWork,
        ops::Table,
        ops::TableFormat,
        pin::ContentKind,
        pin::ReplicaState,
        pin::network::Announce,
        proto::Gossip,
        proto::HeartbeatReply,
        proto::JoinReply,
        proto::JoinRequest,
        proto::Request,
        proto::Response,
        rebalance::rows::MoveReason,
        rebalance::rows::RebalanceState,
        rebalance::rows::RebalanceStep,
        records::deny::DenyOp,
        records::deny::Staged,
        remote::RemoteFault,
        remote::RemoteKind,
        remote::catalog::CatalogPart,
        remote::catalog::CatalogStep,
        remote::catalog::PackState,
        remote::op::FilesStep,
        remote::op::RemoteOp,
        role::decision::Why,
        role::floors::Factor,
        setting::Setting,
        setting::SettingKey,
        setting::config::Cause,
        setting::config::Edit,
        setting::config::Key,
        state::Claimed,
        state::Piece,
        table::Scope,
        task::batch::BatchAction,
        task::TaskRefusal,
        task::job::FailureClass,
        task::messages::Choice,
        task::messages::Progress,
        task::messages::TaskOp,
        task::messages::TaskResult,
        task::row::Stage,
        task::row::TaskState,
        task::spec::Kind,
        token::JoinToken,
    ]
}

/// Enums that only exist as JSON, where variants are names.
const JSON_ONLY: [&str; 8] = [
    "AddEvent",
    "Form",
    "NetworkMode",
    "Plain",
    "Reachability",
    "ServicePinStatus",
    "TopicLine",
    "VerifyLine",
];

fn crate_directory() -> PathBuf {
    std::env::var_os("CARGO_MANIFEST_DIR").unwrap().into()
}

#[test]
fn every_variant_keeps_its_bytes() {
    let path = crate_directory().join("codec/tests/golden.txt");
    let text = std::fs::read_to_string(&path).unwrap();
    let golden: BTreeMap<&str, &str> =
        text.lines().map(|line| line.split_once(' ').unwrap()).collect();
    let current = current();
    let changed: Vec<_> = golden
        .iter()
        .filter(|(key, bytes)| current.get(**key).is_none_or(|now| now != *bytes))
        .map(|(key, _)| key)
        .collect();
    assert!(changed.is_empty(), "data of earlier releases would be misread: {changed:#?}");
    if std::env::var_os("IPFS_KIT_UPDATE").is_some() {
        let lines: String = current.iter().map(|(key, bytes)| format!("{key} {bytes}\n")).collect();
        return std::fs::write(path, lines).unwrap();
    }
    let new: Vec<_> = current.keys().filter(|key| !golden.contains_key(key.as_str())).collect();
    assert!(new.is_empty(), "record these with IPFS_KIT_UPDATE=1: {new:#?}");
}

#[test]
fn every_enum_that_can_be_decoded_has_golden_bytes() {
    let current = current();
    let types =
        current.keys().map(|key| key.split(['/']).next().unwrap().rsplit("::").next().unwrap());
    let covered: BTreeSet<&str> = types.chain(JSON_ONLY).collect();
    let mut found = Vec::new();
    decodable_enums(&crate_directory(), &mut found);
    decodable_enums(&crate_directory().join("../model"), &mut found);
    assert!(found.len() > 40, "{found:?}");
    found.retain(|name| !covered.contains(name.as_str()));
    assert!(found.is_empty(), "add these to the list above: {found:?}");
}

fn decodable_enums(directory: &Path, found: &mut Vec<String>) {
    for entry in std::fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        // The rules of restarts are only shown, as JSON.
        if ["tests", "restart"].iter().any(|name| path.file_stem().unwrap() == *name) {
            continue;
        }
        if path.is_dir() {
            decodable_enums(&path, found);
            continue;
        }
        for item in std::fs::read_to_string(path).unwrap().split("#[derive(").skip(1) {
            let (derives, rest) = item.split_once(")]").unwrap();
            let words = rest
                .lines()
                .filter(|line| !line.trim().starts_with(['#', '/']))
                .flat_map(str::split_whitespace);
            let mut words = words.skip_while(|word| word.starts_with("pub"));
            if derives.contains("Deserialize") && words.next() == Some("enum") {
                found.push(words.next().unwrap().split('<').next().unwrap().to_owned());
            }
        }
    }
}

#[test]
fn envelope_kinds_keep_their_bytes() {
    use Kind::*;
    let kinds =
        [Entry, State, Request, Response, Gossip, Join, Token, Record, Item, Operation, Seed];
    assert_eq!(kinds.map(|kind| kind as u8), [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11]);
}
