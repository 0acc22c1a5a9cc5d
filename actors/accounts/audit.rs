//! Reading the audit log.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::accounts::log;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{self, AuditList, Handles, Nothing};
use ipfs_kit_handlers::records::read_records;
use ipfs_kit_handlers::{Caller, failure};

use crate::Users;
use crate::users::check_administrator;

impl Handles<ops::AuditLs, Caller> for Users {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<AuditList, Failure> {
        check_administrator(&self.ctx, caller)?;
        let mut items = read_records(&self.ctx, log::entries).await?.map_err(|error| {
            failure(Code::Corrupt, format!("an entry of the audit log cannot be decoded: {error}"))
        })?;
        self.ctx.consensus().state.read(|state| items.extend(state.activity().entries()));
        items.sort_by_key(|entry| entry.at_ms);
        Ok(AuditList { items })
    }
}
