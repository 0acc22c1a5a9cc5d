//! Pins, members and content by the names that people have given them.

use ipfs_kit_client::Client;
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::limits::PAGE_MAX;
use ipfs_kit_core::ops::{
    ContentStat, NameResolve, NameResolveRequest, NodeRequest, NodeShow, PathRequest, PinInfo,
    PinLs, PinLsRequest,
};

use super::args::{PlaceArgs, RootArg};
use super::error::CliError;

/// How many CIDs the error about an ambiguous name lists.
const LISTED_MAX: usize = 5;

/// The CID that an argument stands for now.
pub async fn root(client: &Client, root: RootArg) -> Result<Cid, CliError> {
    let name = match root {
        RootArg::Cid(cid) => return Ok(cid),
        RootArg::Named(name) => name,
    };
    let path = client.run::<NameResolve>(&NameResolveRequest { name, nocache: false }).await?.path;
    // A bare CID needs no block, and may be of any codec.
    if let Some(text) = path.strip_prefix("/ipfs/").filter(|text| !text.contains('/'))
        && let Ok(cid) = text.parse::<Cid>()
    {
        return Ok(cid);
    }
    let found = client.run::<ContentStat>(&PathRequest { path: path.clone() }).await?;
    found.cid.ok_or_else(|| CliError::new(Code::Content, format!("{path} has no valid CID")))
}

/// The pin that a word means, and the name of its claim if the word is not a CID.
pub async fn pin(client: &Client, word: &str) -> Result<(Cid, Option<String>), CliError> {
    let not_a_cid = match word.parse() {
        Ok(cid) => return Ok((cid, None)),
        Err(error) => error,
    };
    let is_named = |pin: &PinInfo| pin.name == word || pin.claims.iter().any(|it| it.name == word);
    // A pin that does not list all its claims may have the name too, but is never selected by it.
    let is_cut =
        |pin: &PinInfo| !pin.claims.is_empty() && pin.claim_count > pin.claims.len() as u64;
    let name = Some(word.to_owned());
    let mut request =
        PinLsRequest { name: name.clone(), limit: Some(PAGE_MAX), ..Default::default() };
    let mut found = Vec::new();
    // An unset shell variable must not select the pin without a name.
    while !word.is_empty() && found.len() < LISTED_MAX {
        let page = client.run::<PinLs>(&request).await?;
        found.extend(page.items.into_iter().filter(|pin| is_named(pin) || is_cut(pin)));
        let Some(next) = page.next else { break };
        request.after = Some(next);
    }
    match &found[..] {
        [pin] if is_named(pin) => Ok((pin.cid.clone(), name)),
        [] => Err(CliError::new(Code::Usage, "this is neither a CID nor the name of a pin")
            .because(&not_a_cid)
            .hint("ipfs-kit pin ls shows both")),
        _ => {
            let cids: Vec<String> =
                found.iter().take(LISTED_MAX).map(|pin| pin.cid.to_string()).collect();
            Err(CliError::new(Code::Usage, format!("several pins may be named {word:?}"))
                .hint(format!("give the CID instead, such as {}", cids.join(" or "))))
        }
    }
}

/// The placement constraint that the flags mean.
pub async fn constraint(client: &Client, args: &PlaceArgs) -> Result<Constraint, CliError> {
    let mut constraint =
        Constraint { zones: args.zones.iter().cloned().collect(), ..Default::default() };
    for node in &args.nodes {
        constraint.nodes.insert(match node.parse() {
            Ok(number) => number,
            Err(_) => client.run::<NodeShow>(&NodeRequest { node: node.clone() }).await?.node,
        });
    }
    Ok(constraint)
}
