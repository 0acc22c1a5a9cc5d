//! Directory pages, written while the directory is read.

use std::fmt::Write;

use axum::http::StatusCode;
use axum::http::header::CACHE_CONTROL;
use axum::response::Response;
use bytes::Bytes;
use ipfs_kit_content::cid::Cid;
use ipfs_kit_content::name;
use ipfs_kit_content::read::{DirectoryCursor, DirectoryEntry};

use crate::asked::{Asked, Site};
use crate::escape::{self, html};
use crate::host::split_root;
use crate::names::Freshness;
use crate::page;
use crate::refusal::Refusal;
use crate::reply::{self, PIECE_BYTES, Pieces, Reply};
use crate::source::Source;

/// A page may be shown while a newer one is fetched, since it depends on the gateway's version too.
const STALE: &str = "stale-while-revalidate=2678400";
const WEEK_S: u64 = 604_800;

struct Listing {
    source: Source,
    /// `None` after the end of the page.
    cursor: Option<DirectoryCursor>,
    /// What is written and not sent yet.
    text: String,
    site: Site,
    /// The directory's URL path, escaped, with its trailing slash.
    base: String,
}

/// Sends the page of a directory that was requested as `content_path`.
pub async fn send(
    asked: &Asked<'_>,
    mut reply: Reply,
    source: Source,
    directory: Cid,
    content_path: &[u8],
) -> Result<Response, Refusal> {
    reply.tag(format!("\"DirIndex-{}_CID-{directory}\"", page::VERSION));
    let max_age_s =
        if let Freshness::Mutable(ttl_s) = reply.freshness { ttl_s } else { Some(WEEK_S) };
    if let Some(max_age_s @ 1..) = max_age_s {
        reply.set(CACHE_CONTROL, &format!("public, max-age={max_age_s}, {STALE}"));
    }
    if reply.is_known(asked)? {
        return Ok(reply.not_modified());
    }
    let mut text = page::begin(&mut reply, &name::path_text(content_path));
    let (crumbs, has_parent) = crumbs(&asked.site, content_path);
    let base =
        html(&escape::path(&[asked.path.strip_suffix(b"/").unwrap_or(&asked.path), b"/"].concat()));
    let _ = writeln!(
        text,
        "<h1>Index of {crumbs}</h1>\n<p class=\"ipfs-hash\" translate=\"no\">{directory}</p>\n<table>"
    );
    if has_parent {
        let _ = writeln!(text, "<tr><td><a href=\"{base}..\">..</a></td><td></td><td></td></tr>");
    }
    let listing = Listing {
        source,
        cursor: Some(DirectoryCursor::new(directory)),
        text,
        site: asked.site.clone(),
        base,
    };
    Ok(reply.send(StatusCode::OK, reply::stream(listing).await?))
}

/// The path as links to each directory on it, and whether there is any below the root.
fn crumbs(site: &Site, content_path: &[u8]) -> (String, bool) {
    let Some((namespace, root, rest)) = split_root(content_path) else {
        return (String::new(), false);
    };
    let of_root = escape::path(format!("/{namespace}/{root}").as_bytes());
    let (mut url, slash) = match site {
        Site::Path => (of_root, ""),
        Site::Share { link } => (link.clone(), "/"),
        Site::Subdomain { gateway } => (format!("//{gateway}{of_root}"), ""),
        Site::DnsLink { host } => (format!("//{host}"), "/"),
    };
    let mut text = format!("/{namespace}/<a href=\"{}{slash}\">{}</a>", html(&url), html(root));
    let names = rest.split(|byte| *byte == b'/').filter(|name| !name.is_empty());
    for name in names.clone() {
        url = format!("{url}/{}", escape::segment(name));
        let _ = write!(text, "/<a href=\"{}\">{}</a>", html(&url), html(&name::text(name)));
    }
    (text, names.count() > 0)
}

fn size_text(bytes: u64) -> String {
    let units = ["KiB", "MiB", "GiB", "TiB", "PiB", "EiB"];
    let unit = (1..).zip(units).filter(|(power, _)| bytes >> (10 * power) > 0).last();
    unit.map_or_else(
        || format!("{bytes} B"),
        |(power, unit)| format!("{:.1} {unit}", bytes as f64 / 1024_f64.powi(power)),
    )
}

impl Listing {
    fn write_row(&mut self, entry: &DirectoryEntry) {
        let (segment, shown) = (escape::segment(&entry.name), html(&name::text(&entry.name)));
        let link = entry.cid.as_ref().map_or_else(|_| "unreadable link".to_owned(), |cid| {
            let cid = cid.to_string();
            // Escaped twice, as clients of other gateways expect.
            let by_cid = format!("/ipfs/{cid}?filename={}", escape::parameter(escape::parameter(&entry.name).as_bytes()));
            let target = match &self.site {
                Site::Path => format!("href=\"{by_cid}\""),
                // The CID alone leads nowhere.
                Site::Share { .. } => String::new(),
                Site::Subdomain { gateway } => format!("href=\"//{}{by_cid}\"", html(gateway)),
                // This origin serves no other root.
                Site::DnsLink { .. } => {
                    format!("href=\"https://cid.ipfs.tech/#{cid}\" target=\"_blank\" rel=\"noreferrer noopener\"")
                }
            };
            let (start, end) = (&cid[..4], &cid[cid.len() - 4..]);
            format!("<a class=\"ipfs-hash\" translate=\"no\" {target}>{start}…{end}</a>")
        });
        let (base, segment, size) =
            (&self.base, html(&segment), entry.tsize.map(size_text).unwrap_or_default());
        let _ = writeln!(
            self.text,
            "<tr><td><a href=\"{base}{segment}\">{shown}</a></td><td>{link}</td><td>{size}</td></tr>"
        );
    }
}

impl Pieces for Listing {
    async fn next(&mut self) -> Result<Option<Bytes>, Refusal> {
        while self.text.len() < PIECE_BYTES
            && let Some(cursor) = &mut self.cursor
        {
            match self.source.next(cursor).await? {
                Some(entry) => self.write_row(&entry),
                None => {
                    self.text.extend(["</table>\n", page::END]);
                    self.cursor = None;
                }
            }
        }
        Ok((!self.text.is_empty()).then(|| std::mem::take(&mut self.text).into()))
    }
}
