//! The holders of a cluster.

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::guard::Whole;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::constraint::Constraint;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::PinAddRequest;

use crate::context::{Context, Holders, Pending};
use crate::import_pins::{ImportPins, Kept};
use crate::{adding, here};

pub struct Members;

impl Holders for Members {
    fn check_placement(&self, _: Option<u16>, _: &Constraint) -> Result<(), Failure> {
        Ok(())
    }

    fn fetch<'a>(
        &self,
        _: &'a Context,
        _: &'a PinAddRequest,
        _: Owner,
    ) -> Pending<'a, Option<Whole>> {
        Box::pin(async { Ok(None) })
    }

    fn lease<'a>(&self, ctx: &'a Context, roots: Vec<(Cid, bool)>) -> Pending<'a, ()> {
        Box::pin(here::keep_present(ctx, roots))
    }

    fn keep<'a>(&self, ctx: &'a Context, import: ImportPins<'a>) -> Pending<'a, Vec<Kept>> {
        Box::pin(adding::keep(ctx, import))
    }
}
