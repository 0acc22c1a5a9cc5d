//! `api …`: the node's local API itself.

use std::io::Write;

use ipfs_kit_core::ops::{
    ApiTokenCreate, ApiTokenCreateRequest, ApiTokenLs, ApiTokenRequest, ApiTokenRevoke, Nothing,
};

use super::args::{ApiTokenCommand, millis};
use super::error::{Done, VerbResult};
use super::output::{Column, Show};
use super::session::Session;

static MADE: &[Column] = &[Column::text("FILE", "/file")];

static NAMED: &[Column] = &[
    Column::text("NAME", "/name"),
    Column::text("USER", "/user"),
    Column::text("SCOPES", "/scopes"),
    Column::shown("CREATED", "/created_ms", Show::Time),
    Column::shown("EXPIRES", "/expires_ms", Show::Time),
];

static CREATED: &[Column] = &[
    Column::text("TOKEN", "/token"),
    Column::text("NAME", "/info/name"),
    Column::text("USER", "/info/user"),
    Column::text("SCOPES", "/info/scopes"),
    Column::shown("EXPIRES", "/info/expires_ms", Show::Time),
];

/// `api token …`
pub async fn token<W: Write>(session: &mut Session<W>, command: ApiTokenCommand) -> VerbResult {
    match command {
        ApiTokenCommand::Create { name, scope, user, expire } => {
            let (scopes, expires_in_ms) = (scope.into_iter().collect(), expire.map(millis));
            let request = ApiTokenCreateRequest { name, user, scopes, expires_in_ms };
            let created = session.client.run::<ApiTokenCreate>(&request).await?;
            session.print(&created, CREATED, "/token")?;
        }
        ApiTokenCommand::Ls => {
            let tokens = session.client.run::<ApiTokenLs>(&Nothing {}).await?;
            session.print_all(&tokens.items, NAMED)?;
        }
        ApiTokenCommand::Revoke { name } => {
            let revoked = session.client.run::<ApiTokenRevoke>(&ApiTokenRequest { name }).await?;
            session.print(&revoked, NAMED, "/name")?;
        }
        ApiTokenCommand::Rotate { metrics } => {
            let made = session.client.rotate_token(if metrics { "metrics" } else { "api" }).await?;
            session.print(&made, MADE, "/file")?;
        }
    }
    Ok(Done::Fully)
}
