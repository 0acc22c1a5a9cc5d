//! Commands for the denylist.

use serde::{Deserialize, Serialize};

/// A change that spans rows and pages.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum DenyOp {
    /// Puts the staged parts of an import into force, in order.
    Import { id: String, parts: u32 },
    /// Removes the rules with these patterns.
    Remove(Vec<String>),
    /// As `Import`, but refused if the denylist has any rule.
    ImportIfEmpty { id: String, parts: u32 },
}
