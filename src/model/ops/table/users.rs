//! Operations on users, API tokens and the audit log.

macro_rules! rows {
    ($gathered:tt) => {
        gather! {
            $gathered
            unary {
                /// create a named API token
                ApiTokenCreate = "api.token.create" [Everyone, Node, Local]:
                    ApiTokenCreateRequest => ApiTokenCreated, r#"{"name":"ci","scopes":["pin"]}"#;
                /// list the named API tokens
                ApiTokenLs = "api.token.ls" [Everyone, Node, Master]:
                    Nothing => ApiTokenList, "{}";
                /// revoke a named API token
                ApiTokenRevoke = "api.token.revoke" [Everyone, Node, Leader] Admin + Audited:
                    ApiTokenRequest => ApiTokenInfo, r#"{"name":"ci"}"#;
                /// store the hash of a new API token
                ApiTokenStore = "api.token.store" [Everyone, Node, Leader, Internal] Admin + Audited:
                    ApiTokenStoreRequest => ApiTokenInfo, r#"{"token":{"name":"ci","scopes":["pin"]},"hash":"00"}"#;
                /// list the latest changes, and who made them
                AuditLs = "audit.ls" [Everyone, Node, Master]:
                    Nothing => AuditList, "{}";
                /// add a named user
                UserAdd = "user.add" [Everyone, Node, Leader] Admin + Audited:
                    UserRequest => UserInfo, USER;
                /// list the named users, with their quotas and usage
                UserLs = "user.ls" [Everyone, Node, Master]:
                    Nothing => UserList, "{}";
                /// replace a user's quota
                UserQuota = "user.quota" [Everyone, Node, Leader] Admin + Audited:
                    UserRequest => UserInfo, r#"{"name":"alice","quota":{"pins":1000}}"#;
                /// remove a user and revoke its tokens
                UserRm = "user.rm" [Everyone, Node, Leader] Admin + Audited:
                    UserRmRequest => UserInfo, USER;
                /// show the caller's user, token and scopes
                Whoami = "whoami" [Everyone, Node, Local] Read:
                    Nothing => CallerInfo, "{}";
            }
            streamed {}
        }
    };
}

pub(super) use rows;
