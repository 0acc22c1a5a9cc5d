//! What the index takes from anybody: queries, and the content that it describes.

use bytes::Bytes;
use ipfs_kit_content::cid::{Cid, cid_v1_raw};
use ipfs_kit_core::index::facts::{Question, TextTable};
use ipfs_kit_core::ops::TableQuery;
use ipfs_kit_core::pin::{ContentKind, Pin, PinSpec, SharedPin};
use ipfs_kit_core::state::{Listed, Tail};
use ipfs_kit_index::describe::{self, Blocks};
use ipfs_kit_index::{Query, Shard};

/// A query that is accepted can be run.
pub fn query(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let mut lines = text.lines().map(str::to_owned);
    let [filter, sort, columns, words] = [(); 4].map(|()| lines.next().unwrap_or_default());
    let asked =
        TableQuery { filter, sort, columns, words, after: lines.next(), ..Default::default() };
    let Ok(query) = Query::new(&asked) else { return };
    let spec = PinSpec {
        cid: cid_v1_raw(b"").into(),
        name: "a.csv".into(),
        metadata: [("tags".into(), "raw".into())].into(),
        replicas_min: 1,
        replicas_max: 1,
        expires_ms: None,
        size_bytes: Some(u64::MAX),
        kind: ContentKind::File,
        origin: None,
    };
    let pin =
        SharedPin::from(&Pin { spec, created_ms: 1, revision: 1, replicas: Default::default() });
    let tail = Tail { roots: vec![Listed::of(pin)], ..Tail::default() };
    let shard = Shard::default().follow(&tail, &Shard::default()).expect("it has no segments");
    assert!(query.page(&[shard]).is_ok() || asked.after.is_some());
}

pub fn query_seeds() -> Vec<Vec<u8>> {
    let seeds = [
        "not (size_bytes >= 1MiB or tags contains 'it''s') and properties.k in [a, \"b\"]\n-name\ncid,tags\nraw",
        "storage_locations.verified_at < 2026-01-31T12:00:00Z or metadata.title is-null\n\n\n\nWyIiLFsiIiwiIiwwXV0",
    ];
    seeds.map(|seed| seed.as_bytes().to_vec()).into()
}

struct OneBlock(Bytes);

impl Blocks for OneBlock {
    fn get(&self, _: &Cid) -> Option<Bytes> {
        Some(self.0.clone())
    }

    fn size(&self, _: &Cid) -> Option<u64> {
        Some(self.0.len() as u64)
    }
}

/// Every file has a description.
pub fn content(bytes: &[u8]) {
    let question =
        Question { root: cid_v1_raw(bytes).into(), depth: 1, table: Some(TextTable::Csv) };
    let answers = describe::answer(&OneBlock(Bytes::copy_from_slice(bytes)), &[question]);
    assert!(matches!(&answers[..], [Some(description)] if description.is_valid()));
}

pub fn content_seeds() -> Vec<Vec<u8>> {
    vec![b"a,b\n1,\"2\"\n".into(), b"PAR1\x15\x02\x19\x1c\x48\x01s\0\x16\x08\x0a\0\0\0PAR1".into()]
}
