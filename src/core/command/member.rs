//! Changes of membership that need [`crate::level::Feature::Secrets`].

use serde::{Deserialize, Serialize};

use crate::id::NodeId;
use crate::member::{Member, MemberSpec};

/// Each is refused if the member that it retires has changed since the master looked.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug)]
pub enum MemberOp {
    /// Admits a node whose secret the proposing master has checked, and retires the member that had its name.
    Admit { spec: MemberSpec, replaces: Option<Box<Member>> },
    /// Retires a member that is down.
    Retire(Box<Member>),
    /// Removes a member that is still retired and holds nothing. Its key may join again.
    RemoveRetired(NodeId),
}

impl std::fmt::Display for MemberOp {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::Admit { spec, replaces } => {
                write!(f, "admit {} as {} by its secret", spec.name, spec.role)?;
                replaces.iter().try_for_each(|old| write!(f, ", in place of {}", old.id))
            }
            Self::RemoveRetired(node) => write!(f, "remove {node}, which is retired"),
            Self::Retire(old) => write!(f, "retire {}", old.id),
        }
    }
}
