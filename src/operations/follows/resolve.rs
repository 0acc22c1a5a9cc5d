//! What a followed path leads to, and which member finds that out.

use std::time::Duration;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_content::path::ContentPath;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{
    self, FollowResolveRequest, FollowResolved, Handles, NameResolveRequest, NameResolved,
    PathRequest, RecordUsed,
};
use ipfs_kit_core::records::{Records, TableId};
use tokio::time::Instant;

use crate::reach::ask;
use crate::{Caller, Operations, failure};

/// Allows for a DNS lookup, a DHT lookup and the blocks on the path.
const RESOLVE_WITHIN: Duration = Duration::from_secs(60);
/// How long a member waits for the stored records that the leader already has.
const NAMES_WITHIN: Duration = Duration::from_secs(5);
const NAMES_POLL: Duration = Duration::from_millis(50);
/// A resolution is given up after this many members have failed.
const FAILURES_MAX: usize = 3;

/// A root, and the first IPNS record on the way to it.
pub(super) type Target = (Cid, Option<RecordUsed>);

impl Operations {
    /// The revision of the stored IPNS records that this node resolves names with.
    pub(super) fn names_revision(&self) -> u64 {
        let revision = |records: Records<'_>| records.head(TableId::NAMES).revision;
        match self.parts.view() {
            Some(view) => view.read(|view| revision(view.records())),
            None => self.parts.records.read(revision),
        }
    }

    /// Resolves an IPNS path on this node.
    pub(super) async fn root_of_path(&self, path: &str, nocache: bool) -> Result<Target, Failure> {
        let request = NameResolveRequest { name: path.to_owned(), nocache };
        self.check_path_not_denied(path)?;
        let NameResolved { path, record, .. } = self.ask::<ops::NameResolve>(request).await?;
        self.check_path_not_denied(&path)?;
        // A bare CID needs no block, and may be of any codec.
        let bare = path.strip_prefix("/ipfs/").filter(|text| !text.contains('/'));
        if let Some(cid) = bare.and_then(|text| text.parse::<Cid>().ok()) {
            return Ok((cid, record));
        }
        let found = self.content_stat(PathRequest { path: path.clone() }).await?;
        let invalid = || failure(Code::Content, format!("{path} has no valid CID"));
        Ok((found.cid.ok_or_else(invalid)?, record))
    }

    fn check_path_not_denied(&self, path: &str) -> Result<(), Failure> {
        let Ok(ContentPath { root, names }) = ContentPath::parse(path.as_bytes()) else {
            return Ok(());
        };
        if self.denylist()?.allows_below(&root, &names) == Some(false) {
            return Err(failure(Code::Denied, format!("{path} is on the denylist"))
                .hint("`deny.ls` shows the rules, and `deny.rm` removes one"));
        }
        Ok(())
    }

    /// Resolves a followed path on a member that has the IPFS network on, if any has. The error is a message.
    pub(super) async fn resolve_followed(
        &self,
        path: &str,
        preferred: Option<NodeId>,
        nocache: bool,
    ) -> Result<Target, String> {
        let (path, names_revision) = (path.to_owned(), self.names_revision());
        let mut request =
            FollowResolveRequest { path, nocache, needs_network: true, names_revision };
        let members = self.resolvers(preferred);
        let mut errors = Vec::new();
        for member in &members {
            match self.resolve_on(Some(*member), &request).await {
                Ok(Some(target)) => return Ok(target),
                Ok(None) => {}
                Err(error) => errors.push(error),
            }
            if errors.len() == FAILURES_MAX {
                break;
            }
        }
        // A member without the network might answer with an older record than the one that was last used.
        if let Some(error) = errors.into_iter().next() {
            return Err(error);
        }
        request.needs_network = false;
        let target = self.resolve_on(members.first().copied(), &request).await?;
        target.ok_or_else(|| "no member resolved the path".to_owned())
    }

    /// The preferred member, this one, and then the others. Leechers do not decide what the cluster pins.
    fn resolvers(&self, preferred: Option<NodeId>) -> Vec<NodeId> {
        let Some(cluster) = &self.parts.cluster else { return Vec::new() };
        let away = self.away();
        let mut members: Vec<NodeId> = cluster.view.read(|view| {
            let members = view.members().values();
            let able = members.filter(|it| it.is_present() && it.spec.role != Role::Leecher);
            able.map(|it| it.id).filter(|id| !away.contains(id)).collect()
        });
        members.sort_by_key(|id| (Some(*id) != preferred, *id != cluster.node));
        members
    }

    /// `None` as the member is this node.
    async fn resolve_on(
        &self,
        member: Option<NodeId>,
        request: &FollowResolveRequest,
    ) -> Result<Option<Target>, String> {
        if let (Some(cluster), Some(node)) = (&self.parts.cluster, member)
            && node != cluster.node
        {
            let asked = ask::<ops::PinFollowResolve>(cluster, node, request, RESOLVE_WITHIN).await;
            return asked
                .map(|it| Some((it.cid?, it.record)))
                .map_err(|reason| format!("{node}: {reason}"));
        }
        match tokio::time::timeout(RESOLVE_WITHIN, self.resolve_here(request)).await {
            Ok(resolved) => resolved.map_err(|error| error.message),
            Err(_) => Err(format!("not resolved within {} s", RESOLVE_WITHIN.as_secs())),
        }
    }

    async fn resolve_here(
        &self,
        request: &FollowResolveRequest,
    ) -> Result<Option<Target>, Failure> {
        if request.needs_network && self.parts.outside.swarm().is_none() {
            return Ok(None);
        }
        let until = Instant::now() + NAMES_WITHIN;
        while self.names_revision() < request.names_revision {
            if Instant::now() >= until {
                let message = "the latest IPNS records have not arrived here yet".to_owned();
                return Err(failure(Code::Busy, message).hint("try again in a moment"));
            }
            tokio::time::sleep(NAMES_POLL).await;
        }
        Box::pin(self.root_of_path(&request.path, request.nocache)).await.map(Some)
    }
}

impl Handles<ops::PinFollowResolve, Caller> for Operations {
    async fn handle(
        &self,
        request: FollowResolveRequest,
        _: Caller,
    ) -> Result<FollowResolved, Failure> {
        let (cid, record) = self.resolve_here(&request).await?.unzip();
        Ok(FollowResolved { cid, record: record.flatten() })
    }
}
