//! Running an import on this node.

use std::time::Duration;

use ipfs_kit_actors::api::{Failure, ImportError};
use ipfs_kit_actors::causes::with_causes;
use ipfs_kit_actors::content::ipfs::{Import, Imported};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::hint::Step;

use crate::refusals::{DISK_FAILED, OVER_QUOTA, busy};
use crate::{Context, failure};

/// An import has no deadline of its own; whoever waits for it decides.
const IMPORT_DEADLINE: Duration = Duration::from_secs(30 * 24 * 3600);

pub(crate) async fn run_import(ctx: &Context, import: Import) -> Result<Imported, Failure> {
    let imported = ctx.ipfs.ask_within(import, IMPORT_DEADLINE).await;
    imported.map_err(|e| busy(&e))?.map_err(|error| import_failure(&error))
}

pub(crate) fn import_failure(error: &ImportError) -> Failure {
    let message = with_causes(error);
    match error {
        ImportError::Read { .. } => failure(Code::Read, message)
            .hint("nothing was pinned; add again once the file can be read"),
        ImportError::Invalid { .. } => failure(Code::InvalidTree, message)
            .hint(format!("nothing was added; rename it, or {}", Step::LeaveOut)),
        ImportError::Store { code: Code::Full, .. } => failure(Code::Full, message).hint(
            "unpin something, free disk space, or change storage.max or \
                 storage.reserve; nothing was pinned",
        ),
        ImportError::Store { code: Code::Quota, reason } => {
            failure(Code::Quota, reason.clone()).hint(OVER_QUOTA)
        }
        ImportError::Store { code, .. } => failure(*code, message).hint(DISK_FAILED),
        ImportError::Cancelled => failure(Code::Cancelled, message),
    }
}
