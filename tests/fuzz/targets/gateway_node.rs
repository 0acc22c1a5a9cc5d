//! A node with one small website in memory, for the gateway to serve.

use std::any::Any;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::future::ready;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_content::cid::{Cid, Codec, Hash, hashed_cid, identity_data};
use ipfs_kit_content::deny::{Denylist, Rule};
use ipfs_kit_content::read::Lookahead;
use ipfs_kit_content::unixfs::{Data, DataType, Mtime};
use ipfs_kit_content::walk::Visited;
use ipfs_kit_interface::{Failure, Node, Reach, ReadAhead, Reader};
use ipfs_kit_model::access::Credential;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::{NameInfo, PeerAddrs, ProviderList, SwarmInfo};
use serde::de::DeserializeOwned;
use serde_json::json;

use crate::selection::node;

type Reply<T> = BoxFuture<'static, Result<T, Failure>>;
type Untyped = Box<dyn Any + Send>;

/// The website, and the node that has it. Every IPNS name points to its root.
#[derive(Clone)]
pub struct Site {
    pub root: Cid,
    /// The CID of `/file`, which has two leaves.
    pub file: Cid,
    denied: Cid,
    denylist: Arc<Denylist>,
    blocks: BTreeMap<Cid, Bytes>,
}

impl Site {
    /// `content` is that of `/file`, and `name` is another name for it below `/dir`.
    pub fn new(redirects: &[u8], name: &str, content: &[u8]) -> Self {
        let mut blocks = BTreeMap::new();
        let mut put = |codec, block: &[u8]| {
            let cid = hashed_cid(codec, Hash::Sha2_256, block);
            blocks.insert(cid, Bytes::copy_from_slice(block));
            cid
        };
        let halves: [&[u8]; 2] = content.split_at(content.len() / 2).into();
        let data = Data {
            blocksizes: halves.map(|half| half.len() as u64).into(),
            mtime: Some(Mtime { seconds: 1_000_000_000, nanoseconds: None }),
            ..Data::new(DataType::File)
        };
        let leaves = halves.map(|half| ("", put(Codec::Raw, half)));
        let file = put(Codec::DagPb, &node(&leaves, &data));
        // No part of an input has this byte.
        let denied = put(Codec::Raw, b"\xfe");
        let directory = |links: &[_]| node(links, &Data::new(DataType::Directory));
        let links = [
            ("_redirects", put(Codec::Raw, redirects)),
            ("app", put(Codec::DagPb, &directory(&[("index.html", file)]))),
            ("denied", denied),
            ("dir", put(Codec::DagPb, &directory(&[(name, file)]))),
            ("file", file),
            ("json", put(Codec::DagJson, content)),
        ];
        let root = put(Codec::DagPb, &directory(&links));
        let mut denylist = Denylist::default();
        denylist.add(Rule::parse(&format!("/ipfs/{denied}")).expect("a valid rule"), 1);
        Self { root, file, denied, denylist: Arc::new(denylist), blocks }
    }

    fn read(&self, cid: &Cid) -> Option<Bytes> {
        assert_ne!(*cid, self.denied, "a denied block was read");
        identity_data(cid).or_else(|| self.blocks.get(cid).cloned())
    }

    /// One object has the fields of all responses.
    fn response<T: DeserializeOwned + Send + 'static>(&self) -> Reply<Untyped> {
        let addrs = ["/ip4/192.0.2.1/tcp/1", "/dns/tcp/udp/1/quic-v1"];
        let fields = json!({
            "name": "name", "value": format!("/ipfs/{}", self.root), "record": "cmVjb3Jk",
            "sequence": 1, "ttl_ms": 5000, "expires_ms": 9000, "valid_ms": 9000,
            "id": "own", "network": "public", "serves": true, "reachability": "public",
            "peers": 0, "public_dht_peers": 0, "lan_dht_peers": 0,
            "peer": "other", "addrs": addrs, "items": [{ "peer": "other", "addrs": [] }],
        });
        reply(Some(Box::new(T::deserialize(fields).expect("no field is missing")) as Untyped))
    }
}

fn reply<T: Send + 'static>(found: Option<T>) -> Reply<T> {
    Box::pin(ready(found.ok_or_else(|| Failure::new(Code::NotFound, "not found"))))
}

impl Node for Site {
    fn call(&self, _: String, _: Bytes) -> Reply<Bytes> {
        reply(None)
    }

    fn ask(&self, name: &'static str, _: Untyped) -> Reply<Untyped> {
        match name {
            "id" => self.response::<SwarmInfo>(),
            "name.lookup" | "name.show" => self.response::<NameInfo>(),
            "routing.findpeer" => self.response::<PeerAddrs>(),
            "routing.findprovs" => self.response::<ProviderList>(),
            _ => panic!("an unauthenticated request ran {name}"),
        }
    }

    fn open(&self, _: &'static str, _: Untyped) -> Reply<Untyped> {
        reply(None)
    }

    fn with_options(self: Arc<Self>, _: ipfs_kit_interface::CallOptions) -> Arc<dyn Node> {
        self
    }

    fn acting_as(self: Arc<Self>, _: Credential) -> Result<Arc<dyn Node>, Failure> {
        Ok(self)
    }

    fn reader(&self) -> Result<Arc<dyn Reader>, Failure> {
        Ok(Arc::new(self.clone()))
    }
}

impl Reader for Site {
    fn at_hand(&self, cid: &Cid) -> Option<Bytes> {
        self.read(cid)
    }

    fn stored_len(&self, cid: &Cid) -> Option<usize> {
        self.blocks.get(cid).map(Bytes::len)
    }

    fn stored_for_peer(&self, cid: &Cid) -> Option<Bytes> {
        self.read(cid)
    }

    fn stored_range(&self, cid: Cid, range: Range<usize>) -> Reply<Option<Bytes>> {
        reply(Some(self.read(&cid).map(|block| block.slice(range))))
    }

    fn find(&self, _: Cid, _: Vec<Vec<u8>>, cids: Vec<Cid>, _: Reach) -> Reply<Vec<(Cid, Bytes)>> {
        reply(self.read(&cids[0]).map(|block| vec![(cids[0], block)]))
    }

    fn read_ahead(self: Arc<Self>, _: Cid, _: Lookahead, _: Reach) -> Arc<dyn ReadAhead> {
        self
    }

    fn new_visited(&self) -> Visited {
        Visited::new(RefCell::new(Vec::new()))
    }

    fn denylist(&self) -> Result<Arc<Denylist>, Failure> {
        Ok(Arc::clone(&self.denylist))
    }
}

impl ReadAhead for Site {
    fn block(&self, cid: Cid) -> Reply<Bytes> {
        reply(self.read(&cid))
    }
}
