//! The routes, and the query parameters that each accepts.

use axum::http::Method;
use ipfs_kit_content::limits::MAX_RESOLVE_DEPTH;
use ipfs_kit_content::name;
use ipfs_kit_interface::Failure;
use ipfs_kit_model::error_code::Code;
use percent_encoding::percent_decode_str;

use crate::query::{METADATA_PREFIX, usage};

const PIN_OPTIONS: &[&str] = &[
    "name",
    "mode",
    "replication",
    "replication-min",
    "replication-max",
    "shard-size",
    "user-allocations",
    "expire-at",
    "expire-in",
    "pin-update",
    "origins",
    METADATA_PREFIX,
];

/// `recursive` and `hidden` only concern the client. The JavaScript client sends `wrap` and `no-copy`, which
/// ipfs-cluster ignores.
const ADD_OPTIONS: &[&str] = &[
    "layout",
    "chunker",
    "hash",
    "format",
    "local",
    "recursive",
    "hidden",
    "wrap-with-directory",
    "shard",
    "progress",
    "cid-version",
    "raw-leaves",
    "stream-channels",
    "nocopy",
    "no-pin",
    "wrap",
    "no-copy",
];

/// A request's method and path. `Pin` and `Unpin` each stand for two routes: by CID and by content path.
pub(crate) enum Route {
    Id,
    Version,
    Peers,
    PeerAdd,
    PeerRemove(String),
    Add,
    Allocations,
    Allocation(String),
    StatusAll,
    Status(String),
    RecoverAll,
    Recover(String),
    Pin(String),
    Unpin(String),
    Gc,
    Graph,
    Alerts,
    Bandwidth,
    MetricNames,
    Metrics(String),
    Token,
    Health,
}

/// Declares each route once, so that none is served without being in `ROUTES`.
macro_rules! routes {
    ($($method:literal $path:literal, $segments:pat => $route:expr;)*) => {
        /// The method and path of every route.
        pub static ROUTES: &[(&str, &str)] = &[$(($method, $path)),*];

        fn route_of(method: &str, segments: &[&str]) -> Option<Route> {
            Some(match (method, segments) {
                $(($method, $segments) => $route,)*
                _ => return None,
            })
        }
    };
}

routes! {
    "GET" "/id", ["id"] => Route::Id;
    "GET" "/version", ["version"] => Route::Version;
    "GET" "/peers", ["peers"] => Route::Peers;
    "POST" "/peers", ["peers"] => Route::PeerAdd;
    "DELETE" "/peers/{peer}", ["peers", peer] => Route::PeerRemove(decoded(peer));
    "POST" "/add", ["add"] => Route::Add;
    "GET" "/allocations", ["allocations"] => Route::Allocations;
    "GET" "/allocations/{cid}", ["allocations", cid] => Route::Allocation(decoded(cid));
    "GET" "/pins", ["pins"] => Route::StatusAll;
    "GET" "/pins/{cid}", ["pins", cid] => Route::Status(decoded(cid));
    "POST" "/pins/recover", ["pins", "recover"] => Route::RecoverAll;
    "POST" "/pins/{cid}/recover", ["pins", cid, "recover"] => Route::Recover(decoded(cid));
    "POST" "/pins/{cid}", ["pins", cid] => Route::Pin(content_path(&[*cid])?);
    "POST" "/pins/{namespace}/{path}", ["pins", rest @ ..] => Route::Pin(content_path(rest)?);
    "DELETE" "/pins/{cid}", ["pins", cid] => Route::Unpin(content_path(&[*cid])?);
    "DELETE" "/pins/{namespace}/{path}", ["pins", rest @ ..] => Route::Unpin(content_path(rest)?);
    "POST" "/ipfs/gc", ["ipfs", "gc"] => Route::Gc;
    "GET" "/health/graph", ["health", "graph"] => Route::Graph;
    "GET" "/health/alerts", ["health", "alerts"] => Route::Alerts;
    "GET" "/health/bandwidth", ["health", "bandwidth"] => Route::Bandwidth;
    "GET" "/monitor/metrics", ["monitor", "metrics"] => Route::MetricNames;
    "GET" "/monitor/metrics/{name}", ["monitor", "metrics", name] => Route::Metrics(decoded(name));
    "POST" "/token", ["token"] => Route::Token;
    "GET" "/health", ["health"] => Route::Health;
}

impl Route {
    pub(crate) fn find(method: &Method, path: &str) -> Result<Self, Failure> {
        let segments: Vec<&str> = path.split('/').filter(|it| !it.is_empty()).collect();
        if segments.len() > MAX_RESOLVE_DEPTH {
            return Err(usage(format!("a path has at most {MAX_RESOLVE_DEPTH} names")));
        }
        if let Some(route) = route_of(method.as_str(), &segments) {
            return Ok(route);
        }
        let methods = ["GET", "POST", "DELETE"].into_iter();
        let allowed: Vec<&str> = methods.filter(|it| route_of(it, &segments).is_some()).collect();
        if allowed.is_empty() {
            return Err(Failure::new(Code::UnknownOperation, format!("no such route: {path}")));
        }
        let message = format!("{path} does not allow {method}");
        Err(Failure::new(Code::WrongMethod, message).hint(format!("use {}", allowed.join(" or "))))
    }

    /// The names of the parameters that it accepts.
    pub(crate) fn options(&self) -> &'static [&'static [&'static str]] {
        match self {
            Self::Add => &[PIN_OPTIONS, ADD_OPTIONS],
            Self::Pin(_) | Self::Unpin(_) => &[PIN_OPTIONS],
            Self::Allocations => &[&["filter"]],
            Self::StatusAll => &[&["local", "filter", "cids"]],
            Self::Status(_) | Self::RecoverAll | Self::Recover(_) | Self::Gc => &[&["local"]],
            _ => &[],
        }
    }
}

fn decoded(segment: &str) -> String {
    percent_decode_str(segment).decode_utf8_lossy().into_owned()
}

/// A path as operations take it, in which a backslash begins an escape.
fn content_path(segments: &[&str]) -> Option<String> {
    let (namespace, names) = match segments {
        [_] => ("/ipfs", segments),
        ["ipfs" | "ipld", names @ ..] => ("/ipfs", names),
        ["ipns", names @ ..] => ("/ipns", names),
        _ => return None,
    };
    let mut path = namespace.to_owned();
    for segment in names {
        path.push('/');
        path.push_str(&name::text(&percent_decode_str(segment).collect::<Vec<u8>>()));
    }
    Some(path)
}
