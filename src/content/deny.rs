//! Denylists in the compact format of IPIP-383: reading rules, and matching paths and blocks against them.

use std::collections::BTreeMap;
use std::fmt::Debug;

use ::cid::multibase::Base;

use crate::cid::{Cid, Hash};
use crate::hash;
use crate::path::Root;

mod rule;
#[cfg(test)]
mod tests;

pub use rule::{ListError, MAX_LIST_LEN_BYTES, Pattern, Rule, RuleError, parse_list};

/// A legacy hash covers the CID's codec, so a block is looked up as raw, dag-pb, dag-cbor and dag-json too.
const COMMON_CODECS: [u64; 4] = [0x55, 0x70, 0x71, 0x0129];

/// What a rule decides. The greatest of those that match counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Decision {
    order: u64,
    allows: bool,
}

/// The rules for one CID or name, by path.
#[derive(Debug, Default)]
struct Paths {
    exact: BTreeMap<Vec<u8>, Decision>,
    prefixes: Vec<(Vec<u8>, Decision)>,
}

/// Hashed rules that are stored elsewhere.
pub trait HashIndex: Debug + Send + Sync {
    /// The multihash codes that its rules use, with 0 for legacy hashes.
    fn functions(&self) -> Vec<u64>;

    /// The order of the rule for a digest, and whether it is an exception.
    fn get(&self, function: u64, digest: &[u8]) -> Option<(u64, bool)>;
}

/// In place of a multihash code. It is that of the identity function, which no rule uses.
const LEGACY: u64 = 0;

/// Rules, indexed for matching.
#[derive(Debug, Default)]
pub struct Denylist {
    plain: BTreeMap<Vec<u8>, Paths>,
    /// By function and digest. It has a key for each function of `indexes` too.
    hashed: BTreeMap<u64, BTreeMap<Vec<u8>, Decision>>,
    indexes: Vec<Box<dyn HashIndex>>,
}

/// Equal for all CIDs of one block, and for all spellings of one name.
fn subject(root: &Root) -> Vec<u8> {
    match root {
        Root::Cid(cid) => [&b"c"[..], &cid.hash().to_bytes()].concat(),
        Root::Key(name) => [&b"k"[..], &name.cid().hash().to_bytes()].concat(),
        Root::Domain(domain) => [b"d", domain.as_bytes()].concat(),
    }
}

fn keep_later<K: Ord>(rules: &mut BTreeMap<K, Decision>, key: K, decision: Decision) {
    let kept = rules.entry(key).or_insert(decision);
    *kept = decision.max(*kept);
}

impl Denylist {
    /// Adds a rule, which overrides those with a lower `order`.
    pub fn add(&mut self, rule: Rule, order: u64) {
        let decision = Decision { order, allows: rule.allows };
        match rule.pattern {
            Pattern::Path { root, path, is_prefix } => {
                let paths = self.plain.entry(subject(&root)).or_default();
                match is_prefix {
                    true => paths.prefixes.push((path, decision)),
                    false => keep_later(&mut paths.exact, path, decision),
                }
            }
            Pattern::Hashed(hash) => keep_later(
                self.hashed.entry(hash.code()).or_default(),
                hash.digest().to_vec(),
                decision,
            ),
            Pattern::Legacy(digest) => {
                keep_later(self.hashed.entry(LEGACY).or_default(), digest.to_vec(), decision)
            }
        }
    }

    pub fn add_index(&mut self, index: Box<dyn HashIndex>) {
        for function in index.functions() {
            self.hashed.entry(function).or_default();
        }
        self.indexes.push(index);
    }

    /// Whether it has no rules.
    pub fn is_empty(&self) -> bool {
        self.plain.is_empty() && self.hashed.is_empty()
    }

    /// Whether a block may not be served or pinned.
    pub fn denies(&self, cid: &Cid) -> bool {
        self.allows(&Root::Cid(crate::private::public(cid)), &[]) == Some(false)
    }

    /// What the last rule that matches a path says; `None` if there is none.
    pub fn allows(&self, root: &Root, names: &[Vec<u8>]) -> Option<bool> {
        self.decide(root, names).map(|decision| decision.allows)
    }

    /// The same for a request, which a rule that denies its root matches too.
    pub fn allows_below(&self, root: &Root, names: &[Vec<u8>]) -> Option<bool> {
        let of_root = self.decide(root, &[]).filter(|decision| !decision.allows);
        self.decide(root, names).max(of_root).map(|decision| decision.allows)
    }

    fn decide(&self, root: &Root, names: &[Vec<u8>]) -> Option<Decision> {
        if self.is_empty() {
            return None;
        }
        let path = names.join(&b'/');
        let plain = self.plain.get(&subject(root)).and_then(|paths| {
            let prefixes = paths.prefixes.iter().filter(|(prefix, _)| path.starts_with(prefix));
            prefixes.map(|(_, decision)| decision).chain(paths.exact.get(&path)).max().copied()
        });
        plain.max(self.by_hash(root, &path)).max(self.by_legacy_hash(root, &path))
    }

    fn by_hash(&self, root: &Root, path: &[u8]) -> Option<Decision> {
        let functions =
            self.hashed.range(LEGACY + 1..).filter_map(|(code, _)| Hash::from_code(*code));
        functions.clone().next()?;
        let base58 = |cid: &Cid| Base::Base58Btc.encode(cid.hash().to_bytes());
        let root = match root {
            Root::Cid(cid) => base58(cid),
            Root::Key(name) => base58(&name.cid()),
            Root::Domain(_) => root.to_string(),
        };
        let slash: &[u8] = if path.is_empty() { b"" } else { b"/" };
        let text = [root.as_bytes(), slash, path].concat();
        functions
            .map(|it| it.digest(&text))
            .filter_map(|hash| self.by_digest(hash.code(), hash.digest()))
            .max()
    }

    fn by_digest(&self, function: u64, digest: &[u8]) -> Option<Decision> {
        let indexed = self.indexes.iter().filter_map(|index| index.get(function, digest));
        indexed
            .map(|(order, allows)| Decision { order, allows })
            .chain(self.hashed.get(&function)?.get(digest).copied())
            .max()
    }

    fn by_legacy_hash(&self, root: &Root, path: &[u8]) -> Option<Decision> {
        self.hashed.get(&LEGACY)?;
        let find = |root: &str| {
            self.by_digest(LEGACY, &hash::sha2_256(&[root.as_bytes(), b"/", path].concat()))
        };
        match root {
            Root::Cid(cid) => {
                let codecs = COMMON_CODECS
                    .into_iter()
                    .filter(|codec| *codec != cid.codec())
                    .chain([cid.codec()]);
                codecs.filter_map(|codec| find(&Cid::new_v1(codec, *cid.hash()).to_string())).max()
            }
            Root::Key(name) => find(&name.cid().to_string()),
            Root::Domain(domain) => find(domain),
        }
    }
}
