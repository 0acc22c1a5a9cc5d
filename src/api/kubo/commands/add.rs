//! `add`: each top-level entry of the upload is one import and one pin; with `wrap-with-directory`, all of them together.

use ipfs_kit_http::multipart::{Part, PartKind};
use ipfs_kit_http::parts::Upload;
use ipfs_kit_http::parts::tree::{Entry, Imported, Observer, Top};
use ipfs_kit_interface::{AddOptions, Attributes, Mtime};
use ipfs_kit_model::claim::Source;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{self, FilesCpRequest, FilesPathRequest};
use ipfs_kit_model::pin::ContentKind;
use serde_json::{Value, json};

use super::{claims, files};
use crate::call::Call;
use crate::error::{Error, failed};
use crate::formats;
use crate::reply::{Lines, Outcome, Reply};

/// Kubo's defaults: CIDv0, 256 KiB chunks, no raw leaves.
const PROFILE: &str = "unixfs-v0-2015";

pub(crate) async fn add(call: Call) -> Outcome {
    let plan = Plan::of(&call)?;
    let mut upload = call.upload()?;
    Ok(Reply::lines(|out| async move {
        let mut count = 0;
        while let Some(first) = upload.peek().await?.cloned() {
            let top = Top::of(first, call.flag("wrap-with-directory"));
            let import = Import { call: &call, plan: &plan, out: &out, top };
            import.run(&mut upload, count).await?;
            count += 1;
        }
        if count == 0 { Err(failed("expected a file argument")) } else { Ok(()) }
    }))
}

/// The options, checked.
struct Plan {
    options: AddOptions,
    /// The values of `mode` and `mtime`, for every entry.
    fixed: Attributes,
    preserves_mode: bool,
    preserves_mtime: bool,
}

impl Plan {
    fn of(call: &Call) -> Result<Self, Error> {
        let (preserves_mode, preserves_mtime) =
            (call.flag("preserve-mode"), call.flag("preserve-mtime"));
        let mode: Option<u32> = call.number("mode", "invalid mode")?;
        let nanoseconds = files::nanoseconds(call)?;
        let seconds = call.int("mtime").filter(|seconds| *seconds != 0);
        if seconds.is_none() && nanoseconds.is_some() {
            return Err(failed("option \"mtime-nsecs\" requires \"mtime\" to be provided as well"));
        }
        let fixed = Attributes {
            mode: mode.map(formats::unix_mode).filter(|mode| *mode != 0),
            mtime: seconds.map(|seconds| Mtime { seconds, nanoseconds }),
        };
        let has_metadata = preserves_mode || preserves_mtime || !fixed.is_empty();
        if has_metadata && call.flag("raw-leaves") {
            return Err(failed(
                "raw-leaves can't be used with UnixFS metadata like mode or modification time",
            ));
        }
        for other in ["only-hash", "wrap-with-directory"] {
            if call.flag(other) && call.text("to-files").is_some() {
                return Err(failed(format!("{other} and to-files options are not compatible")));
            }
        }
        if !call.flag("pin") && call.text("pin-name").is_some() {
            return Err(failed("pin-name option requires pin to be set"));
        }
        let inline_limit: Option<u32> =
            call.number("inline-limit", "inline-limit must not be negative")?;
        let options = AddOptions {
            name: claims::claim_name(call.text("pin-name").unwrap_or_default())?,
            source: Source::Kubo,
            profile: Some(PROFILE.to_owned()),
            chunker: call
                .text("chunker")
                .filter(|it| !matches!(*it, "" | "default"))
                .or(call.import.chunker.as_deref())
                .map(str::to_owned),
            preserve_mode: preserves_mode || fixed.mode.is_some(),
            preserve_mtime: preserves_mtime || fixed.mtime.is_some(),
            only_hash: call.flag("only-hash"),
            cid_version: files::cid_version(call)?,
            raw_leaves: if has_metadata {
                Some(false)
            } else {
                call.choice("raw-leaves").or(call.import.raw_leaves)
            },
            trickle: call.choice("trickle").unwrap_or(call.import.is_trickle),
            hash: files::hash(call)?,
            inline_limit: inline_limit.filter(|_| call.flag("inline")),
            pin: call.choice("pin"),
            ..AddOptions::default()
        };
        Ok(Self { options, fixed, preserves_mode, preserves_mtime })
    }

    fn attributes(&self, part: &Part) -> Attributes {
        let own_mode = Some(formats::unix_mode(part.mode)).filter(|mode| *mode != 0);
        Attributes {
            mode: if self.preserves_mode { own_mode } else { self.fixed.mode },
            mtime: if self.preserves_mtime { part.mtime } else { self.fixed.mtime },
        }
    }
}

struct Import<'a> {
    call: &'a Call,
    plan: &'a Plan,
    out: &'a Lines,
    top: Top,
}

impl Observer for Import<'_> {
    fn attributes(&self, part: &Part) -> Attributes {
        self.plan.attributes(part)
    }

    fn progress(&self, path: &str, read_bytes: u64) -> Option<Value> {
        let line = || json!({ "Name": self.top.name_of(path), "Bytes": read_bytes });
        self.call.flag("progress").then(line)
    }

    fn file(&self, entry: &Entry) -> Option<Value> {
        (!self.call.flag("silent")).then(|| self.line(entry))
    }

    fn directory(&self, entry: &Entry) -> Value {
        self.line(entry)
    }
}

impl Import<'_> {
    /// `position` counts the imports of this request before it.
    async fn run(&self, upload: &mut Upload, position: usize) -> Result<(), Error> {
        let options = self.plan.options.clone();
        let Imported { root, .. } =
            self.top.import(self.call.node(), upload, options, self, self.out).await?;
        if self.top.part.kind == PartKind::Directory || !self.call.flag("silent") {
            self.out.send(self.line(&root)).await;
        }
        match self.call.text("to-files") {
            Some(to) => {
                let linked = self.link(&root.cid, to, position).await;
                linked.map_err(|error| failed(format!("to-files: {error}")))
            }
            None => Ok(()),
        }
    }

    fn line(&self, entry: &Entry) -> Value {
        let mut name = self.top.name_of(&entry.path);
        if name.is_empty() && self.top.part.kind != PartKind::Directory {
            name = entry.cid.to_string();
        }
        let (hash, size) = (self.call.cid_text(&entry.cid), entry.dag_size_bytes.to_string());
        let mut line = json!({ "Name": name, "Hash": hash, "Size": size });
        // Kubo repeats what the client said of the root in every line.
        if self.top.part.mode != 0 {
            line["Mode"] = json!(format!("0{:o}", self.top.part.mode));
        }
        if let Some(mtime) = self.top.part.mtime.filter(|mtime| mtime.seconds != 0) {
            line["Mtime"] = json!(mtime.seconds);
            if let Some(nanoseconds) = mtime.nanoseconds {
                line["MtimeNsecs"] = json!(nanoseconds);
            }
        }
        line
    }

    /// Links the root into the mutable files.
    async fn link(&self, root: &Cid, to: &str, position: usize) -> Result<(), Error> {
        if self.top.name.is_empty() {
            return Err(failed("cannot add unnamed files to MFS"));
        }
        let mut to = files::checked_path(if to.is_empty() { "/" } else { to })?;
        if to.ends_with('/') {
            let found =
                self.call.run::<ops::FilesStat>(FilesPathRequest { path: to.clone() }).await;
            let found = found.map_err(|error| {
                failed(format!(
                    "MFS destination directory {to:?} does not exist: {}",
                    files::in_kubo_words(error)
                ))
            })?;
            if found.kind != ContentKind::Directory {
                return Err(failed(format!("MFS destination {to:?} is not a directory")));
            }
            to.push_str(&self.top.name);
        } else if position > 0 {
            return Err(failed(format!(
                "MFS destination is a file: only one entry can be copied to {to:?}"
            )));
        }
        let request = FilesCpRequest {
            from: format!("/ipfs/{root}"),
            to: to.clone(),
            ..FilesCpRequest::default()
        };
        let copied = self.call.run::<ops::FilesCp>(request).await;
        copied.map(drop).map_err(|error| {
            failed(format!("cannot put node in path {to:?}: {}", files::in_kubo_words(error)))
        })
    }
}
