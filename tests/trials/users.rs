//! Users: they add, read, pin, change and end pins through any node, one thing after the other, and keep
//! the ledger.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Result;
use ipfs_kit_cli::local_cluster::LocalCluster;
use ipfs_kit_client::pipe::BlockingWriter;
use ipfs_kit_client::{Client, Error, Unsent};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::layout::LAYOUT_KEY;
use ipfs_kit_core::ops::{
    Ack, AddOptions, Added, CidRequest, Nothing, PinAdd, PinAddRequest, PinInfo, PinRm,
    PinRmRequest, PinStatus, PutOptions, StoreGc,
};
use tokio::task::JoinHandle;
use tokio::time::Instant;

use crate::content::Content;
use crate::ledger::{Ending, Known, Ledger};
use crate::read::read_file;
use crate::rng::Rng;

/// How long a user waits for an answer.
const PATIENCE: Duration = Duration::from_secs(60);
/// How long a user waits for the first copies of a pin.
const COPIES_WITHIN: Duration = Duration::from_secs(15);
/// Longest pause between putting a block and pinning it, in milliseconds.
const LOOSE_MAX_MS: u64 = 400;
/// Longest life of a claim on what somebody else keeps, in milliseconds.
const BESIDE_MAX_MS: u64 = 1_000;
/// Nothing has changed.
const REFUSED: [Code; 2] = [Code::NotPermitted, Code::Usage];
/// The name of what is kept.
const NAME: &str = "trial";
/// Before a user who found nobody asks again.
const PAUSE: Duration = Duration::from_millis(20);

/// What all users share.
#[derive(Clone)]
pub struct World {
    /// The run's seed.
    pub seed: u64,
    /// Where the nodes are.
    pub folders: Arc<Vec<PathBuf>>,
    /// What everybody was told.
    pub ledger: Arc<Ledger>,
    /// Set when users shall go home.
    pub over: Arc<AtomicBool>,
    /// Set once every node knows that there may be several claims on one root; before, the last one takes the others'
    /// place.
    pub has_claims: Arc<AtomicBool>,
    /// Pins that a user keeps, about.
    pub keeps: usize,
    /// Whether users ask for spread and erasure-coded pins.
    pub has_layouts: bool,
}

impl World {
    /// For users of the nodes that the cluster has now, all of which support claims.
    pub fn new(cluster: &LocalCluster, seed: u64, ledger: Arc<Ledger>, keeps: usize) -> Self {
        let folders = cluster.nodes().iter().map(|node| node.folder().to_owned()).collect();
        let (over, has_claims) = (Arc::default(), Arc::new(AtomicBool::new(true)));
        Self {
            seed,
            folders: Arc::new(folders),
            ledger,
            over,
            has_claims,
            keeps,
            has_layouts: false,
        }
    }

    /// Starts users, who work until `over` is set.
    pub fn spawn_users(&self, count: u64) -> Vec<JoinHandle<Result<User>>> {
        (0..count).map(|number| tokio::spawn(User::new(self, number, count).live())).collect()
    }
}

/// One user.
pub struct User {
    world: World,
    rng: Rng,
    /// What this user asked for; nobody else changes it.
    mine: Vec<Cid>,
    /// The number of what is added next, and how far apart a user's numbers are.
    next: u64,
    stride: u64,
    /// Parts that were pinned and had not all their copies when last seen, with the whole that has them.
    young: Vec<(Cid, Cid)>,
    /// Pins that were committed and got no copy: what they ask for may have been collected before.
    abandoned: Vec<Content>,
}

impl User {
    /// The `number`-th of `count` users.
    pub fn new(world: &World, number: u64, count: u64) -> Self {
        let rng = Rng::new(world.seed, &format!("user {number}"));
        Self {
            world: world.clone(),
            rng,
            mine: Vec::new(),
            next: number,
            stride: count,
            young: Vec::new(),
            abandoned: Vec::new(),
        }
    }

    /// Does one thing after the other until it is over.
    pub async fn live(mut self) -> Result<Self> {
        while !self.world.over.load(Ordering::Relaxed) {
            let Some(client) = self.any_node() else {
                tokio::time::sleep(PAUSE).await;
                continue;
            };
            self.act(&client).await?;
        }
        self.end_abandoned().await;
        Ok(self)
    }

    fn any_node(&mut self) -> Option<Client> {
        let folder = self.rng.pick(&self.world.folders)?;
        Client::of_folder(folder).ok()
    }

    async fn act(&mut self, client: &Client) -> Result<()> {
        let present = self.mine_that_is(|known| known == Known::Present);
        let crowded = present.len() > self.world.keeps;
        let draw = self.rng.within(0..=99);
        let one = self.rng.pick(&present).cloned();
        match (draw, one) {
            (0..=29, Some(one)) if crowded || draw < 15 => {
                self.look_at_young(client).await;
                if self.young.iter().any(|(_, whole)| *whole == one.cid) {
                    return Ok(());
                }
                self.unpin(client, &one).await
            }
            (30..=41, Some(one)) => self.pin_part(client, &one).await,
            (42..=47, Some(one)) => self.change(client, &one).await,
            (48..=51, Some(one)) if self.world.has_claims.load(Ordering::Relaxed) => {
                self.claim_beside(client, &one).await
            }
            (52..=59, Some(one)) => self.look(client, &one).await,
            (60..=64, _) => {
                match self.rng.pick(&self.mine_that_is(|k| k == Known::Absent)).cloned() {
                    Some(gone) => self.add(client, gone).await,
                    None => Ok(()),
                }
            }
            (65..=69, _) => self.collect(client).await,
            (70..=76, _) if !crowded => self.pin_present(client).await,
            _ if !crowded => {
                let content = Content::of(self.world.seed, self.next)?;
                self.next += self.stride;
                self.mine.push(content.cid.clone());
                self.add(client, content).await
            }
            _ => Ok(()),
        }
    }

    fn mine_that_is(&self, wanted: impl Fn(Known) -> bool) -> Vec<Content> {
        let ledger = self.world.ledger.open();
        let mine = self.mine.iter().filter_map(|cid| ledger.items.get(cid));
        mine.filter(|item| wanted(item.known)).map(|item| item.content.clone()).collect()
    }

    fn replicas(&mut self) -> (u16, u16) {
        let max = self.rng.within(1..=3) as u16;
        (self.rng.within(1..=u64::from(max)) as u16, max)
    }

    fn layout(&mut self) -> BTreeMap<String, String> {
        let code =
            self.world.has_layouts.then(|| self.rng.pick(&["whole", "spread", "2+1", "2+2"]));
        code.flatten().map(|code| (LAYOUT_KEY.to_owned(), (*code).to_owned())).into_iter().collect()
    }

    async fn add(&mut self, client: &Client, content: Content) -> Result<()> {
        let (min, max) = self.replicas();
        let options = AddOptions {
            name: NAME.into(),
            replicas_min: Some(min),
            replicas_max: Some(max),
            ack: if self.rng.within(0..=3) == 0 { Ack::Local } else { Ack::Replicated },
            metadata: self.layout(),
            ..AddOptions::default()
        };
        let ledger = Arc::clone(&self.world.ledger);
        let before = ledger.open().begin(&content);
        let answer = in_time(upload(client, &content, &options)).await;
        let mut ledger = ledger.open();
        if let Ending::Answered(added) = &answer
            && added.root != content.cid
        {
            ledger.losses.push(format!("{} was added as {}", content.cid, added.root));
        }
        ledger.end(&content.cid, before, answer.map(|_| Known::Present));
        Ok(())
    }

    async fn unpin(&mut self, client: &Client, content: &Content) -> Result<()> {
        let before = self.world.ledger.open().begin(content);
        let own = PinRmRequest::of(content.cid.clone());
        let mut answer = in_time(client.run::<PinRm>(&own)).await;
        if matches!(answer, Ending::NobodyThere) {
            // It is kept for users of another node as well, or for them alone. A master ends that, too.
            let all = PinRmRequest { all: true, ..own };
            answer = in_time(client.run::<PinRm>(&all)).await;
        }
        // Somebody else's claim may keep it, for a while or for ever.
        let known = match answer {
            Ending::Answered(ended) if ended.claims_left > 0 => Ending::Lost,
            answer => answer.map(|_| Known::Absent),
        };
        self.world.ledger.open().end(&content.cid, before, known);
        Ok(())
    }

    /// Pins a part of what is pinned, which must then outlive the whole.
    async fn pin_part(&mut self, client: &Client, whole: &Content) -> Result<()> {
        let Some(part) = whole.part()? else { return Ok(()) };
        let known = self.world.ledger.open().items.get(&part.cid).map(|item| item.known);
        if !matches!(known, None | Some(Known::Absent)) {
            return Ok(());
        }
        if known.is_none() {
            self.mine.push(part.cid.clone());
        }
        self.young.push((part.cid.clone(), whole.cid.clone()));
        self.pin(client, &part).await
    }

    /// Forgets the parts that have their copies: their wholes may go.
    async fn look_at_young(&mut self, client: &Client) {
        let mut young = Vec::new();
        for (part, whole) in std::mem::take(&mut self.young) {
            let request = CidRequest { cid: part.clone() };
            match in_time(client.run::<PinStatus>(&request)).await {
                Ending::Answered(pin) if has_copies(&pin) => {}
                _ => young.push((part, whole)),
            }
        }
        self.young = young;
    }

    /// Collects at a moment of nobody's choice. It may find another one under way.
    async fn collect(&mut self, client: &Client) -> Result<()> {
        let collected = in_time(client.run::<StoreGc>(&Nothing {})).await;
        let mut ledger = self.world.ledger.open();
        match collected {
            Ending::Answered(_) => ledger.answered += 1,
            Ending::Lost => ledger.unanswered += 1,
            Ending::NobodyThere => {}
        }
        Ok(())
    }

    /// Puts a block that nothing keeps and pins it a moment later. It may be collected before that; what was
    /// seen to be pinned stays.
    async fn pin_present(&mut self, client: &Client) -> Result<()> {
        let content = Content::small(self.world.seed, self.next)?;
        self.next += self.stride;
        let Some((_, bytes)) = content.files().pop() else { return Ok(()) };
        let options = PutOptions {
            input_codec: None,
            codec: "raw".into(),
            hash: "sha2-256".into(),
            pin: false,
            lease: false,
        };
        let Ending::Answered(_) = in_time(client.put(bytes, &options)).await else { return Ok(()) };
        tokio::time::sleep(Duration::from_millis(self.rng.within(0..=LOOSE_MAX_MS))).await;
        let before = self.world.ledger.open().begin(&content);
        let request = PinAddRequest {
            name: NAME.into(),
            replicas_min: Some(1),
            replicas_max: Some(self.rng.within(1..=2) as u16),
            ..PinAddRequest::of(content.cid.clone())
        };
        let answer = in_time(client.run::<PinAdd>(&request)).await;
        let until = Instant::now() + COPIES_WITHIN;
        let mut seen = matches!(&answer, Ending::Answered(pin) if has_copies(pin));
        while !seen && !matches!(answer, Ending::NobodyThere) && Instant::now() < until {
            tokio::time::sleep(PAUSE).await;
            let Some(client) = self.any_node() else { continue };
            let request = CidRequest { cid: content.cid.clone() };
            let looked = in_time(client.run::<PinStatus>(&request)).await;
            seen = matches!(&looked, Ending::Answered(pin) if has_copies(pin));
        }
        match answer {
            _ if seen => {
                let answer = Ending::Answered(Known::Present);
                self.world.ledger.open().end(&content.cid, before, answer);
                self.mine.push(content.cid);
            }
            Ending::NobodyThere => {
                self.world.ledger.open().end(&content.cid, before, Ending::NobodyThere);
            }
            _ => {
                self.world.ledger.open().end(&content.cid, before, Ending::Lost);
                self.abandoned.push(content);
            }
        }
        Ok(())
    }

    /// Ends the pins that wait for what nobody may have. One that was asked for without an answer may still
    /// come to be after its end was asked for, so this is repeated.
    pub async fn end_abandoned(&mut self) {
        for content in self.abandoned.clone() {
            let request = PinRmRequest::of(content.cid.clone());
            loop {
                let Some(client) = self.any_node() else {
                    tokio::time::sleep(PAUSE).await;
                    continue;
                };
                match tokio::time::timeout(PATIENCE, client.run::<PinRm>(&request)).await {
                    Ok(Ok(_)) => {
                        self.abandoned.retain(|other| other.cid != content.cid);
                        break;
                    }
                    Ok(Err(error)) if error.code() == Code::NotFound => break,
                    Ok(Err(_)) | Err(_) => tokio::time::sleep(PAUSE).await,
                }
            }
        }
    }

    /// Asks for another number of copies.
    async fn change(&mut self, client: &Client, content: &Content) -> Result<()> {
        self.pin(client, content).await
    }

    async fn pin(&mut self, client: &Client, content: &Content) -> Result<()> {
        let (min, max) = self.replicas();
        let before = self.world.ledger.open().begin(content);
        let request = PinAddRequest {
            name: NAME.into(),
            replicas_min: Some(min),
            replicas_max: Some(max),
            metadata: self.layout(),
            ..PinAddRequest::of(content.cid.clone())
        };
        let answer = in_time(client.run::<PinAdd>(&request)).await;
        self.world.ledger.open().end(&content.cid, before, answer.map(|_| Known::Present));
        Ok(())
    }

    /// Claims what is pinned for a moment and with a single copy, which takes nothing from what it is pinned for.
    async fn claim_beside(&mut self, client: &Client, content: &Content) -> Result<()> {
        let request = PinAddRequest {
            name: "beside".into(),
            replicas_min: Some(1),
            replicas_max: Some(1),
            expires_in_ms: Some(self.rng.within(1..=BESIDE_MAX_MS)),
            ..PinAddRequest::of(content.cid.clone())
        };
        let answer = in_time(client.run::<PinAdd>(&request)).await;
        let mut ledger = self.world.ledger.open();
        match answer {
            Ending::Answered(_) => ledger.answered += 1,
            Ending::Lost => ledger.unanswered += 1,
            Ending::NobodyThere => {}
        }
        Ok(())
    }

    /// Reads a file of something that is pinned; while nodes die, not every reading succeeds.
    async fn look(&mut self, client: &Client, content: &Content) -> Result<()> {
        let files = content.files();
        let Some((path, expected)) = self.rng.pick(&files) else { return Ok(()) };
        let read = in_time(read_file(client, path)).await;
        let mut ledger = self.world.ledger.open();
        match read {
            Ending::Answered(bytes) if bytes != *expected => {
                ledger.losses.push(format!("{path} has other bytes than were added"));
            }
            Ending::Answered(_) => ledger.answered += 1,
            Ending::Lost => ledger.unanswered += 1,
            Ending::NobodyThere => {}
        }
        Ok(())
    }
}

fn has_copies(pin: &PinInfo) -> bool {
    pin.replicas_live >= pin.replicas_min
}

async fn upload(client: &Client, content: &Content, options: &AddOptions) -> Result<Added, Error> {
    let bytes = content.clone();
    let write = move |out: &mut BlockingWriter| bytes.write(out).map_err(Unsent::<Error>::from);
    let added = match content.is_file() {
        true => client.add_file(options, write, |_| {}).await,
        false => client.add(options, write, |_| {}).await,
    };
    added.map(|(added, ())| added)
}

/// An answer, if there is one.
async fn in_time<T>(asked: impl Future<Output = Result<T, Error>>) -> Ending<T> {
    match tokio::time::timeout(PATIENCE, asked).await {
        Ok(Ok(answer)) => Ending::Answered(answer),
        Ok(Err(error)) if error.code() == Code::NoNode => {
            tokio::time::sleep(PAUSE).await;
            Ending::NobodyThere
        }
        Ok(Err(error)) if REFUSED.iter().any(|code| error.code() == *code) => Ending::NobodyThere,
        Ok(Err(_)) | Err(_) => Ending::Lost,
    }
}
