//! The built-in kinds. They work in the job's folder, stream their files, and give the same bytes on every machine.

use ipfs_kit_model::task::job::JobFailure;
use ipfs_kit_model::task::spec::Kind;

pub(crate) mod analyze;
mod arguments;
mod concat;
mod condition;
mod files;
mod reading;
mod rows;
mod text;
pub(crate) mod transform;

/// Fails as a job with these arguments would, whatever its inputs. Those of other kinds are not checked.
pub fn check_args(kind: Kind, args: &[String]) -> Result<(), JobFailure> {
    match kind {
        Kind::Analyze => analyze::parse(args).map(drop),
        Kind::Transform => transform::parse(args).map(drop),
        _ => Ok(()),
    }
}
