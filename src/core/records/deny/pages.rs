//! Hashed rules in 40 bytes each, sorted and split into rows. Lookups read these rows in place, so a member holds each
//! rule once.

use std::cmp::Reverse;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::command::Refusal;
use crate::limits;
use crate::records::{Draft, Edits, Records, TableId};

/// The function, the digest, the order in 6 bytes, and whether the rule is an exception.
type Encoded = [u8; 40];
const KEY_BYTES: usize = 33;
const PAGE_RULES_MAX: usize = limits::RECORD_VALUE_BYTES_MAX / size_of::<Encoded>();

/// The pattern of a hashed rule.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, Debug)]
pub struct HashKey {
    /// The multihash code, or 0 for the hex digits of the Bad Bits list.
    pub function: u8,
    pub digest: [u8; 32],
}

impl HashKey {
    /// With these, patterns have a fixed length and so sort as their digests do: hex, SHA2-256 and BLAKE3.
    const FUNCTIONS: [u8; 3] = [0, 0x12, 0x1e];

    pub(super) fn parse(pattern: &str) -> Option<Self> {
        let (text, mut digest) = (pattern.strip_prefix("//")?, [0; 32]);
        if hex::decode_to_slice(text, &mut digest).is_ok() {
            return Some(Self { function: 0, digest });
        }
        match bs58::decode(text).into_vec().ok()?[..] {
            [function @ 1..=255, 32, ref digest @ ..] if Self::FUNCTIONS.contains(&function) => {
                Some(Self { function, digest: digest.try_into().ok()? })
            }
            _ => None,
        }
    }

    pub(super) fn pattern(&self) -> String {
        match self.function {
            0 => format!("//{}", hex::encode(self.digest)),
            code => format!(
                "//{}",
                bs58::encode([&[code, 32][..], &self.digest].concat()).into_string()
            ),
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub struct Packed {
    pub key: HashKey,
    pub order: u64,
    pub allows: bool,
}

impl Packed {
    const REMOVED: u64 = u64::MAX;

    pub(super) fn removal(key: HashKey) -> Self {
        Self { key, order: Self::REMOVED, allows: false }
    }

    fn encode(&self) -> Encoded {
        let mut bytes = [self.key.function; size_of::<Encoded>()];
        bytes[1..KEY_BYTES].copy_from_slice(&self.key.digest);
        bytes[KEY_BYTES..]
            .copy_from_slice(&(self.order << 8 | u64::from(self.allows)).to_be_bytes()[1..]);
        bytes
    }

    fn decode(&[function, digest @ .., a, b, c, d, e, f, allows]: &Encoded) -> Self {
        Self {
            key: HashKey { function, digest },
            order: u64::from_be_bytes([0, 0, a, b, c, d, e, f]),
            allows: allows != 0,
        }
    }
}

fn rules_in(page: &[u8]) -> &[Encoded] {
    page.as_chunks().0
}

/// All pages in order, sharing their bytes with the table.
#[derive(Debug)]
pub struct Pages(Vec<Bytes>);

impl Pages {
    pub fn of(records: Records<'_>) -> Self {
        Self(records.after(TableId::DENY_HASHES, "").map(|row| row.value.clone()).collect())
    }

    /// The rules from the first one whose key is not `is_before`.
    fn seek<F: Fn(&HashKey) -> bool>(
        &self,
        is_before: F,
    ) -> impl Iterator<Item = Packed> + use<'_, F> {
        let is_before = |rule: &Encoded| is_before(&Packed::decode(rule).key);
        let pages =
            &self.0[self.0.partition_point(|page| rules_in(page).last().is_none_or(is_before))..];
        let first = pages.first().map_or(&[][..], |page| rules_in(page));
        let rest = pages.iter().skip(1).flat_map(|page| rules_in(page));
        first[first.partition_point(is_before)..].iter().chain(rest).map(Packed::decode)
    }

    pub fn get(&self, key: &HashKey) -> Option<Packed> {
        self.seek(|it| it < key).next().filter(|rule| rule.key == *key)
    }

    /// The [`HashKey::function`]s that rules use.
    pub fn functions(&self) -> Vec<u8> {
        self.after("", 1).map(|rule| rule.key.function).collect()
    }

    /// For each function, at most `limit` rules behind a pattern.
    pub(super) fn after(&self, pattern: &str, limit: usize) -> impl Iterator<Item = Packed> {
        HashKey::FUNCTIONS.into_iter().flat_map(move |function| {
            let rules =
                self.seek(move |key| (key.function, key.pattern().as_str()) <= (function, pattern));
            rules.take_while(move |rule| rule.key.function == function).take(limit)
        })
    }
}

/// Rewrites the pages that `changes` fall into. Of the rules with one key, the latest stays.
pub(super) fn merge(records: Records<'_>, mut changes: Vec<Packed>) -> Result<Edits, Refusal> {
    changes.sort_unstable_by_key(|rule| rule.key);
    let (mut draft, mut done) = (Draft::new(records, TableId::DENY_HASHES), 0);
    let mut pages = records.after(TableId::DENY_HASHES, "").peekable();
    while done < changes.len() {
        let page = pages.next();
        let end = pages.peek().and_then(|next| rules_in(&next.value).first()).map(Packed::decode);
        let here = done..changes.partition_point(|rule| end.is_none_or(|end| rule.key < end.key));
        done = here.end;
        if here.is_empty() {
            continue;
        }
        // All rules of a first import fall here, and a copy would double their memory.
        let mut rules = if here.len() == changes.len() {
            std::mem::take(&mut changes)
        } else {
            changes[here].to_vec()
        };
        if let Some(page) = page {
            rules.extend(rules_in(&page.value).iter().map(Packed::decode));
            draft.put(page.key.clone(), None);
        }
        rules.sort_unstable_by_key(|rule| (rule.key, Reverse(rule.order)));
        rules.dedup_by_key(|rule| rule.key);
        rules.retain(|rule| rule.order != Packed::REMOVED);
        // Evenly, so that repeated insertions do not leave pages of one rule.
        let count = rules.len().div_ceil(PAGE_RULES_MAX).max(1);
        for rules in rules.chunks(rules.len().div_ceil(count).max(1)) {
            let page = rules.iter().map(Packed::encode).collect::<Vec<_>>().into_flattened();
            draft.put(hex::encode(&page[..KEY_BYTES]), Some(page.into()));
        }
    }
    draft.finish()
}
