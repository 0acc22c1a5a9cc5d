//! The audit log. The node that has carried out an administrative change commits its entry afterwards. A change of
//! pins, files or tasks by a named token is recorded by its own command.

use std::time::Duration;

use bytes::Bytes;
use ipfs_kit_actors::api::Failure;
use ipfs_kit_core::accounts::activity::{Activity, Change};
use ipfs_kit_core::accounts::log::{self, AuditEntry, REQUEST_BYTES_MAX};
use ipfs_kit_core::command::{Author, Op};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::level::Feature;
use ipfs_kit_core::ops::{self, AuditList, Erased, Handles, Nothing, Route};
use ipfs_kit_core::records::TableId;

use super::{Caller, Operations, failure};

/// How long a response waits for its entry. The change may have cost this node the leadership.
const RECORD_WITHIN: Duration = Duration::from_secs(3);

impl Operations {
    /// Runs a handler, and records its success if the operation is audited.
    pub(super) async fn handle_and_audit(
        &self,
        route: &Route<Self, Caller>,
        request: Erased,
        caller: Caller,
    ) -> Result<Erased, Failure> {
        let Some(mut json) = route.audited_request(&*request) else {
            return route.handle(self, request, caller).await;
        };
        json.truncate(json.floor_char_boundary(REQUEST_BYTES_MAX));
        // Before the change, which may remove the caller's own token.
        let (user, token) = self.names_of(caller);
        let response = route.handle(self, request, caller).await?;
        let (at_ms, operation) = (self.parts.clock.wall_ms(), route.name.to_owned());
        let entry =
            AuditEntry { at_ms, node: caller.member, user, token, operation, request: json };
        // Boxed, so that the future of every other operation does not have room for a commit.
        let recorded = tokio::time::timeout(RECORD_WITHIN, Box::pin(self.record(&entry))).await;
        let reason = match recorded {
            Ok(Ok(())) => return Ok(response),
            Ok(Err(error)) => error.message,
            Err(elapsed) => elapsed.to_string(),
        };
        tracing::warn!(?entry, %reason, "a change was made, but may be missing from the audit log");
        Ok(response)
    }

    /// Who the caller is, if it has presented a named token. These exist only where [`Feature::Users`] does.
    pub(super) fn author(&self, caller: Caller) -> Option<Author> {
        // Without a credential, it is this node that acts for a user.
        let (user, token) = caller.credential.map(|_| self.names_of(caller))?;
        Some(Author { node: caller.member, user, token: token? })
    }

    /// On a standalone node: records a change by a named token, in memory.
    pub(super) fn note_change(&self, caller: Caller, change: Change) {
        if let Some(author) = self.author(caller) {
            let entry = change.entry(author, self.parts.clock.wall_ms());
            self.own_activity.write(|activity| activity.push(entry));
        }
    }

    async fn record(&self, entry: &AuditEntry) -> Result<(), Failure> {
        let json = serde_json::to_vec(entry);
        let entry = Bytes::from(json.map_err(|error| failure(Code::Internal, error.to_string()))?);
        let Some(consensus) = self.parts.consensus() else {
            let _exclusive = self.accounts_lock.lock().await;
            let writes = self.parts.records.read(|records| log::append(records, entry));
            return self.write_own_records(TableId::AUDIT, writes).await;
        };
        if !consensus.state.read(|state| state.level().has(Feature::Users)) {
            return Ok(());
        }
        self.submit(Op::Audit { entry }, self.local_caller()).await.map(drop)
    }
}

impl Handles<ops::AuditLs, Caller> for Operations {
    async fn handle(&self, _: Nothing, caller: Caller) -> Result<AuditList, Failure> {
        self.check_administrator(caller)?;
        let mut items = self.read_records(log::entries).await?.map_err(|error| {
            failure(Code::Corrupt, format!("an entry of the audit log cannot be decoded: {error}"))
        })?;
        let mut add = |activity: &Activity| items.extend(activity.entries().cloned());
        match self.parts.consensus() {
            Some(consensus) => consensus.state.read(|state| add(state.activity())),
            None => self.own_activity.read(add),
        }
        items.sort_by_key(|entry| entry.at_ms);
        Ok(AuditList { items })
    }
}
