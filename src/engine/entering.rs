//! How a node that runs alone becomes a member without being stopped first: it is admitted beside its tree, which is
//! started anew when that is written down.

use std::sync::Arc;

use futures_util::future::{BoxFuture, FutureExt};
use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::node::journal;
use ipfs_kit_actors::ports::Entrance;
use ipfs_kit_adapters::executor::Threads;
use ipfs_kit_config::Settings;
use ipfs_kit_core::cluster::token::JoinToken;
use ipfs_kit_core::codec::Kind;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Incarnation, NodeId};
use ipfs_kit_core::member::Role;
use ipfs_kit_store::disk::Disk;
use tokio::sync::{mpsc, oneshot};

use super::error::EngineError;
use super::joining;

/// A user's wish.
struct Asked {
    token: JoinToken,
    role: Role,
    pause: Arc<()>,
    reply: oneshot::Sender<Result<NodeId, Failure>>,
}

/// Where the node's operations leave it.
struct Bell(mpsc::Sender<Asked>);

impl Entrance for Bell {
    fn join(
        &self,
        token: JoinToken,
        role: Role,
        pause: Arc<()>,
    ) -> BoxFuture<'static, Result<NodeId, Failure>> {
        let (reply, answer) = oneshot::channel();
        let rung = self.0.try_send(Asked { token, role, pause, reply });
        async move {
            rung.map_err(|_| {
                Failure::new(Code::Busy, "this node is already joining a cluster")
                    .hint("`status` shows when it is a member")
            })?;
            answer.await.unwrap_or_else(|_| {
                Err(Failure::new(Code::NotReady, "the node stopped before it was admitted"))
            })
        }
        .boxed()
    }
}

/// What a node alone needs to be admitted.
pub struct Entering {
    asked: mpsc::Receiver<Asked>,
    settings: Settings,
    incarnation: Incarnation,
    disk: Arc<dyn Disk>,
    executor: Arc<Threads>,
    runtime: tokio::runtime::Handle,
}

impl Entering {
    pub(super) fn new(
        settings: &Settings,
        incarnation: Incarnation,
        disk: &Arc<dyn Disk>,
        executor: &Arc<Threads>,
        runtime: &tokio::runtime::Handle,
    ) -> (Arc<dyn Entrance>, Self) {
        let (bell, asked) = mpsc::channel(1);
        let entering = Self {
            asked,
            settings: settings.clone(),
            incarnation,
            disk: Arc::clone(disk),
            executor: Arc::clone(executor),
            runtime: runtime.clone(),
        };
        (Arc::new(Bell(bell)), entering)
    }

    /// Ends when the node is a member, and has only to be started anew. Who is refused hears why in the words of
    /// `describe`, and may ask again.
    pub async fn admitted(mut self, describe: impl Fn(&EngineError) -> Failure) {
        while let Some(Asked { token, role, pause, reply }) = self.asked.recv().await {
            let joined = self.join(&token, role).await;
            let is_member = joined.is_ok();
            let describe = |error: &EngineError| {
                match error {
                EngineError::Journal(_) => describe(error).hint(
                    "the cluster has admitted this node, which is still standalone; check its disk and free \
                     space, then join again with the same token",
                ),
                _ => describe(error),
            }
            };
            // Whoever asked may be gone; the node is what it is.
            let _ = reply.send(joined.map_err(|error| describe(&error)));
            if is_member {
                return std::mem::forget(pause);
            }
        }
        std::future::pending().await
    }

    /// Only the last step counts: before it the node is alone, and the same token admits it again.
    async fn join(&self, token: &JoinToken, role: Role) -> Result<NodeId, EngineError> {
        let threads = (&*self.executor, &self.runtime);
        let admitted =
            joining::ask(&self.settings, self.incarnation, threads, (Kind::Join, token), role)
                .await?;
        journal::save_membership(&*self.disk, &admitted.membership)?;
        Ok(admitted.membership.node)
    }
}
