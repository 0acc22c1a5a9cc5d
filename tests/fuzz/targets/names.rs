//! What names content: IPNS names, keys and records, content paths, and denylist rules and files.

use ipfs_kit_content::cid::{Cid, Codec, Hash, Multihash, Version, sha2_256_cid};
use ipfs_kit_content::deny::{Denylist, Pattern, Rule, parse_list};
use ipfs_kit_content::hash::{IDENTITY, SHA2_256};
use ipfs_kit_content::ipld::{self, Ipld};
use ipfs_kit_content::ipns::key::PrivateKey;
use ipfs_kit_content::ipns::{LIBP2P_KEY, Name, Record};
use ipfs_kit_content::limits::MAX_RESOLVE_DEPTH;
use ipfs_kit_content::path::{ContentPath, Root};

const VALUE: &[u8] = b"/ipfs/bafkqaaa";
const VALIDITY: &[u8] = b"2100-01-01T00:00:00.123456789Z";

/// A length-delimited protobuf field.
fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
    let (mut encoded, mut len) = (vec![(number << 3) | 2], bytes.len());
    while len >= 0x80 {
        encoded.push(len as u8 | 0x80);
        len >>= 7;
    }
    encoded.push(len as u8);
    encoded.extend_from_slice(bytes);
    encoded
}

/// A public key in libp2p's encoding.
fn public_key(key_type: u8, key: &[u8]) -> Vec<u8> {
    [vec![8, key_type], field(2, key)].concat()
}

/// The names of a key: its hash, and the key itself if it fits.
fn names_of(key: &[u8]) -> Vec<Name> {
    let hashes = Hash::from_code(SHA2_256).map(|function| function.digest(key));
    let hashes = hashes.into_iter().chain(Multihash::wrap(IDENTITY, key).ok());
    hashes.map(|hash| Name::of(&Cid::new_v1(LIBP2P_KEY, hash))).collect()
}

fn sample_names() -> Vec<Name> {
    names_of(&public_key(1, &[7; 32]))
}

fn sample_cid() -> Cid {
    sha2_256_cid(Version::V0, Codec::DagPb, b"x")
}

pub fn name(bytes: &[u8]) {
    let Some(name) = str::from_utf8(bytes).ok().and_then(Name::parse) else { return };
    assert_eq!(Name::parse(&name.to_string()), Some(name), "{name}");
    assert_eq!(Name::of(&name.cid()), name);
}

pub fn name_seeds() -> Vec<Vec<u8>> {
    let peers = ["12D3KooWRmvoK9APionDckmsu3jvt97WSSStsDvC3FysuR1mQeHY".to_owned()];
    let spellings = |name: Name| [name.to_string(), name.cid().to_string()];
    let names = sample_names().into_iter().flat_map(spellings);
    names.chain(peers).chain([sample_cid().to_string()]).map(String::into_bytes).collect()
}

pub fn key(bytes: &[u8]) {
    let Ok(key) = PrivateKey::decode(bytes) else { return };
    for encoded in [key.to_protobuf(), key.to_pem().into_bytes()] {
        assert_eq!(PrivateKey::decode(&encoded).map(|again| again.name()), Ok(key.name()));
    }
}

pub fn key_seeds() -> Vec<Vec<u8>> {
    let key = PrivateKey::from_seed([7; 32]).expect("every seed is a key");
    vec![key.to_protobuf(), key.to_pem().into_bytes()]
}

/// The input is a key's length in one byte, the key, and a record. The names are derived from the key, so that a
/// mutated key still reaches its decoder.
pub fn record(bytes: &[u8]) {
    let Some((len, rest)) = bytes.split_first() else { return };
    let Some((key, bare)) = rest.split_at_checked(usize::from(*len)) else { return };
    let carrying = [bare, field(7, key).as_slice()].concat();
    for encoded in [bare, carrying.as_slice()] {
        let decoded = Record::decode(encoded);
        for name in names_of(key) {
            if let Ok(record) = Record::verified(&name, encoded) {
                assert_eq!(decoded, Ok(record));
            }
        }
    }
}

/// Well-formed records for each type of key. Their signatures are arbitrary.
pub fn record_seeds() -> Vec<Vec<u8>> {
    let fields = [
        ("Value", Ipld::Bytes(VALUE.to_vec())),
        ("Validity", Ipld::Bytes(VALIDITY.to_vec())),
        ("ValidityType", Ipld::Integer(0)),
        ("Sequence", Ipld::Integer(7)),
        ("TTL", Ipld::Integer(100)),
    ];
    let data = Ipld::Map(fields.map(|(key, value)| (key.to_owned(), value)).into());
    let data = ipld::encode(Codec::DagCbor, &data).expect("a small map can be encoded");
    let current = [field(8, &[1; 64]), field(9, &data)].concat();
    // Version 1 repeats the value, the validity, the sequence number and the TTL.
    let both =
        [field(1, VALUE), field(4, VALIDITY), vec![0x28, 7, 0x30, 100], current.clone()].concat();
    assert!(Record::decode(&current).is_ok() && Record::decode(&both).is_ok());
    // A DER sequence of an empty algorithm and a bit string.
    let der = [vec![0x30, 70, 0x30, 0, 0x03, 66, 0], vec![4; 65]].concat();
    let mut seeds = Vec::new();
    for key in [public_key(0, &der), public_key(1, &[7; 32]), public_key(3, &der)] {
        for record in [&current, &both] {
            seeds.push([vec![key.len() as u8], key.clone(), record.clone()].concat());
        }
    }
    seeds
}

pub fn path(bytes: &[u8]) {
    let Ok(path) = ContentPath::parse(bytes) else { return };
    assert!(path.names.len() <= MAX_RESOLVE_DEPTH);
    assert!(path.names.iter().all(|name| !name.is_empty() && !name.contains(&b'/')));
    let printed = [format!("{}/", path.root).into_bytes(), path.names.join(&b'/')].concat();
    assert_eq!(ContentPath::parse(&printed), Ok(path));
}

fn sample_paths() -> Vec<String> {
    let mut paths = vec![
        format!("/ipfs/{}", sample_cid()),
        "/ipfs/bafkqaaa/a//b%20c/".to_owned(),
        "/ipns/Docs.Example.com./caf\u{e9}".to_owned(),
    ];
    paths.extend(sample_names().iter().map(|name| format!("/ipns/{name}/a")));
    paths
}

pub fn path_seeds() -> Vec<Vec<u8>> {
    sample_paths().into_iter().map(String::into_bytes).collect()
}

/// The rule with its CID in version 1, as it is printed.
fn canonical(mut rule: Rule) -> Rule {
    if let Pattern::Path { root: Root::Cid(cid), .. } = &mut rule.pattern {
        *cid = Cid::new_v1(cid.codec(), *cid.hash());
    }
    rule
}

pub fn rule(bytes: &[u8]) {
    let Ok(Ok(rule)) = str::from_utf8(bytes).map(Rule::parse) else { return };
    let printed = rule.to_string();
    assert_eq!(Rule::parse(&printed), Ok(canonical(rule.clone())), "{printed}");
    let mut list = Denylist::default();
    list.add(rule.clone(), 1);
    let _ = list.denies(&sample_cid());
    if let Pattern::Path { root, path, .. } = rule.pattern {
        assert_eq!(list.allows(&root, &[path]), Some(rule.allows), "{printed} misses its own path");
    }
}

fn sample_rules() -> Vec<String> {
    let mut rules = sample_paths();
    rules.extend([
        format!("!/ipfs/{}/a/* reason:test # why", sample_cid()),
        format!("//{}", sample_cid()),
        format!("//{}", "3f".repeat(32)),
        "/ipns/example.com/%2A*".to_owned(),
        sample_cid().to_string(),
    ]);
    rules
}

pub fn rule_seeds() -> Vec<Vec<u8>> {
    sample_rules().into_iter().map(String::into_bytes).collect()
}

pub fn list(bytes: &[u8]) {
    let Ok(Ok(rules)) = str::from_utf8(bytes).map(parse_list) else { return };
    let printed = rules.iter().map(Rule::to_string).collect::<Vec<_>>().join("\n");
    let rules: Vec<Rule> = rules.into_iter().map(canonical).collect();
    assert_eq!(parse_list(&printed), Ok(rules), "{printed}");
}

pub fn list_seeds() -> Vec<Vec<u8>> {
    let header = "\u{feff}---\r\nversion: \"1\" # why\r\nname: x\r\n---\r\n# comment\r\n\r\n";
    let rules = sample_rules();
    vec![rules.join("\n").into_bytes(), format!("{header}{}", rules.join("\r\n")).into_bytes()]
}
