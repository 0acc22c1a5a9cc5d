//! `private …` and `share …`.

use std::io::Write;

use ipfs_kit_core::member::Role;
use ipfs_kit_core::ops::{self, Nothing, PrivateDefaultRequest, ShareCreateRequest, ShareRequest};

use crate::args::{PrivateCommand, ShareCommand, millis};
use crate::error::{Done, VerbResult};
use crate::output::{Column, Show};
use crate::session::{Session, to_value};
use crate::sites::gateway_url;

static DEFAULTS: &[Column] =
    &[Column::text("CLUSTER", "/cluster"), Column::text("USERS", "/users")];

static SHARES: &[Column] = &[
    Column::text("ID", "/id"),
    Column::text("PATH", "/path"),
    Column::text("CID", "/cid"),
    Column::shown("EXPIRES", "/expires_ms", Show::Time),
];

static CREATED: &[Column] = &[
    Column::text("URL", "/url"),
    Column::text("ID", "/id"),
    Column::shown("EXPIRES", "/expires_ms", Show::Time),
];

pub async fn run<W: Write>(session: &mut Session<W>, command: PrivateCommand) -> VerbResult {
    let PrivateCommand::Default { private, unset, user } = command;
    let defaults = match private.is_some() || unset {
        true => {
            session
                .client
                .run::<ops::PrivateDefaultSet>(&PrivateDefaultRequest { user, private })
                .await?
        }
        false => session.client.run::<ops::PrivateDefault>(&Nothing {}).await?,
    };
    session.print(&defaults, DEFAULTS, "/cluster")?;
    Ok(Done::Fully)
}

pub async fn share<W: Write>(session: &mut Session<W>, command: ShareCommand) -> VerbResult {
    let client = session.client.clone();
    match command {
        ShareCommand::Create { path, expire } => {
            let status = client.run::<ops::Status>(&Nothing {}).await?;
            let is_leecher = status.cluster.is_some() && status.role == Role::Leecher;
            let gateway = gateway_url(&client).await?.filter(|_| !is_leecher);
            let request = ShareCreateRequest { path, expires_in_ms: Some(millis(expire)) };
            let created = client.run::<ops::ShareCreate>(&request).await?;
            if gateway.is_none() {
                session
                    .say("this node has no gateway that serves shares; append the path to that of a master or worker");
            }
            let mut report = to_value(&created.info)?;
            report["url"] = format!("{}{}", gateway.unwrap_or_default(), created.link).into();
            session.print(&report, CREATED, "/url")?;
        }
        ShareCommand::Ls => {
            session.print_all(&client.run::<ops::ShareLs>(&Nothing {}).await?.items, SHARES)?;
        }
        ShareCommand::Rm { id } => {
            session.print(
                &client.run::<ops::ShareRm>(&ShareRequest { id }).await?,
                SHARES,
                "/id",
            )?;
        }
    }
    Ok(Done::Fully)
}
