//! From a request to its response, in the order that the gateway specifications give.
//!
//! All but the usual case, a file, is boxed: a future is as large as its largest branch, and each request copies it.

use std::sync::Arc;

use axum::http::header::{CACHE_CONTROL, ETAG, REFERRER_POLICY};
use axum::http::request::Parts;
use axum::http::{HeaderValue, Method, StatusCode, Version};
use axum::response::{IntoResponse, Response};
use ipfs_kit_content::hash::sha2_256;
use ipfs_kit_content::import::EntryKind;
use ipfs_kit_content::ipns::Name;
use ipfs_kit_content::path::{ContentPath, Root};
use ipfs_kit_content::read::{Resolved, ShardCache, Terminal};
use ipfs_kit_http::proxy::Client;
use ipfs_kit_interface::{Node, Reach, Reader};
use ipfs_kit_model::access::{SHARE_PREFIX, Secret};
use percent_encoding::percent_decode_str;

use crate::asked::{Asked, Site, cleaned};
use crate::buffers::Buffers;
use crate::format::{Format, Negotiated};
use crate::host::{self, Route, split_root};
use crate::media_type::Sniffed;
use crate::names::{self, Freshness, Target};
use crate::options::Options;
use crate::ranges::Content;
use crate::redirects::{self, Matched, RulesError};
use crate::refusal::Refusal;
use crate::reply::{Reply, redirect, with_length};
use crate::source::Source;
use crate::{archive, block, car, directory, escape, file, ranges};

const INDEX: &str = "index.html";

pub struct Gateway {
    pub node: Arc<dyn Node>,
    pub reader: Arc<dyn Reader>,
    pub options: Options,
    pub buffers: Buffers,
    pub sniffed: Arc<Sniffed>,
    pub shards: Arc<ShardCache>,
}

/// A request whose name is resolved.
struct Resolving<'a> {
    asked: Asked<'a>,
    /// As it was requested.
    content_path: Vec<u8>,
    target: Target,
    source: Source,
}

/// Redirects that depend on the URL alone.
fn tidied(asked: &Asked<'_>) -> Result<Option<Response>, Refusal> {
    let clean = cleaned(&asked.path);
    if clean != asked.path {
        return Ok(Some(redirect(StatusCode::TEMPORARY_REDIRECT, &asked.url_of(&clean))));
    }
    // Browsers pass ipfs:// and ipns:// URLs to a protocol handler this way. Elsewhere the parameter is a site's.
    let is_handler = matches!(&clean[..], b"/ipfs" | b"/ipfs/" | b"/ipns" | b"/ipns/");
    let Some(uri) = asked.parameter("uri").filter(|uri| is_handler && !uri.is_empty()) else {
        return Ok(None);
    };
    let Some((scheme @ ("ipfs" | "ipns"), rest)) = uri.split_once("://") else {
        return Err(Refusal::bad_request("the uri parameter must be an ipfs:// or ipns:// URL"));
    };
    let rest = rest.split('#').next().unwrap_or(rest);
    let (path, query) = rest.split_at(rest.find('?').unwrap_or(rest.len()));
    let path = cleaned(&percent_decode_str(path.trim_end_matches('/')).collect::<Vec<u8>>());
    Ok(Some(redirect(
        StatusCode::MOVED_PERMANENTLY,
        &format!("/{scheme}{}{query}", escape::path(&path)),
    )))
}

/// Redirects of a path gateway to the usual spelling of a path.
fn respelt(asked: &Asked<'_>) -> Option<Response> {
    match split_root(&asked.path)? {
        ("ipfs", "ipfs" | "ipns", _) => {
            let inner = &asked.path["/ipfs".len()..];
            ContentPath::parse(inner)
                .ok()
                .map(|_| redirect(StatusCode::MOVED_PERMANENTLY, &asked.url_of(inner)))
        }
        ("ipns", root, rest) => {
            let name = Name::parse(root)?.to_string();
            (name != root).then(|| {
                redirect(
                    StatusCode::FOUND,
                    &asked.url_of(&[b"/ipns/", name.as_bytes(), rest].concat()),
                )
            })
        }
        _ => None,
    }
}

fn parse(asked: &Asked<'_>, content_path: &[u8]) -> Result<ContentPath, Refusal> {
    let Some((_, _, rest)) = split_root(content_path) else {
        return Err(Refusal::new(
            StatusCode::NOT_FOUND,
            "this is an IPFS gateway; request /ipfs/CID or /ipns/NAME",
        ));
    };
    // Such a worker would control every root of a path gateway.
    if rest.is_empty() && asked.header("service-worker") == Some("script") {
        return Err(Refusal::bad_request("a service worker can't be registered for this scope"));
    }
    ContentPath::parse(content_path).map_err(|reason| {
        Refusal::bad_request(format!(
            "invalid path {:?}: {reason}",
            String::from_utf8_lossy(content_path)
        ))
    })
}

impl Gateway {
    /// Answers a GET or HEAD.
    pub async fn answer(&self, head: &Parts, client: &Client<'_>) -> Result<Response, Refusal> {
        let mut asked = Asked::new(head);
        if let Some(moved) = tidied(&asked)? {
            return Ok(moved);
        }
        let (site, prefix) = match host::route(&self.options.domains, client, &asked)? {
            Route::Moved(url) => return Ok(redirect(StatusCode::MOVED_PERMANENTLY, &url)),
            Route::Below(site, prefix) => (site, prefix),
            Route::Unknown(domain) if names::dnslink(&self.options, &domain).await?.is_some() => {
                (Site::DnsLink { host: client.host.to_owned() }, format!("/ipns/{domain}"))
            }
            Route::Path | Route::Unknown(_) => match respelt(&asked) {
                Some(moved) => return Ok(moved),
                None => (Site::Path, String::new()),
            },
        };
        if site == Site::Path && asked.path.starts_with(SHARE_PREFIX.as_bytes()) {
            return Ok(Box::pin(self.answer_share(head, asked)).await);
        }
        asked.site = site;
        let content_path = [prefix.as_bytes(), &asked.path].concat();
        self.answer_path(head, asked, content_path).await
    }

    /// Serves the subtree of a share. No cache keeps the response, and no page passes the link on.
    async fn answer_share(&self, head: &Parts, mut asked: Asked<'_>) -> Response {
        let answer = async {
            let path = asked.path[SHARE_PREFIX.len()..].to_vec();
            let (secret, rest) = path.split_at(path.iter().take_while(|it| **it != b'/').count());
            let unknown = || Refusal::new(StatusCode::NOT_FOUND, "this is not the link of a share");
            let (root, reader) =
                self.reader.shared(&Secret::from_hex(secret).ok_or_else(unknown)?)?;
            let link = format!("{SHARE_PREFIX}{}", String::from_utf8_lossy(secret));
            asked.site = Site::Share { link };
            // With caches of its own, which no other request sees.
            let (sniffed, shards) = Default::default();
            let (node, options, buffers) =
                (self.node.clone(), self.options.clone(), self.buffers.clone());
            let gateway = Self { node, reader, options, buffers, sniffed, shards };
            gateway
                .answer_path(head, asked, [format!("/ipfs/{root}").as_bytes(), rest].concat())
                .await
        };
        let mut response = answer.await.unwrap_or_else(Refusal::into_response);
        for (name, value) in
            [(CACHE_CONTROL, "private, no-store"), (REFERRER_POLICY, "no-referrer")]
        {
            response.headers_mut().insert(name, HeaderValue::from_static(value));
        }
        response
    }

    async fn answer_path(
        &self,
        head: &Parts,
        asked: Asked<'_>,
        content_path: Vec<u8>,
    ) -> Result<Response, Refusal> {
        let is_local = asked.items(CACHE_CONTROL).any(|item| item == "only-if-cached");
        let reach = if is_local { Reach::Node } else { self.options.reach };
        let response =
            self.serve(asked, content_path, reach).await.map_err(|refusal| {
                match refusal.status().as_u16() {
                    404 | 500 if is_local => {
                        Refusal::new(StatusCode::PRECONDITION_FAILED, refusal.to_string())
                    }
                    _ => refusal,
                }
            })?;
        match (head.version, &head.method) {
            (Version::HTTP_10, &Method::GET) => with_length(response).await,
            _ => Ok(response),
        }
    }

    async fn serve(
        &self,
        asked: Asked<'_>,
        content_path: Vec<u8>,
        reach: Reach,
    ) -> Result<Response, Refusal> {
        let path = parse(&asked, &content_path)?;
        let negotiated = Negotiated::of(&asked)?;
        let mut reply = Reply::new(&content_path, negotiated.location(&asked));
        let car = match negotiated.format {
            Some(Format::IpnsRecord) => {
                return Box::pin(self.send_record(&asked, reply, &path, reach)).await;
            }
            Some(Format::Car) => Some(car::Wanted::of(&asked, &negotiated)?),
            _ => None,
        };
        let target =
            names::resolve(&*self.node, &self.options, reach, &*self.reader.denylist()?, path)
                .await?;
        reply.freshness = target.freshness;
        let (reader, timeout) = (Arc::clone(&self.reader), self.options.timeout);
        let source = Source {
            reader,
            buffers: self.buffers.clone(),
            sniffed: Arc::clone(&self.sniffed),
            shards: Arc::clone(&self.shards),
            reach,
            timeout,
            root: target.root,
            is_excepted: target.is_excepted,
            last: None,
            ahead: None,
        };
        let mut request = Resolving { asked, content_path, target, source };
        let has_rules = !matches!(request.asked.site, Site::Path | Site::Share { .. })
            && negotiated.format.is_none();
        let end = match request.source.follow(request.target.root, &request.target.names).await {
            Err(missing) if missing.is_no_such_path && has_rules => {
                return Box::pin(request.by_rules(reply, missing)).await;
            }
            end => end?,
        };
        reply.roots(&end.roots);
        match car {
            Some(wanted) => {
                Box::pin(car::send(
                    &request.asked,
                    reply,
                    request.source,
                    (&request.target, &end),
                    wanted,
                ))
                .await
            }
            None => request.send(reply, negotiated.format, end).await,
        }
    }

    async fn send_record(
        &self,
        asked: &Asked<'_>,
        mut reply: Reply,
        path: &ContentPath,
        reach: Reach,
    ) -> Result<Response, Refusal> {
        let (Root::Key(name), []) = (&path.root, &path.names[..]) else {
            return Err(Refusal::bad_request(
                "only /ipns/KEY, without a subpath, has an IPNS record",
            ));
        };
        if self.reader.denylist()?.allows(&path.root, &[]) == Some(false) {
            return Err(Refusal::denied(&path.root));
        }
        let (info, ttl_s) = names::record(&*self.node, reach, name).await?;
        let record = data_encoding::BASE64.decode(info.record.as_bytes());
        let record = record.map_err(|error| Refusal::unusable(error.to_string()))?;
        reply.freshness = Freshness::Mutable(Some(ttl_s));
        reply
            .cacheable(format!("\"{}\"", data_encoding::HEXLOWER.encode(&sha2_256(&record)[..16])));
        block::send(asked, reply, Format::IpnsRecord, &info.name, Content::Bytes(record.into()))
            .await
    }
}

impl Resolving<'_> {
    /// Sends what the path has led to.
    async fn send(
        self,
        mut reply: Reply,
        format: Option<Format>,
        end: Terminal,
    ) -> Result<Response, Refusal> {
        let asked = &self.asked;
        match (format, block::format_of(&end.cid)) {
            (Some(Format::Tar), _) => {
                return Box::pin(archive::send(asked, reply, self.source, end.cid)).await;
            }
            (None | Some(Format::Json | Format::Cbor), None) => {}
            _ => return Box::pin(block::send_typed(asked, reply, self.source, format, end)).await,
        }
        let entry = Resolved::of_block(end.cid, &end.block)?;
        let etag = format!("\"{}\"", end.cid);
        if entry.kind != EntryKind::Directory {
            reply.cacheable(etag);
            reply.modified(entry.mtime);
            let name = String::from_utf8_lossy(self.target.names.last().map_or(&[], Vec::as_slice));
            return file::send(asked, reply, self.source, &entry, &name).await;
        }
        Box::pin(self.send_directory(reply, &end, &entry, etag)).await
    }

    async fn send_directory(
        mut self,
        mut reply: Reply,
        end: &Terminal,
        entry: &Resolved,
        etag: String,
    ) -> Result<Response, Refusal> {
        let asked = &self.asked;
        // The Go tool asks without the slash and follows no redirect.
        if let Some(url) = asked.url_with_slash().filter(|_| asked.parameter("go-get") != Some("1"))
        {
            return Ok(redirect(StatusCode::MOVED_PERMANENTLY, &url));
        }
        let index = match self.source.follow(end.cid, &[INDEX.into()]).await {
            Err(missing) if missing.is_no_such_path => {
                return directory::send(asked, reply, self.source, end.cid, &self.content_path)
                    .await;
            }
            index => index.and_then(|index| Ok(Resolved::of_block(index.cid, &index.block)?))?,
        };
        self.check_allowed(&[&self.target.names[..], &[INDEX.into()]].concat())?;
        if index.kind != EntryKind::File {
            return Err(Refusal::new(
                StatusCode::UNPROCESSABLE_ENTITY,
                format!("{INDEX} is not a file"),
            ));
        }
        reply.cacheable(etag);
        reply.modified(entry.mtime);
        file::send(asked, reply, self.source, &index, INDEX).await
    }

    /// For a path that the gateway serves in place of the requested one.
    fn check_allowed(&self, names: &[Vec<u8>]) -> Result<(), Refusal> {
        let (denylist, own) = (self.source.reader.denylist()?, (Root::Cid(self.target.root), 0));
        let is_denied = |(root, start): &(Root, usize)| {
            denylist.allows(root, names.get(*start..).unwrap_or_default()) == Some(false)
        };
        match self.target.via.iter().chain([&own]).any(is_denied) {
            true => Err(Refusal::denied(&"the path")),
            false => Ok(()),
        }
    }

    /// The names from the root CID down to the site's own root; a name may point below a CID.
    fn site_root(&self) -> &[Vec<u8>] {
        let requested =
            self.asked.path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()).count();
        &self.target.names[..self.target.names.len().saturating_sub(requested)]
    }

    async fn find_rule(&mut self) -> Result<Option<Matched>, Refusal> {
        let names = [self.site_root(), &[redirects::FILE_NAME.into()]].concat();
        let file = match self.source.follow(self.target.root, &names).await {
            Err(missing) if missing.is_no_such_path => return Ok(None),
            file => file?,
        };
        let bytes = self.source.start_of(file.cid, redirects::FILE_BYTES_MAX + 1).await?;
        let found = match bytes.len() as u64 > redirects::FILE_BYTES_MAX {
            true => Err(RulesError::TooLarge),
            false => redirects::find(&String::from_utf8_lossy(&bytes), &self.asked.path),
        };
        found.map_err(|reason| Refusal::unusable(format!("could not parse _redirects: {reason}")))
    }

    /// Answers for a path that does not exist, as the site's `_redirects` says.
    async fn by_rules(mut self, mut reply: Reply, missing: Refusal) -> Result<Response, Refusal> {
        let Some(rule) = self.find_rule().await? else { return Err(missing) };
        if rule.status.is_redirection() {
            return Ok(redirect(rule.status, &rule.location(&self.asked.query)));
        }
        let path = rule.to.split(['?', '#']).next().unwrap_or_default();
        let path = cleaned(&percent_decode_str(path).collect::<Vec<u8>>());
        let below =
            path.split(|byte| *byte == b'/').filter(|name| !name.is_empty()).map(<[u8]>::to_vec);
        let names: Vec<Vec<u8>> = self.site_root().iter().cloned().chain(below).collect();
        self.check_allowed(&names)?;
        let end = self.source.follow(self.target.root, &names).await?;
        if rule.status == StatusCode::OK {
            reply.roots(&end.roots);
            self.target.names = names;
            return self.send(reply, None, end).await;
        }
        let etag = format!("\"{}\"", end.cid);
        match reply.freshness {
            Freshness::Immutable => reply.cacheable(etag),
            Freshness::Mutable(_) => reply.set(ETAG, &etag),
        }
        let content = file::content_of(self.source, &Resolved::of_block(end.cid, &end.block)?);
        ranges::send(reply, rule.status, (content, "text/html"), &[]).await
    }
}
