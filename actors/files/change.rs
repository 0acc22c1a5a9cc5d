//! The unary operations that change a namespace.

use std::sync::Arc;

use ipfs_kit_actors::api::Failure;
use ipfs_kit_actors::content::guard::Look;
use ipfs_kit_content::cid::CidFormat;
use ipfs_kit_content::mfs::{MfsPath, MkdirOptions, PutOptions, RemoveOptions, Replace};
use ipfs_kit_content::unixfs::Mtime;
use ipfs_kit_core::claim::Owner;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops::{
    self, CidRequest, FilesChanged, FilesChcidRequest, FilesChmodRequest, FilesCpRequest,
    FilesMkdirRequest, FilesMvRequest, FilesRmRequest, FilesTouchRequest, Handles, Nothing,
    PinAddRequest,
};
use ipfs_kit_handlers::adding::options::{cid_version, hash_function};
use ipfs_kit_handlers::deny::check_not_denied;
use ipfs_kit_handlers::fetching::inspect_dag;
use ipfs_kit_handlers::private::{locate, stays_private};
use ipfs_kit_handlers::refs::resolve_cid;
use ipfs_kit_handlers::{Caller, Context, Privacy, failure};

use crate::Files;
use crate::edit::Edit;
use crate::replicate::replicate_ahead;
use crate::tree::{audience_of, bad_path, parse_path};
use crate::writer::edit_files;

const MODE_MAX: u32 = 0o7777;

const NANOSECONDS_MAX: u32 = 999_999_999;

pub(crate) fn cid_format(
    version: Option<u8>,
    hash: Option<&str>,
) -> Result<Option<CidFormat>, Failure> {
    Ok(CidFormat::from_options(cid_version(version)?, hash_function(hash)?))
}

/// This node's wall clock as a modification time.
pub(crate) fn mtime_now(ctx: &Context) -> Mtime {
    let now_ms = ctx.clock.wall_ms();
    let nanoseconds = Some((now_ms % 1000) as u32 * 1_000_000).filter(|it| *it > 0);
    Mtime { seconds: i64::try_from(now_ms / 1000).unwrap_or(i64::MAX), nanoseconds }
}

/// Links content from outside the namespace, once all of its blocks are known to be available.
pub(crate) async fn link_content(
    service: &Files,
    cid: Cid,
    to: MfsPath,
    options: PutOptions,
    expected: Option<Cid>,
    caller: Caller,
) -> Result<FilesChanged, Failure> {
    check_not_denied(&service.ctx, &cid)?;
    let (ctx, mut audience) = (&*service.ctx, None);
    if !ctx.privacy(|privacy| privacy.is_unused()) {
        let head = ctx.ask_for::<ops::FilesHeadShow>(Nothing {}, caller.anew()).await?;
        audience = audience_of(ctx, &head, caller)?;
        if audience.is_none() && locate(ctx, &cid, caller).await?.is_private() {
            return Err(stays_private(&cid).hint("make the files private first: `files.private`"));
        }
    }
    let (cid, stored) = (cid.public(), cid.for_audience(audience));
    let guard = ctx.guards.guard(stored.to_cid());
    let fetched = ctx.holders.fetch(ctx, &PinAddRequest::of(stored.clone()), Owner::Files).await?;
    if fetched.is_none() && matches!(inspect_dag(ctx, &stored).await?, Look::Absent(_)) {
        let request = CidRequest { cid: stored };
        let pin = ctx.ask::<ops::PinStatus>(request.clone()).await;
        if !pin.is_ok_and(|pin| !pin.direct && pin.replicas_live > 0) {
            // Fails on a missing block, for which the holders would search for minutes.
            let privacy = audience.map_or(Privacy::Public, Privacy::Within);
            ctx.ask_for::<ops::DagStat>(request, Caller { privacy, ..caller.anew() }).await?;
        }
    }
    let expected = expected.map(|expected| Box::new(expected.to_cid()));
    let edit = Arc::new(Edit::Put(to, Box::new(cid.to_cid()), options, expected));
    replicate_ahead(&service.ctx, Arc::clone(&edit), caller.anew()).await?;
    edit_files(service, edit, Some(guard), caller).await
}

impl Handles<ops::FilesCp, Caller> for Files {
    async fn handle(
        &self,
        request: FilesCpRequest,
        caller: Caller,
    ) -> Result<FilesChanged, Failure> {
        let replace = match (request.replace, request.force) {
            (true, _) => Replace::Anything,
            (false, true) => Replace::File,
            (false, false) => Replace::Nothing,
        };
        let options = PutOptions { parents: request.parents, replace, format: None };
        let mut to = parse_path(&request.to)?;
        if !request.from.starts_with("/ipfs/") {
            if request.expected.is_some() {
                return Err(failure(Code::Usage, "expected needs a source in /ipfs/".into()));
            }
            let edit = Edit::Copy(parse_path(&request.from)?, to, options);
            return edit_files(self, Arc::new(edit), None, caller).await;
        }
        if to.ends_with_slash() && !request.replace {
            let name = request.from.trim_end_matches('/').rsplit('/').next().unwrap_or_default();
            to = to.join(name).map_err(bad_path)?;
        }
        let cid = resolve_cid(&self.ctx, &request.from, caller).await?;
        link_content(self, cid, to, options, request.expected, caller).await
    }
}

impl Handles<ops::FilesMkdir, Caller> for Files {
    async fn handle(
        &self,
        request: FilesMkdirRequest,
        caller: Caller,
    ) -> Result<FilesChanged, Failure> {
        let format = cid_format(request.cid_version, request.hash.as_deref())?;
        let options = MkdirOptions { parents: request.parents, format };
        edit_files(self, Arc::new(Edit::Mkdir(parse_path(&request.path)?, options)), None, caller)
            .await
    }
}

impl Handles<ops::FilesMv, Caller> for Files {
    async fn handle(
        &self,
        request: FilesMvRequest,
        caller: Caller,
    ) -> Result<FilesChanged, Failure> {
        let edit = Edit::Move(parse_path(&request.from)?, parse_path(&request.to)?);
        edit_files(self, Arc::new(edit), None, caller).await
    }
}

impl Handles<ops::FilesRm, Caller> for Files {
    async fn handle(
        &self,
        request: FilesRmRequest,
        caller: Caller,
    ) -> Result<FilesChanged, Failure> {
        let options = RemoveOptions { recursive: request.recursive, force: request.force };
        let expected = request.expected.map(|expected| Box::new(expected.to_cid()));
        let edit = Edit::Remove(parse_path(&request.path)?, options, expected);
        edit_files(self, Arc::new(edit), None, caller).await
    }
}

impl Handles<ops::FilesChcid, Caller> for Files {
    async fn handle(
        &self,
        request: FilesChcidRequest,
        caller: Caller,
    ) -> Result<FilesChanged, Failure> {
        let format =
            cid_format(request.cid_version, request.hash.as_deref())?.ok_or_else(|| {
                failure(Code::Usage, "the request names no CID format".into())
                    .hint("set cid_version or hash")
            })?;
        edit_files(self, Arc::new(Edit::Chcid(parse_path(&request.path)?, format)), None, caller)
            .await
    }
}

impl Handles<ops::FilesChmod, Caller> for Files {
    async fn handle(
        &self,
        request: FilesChmodRequest,
        caller: Caller,
    ) -> Result<FilesChanged, Failure> {
        if request.mode > MODE_MAX {
            let message = format!("the mode {:o} has bits other than permissions", request.mode);
            return Err(failure(Code::Usage, message).hint("use a mode from 0 to 7777 in octal"));
        }
        edit_files(
            self,
            Arc::new(Edit::Chmod(parse_path(&request.path)?, request.mode)),
            None,
            caller,
        )
        .await
    }
}

impl Handles<ops::FilesTouch, Caller> for Files {
    async fn handle(
        &self,
        request: FilesTouchRequest,
        caller: Caller,
    ) -> Result<FilesChanged, Failure> {
        let nanoseconds = request.mtime_ns.filter(|it| *it > 0);
        let mtime = match (request.mtime_s, nanoseconds) {
            (None, None) => mtime_now(&self.ctx),
            (Some(seconds), None | Some(..=NANOSECONDS_MAX)) => Mtime { seconds, nanoseconds },
            _ => {
                let message = "mtime_ns needs mtime_s, and must be less than one second";
                return Err(failure(Code::Usage, message.into()));
            }
        };
        edit_files(self, Arc::new(Edit::Touch(parse_path(&request.path)?, mtime)), None, caller)
            .await
    }
}
