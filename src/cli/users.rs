//! `user …`, `audit ls` and `whoami`.

use std::io::Write;

use ipfs_kit_core::ops::{
    AuditLs, Nothing, UserAdd, UserLs, UserQuota, UserRequest, UserRm, UserRmRequest, Whoami,
};

use super::args::UserCommand;
use super::error::{Done, VerbResult};
use super::output::{Column, Show};
use super::session::Session;

static USER: &[Column] = &[
    Column::text("NAME", "/name"),
    Column::text("ID", "/id"),
    Column::text("PINS", "/usage/pins"),
    Column::text("MAX-PINS", "/quota/pins"),
    Column::shown("BYTES", "/usage/bytes", Show::Size),
    Column::shown("MAX-BYTES", "/quota/bytes", Show::Size),
    Column::text("UNMEASURED", "/usage/unfinished_pins"),
    Column::text("MAX-UNFINISHED", "/quota/unfinished_pins"),
    Column::text("TASKS", "/usage/tasks"),
    Column::text("MAX-TASKS", "/quota/tasks"),
];

static CHANGES: &[Column] = &[
    Column::shown("TIME", "/at_ms", Show::Time),
    Column::text("NODE", "/node"),
    Column::text("USER", "/user"),
    Column::text("TOKEN", "/token"),
    Column::text("OPERATION", "/operation"),
    Column::text("UNCONFIRMED", "/unconfirmed"),
    Column::text("REQUEST", "/request"),
];

static CALLER: &[Column] = &[
    Column::text("USER", "/user"),
    Column::text("TOKEN", "/token"),
    Column::text("SCOPES", "/scopes"),
];

pub async fn run<W: Write>(session: &mut Session<W>, command: UserCommand) -> VerbResult {
    let user = match command {
        UserCommand::Add(args) => session.client.run::<UserAdd>(&UserRequest::from(args)).await?,
        UserCommand::Quota(args) => {
            session.client.run::<UserQuota>(&UserRequest::from(args)).await?
        }
        UserCommand::Rm { name, purge } => {
            if purge {
                let what = format!("All pins and mutable files of {name} will be removed.");
                session.confirm(&what, &name).await?;
            }
            session.client.run::<UserRm>(&UserRmRequest { name, purge }).await?
        }
        UserCommand::Ls => {
            let users = session.client.run::<UserLs>(&Nothing {}).await?;
            session.print_all(&users.items, USER)?;
            return Ok(Done::Fully);
        }
    };
    session.print(&user, USER, "/name")?;
    Ok(Done::Fully)
}

pub async fn audit<W: Write>(session: &mut Session<W>) -> VerbResult {
    let log = session.client.run::<AuditLs>(&Nothing {}).await?;
    session.print_all(&log.items, CHANGES)?;
    Ok(Done::Fully)
}

pub async fn whoami<W: Write>(session: &mut Session<W>) -> VerbResult {
    let caller = session.client.run::<Whoami>(&Nothing {}).await?;
    session.print(&caller, CALLER, "/user")?;
    Ok(Done::Fully)
}
