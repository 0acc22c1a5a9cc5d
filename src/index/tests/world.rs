//! A state driven by real commands, the folders that its heads name, and one master's memory.

use std::collections::BTreeMap;

use bytes::Bytes;
use ipfs_kit_content::cid::cid_v1_raw;
use ipfs_kit_core::claim::{Owner, Which};
use ipfs_kit_core::command::{Command, Entry, Op, Placed, PlacedClaim, RequestId, Swap};
use ipfs_kit_core::id::{Cid, ClusterId, Incarnation, NodeId, PeerKey};
use ipfs_kit_core::index::facts::{self, Description, Facts, Question};
use ipfs_kit_core::index::{self, Head, ShardId};
use ipfs_kit_core::level::Level;
use ipfs_kit_core::member::{MemberSpec, Role};
use ipfs_kit_core::ops::{ShardWork, TablePage, TableQuery};
use ipfs_kit_core::pin::{ContentKind, PinSpec, ReplicaReport, ReplicaState};
use ipfs_kit_core::setting::Setting;
use ipfs_kit_core::state::{ClusterState, Standing};
use serde_json::Value;

use crate::{Described, Flush, Manifest, Query, Resident, Segment, Shard, formats};

const NODE: NodeId = NodeId(1);

/// Three of four are in shard 0 and the others in shard 1, so that few make several layers.
pub fn root(n: u8) -> Cid {
    let cids = (0..=u8::MAX).map(|salt| Cid::from(cid_v1_raw(&[n, salt])));
    cids.into_iter().find(|cid| ShardId::of(cid).number() == usize::from(n % 4 == 3)).unwrap()
}

/// That of the entry on a level.
pub fn path(level: u8) -> String {
    format!("{}e{level}", "f/".repeat(level.into()))
}

/// As many entries as levels were asked for, and rows if it is called like a table.
fn describe(question: &Question) -> Description {
    let facts = |size_bytes| Facts {
        kind: ContentKind::File,
        size_bytes,
        blocks: Some(1),
        ..Facts::default()
    };
    let entry = |n| facts::Entry { path: path(n), cid: root(n), facts: facts(Some(n.into())) };
    Description {
        facts: Facts { rows: question.table.map(|_| 7), ..facts(None) },
        entries: (0..question.depth).map(entry).collect(),
        is_truncated: false,
    }
}

fn placed(
    cid: Cid,
    name: &str,
    metadata: BTreeMap<String, String>,
    size_bytes: Option<u64>,
) -> PlacedClaim {
    let (name, kind) = (name.into(), ContentKind::File);
    let spec = PinSpec {
        cid,
        name,
        metadata,
        replicas_min: 1,
        replicas_max: 1,
        expires_ms: None,
        size_bytes,
        kind,
        origin: None,
    };
    PlacedClaim { placed: Placed { spec, holders: vec![NODE] }, constraint: Default::default() }
}

pub fn size(n: u8) -> Option<u64> {
    (!n.is_multiple_of(5)).then_some(u64::from(n) / 2)
}

/// The rows of all pages.
pub fn all(mut query: TableQuery, page: impl Fn(&TableQuery) -> TablePage) -> Vec<Value> {
    let mut rows = Vec::new();
    loop {
        let page = page(&query);
        rows.extend(formats::objects(&formats::unpack(&page.arrow).unwrap()));
        let Some(next) = page.next else { return rows };
        query.after = Some(next);
    }
}

pub struct World {
    pub state: ClusterState,
    pub resident: Resident,
    folders: BTreeMap<Cid, BTreeMap<String, Bytes>>,
    loaded: BTreeMap<ShardId, (Head, Shard, Shard)>,
}

impl World {
    pub fn new() -> Self {
        let (state, folders, loaded) = Default::default();
        let mut world = Self { state, resident: Resident::new(1 << 20), folders, loaded };
        let (addrs, zone, hold) = Default::default();
        let first = MemberSpec {
            key: PeerKey([1; 32]),
            name: "m".into(),
            role: Role::Master,
            addrs,
            zone,
            weight: 1,
            hold,
        };
        world.run(Op::Found { cluster: ClusterId([1; 16]), first });
        world.run(Op::Set { setting: Setting::Level(Level::KNOWN) });
        world
    }

    /// The log index, unless it is refused. A day passes with each.
    pub fn run(&mut self, op: Op) -> Option<u64> {
        let seq = self.state.index() + 1;
        let request = RequestId { node: NODE, incarnation: Incarnation(1), seq };
        let entry = Entry { stamped_ms: seq * 86_400_000, commands: vec![Command { request, op }] };
        self.state.apply(seq, &entry, Standing::Normal).outcomes[0].1.index()
    }

    pub fn claim(&mut self, n: u8, name: &str, metadata: &[(&str, &str)]) -> u64 {
        let metadata =
            metadata.iter().map(|(key, value)| ((*key).into(), (*value).into())).collect();
        let claims = vec![placed(root(n), name, metadata, size(n))];
        self.run(Op::Claim { owner: Owner::Cluster, claims }).unwrap()
    }

    pub fn release(&mut self, n: u8, name: &str) -> Option<u64> {
        self.run(Op::Release {
            cid: root(n),
            owner: Owner::Cluster,
            which: Which::Named(name.into()),
        })
    }

    pub fn copy(&mut self, n: u8) -> Option<u64> {
        let granted = self.state.pins().get(&root(n))?.read().replicas[&NODE].granted;
        let items = vec![ReplicaReport { cid: root(n), granted, state: ReplicaState::Pinned }];
        self.run(Op::Report { node: NODE, items })
    }

    /// Only the checkpoint and the blocks are left.
    pub fn crash(&mut self) {
        self.state = ClusterState::from_bytes(&self.state.to_bytes()).unwrap();
        self.loaded.clear();
    }

    pub fn stored(&self, shard: ShardId) -> Shard {
        let head = self.state.shard_head(shard);
        let segments = head.manifest.iter().flat_map(|folder| {
            let files = &self.folders[folder];
            Manifest::parse(&files[Manifest::NAME]).unwrap().files.into_iter().map(|file| {
                Segment::open(file.name.clone(), files[&file.name].clone(), &self.resident).unwrap()
            })
        });
        Shard::open(segments, head.version).unwrap()
    }

    /// All of a flush but its swap.
    pub fn prepare(&mut self, shard: ShardId, work: ShardWork, holder_answers: bool) -> Op {
        let stored = if work == ShardWork::Rebuild { Shard::default() } else { self.stored(shard) };
        let pending =
            stored.pending().unwrap().iter().filter_map(|it| self.state.listed(it)).collect();
        let tail = self.state.tail(shard, stored.version);
        let mut flush = Flush::new(stored, tail, pending);
        for question in
            flush.questions().unwrap().into_values().flatten().filter(|_| holder_answers)
        {
            let description = describe(&question);
            flush.learn(question, Described { description, by: NODE, at_ms: Some(1) });
        }
        let new = flush.finish(work == ShardWork::Compact, &self.resident).unwrap();
        let folder = Cid::from(cid_v1_raw(&self.folders.len().to_le_bytes()));
        self.folders.insert(folder.clone(), Manifest::folder(&new).into_iter().collect());
        let manifest = Some(placed(folder, "shard", index::unlisted(), None));
        let from = self.state.shard_head(shard).clone();
        Op::Swap(Box::new(Swap { shard, from, manifest, version: new.version, pending: 0 }))
    }

    pub fn flush(&mut self) {
        for shard in ShardId::all().take(2) {
            let swap = self.prepare(shard, ShardWork::Flush, true);
            self.run(swap).unwrap();
        }
    }

    pub fn shards(&mut self) -> Vec<Shard> {
        let current = |shard| {
            let head = self.state.shard_head(shard).clone();
            let (head, stored, before) = match self.loaded.remove(&shard) {
                Some(loaded) if loaded.0 == head => loaded,
                _ => {
                    let stored = self.stored(shard);
                    (head, stored.clone(), stored)
                }
            };
            let current = before.follow(&self.state.tail(shard, before.version), &stored).unwrap();
            self.loaded.insert(shard, (head, stored, current.clone()));
            current
        };
        ShardId::all().map(current).collect()
    }

    pub fn find(&mut self, query: TableQuery) -> Vec<Value> {
        let shards = self.shards();
        all(query, |query| Query::new(query).unwrap().page(&shards).unwrap())
    }
}
