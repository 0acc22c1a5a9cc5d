//! IpfsActor: the embedded IPFS node. It imports, gives blocks to members and to readers, and finds
//! blocks that are not here.

use std::rc::Rc;
use std::sync::Arc;

use actix::{Actor, Handler, Message};
use ipfs_kit_content::cid::Block;
use ipfs_kit_store::blocks::BlockStore;
use tokio::sync::mpsc;

use crate::api::{AddEvent, ImportError, ImportSource};
use crate::content::tiers::Tiers;
use crate::content::tiers::revalidation::Revalidator;
use crate::content::tiers::sources::Source;
use crate::ports::{Executor, WorkLane, work};
use crate::supervision::{Answer, Ctx, supervised};

mod find;
mod import;
pub mod read;
mod serve;

pub use find::{FindBlocks, FindError, FindSome, stored, stored_range};
use import::import_to;
pub use import::{
    ImportPlan, Imported, ImportedBlocks, import_blocking, store_tree, sync_import, verified,
};
pub use serve::{ServeBlocks, ServeHave, ServeProof, prove};

/// What the actor is made of; everything in it survives its restarts.
#[derive(Clone)]
pub struct Deps {
    /// The block store.
    pub blocks: BlockStore,
    /// Runs the blocking parts.
    pub executor: Arc<dyn Executor>,
    /// The cache of blocks that are not stored here.
    pub tiers: Arc<Tiers>,
    /// Decides whether those that were cached long ago are served.
    pub revalidator: Revalidator,
    /// Where such blocks are looked for, nearest first.
    pub sources: Rc<[Box<dyn Source>]>,
}

/// See the module.
pub struct IpfsActor {
    deps: Deps,
}

/// Imports a tree.
#[derive(Message)]
#[rtype(result = "Result<Imported, ImportError>")]
pub struct Import {
    /// The tree.
    pub source: Box<dyn ImportSource>,
    /// The handle of the caller's flight.
    pub blocks: BlockStore,
    /// How.
    pub plan: ImportPlan,
    /// Hears of progress; dropping its receiver cancels.
    pub events: mpsc::Sender<AddEvent>,
    /// Gets the blocks in place of the store, with their internal CIDs. The import waits for it.
    pub forward: Option<mpsc::Sender<Vec<Block>>>,
}

impl IpfsActor {
    /// A fresh actor over what survives.
    pub fn new(deps: Deps) -> Self {
        Self { deps }
    }
}

impl Actor for IpfsActor {
    type Context = Ctx<Self>;
}

supervised!(IpfsActor);

impl Handler<Import> for IpfsActor {
    type Result = Answer<Result<Imported, ImportError>>;

    fn handle(&mut self, import: Import, _: &mut Ctx<Self>) -> Self::Result {
        let executor = self.deps.executor.clone();
        Answer::later("import", async move {
            let Import { source, blocks, plan, events, forward } = import;
            let job = move || import_to(source, &plan, &blocks, &events, forward.as_ref());
            let done = work(&*executor, WorkLane::Bulk, job).await;
            done.unwrap_or(Err(ImportError::Cancelled))
        })
    }
}
