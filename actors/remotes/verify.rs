//! Reads whole packs and verifies every block. The pins in a damaged pack are uploaded again.

use std::ops::Bound;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, DamagedPack, Handles, RemoteVerified, RemoteVerifyRequest};
use ipfs_kit_core::remote::catalog::Catalog;
use ipfs_kit_core::remote::objects::PackId;
use ipfs_kit_handlers::{Caller, failure};
use tokio::time::Instant;

use crate::Remotes;
use crate::catalogs::{
    PAGE_TIME, bad_cursor, check_may_manage_remotes, random_bytes, read_catalog, remote_named,
};
use crate::integrity::verify_pack;
use crate::register::verify_at_service;

/// The pack behind which a page continues.
pub(crate) fn cursor(after: Option<&str>) -> Result<Bound<PackId>, Failure> {
    let Some(after) = after else { return Ok(Bound::Unbounded) };
    PackId::from_name(after).map(Bound::Excluded).ok_or_else(bad_cursor)
}

/// The packs that copies use, with their sizes.
fn used_packs(catalog: &Catalog, after: Bound<PackId>) -> impl Iterator<Item = (PackId, u64)> {
    let packs = catalog.packs().range((after, Bound::Unbounded));
    packs
        .filter(|(id, _)| catalog.used_bytes(**id).is_some())
        .map(|(id, pack)| (*id, pack.files.bytes))
}

impl Handles<ops::RemoteVerify, Caller> for Remotes {
    async fn handle(
        &self,
        request: RemoteVerifyRequest,
        caller: Caller,
    ) -> Result<RemoteVerified, Failure> {
        check_may_manage_remotes(&self.ctx, caller)?;
        let remote = remote_named(&self.ctx, &request.name).await?;
        let percent = u64::from(request.percent.unwrap_or(100));
        if !(1..=100).contains(&percent) {
            return Err(failure(Code::Usage, "the percentage is between 1 and 100".into()));
        }
        if !remote.kind.has_packs() {
            return verify_at_service(self, &remote, request.after, percent).await;
        }
        let (mut after, began) = (cursor(request.after.as_deref())?, Instant::now());
        let mut page = RemoteVerified::default();
        while let Some((id, bytes)) =
            read_catalog(&self.ctx, &remote, |it| used_packs(it, after).next()).flatten()
        {
            after = Bound::Excluded(id);
            // The first pack is always read, so that no sample is empty.
            let is_first = request.after.is_none() && page.packs == 0;
            if !is_first && u64::from_le_bytes(random_bytes(&self.ctx)) % 100 >= percent {
                continue;
            }
            let damage = verify_pack(self, &remote, id).await.map_err(|it| it.failure(&remote))?;
            page.damaged.extend(
                damage.map(|error| DamagedPack { name: id.pack_name(), reason: error.reason }),
            );
            (page.packs, page.bytes) = (page.packs + 1, page.bytes + bytes);
            if began.elapsed() >= PAGE_TIME {
                let left =
                    read_catalog(&self.ctx, &remote, |catalog| used_packs(catalog, after).count());
                page.packs_left = left.unwrap_or_default() as u64;
                page.next = (page.packs_left > 0).then(|| id.pack_name());
                break;
            }
        }
        Ok(page)
    }
}
