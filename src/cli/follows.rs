//! `pin add --follow`, `pin follows` and `pin unfollow`.

use std::io::Write;

use ipfs_kit_client::Client;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::ops::{
    KeyPageRequest, PinAdd, PinAddRequest, PinFollow, PinFollowRequest, PinFollows, PinInfo,
    PinUnfollow, PinUnfollowRequest,
};

use super::args::{FollowArgs, RootArg, UnfollowArgs, millis};
use super::error::{CliError, Done, VerbResult};
use super::output::{Column, Show};
use super::session::Session;

static LIST: &[Column] = &[
    Column::text("PATH", "/path"),
    Column::text("CURRENT", "/current"),
    Column::text("PENDING", "/pending"),
    Column::shown("EVERY", "/every_ms", Show::Millis),
    Column::text("ERROR", "/error"),
];

static UNFOLLOWED: &[Column] = &[Column::text("PATH", "/path"), Column::text("KEPT", "/kept")];

/// Sends the request of `pin add`, as a follow of `root` if that was asked for.
pub async fn pin(
    client: &Client,
    root: RootArg,
    args: FollowArgs,
    pin: PinAddRequest,
) -> Result<PinInfo, CliError> {
    if !args.follow {
        return Ok(client.run::<PinAdd>(&pin).await?);
    }
    let RootArg::Named(path) = root else {
        return Err(CliError::new(Code::Usage, "a CID never changes, so it can't be followed")
            .hint("give /ipns/NAME, or omit --follow"));
    };
    let request = PinFollowRequest {
        path,
        every_ms: args.every.map(millis),
        name: pin.name,
        replicas_min: pin.replicas_min,
        replicas_max: pin.replicas_max,
        metadata: pin.metadata,
        constraint: pin.constraint,
    };
    Ok(client.run::<PinFollow>(&request).await?)
}

/// Runs `pin follows`.
pub async fn list<W: Write>(session: &mut Session<W>) -> VerbResult {
    let (mut follows, mut next) = (Vec::new(), Some(String::new()));
    while let Some(after) = next {
        let page = session.client.run::<PinFollows>(&KeyPageRequest { after }).await?;
        follows.extend(page.items);
        next = page.next;
    }
    session.print_all(&follows, LIST)?;
    Ok(Done::Fully)
}

/// Runs `pin unfollow`.
pub async fn unfollow<W: Write>(session: &mut Session<W>, args: UnfollowArgs) -> VerbResult {
    let request = PinUnfollowRequest { path: args.path, keep: args.keep };
    let unfollowed = session.client.run::<PinUnfollow>(&request).await?;
    session.print(&unfollowed, UNFOLLOWED, "/path")?;
    Ok(Done::Fully)
}
