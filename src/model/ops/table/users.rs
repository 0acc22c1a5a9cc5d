//! Operations on users, API tokens, privacy, shares and the audit log.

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
                /// show whether new content is private by default
                PrivateDefault = "private.default" [Everyone, Node, Master] @ Private:
                    Nothing => PrivateDefaults, "{}";
                /// change whether new content is private by default, for the cluster or for a user
                PrivateDefaultSet = "private.default.set" [Everyone, Node, Leader] Admin + Audited @ Private:
                    PrivateDefaultRequest => PrivateDefaults, r#"{"private":false}"#;
                /// tell all members that the caller is about to store private content
                PrivateEnable = "private.enable" [Everyone, Node, Leader, Internal] Read @ Private:
                    Nothing => Nothing, "{}";
                /// create a gateway link to a subtree, which may be private
                ShareCreate = "share.create" [Everyone, Node, Local] Pin:
                    ShareCreateRequest => ShareCreated, PATH;
                /// list shares
                ShareLs = "share.ls" [Everyone, Node, Master] Read @ Private:
                    Nothing => ShareList, "{}";
                /// revoke a share
                ShareRm = "share.rm" [Everyone, Node, Leader] Pin @ Private:
                    ShareRequest => ShareInfo, r#"{"id":"0000000000000000"}"#;
                /// store the hash of a new share's secret
                ShareStore = "share.store" [Everyone, Node, Leader, Internal] Pin @ Private:
                    ShareStoreRequest => ShareInfo, r#"{"share":{"path":"/docs"},"root":"bafkqaaa","hash":"00"}"#;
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
