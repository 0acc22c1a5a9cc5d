//! Remotes: what their operations and their driver share.
//!
//! The leader or a standalone node runs the `driver`, which uploads (`packer`, `upload`, `register`) and tidies up
//! (`release`, `upkeep`). Masters find blocks (`locate`), and every member reads them (`read`).

use std::sync::Arc;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::ports::remote::RemoteClient;
use ipfs_kit_actors::ports::{WorkLane, work};
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::remote::catalog::{Catalog, CatalogStep};
use ipfs_kit_core::remote::catalogs::Catalogs;
use ipfs_kit_core::remote::op::RemoteOp;
use ipfs_kit_core::remote::{self, Remote, RemoteError, RemoteFault};

use crate::records::write_failure;
use crate::refusals::stopping;
use crate::{Caller, Operations, failure};

mod backup;
mod check;
pub(crate) mod claims;
pub(crate) mod driver;
mod files;
mod locate;
mod manage;
pub(crate) mod memory;
mod origins;
mod packer;
mod read;
mod reads;
mod reconcile;
mod register;
mod release;
mod standalone;
mod upkeep;
mod upload;
mod verify;

/// Why work on a remote has stopped.
#[derive(Debug)]
enum Stopped {
    /// The remote has failed, which the operator has to know.
    Remote(RemoteError),
    /// This node cannot commit, or is stopping.
    Node(Failure),
}

impl From<RemoteError> for Stopped {
    fn from(error: RemoteError) -> Self {
        Self::Remote(error)
    }
}

impl From<Failure> for Stopped {
    fn from(failure: Failure) -> Self {
        Self::Node(failure)
    }
}

impl Stopped {
    fn failure(self, remote: &Remote) -> Failure {
        match self {
            Self::Remote(error) => error.failure(&remote.name),
            Self::Node(failure) => failure,
        }
    }
}

fn no_remote(name: &str) -> Failure {
    failure(Code::NotFound, format!("there is no remote named {name:?}"))
        .hint("`remote.ls` lists the remotes, and `remote.add` adds one")
}

impl Operations {
    /// On a master or a standalone node: looks at the catalogs as they are applied here.
    fn read_catalogs<R>(&self, look: impl FnOnce(&Catalogs) -> R) -> R {
        match self.parts.consensus() {
            Some(consensus) => consensus.state.read(|state| look(state.remotes())),
            None => self.parts.own_remotes.read(look),
        }
    }

    /// The same for one remote; `None` once it is removed.
    fn read_catalog<R>(&self, remote: &Remote, look: impl FnOnce(&Catalog) -> R) -> Option<R> {
        self.read_catalogs(|catalogs| catalogs.with_prefix(&remote.prefix).ok().map(look))
    }

    /// [`Operations::read_catalogs`] with everything that was acknowledged.
    async fn current_catalogs<R>(&self, look: impl FnOnce(&Catalogs) -> R) -> Result<R, Failure> {
        match self.parts.cluster {
            Some(_) => self.linearizable(|state| look(state.remotes())).await,
            None => Ok(self.parts.own_remotes.read(look)),
        }
    }

    async fn remote_named(&self, name: &str) -> Result<Remote, Failure> {
        let found =
            self.current_catalogs(|all| all.get(name).map(|it| it.remote().clone())).await?;
        found.ok_or_else(|| no_remote(name))
    }

    /// On any node: the remotes that it has heard of.
    fn known_remotes(&self) -> Vec<Remote> {
        match self.parts.view() {
            Some(view) => view.read(|view| remote::rows::in_records(view.records()).collect()),
            None => {
                self.parts.own_remotes.read(|all| all.all().map(|it| it.remote().clone()).collect())
            }
        }
    }

    async fn commit_remote(&self, op: RemoteOp, caller: Caller) -> Result<(), Failure> {
        if self.parts.cluster.is_some() {
            return self.submit_to_see(Op::Remote(Box::new(op)), caller).await;
        }
        let now_ms = self.parts.clock.wall_ms();
        let change = move |catalogs: &mut Catalogs| {
            catalogs.judge(&op).map(|()| catalogs.apply(&op, now_ms))
        };
        self.parts.own_remotes.change(change).await.map_err(write_failure)
    }

    /// Commits only while this node leads. The next leader decides from its own state.
    fn driver_caller(&self) -> Caller {
        Caller { is_elsewhere: true, ..self.local_caller() }
    }

    async fn commit_step(&self, remote: &Remote, step: CatalogStep) -> Result<(), Failure> {
        self.commit_remote(RemoteOp::Step(remote.prefix.clone(), step), self.driver_caller()).await
    }

    async fn remote_client(&self, remote: &Remote) -> Result<Arc<dyn RemoteClient>, RemoteError> {
        self.parts.remote_clients.open(remote).await?.ok_or_else(|| {
            let name = self.parts.spec.read(|spec| spec.name.clone());
            RemoteError::new(
                RemoteFault::Credentials,
                format!("the node {name} has no credentials for it"),
            )
        })
    }

    /// Hashes and decodes away from the actors' thread.
    async fn on_bulk_lane<R: Send + 'static>(
        &self,
        job: impl FnOnce() -> R + Send + 'static,
    ) -> Result<R, Failure> {
        work(&*self.parts.executor, WorkLane::Bulk, job).await.map_err(|_| stopping())
    }

    fn random_bytes(&self) -> [u8; 8] {
        let mut random = [0; 8];
        self.parts.entropy.fill(&mut random);
        random
    }
}
