//! Records: what claims say and what content shows, in one schema.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::{Arc, LazyLock};

use arrow_array::types::{Int8Type, Int16Type, Int32Type};
use arrow_array::{ArrayRef, RecordBatch};
use arrow_schema::SchemaRef;
use ipfs_kit_content::hash::Hash;
use ipfs_kit_core::claim::{Claim, Owner};
use ipfs_kit_core::id::{Cid, NodeId};
use ipfs_kit_core::index::facts::{Description, Entry, Facts, Question, TextTable};
use ipfs_kit_core::index::{self, TAGS_KEY};
use ipfs_kit_core::pin::{ContentKind, Pin};
use ipfs_kit_core::state::{Listed, Stamp};

use crate::cell::Cell;
use crate::columns::{Named, Rows, joined};
use crate::describe::mime_type;

/// Of segments and of every answer.
pub static SCHEMA: LazyLock<SchemaRef> = LazyLock::new(|| batch(&[]).schema());
/// Rises when the schema or the manifest changes.
pub const FORMAT: u32 = 1;
/// The columns that tell records apart, and by which every layer is sorted.
pub const KEY: [&str; 3] = ["root", "path", "claim"];
/// The place of `root`.
pub const ROOT: usize = 0;
/// The place of `cid`.
pub const CID: usize = 3;

const KINDS: [(ContentKind, &str); 4] = [
    (ContentKind::Unknown, "unknown"),
    (ContentKind::File, "file"),
    (ContentKind::Directory, "directory"),
    (ContentKind::Symlink, "symlink"),
];

/// A holder's description of a root.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Described {
    /// What it found.
    pub description: Description,
    /// The holder.
    pub by: NodeId,
    /// When, in milliseconds since 1970; `None` once claims ask something else, so that it stands in for a new one.
    pub at_ms: Option<u64>,
}

/// All that is known of a root that has records.
pub struct Root {
    pub pin: Pin,
    pub question: Question,
    pub described: Option<Described>,
    claims: Vec<Claim>,
    stamp: Stamp,
}

impl Root {
    pub fn of(listed: &Listed) -> Self {
        let (pin, claims) = listed.read();
        let depths = claims.iter().filter_map(|claim| index::depth(&claim.metadata));
        let question = Question {
            root: pin.spec.cid.clone(),
            depth: depths.max().unwrap_or(0),
            table: claims.iter().find_map(|claim| TextTable::of(&claim.name)),
        };
        Self { pin, question, described: None, claims, stamp: listed.stamp }
    }

    /// Its records in the order of their keys. `key` is its CID as text.
    pub fn records<'a>(&'a self, key: &'a str) -> impl Iterator<Item = Record<'a>> {
        let record = Record { root: Some(self), ..Record::tombstone(key, self.stamp.version) };
        let entries = self.described.iter().flat_map(|described| &described.description.entries);
        let claims = self
            .claims
            .iter()
            .map(move |claim| Record { claim: Some(claim), ..record }.named(&claim.name));
        claims.chain(
            entries.map(move |entry| Record { entry: Some(entry), ..record }.named(&entry.path)),
        )
    }
}

/// That of a claim, that of an entry, or a tombstone.
#[derive(Clone, Copy)]
pub struct Record<'a> {
    key: &'a str,
    version: u64,
    root: Option<&'a Root>,
    claim: Option<&'a Claim>,
    entry: Option<&'a Entry>,
    filename: Option<&'a str>,
    extension: Option<&'a str>,
}

impl<'a> Record<'a> {
    /// Says that a root has no records any more.
    pub fn tombstone(key: &'a str, version: u64) -> Self {
        Self { key, version, root: None, claim: None, entry: None, filename: None, extension: None }
    }

    fn cid(&self) -> Option<&'a Cid> {
        Some(self.entry.map_or(&self.root?.pin.spec.cid, |entry| &entry.cid))
    }

    fn described(&self) -> Option<&'a Described> {
        self.root?.described.as_ref()
    }

    fn facts(&self) -> Option<&'a Facts> {
        Some(self.entry.map_or(&self.described()?.description.facts, |entry| &entry.facts))
    }

    fn kind(&self) -> Option<ContentKind> {
        Some(self.facts().map_or(self.root?.pin.spec.kind, |facts| facts.kind))
    }

    /// Whoever adds a folder says how many bytes its files have, which is what `pin ls` shows.
    fn size_bytes(&self) -> Option<u64> {
        let said = self.claim.and(self.root?.pin.spec.size_bytes);
        let found = self.facts().and_then(|facts| facts.size_bytes);
        if self.kind()? == ContentKind::Directory { said.or(found) } else { found.or(said) }
    }

    fn named(self, name: &'a str) -> Self {
        let filename = name.rsplit('/').next().filter(|name| !name.is_empty());
        let of_file = filename.filter(|_| self.kind() != Some(ContentKind::Directory));
        let parts = of_file.and_then(|name| name.rsplit_once('.'));
        let parts = parts.filter(|(stem, extension)| !stem.is_empty() && !extension.is_empty());
        Self { filename, extension: parts.map(|(_, extension)| extension), ..self }
    }

    fn said(&self, key: &str) -> Option<&'a str> {
        // Among so few keys, lengths tell most apart.
        self.claim?.metadata.iter().find(|(known, _)| *known == key).map(|(_, value)| &**value)
    }

    fn copies(&self) -> Option<u64> {
        Some(self.root?.pin.pinned_on().count() as u64)
    }
}

/// An owner as the tables name it.
pub fn owner_name(owner: Owner) -> std::borrow::Cow<'static, str> {
    match owner {
        Owner::Cluster => "cluster".into(),
        Owner::Index => "index".into(),
        Owner::Files => "files".into(),
        Owner::Parts => "parts".into(),
        Owner::Node(node) => node.to_string().into(),
        Owner::User(user) => user.to_string().into(),
    }
}

/// Records as columns.
pub fn batch(records: &[Record<'_>]) -> RecordBatch {
    let rows = Rows(records);
    joined([identity(&rows), content(&rows), claimed(&rows), kept(&rows)].concat()).into()
}

/// What a CID says before its digest; nearly always the same as the one before it.
struct Form<'a> {
    prefix: &'a [u8],
    version: u64,
    hash: String,
}

impl<'a> Form<'a> {
    fn of(cid: &'a Cid) -> Self {
        let (bytes, parsed) = (cid.as_bytes(), cid.to_cid());
        let hash = match parsed.hash().code() {
            0 => "identity".into(),
            code => Hash::from_code(code).map_or_else(|| format!("{code:#x}"), Hash::name),
        };
        let prefix = &bytes[..bytes.len() - parsed.hash().digest().len()];
        Self { prefix, version: parsed.version().into(), hash }
    }
}

fn identity(rows: &Rows<'_, Record<'_>>) -> Named {
    let roots = rows.text(|r| Some(r.key));
    let cids = match rows.0.iter().all(|r| r.entry.is_none()) {
        true => Arc::clone(&roots),
        false => rows.text(|r| Some(r.entry.map_or_else(|| r.key.into(), |it| it.cid.to_string()))),
    };
    let mut forms: Vec<Option<Rc<Form<'_>>>> = Vec::with_capacity(rows.0.len());
    for cid in rows.0.iter().map(Record::cid) {
        let last = forms.last().cloned().flatten();
        forms.push(cid.map(|cid| {
            last.filter(|last| cid.as_bytes().starts_with(last.prefix))
                .unwrap_or_else(|| Form::of(cid).into())
        }));
    }
    vec![
        ("root", roots),
        ("path", rows.text(|r| Some(r.entry.map_or("", |entry| &entry.path)))),
        ("claim", rows.count(|r| Some(r.claim?.id.0))),
        ("cid", cids),
        ("cid_version", Rows(&forms).number::<Int8Type>(|form| Some(form.as_ref()?.version))),
        ("multihash_type", Rows(&forms).text(|form| Some(&form.as_ref()?.hash))),
        ("name", rows.text(|r| r.claim.map(|claim| &*claim.name).or(r.filename))),
        ("filename", rows.text(|r| r.filename)),
        ("extension", rows.text(|r| r.extension.map(str::to_lowercase))),
    ]
}

fn content<'a>(rows: &Rows<'a, Record<'a>>) -> Named {
    let sniffed = |r: &Record<'a>| r.facts()?.sniffed_type.as_deref();
    let mut types = BTreeMap::new();
    let mime = |r: &Record<'a>| {
        *types
            .entry((r.extension, sniffed(r)))
            .or_insert_with(|| mime_type(r.extension, sniffed(r)))
    };
    let kind_name = |kind| KINDS.iter().find(|(known, _)| *known == kind).map(|(_, name)| name);
    vec![
        ("kind", rows.text(|r| kind_name(r.kind()?))),
        ("size_bytes", rows.count(Record::size_bytes)),
        ("blocks", rows.number::<Int32Type>(|r| r.facts()?.blocks)),
        ("links", rows.number::<Int32Type>(|r| r.facts()?.links)),
        ("mime_type", rows.text(mime)),
        ("sniffed_type", rows.text(sniffed)),
        ("rows", rows.count(|r| r.facts()?.rows)),
        ("depth", rows.number::<Int16Type>(|r| Some(r.root?.question.depth.into()))),
        ("truncated", rows.flag(|r| Some(r.described()?.description.is_truncated))),
        ("indexed_at", rows.time(|r| r.described()?.at_ms)),
        ("indexer_node_id", rows.shown(|r| Some(r.described()?.by))),
    ]
}

fn claimed<'a>(rows: &Rows<'a, Record<'a>>) -> Named {
    let said = |key| (key, rows.text(|r| r.said(key)));
    let about = ["title", "description", "creator", "source", "license"].map(said);
    let tags = |r: &Record<'a>| {
        let tags = r.said(TAGS_KEY).unwrap_or_default().split(',');
        tags.map(str::trim).filter(|tag| !tag.is_empty())
    };
    let number = |r: &Record<'a>, key| r.said(key)?.parse().ok();
    let created_ms =
        |r: &Record<'a>| Some(r.claim.map_or(r.root?.pin.created_ms, |c| c.created_ms));
    vec![
        ("owner", rows.text(|r| Some(owner_name(r.claim?.owner)))),
        ("created_at", rows.time(created_ms)),
        ("tags", rows.texts(tags)),
        ("metadata", Arc::new(joined(about.into()))),
        ("properties", rows.map(|r| Some(&r.claim?.metadata))),
        ("embedding_available", rows.flag(|r| Some(r.said("embedding_type").is_some()))),
        said("embedding_type"),
        ("embedding_dimensions", rows.number::<Int32Type>(|r| number(r, "embedding_dimensions"))),
        // Reads write nothing, so these two say what a claim has brought along from another catalogue.
        ("last_accessed", rows.time(|r| number(r, "last_accessed"))),
        ("access_count", rows.number::<Int32Type>(|r| number(r, "access_count"))),
    ]
}

fn kept<'a>(rows: &Rows<'a, Record<'a>>) -> Named {
    let copies = |r: &Record<'a>| {
        r.root.into_iter().flat_map(|Root { pin, stamp, .. }| {
            pin.pinned_on().map(|node| (node, stamp.verified_ms(pin, node)))
        })
    };
    let mut names: BTreeMap<NodeId, Rc<str>> = BTreeMap::new();
    let locations = rows.list(copies, |copies| {
        Arc::new(joined(vec![
            (
                "node",
                copies.text(|(node, _)| {
                    Some(Rc::clone(names.entry(*node).or_insert_with(|| node.to_string().into())))
                }),
            ),
            ("tier", copies.text(|_| Some(TIER))),
            ("verified_at", copies.time(|(_, at_ms)| *at_ms)),
        ]))
    });
    let needed =
        |r: &Record<'a>| Some(r.claim.map_or(r.root?.pin.spec.replicas_min, |c| c.replicas_min));
    let format = FORMAT.to_string();
    vec![
        ("local", rows.flag(|r| Some(r.copies()? > 0))),
        ("pinned", rows.flag(|r| Some(r.copies()? >= u64::from(needed(r)?)))),
        ("pin_types", rows.texts(|r| r.claim.map(|_| "recursive").or(r.entry.map(|_| "indirect")))),
        ("replication", rows.number::<Int16Type>(Record::copies)),
        ("storage_locations", locations),
        ("version", rows.count(|r| Some(r.version))),
        ("deleted", rows.flag(|r| Some(r.root.is_none()))),
        ("index_version", rows.text(|_| Some(&format))),
    ]
}

/// Where every copy of a pin is. Caches are each node's own affair and promise nothing.
pub const TIER: &str = "disk";

/// The places of the columns that [`recall`] needs.
pub static RECALLED: LazyLock<[usize; 13]> = LazyLock::new(|| {
    [
        "path",
        "cid",
        "name",
        "depth",
        "truncated",
        "indexed_at",
        "indexer_node_id",
        "kind",
        "size_bytes",
        "blocks",
        "links",
        "sniffed_type",
        "rows",
    ]
    .map(place)
});

/// The place of a column that the schema has.
pub fn place(name: &str) -> usize {
    SCHEMA.index_of(name).expect("the caller names a column of this file")
}

/// The description in a root's earlier records, as far as this question wants it. Content never changes, so it still holds.
pub fn recall(question: &Question, records: &[Vec<ArrayRef>]) -> Option<Described> {
    let (mut described, mut table) = (None, None);
    for (columns, row) in records.iter().flat_map(|it| (0..it[0].len()).map(move |row| (it, row))) {
        let cells: [Cell<'_>; 13] = std::array::from_fn(|at| Cell::at(&*columns[at], row));
        let [path, cid, name, depth, truncated, at, by, kind, size, blocks, links, sniffed, rows] =
            cells;
        let at_ms = at.count().filter(|_| depth == Cell::Int(question.depth.into()));
        let by = by.text()?.parse().ok()?;
        let facts = Facts {
            kind: KINDS.iter().find(|(_, name)| kind == Cell::Text(name))?.0,
            size_bytes: size.count(),
            blocks: blocks.count(),
            links: links.count(),
            sniffed_type: sniffed.text().map(str::to_owned),
            rows: rows.count(),
        };
        if path == Cell::Text("") {
            table = table.or(TextTable::of(name.text()?));
            let is_truncated = truncated == Cell::Bool(true);
            let description = Description { facts, entries: Vec::new(), is_truncated };
            described = Some(Described { description, by, at_ms });
        } else if path.text()?.split('/').count() <= question.depth.into() {
            let entry = Entry { path: path.text()?.into(), cid: cid.text()?.parse().ok()?, facts };
            described.as_mut()?.description.entries.push(entry);
        }
    }
    let mut described = described?;
    if table != question.table && described.description.facts.kind == ContentKind::File {
        described.at_ms = None;
    }
    Some(described)
}
