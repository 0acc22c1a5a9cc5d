//! `/add`: files or a CAR. Each top-level entry of the upload is one pin; with `wrap-with-directory`, all of them together.

use futures_util::TryStreamExt;
use ipfs_kit_http::chunked::{self, Chunks, Lines};
use ipfs_kit_http::multipart::Part;
use ipfs_kit_http::parts::Upload;
use ipfs_kit_http::parts::tree::{Entry, Imported, Observer, Top};
use ipfs_kit_interface::{Ack, AddOptions, Attributes, CarOptions, Failure};
use ipfs_kit_model::claim::Source;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{self, CidRequest, PathRequest};
use serde_json::{Value, json};

use crate::call::Call;
use crate::options::PinOptions;
use crate::query::{Query, invalid, usage};
use crate::reply::{Outcome, Reply};

/// ipfs-cluster's defaults: CIDv0, 256 KiB chunks, no raw leaves.
const PROFILE: &str = "unixfs-v0-2015";
/// The largest response with `stream-channels=false`, which is about half a million entries.
const ARRAY_BYTES_MAX: usize = 64 << 20;

/// The parameters, checked.
struct Plan {
    options: AddOptions,
    is_car: bool,
    wraps: bool,
    streams: bool,
    reports_progress: bool,
}

impl Plan {
    fn of(query: &Query, pin: PinOptions) -> Result<Self, Failure> {
        let unsupported = [
            ("shard", query.flag("shard")?, "each replica holds the whole DAG"),
            ("nocopy", query.flag("nocopy")?, "every block is stored"),
            ("mode=direct", pin.is_direct, "added content is pinned recursively"),
            ("pin-update", pin.update.is_some(), "add the content first, then update the pin"),
        ];
        if let Some((name, _, hint)) = unsupported.into_iter().find(|(_, is_given, _)| *is_given) {
            return Err(usage(format!("this node does not support {name} in add")).hint(hint));
        }
        let is_car = match query.text("format") {
            None | Some("unixfs") => false,
            Some("car") => true,
            Some(other) => return Err(invalid("format", other, "unixfs or car")),
        };
        let trickle = match query.text("layout") {
            None | Some("balanced") => false,
            Some("trickle") => true,
            Some(other) => return Err(invalid("layout", other, "balanced or trickle")),
        };
        let wraps = query.flag("wrap-with-directory")?;
        if wraps && is_car {
            return Err(usage("a CAR cannot be wrapped in a directory"));
        }
        let options = AddOptions {
            name: pin.name,
            source: Source::IpfsCluster,
            profile: Some(PROFILE.to_owned()),
            chunker: query.text("chunker").filter(|it| *it != "default").map(str::to_owned),
            replicas_min: pin.replicas_min,
            replicas_max: pin.replicas_max,
            expires_in_ms: pin.expires_in_ms,
            metadata: pin.metadata,
            constraint: pin.constraint,
            ack: if query.flag("local")? { Ack::Local } else { Ack::Replicated },
            cid_version: query.number("cid-version")?,
            raw_leaves: query.choice("raw-leaves")?,
            trickle,
            hash: query.text("hash").map(str::to_ascii_lowercase),
            pin: Some(!query.flag("no-pin")?),
            ..AddOptions::default()
        };
        let streams = query.choice("stream-channels")?.unwrap_or(true);
        // Clients take the first item of an array for the file's result.
        let reports_progress = query.flag("progress")? && streams;
        Ok(Self { options, is_car, wraps, streams, reports_progress })
    }

    fn pins(&self) -> bool {
        self.options.pin != Some(false)
    }
}

pub(crate) async fn add(call: Call, upload: Upload) -> Outcome {
    if !upload.is_multipart() {
        return Err(usage("the request body is not multipart/form-data"));
    }
    let pin = PinOptions::of(&call).await?;
    let plan = Plan::of(&call.query, pin)?;
    let streams = plan.streams;
    let lines = chunked::lines(move |out| import(call, plan, upload, out));
    if streams { Ok(Reply::Lines(lines)) } else { array(lines).await.map(Reply::Json) }
}

/// The same values as one JSON array. There is at least one.
async fn array(mut lines: Chunks<Failure>) -> Result<Vec<u8>, Failure> {
    let mut text = vec![b'['];
    while let Some(chunk) = lines.try_next().await? {
        if text.len() + chunk.len() > ARRAY_BYTES_MAX {
            let message = format!("the response is larger than {ARRAY_BYTES_MAX} bytes");
            return Err(Failure::new(Code::TooLarge, message).hint("use stream-channels=true"));
        }
        text.extend(chunk.iter().map(|byte| if *byte == b'\n' { b',' } else { *byte }));
    }
    text.pop_if(|byte| *byte == b',');
    text.extend_from_slice(b"]\n");
    Ok(text)
}

async fn import(call: Call, plan: Plan, mut upload: Upload, out: Lines) -> Result<(), Failure> {
    if upload.peek().await?.is_none() {
        return Err(usage("the request has no file"));
    }
    while let Some(first) = upload.peek().await?.cloned() {
        let import =
            Import { call: &call, plan: &plan, out: &out, top: Top::of(first, plan.wraps) };
        if plan.is_car {
            import.car(&mut upload).await?;
        } else {
            import.tree(&mut upload).await?;
        }
    }
    Ok(())
}

struct Import<'a> {
    call: &'a Call,
    plan: &'a Plan,
    out: &'a Lines,
    top: Top,
}

impl Observer for Import<'_> {
    fn attributes(&self, _: &Part) -> Attributes {
        Attributes::default()
    }

    fn progress(&self, path: &str, read_bytes: u64) -> Option<Value> {
        let line = || json!({ "name": self.top.name_of(path), "cid": null, "bytes": read_bytes });
        self.plan.reports_progress.then(line)
    }

    fn file(&self, entry: &Entry) -> Option<Value> {
        Some(self.line(entry))
    }

    fn directory(&self, entry: &Entry) -> Value {
        self.line(entry)
    }
}

impl Import<'_> {
    fn line(&self, entry: &Entry) -> Value {
        let name = self.top.name_of(&entry.path);
        json!({ "name": name, "cid": entry.cid, "size": entry.dag_size_bytes })
    }

    async fn tree(&self, upload: &mut Upload) -> Result<(), Failure> {
        let options = self.plan.options.clone();
        let Imported { root, .. } =
            self.top.import(&*self.call.node, upload, options, self, self.out).await?;
        self.finish(&root.cid, self.line(&root)).await
    }

    async fn car(&self, upload: &mut Upload) -> Result<(), Failure> {
        let options = self.plan.options.clone();
        let options = CarOptions {
            private: None,
            pin_roots: self.plan.pins(),
            name: options.name,
            source: options.source,
            replicas_min: options.replicas_min,
            replicas_max: options.replicas_max,
            expires_in_ms: options.expires_in_ms,
            metadata: options.metadata,
            constraint: options.constraint,
            ack: options.ack,
        };
        upload.first_file().await?;
        let imported = upload.import_car(&*self.call.node, options).await?;
        if imported.roots.is_empty() {
            return Err(Failure::new(Code::Car, "the CAR names no root"));
        }
        for root in &imported.roots {
            let mut line =
                json!({ "name": self.top.name, "cid": root.cid, "bytes": imported.bytes });
            // Only a pinned root is sure to be stored, and only a UnixFS file has a size.
            if root.pinned {
                let request = PathRequest { path: root.cid.to_string() };
                let entry = self.call.run::<ops::ContentStat>(request).await;
                if let Some(size_bytes) = entry.ok().and_then(|entry| entry.size_bytes) {
                    line["size"] = json!(size_bytes);
                }
            }
            self.finish(&root.cid, line).await?;
        }
        Ok(())
    }

    /// Sends a root's line with the holders.
    async fn finish(&self, root: &Cid, mut line: Value) -> Result<(), Failure> {
        if self.plan.pins() {
            // The pin may have been removed since, which does not make the add a failure.
            let info = self.call.find::<ops::PinStatus>(CidRequest { cid: root.clone() }).await?;
            let peers = self.call.directory.peers(info.as_slice()).await?;
            line["allocations"] = json!(info.map(|it| peers.holders(&it)).unwrap_or_default());
        }
        self.out.send(line).await;
        Ok(())
    }
}
