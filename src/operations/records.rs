//! The key-value tables, in a cluster or on a standalone node.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::cluster::coordination::refusal_failure;
use ipfs_kit_actors::node::own_records::WriteError;
use ipfs_kit_core::command::Op;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::limits;
use ipfs_kit_core::member::Role;
use ipfs_kit_core::records::{Record, Records, TableId, Write};

use super::refusals::stopping;
use super::{Caller, Operations, failure};

/// Bytes of values on one page of a list.
const PAGE_BYTES_MAX: usize = 1 << 20;

pub(super) fn write_failure(error: WriteError) -> Failure {
    match error {
        WriteError::Refused(refusal) => refusal_failure(&refusal),
        WriteError::Disk(error) if error.is_full() => {
            failure(Code::Full, error.to_string()).hint("nothing was changed; free some disk space")
        }
        WriteError::Disk(error) => {
            failure(Code::Store, error.to_string()).hint("nothing was changed")
        }
        WriteError::Stopping(_) => stopping(),
    }
}

impl Operations {
    /// On a master or a standalone node: looks at the tables with everything that was acknowledged.
    pub(super) async fn read_records<R>(
        &self,
        look: impl FnOnce(Records<'_>) -> R,
    ) -> Result<R, Failure> {
        match self.parts.cluster {
            Some(_) => self.linearizable(|state| look(state.records())).await,
            None => Ok(self.parts.records.read(look)),
        }
    }

    /// The rows behind a key, and the key to continue from.
    pub(super) async fn page_of(
        &self,
        table: TableId,
        after: &str,
    ) -> Result<(Vec<Record>, Option<String>), Failure> {
        self.read_records(|records| {
            let mut bytes = 0;
            let rows = records.after(table, after).take(limits::PAGE_MAX).take_while(|record| {
                bytes += record.key.len() + record.value.len();
                bytes <= PAGE_BYTES_MAX
            });
            let page: Vec<Record> = rows.cloned().collect();
            let last = page.last().map(|record| record.key.clone());
            (page, last.filter(|last| records.after(table, last).next().is_some()))
        })
        .await
    }

    /// Makes all writes or none; durable on return.
    pub(super) async fn write_records(
        &self,
        table: TableId,
        writes: Vec<Write>,
        caller: Caller,
    ) -> Result<(), Failure> {
        if self.parts.cluster.is_none() {
            return self.write_own_records(table, writes).await;
        }
        if self.standing(caller)?.1 == Role::Leecher {
            return Err(failure(
                Code::NotPermitted,
                "users of a leecher can't change this for the cluster".into(),
            )
            .hint("run it on a worker or a master; `node.ls` shows them"));
        }
        self.submit_to_see(Op::WriteRecords { table, writes }, caller).await
    }

    pub(super) async fn write_own_records(
        &self,
        table: TableId,
        writes: Vec<Write>,
    ) -> Result<(), Failure> {
        let written = self.parts.records.write(table, writes).await;
        if table == TableId::USER_CLAIMS {
            self.own_pins_changed();
        }
        written.map_err(write_failure)
    }

    /// Offers the cluster what this node had as a standalone node. What it refuses stays in force here.
    pub(super) async fn bring_records(&self) -> Result<(), Failure> {
        for table in [TableId::DENY, TableId::NAMES, TableId::FOLLOWS] {
            let mut own: Vec<Record> =
                self.parts.records.read(|it| it.after(table, "").cloned().collect());
            own.sort_by_key(|record| record.revision);
            for some in own.chunks(limits::DENY_RULES_MAX) {
                match table {
                    TableId::DENY => self.bring_rules(some).await?,
                    TableId::FOLLOWS => self.bring_follows(some).await?,
                    _ => self.bring_names(some).await?,
                }
                let removal =
                    |it: &Record| Write { key: it.key.clone(), value: None, expected: None };
                self.write_own_records(table, some.iter().map(removal).collect()).await?;
            }
        }
        Ok(())
    }
}
