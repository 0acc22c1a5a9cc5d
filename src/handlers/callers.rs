//! For whom an operation runs.

use ipfs_kit_actors::api::{CallOptions, Failure};
use ipfs_kit_core::access::{Credential, Principal, Scope};
use ipfs_kit_core::cache::figures::Tier;
use ipfs_kit_core::command::RequestId;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Audience, NodeId, TokenId};

use crate::failure;

/// For whom an operation runs.
#[derive(Clone, Copy, Debug)]
pub struct Caller {
    /// The id of the one command that decides; asked for again, it takes effect once. `None`: a new one.
    pub request: Option<RequestId>,
    /// The member whose user it is.
    pub member: NodeId,
    /// Another member's user: that member asks again whoever leads then.
    pub is_elsewhere: bool,
    /// What it has presented, which goes with an operation that is forwarded; `None` for the operator.
    pub credential: Option<Credential>,
    /// What the credential allowed when it was last verified.
    pub principal: Principal,
    /// The defaults for another member's user.
    pub options: CallOptions,
    /// Not sent to other members.
    pub privacy: Privacy,
}

/// Which content a caller reads and writes, within its rights.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Privacy {
    /// It reads all that it may, and writes public content.
    Any,
    /// It reads and writes only public content.
    Public,
    /// It writes for its own audience, and reads that and public content.
    Within(Audience),
}

impl Caller {
    /// The same with a credential that has yet to be verified. Until then it has no scope but `read`.
    pub fn presenting(self, credential: Credential) -> Self {
        let principal = Principal::Token { id: TokenId([0; 8]), user: None, scopes: 0 };
        Self { credential: Some(credential), principal, ..self }
    }

    /// Fails unless it has a scope. `what` completes "... is required to".
    pub fn check_scope(self, scope: Scope, what: &str) -> Result<(), Failure> {
        let who = match self.principal {
            principal if principal.has(scope) => return Ok(()),
            Principal::Anonymous => "a request without a token",
            Principal::Operator | Principal::Token { .. } => "this token",
        };
        let message = format!("{who} lacks the {scope} scope, which is required to {what}");
        Err(failure(Code::NotPermitted, message).hint(
            "use a token that has this scope; an administrator creates one with `api.token.create`",
        ))
    }

    /// For whom it writes, if that is private.
    pub fn audience(self) -> Option<Audience> {
        if let Privacy::Within(audience) = self.privacy { Some(audience) } else { None }
    }

    /// The last tier that its reads ask.
    pub fn farthest(self) -> Tier {
        if self.options.is_offline { Tier::Members } else { Tier::Remote }
    }

    /// Without a request ID, for a command that may be repeated.
    pub fn anew(self) -> Self {
        Self { request: None, ..self }
    }

    /// The request ID, if this is an [offer](crate::offers). Its one command must have that ID.
    pub fn offer(self) -> Option<RequestId> {
        self.request.filter(|it| it.is_offer())
    }

    pub fn anew_unless_offer(self) -> Self {
        Self { request: self.offer(), ..self }
    }
}
