//! A request for every route of every API. The routes come from the APIs' own tables, and one without a row here fails
//! the tests. A row states the requirement independently of the product. No request names another host.

use std::collections::BTreeSet;

use ipfs_kit_core::access::Need::{self, Admin, Files, Local, Nodes, Pin, Read};
use ipfs_kit_core::ops;
use serde_json::Value;

use super::client::Form::{self, Endless, Lines, Plain, Upload};
use super::client::{Api, Case, Client};
use super::setup::{CID, Targets};

/// The empty raw block, which no test stores.
const ABSENT: &str = "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku";

/// A route as its API lists it, with a query; its requirement; its form.
type Row = (&'static str, Need, Form);

/// Below `/api/v1`, without the calls of operations.
const NATIVE: &[Row] = &[
    ("GET /archives/{request}", Read, Plain),
    ("GET /block/{cid}", Read, Plain),
    ("GET /cat?path={cid}", Read, Plain),
    ("GET /cat/{path}", Read, Plain),
    ("GET /cluster/backup", Admin, Plain),
    ("GET /dag/export/{cid}", Read, Plain),
    ("GET /dag/value?path={cid}", Read, Plain),
    ("GET /dag/value/{path}", Read, Plain),
    ("GET /events", Read, Endless),
    ("GET /failures/{request}", Read, Plain),
    ("GET /files/read?path=/docs/a", Read, Plain),
    ("GET /get?path={cid}", Read, Plain),
    ("GET /get/{path}", Read, Plain),
    ("GET /hold", Read, Endless),
    ("GET /ls?path={cid}", Read, Plain),
    ("GET /ls/{path}", Read, Plain),
    ("GET /openapi.json", Read, Plain),
    ("GET /operations", Read, Plain),
    ("GET /pubsub/sub?topic=t", Local, Endless),
    ("GET /reads/{request}", Read, Plain),
    ("GET /refs?path={cid}", Read, Plain),
    ("GET /store/verify", Local, Lines),
    ("GET /tables/{table}?format=jsonl", Read, Plain),
    ("POST /handover", Read, Plain),
    ("POST /pins/add", Pin, Lines),
    ("POST /pins/status", Read, Lines),
    // No named token is enough: see `ROTATE`.
    ("POST /tokens/{purpose}", Admin, Plain),
    ("PUT /add", Pin, Lines),
    ("PUT /block", Pin, Plain),
    ("PUT /dag/import", Pin, Lines),
    ("PUT /files/write?path=/docs/a", Files, Lines),
];

/// The path of the one case that only `api.token` may send.
pub const ROTATE: &str = "/api/v1/tokens/metrics";
/// The path of the one case that stops the node.
pub const SHUTDOWN: &str = "/api/v0/shutdown";

/// Below `/api/v0`. The peer and the name `x` are not valid, so nothing is looked up.
const KUBO: &[Row] = &[
    ("POST /add", Pin, Upload),
    ("POST /bitswap/stat", Local, Plain),
    ("POST /bitswap/wantlist", Local, Plain),
    ("POST /block/get?arg={cid}", Read, Plain),
    ("POST /block/put", Pin, Upload),
    ("POST /block/rm?arg={absent}", Pin, Lines),
    ("POST /block/stat?arg={cid}", Read, Plain),
    ("POST /bootstrap", Read, Plain),
    ("POST /bootstrap/add?arg=x", Local, Plain),
    ("POST /bootstrap/list", Read, Plain),
    ("POST /bootstrap/rm?arg=x", Local, Plain),
    ("POST /cat?arg={cid}", Read, Plain),
    ("POST /cid/base32?arg={cid}", Read, Plain),
    ("POST /cid/bases", Read, Plain),
    ("POST /cid/codecs", Read, Plain),
    ("POST /cid/format?arg={cid}", Read, Plain),
    ("POST /cid/hashes", Read, Plain),
    ("POST /commands", Read, Plain),
    ("POST /config?arg=Bootstrap", Read, Plain),
    ("POST /config/profile/apply?arg=unixfs-v0-2015", Local, Plain),
    ("POST /config/replace", Local, Upload),
    ("POST /config/show", Read, Plain),
    ("POST /dag/export?arg={cid}", Read, Plain),
    ("POST /dag/get?arg={cid}", Read, Plain),
    ("POST /dag/import", Pin, Upload),
    ("POST /dag/put", Pin, Upload),
    ("POST /dag/resolve?arg={cid}", Read, Plain),
    ("POST /dag/stat?arg={cid}", Read, Plain),
    ("POST /dht/query?arg=x", Read, Plain),
    ("POST /diag/sys", Read, Plain),
    ("POST /files/chcid?arg=/docs&cid-version=1", Files, Plain),
    ("POST /files/chmod?arg=755&arg=/docs", Files, Plain),
    ("POST /files/cp?arg=/docs&arg=/copy", Files, Plain),
    ("POST /files/flush", Read, Plain),
    ("POST /files/ls?arg=/docs", Read, Plain),
    ("POST /files/mkdir?arg=/docs/a", Files, Plain),
    ("POST /files/mv?arg=/docs&arg=/moved", Files, Plain),
    ("POST /files/read?arg=/docs/a", Read, Plain),
    ("POST /files/rm?arg=/docs&recursive=true", Files, Plain),
    ("POST /files/stat?arg=/docs", Read, Plain),
    ("POST /files/touch?arg=/docs", Files, Plain),
    ("POST /files/write?arg=/docs/a", Files, Upload),
    ("POST /get?arg={cid}", Read, Plain),
    ("POST /id", Read, Plain),
    ("POST /key/gen?arg=k", Local, Plain),
    ("POST /key/import?arg=i", Local, Upload),
    ("POST /key/list", Local, Plain),
    ("POST /key/ls", Local, Plain),
    ("POST /key/rename?arg=k&arg=l", Local, Plain),
    ("POST /key/rm?arg=l", Local, Plain),
    ("POST /ls?arg={cid}", Read, Plain),
    ("POST /multibase/decode", Read, Upload),
    ("POST /multibase/encode", Read, Upload),
    ("POST /multibase/list", Read, Plain),
    ("POST /multibase/transcode", Read, Upload),
    ("POST /name/get?arg=x", Read, Plain),
    ("POST /name/inspect", Read, Upload),
    ("POST /name/publish?arg={cid}&key=absent", Local, Plain),
    ("POST /name/pubsub/state", Read, Plain),
    ("POST /name/put?arg=x&allow-offline=true", Local, Upload),
    ("POST /name/resolve?arg=x&recursive=false", Read, Plain),
    ("POST /object/diff?arg={cid}&arg={cid}", Read, Plain),
    ("POST /object/patch/add-link?arg=bafyaabakaieac&arg=a&arg={cid}", Pin, Plain),
    ("POST /object/patch/rm-link?arg=bafyaacysbefaiakvaaabealb&arg=a", Pin, Plain),
    ("POST /pin/add?arg={cid}", Pin, Plain),
    ("POST /pin/ls?names=true", Read, Plain),
    ("POST /pin/remote/add?arg={cid}&service=x", Local, Plain),
    ("POST /pin/remote/ls?service=x", Local, Plain),
    ("POST /pin/remote/rm?service=x", Local, Plain),
    ("POST /pin/remote/service/add?arg=x&arg=http://127.0.0.1:1&arg=%20", Admin, Plain),
    ("POST /pin/remote/service/ls", Local, Plain),
    ("POST /pin/remote/service/rm?arg=x", Admin, Plain),
    ("POST /pin/rm?arg={cid}", Pin, Plain),
    ("POST /pin/update?arg={cid}&arg={other}", Pin, Plain),
    ("POST /pin/verify", Read, Plain),
    ("POST /ping?arg=x", Local, Plain),
    ("POST /pubsub/ls", Local, Plain),
    ("POST /pubsub/peers", Local, Plain),
    ("POST /pubsub/pub?arg=udA", Local, Upload),
    ("POST /pubsub/sub?arg=udA", Local, Endless),
    ("POST /refs?arg={cid}", Read, Plain),
    ("POST /refs/local", Local, Plain),
    // To name the removed blocks, it would have to list the store.
    ("POST /repo/gc", Pin, Plain),
    ("POST /repo/ls", Local, Plain),
    ("POST /repo/stat", Read, Plain),
    ("POST /repo/verify", Local, Plain),
    ("POST /repo/version", Read, Plain),
    ("POST /resolve?arg={cid}", Read, Plain),
    ("POST /routing/findpeer?arg=x", Read, Plain),
    ("POST /routing/findprovs?arg=x", Read, Plain),
    ("POST /routing/get?arg=x", Read, Plain),
    ("POST /routing/provide?arg={absent}", Local, Plain),
    ("POST /routing/put?arg=x&allow-offline=true", Local, Upload),
    ("POST /shutdown", Admin, Plain),
    ("POST /stats/bitswap", Local, Plain),
    ("POST /stats/bw", Local, Plain),
    ("POST /stats/repo", Read, Plain),
    ("POST /swarm/addrs", Local, Plain),
    ("POST /swarm/addrs/listen", Read, Plain),
    ("POST /swarm/addrs/local", Read, Plain),
    ("POST /swarm/connect?arg=x", Local, Plain),
    ("POST /swarm/disconnect?arg=x", Local, Plain),
    ("POST /swarm/peering/add?arg=x", Local, Plain),
    ("POST /swarm/peering/ls", Read, Plain),
    ("POST /swarm/peering/rm?arg=x", Local, Plain),
    ("POST /swarm/peers", Local, Plain),
    ("POST /version", Read, Plain),
];

const CLUSTER: &[Row] = &[
    ("DELETE /peers/{peer}", Nodes, Plain),
    ("DELETE /pins/{cid}", Pin, Plain),
    ("DELETE /pins/{namespace}/{path}", Pin, Plain),
    ("GET /allocations", Read, Plain),
    ("GET /allocations/{cid}", Read, Plain),
    ("GET /health/alerts", Read, Plain),
    ("GET /health/bandwidth", Read, Plain),
    ("GET /health/graph", Read, Plain),
    ("GET /id", Read, Plain),
    ("GET /monitor/metrics", Read, Plain),
    ("GET /monitor/metrics/{name}", Read, Plain),
    ("GET /peers", Read, Plain),
    ("GET /pins", Read, Plain),
    ("GET /pins/{cid}", Read, Plain),
    ("GET /version", Read, Plain),
    ("POST /add", Pin, Upload),
    ("POST /ipfs/gc", Pin, Plain),
    // It only describes a peer that is a member already.
    ("POST /peers", Read, Plain),
    // It needs `pin` once it finds a failed replica, and there is none.
    ("POST /pins/recover", Read, Plain),
    ("POST /pins/{cid}", Pin, Plain),
    ("POST /pins/{cid}/recover", Pin, Plain),
    ("POST /pins/{namespace}/{path}", Pin, Plain),
    ("POST /token", Read, Plain),
];

const PINNING: &[Row] = &[
    ("DELETE /pins/{requestid}", Pin, Plain),
    ("GET /pins?status=queued,pinning,pinned,failed", Read, Plain),
    ("GET /pins/{requestid}", Read, Plain),
    ("POST /pins", Pin, Plain),
    ("POST /pins/{requestid}", Pin, Plain),
];

const DASHBOARD: &[Row] = &[
    ("GET /api/download/{cid}", Read, Plain),
    ("GET /api/export/{format}", Read, Plain),
    ("GET /api/live", Read, Endless),
    // `all` adds a call of each of its operations.
    ("POST /api/call/{operation}", Read, Plain),
    ("POST /api/login", Read, Plain),
    ("POST /api/logout", Read, Plain),
    ("PUT /api/upload", Pin, Plain),
];

/// The routes that need no token, wherever they listen.
pub const PROBES: [(Api, &str); 3] =
    [(Api::Native, "GET /healthz"), (Api::Native, "GET /readyz"), (Api::Cluster, "GET /health")];

fn rows(api: Api) -> &'static [Row] {
    match api {
        Api::Native => NATIVE,
        Api::Kubo => KUBO,
        Api::Cluster => CLUSTER,
        Api::Pinning => PINNING,
        Api::Dashboard => DASHBOARD,
    }
}

fn case(api: Api, &(line, need, form): &Row, targets: &Targets) -> Case {
    let values = [
        ("{absent}", ABSENT),
        ("{cid}", CID),
        ("{format}", "jsonl"),
        ("{name}", "ping"),
        ("{namespace}", "ipfs"),
        ("{operation}", "whoami"),
        ("{other}", targets.other.as_str()),
        ("{path}", CID),
        ("{peer}", targets.peer.as_str()),
        ("{purpose}", "metrics"),
        ("{request}", "1"),
        ("{requestid}", targets.request.as_str()),
        ("{table}", "pins"),
    ];
    let line =
        values.iter().fold(line.to_owned(), |line, (name, value)| line.replace(*name, value));
    assert!(!line.contains('{'), "{line} needs a value");
    let prefix = match api {
        Api::Native => " /api/v1/",
        Api::Kubo => " /api/v0/",
        Api::Cluster | Api::Pinning | Api::Dashboard => " /",
    };
    // A request for a pin, which also serves as the content of a file.
    let has_body = form == Upload || (api != Api::Kubo && line.starts_with('P'));
    let body = if has_body { format!("{{\"cid\":\"{CID}\"}}\n") } else { String::new() };
    Case { need, form, ..Case::new(api, &line.replacen(" /", prefix, 1), &body) }
}

/// A request for every route but the probes and the calls of operations.
pub fn routes(targets: &Targets) -> Vec<Case> {
    let mut cases = vec![Case::new(Api::Native, "GET /metrics", "")];
    for api in Api::ALL {
        cases.extend(rows(api).iter().map(|row| case(api, row, targets)));
    }
    cases
}

/// The same with a call of every operation. Its request is not JSON, so that a call which is permitted changes nothing.
pub fn all(targets: &Targets) -> Vec<Case> {
    let call =
        |info: &ops::OpInfo| Case { need: info.need_of_clients(), ..Case::call(info.name, "?") };
    let of_dashboard = ipfs_kit_api_dashboard::OPERATIONS.iter().map(|name| {
        let need = ops::find(name).unwrap().need_of_clients();
        Case { need, ..Case::new(Api::Dashboard, &format!("POST /api/call/{name}"), "?") }
    });
    ops::ALL.iter().map(call).chain(of_dashboard).chain(routes(targets)).collect()
}

/// The paths of all Kubo commands below this one, and of the groups that contain them.
fn commands(command: &Value, parent: &str, paths: &mut BTreeSet<String>) {
    for child in command["Subcommands"].as_array().into_iter().flatten() {
        let path = format!("{parent}/{}", child["Name"].as_str().unwrap());
        commands(child, &path, paths);
        paths.insert(path);
    }
}

/// The routes that an API says it has.
async fn declared(client: &Client<'_>, api: Api) -> BTreeSet<String> {
    let token = client.operator();
    let send = async |line: &str| client.send(&Case::new(api, line, ""), &token).await;
    let line = |(method, path): &(&str, &str)| format!("{method} {path}");
    let mut routes = BTreeSet::new();
    match api {
        Api::Native => {
            let document = send("GET /api/v1/openapi.json").await.json();
            for (path, methods) in document["paths"].as_object().unwrap() {
                let path = path.strip_prefix("/api/v1").unwrap();
                let methods = methods.as_object().unwrap().keys();
                routes.extend(methods.map(|method| format!("{} {path}", method.to_uppercase())));
            }
            routes.retain(|route| !route.starts_with("POST /call/"));
        }
        Api::Kubo => {
            let mut paths = BTreeSet::new();
            commands(&send("POST /api/v0/commands").await.json(), "", &mut paths);
            for path in &paths {
                let is_group = paths.iter().any(|it| it.starts_with(&format!("{path}/")));
                // A group may be a command too.
                if !is_group || {
                    let sent = send(&format!("POST /api/v0{path}")).await;
                    sent.status != 404 && !sent.body.contains("does not support")
                } {
                    routes.insert(format!("POST {path}"));
                }
            }
        }
        Api::Cluster => routes.extend(ipfs_kit_api_cluster::ROUTES.iter().map(line)),
        Api::Dashboard => {
            routes.extend(
                ipfs_kit_api_dashboard::routes().map(|(method, path)| format!("{method} {path}")),
            );
        }
        Api::Pinning => {
            routes.extend(ipfs_kit_api_pinning::ROUTES.iter().map(line));
            // This API does not dispatch through its table, so the other methods are tried.
            for method in ["DELETE", "GET", "PATCH", "POST", "PUT"] {
                for path in ["/pins", "/pins/{requestid}"] {
                    let route = format!("{method} {path}");
                    if !routes.contains(&route) {
                        let response =
                            send(&route.replace("{requestid}", &format!("0-{CID}"))).await;
                        response.assert_error(405, "E_WRONG_METHOD");
                    }
                }
            }
        }
    }
    routes.retain(|route| !PROBES.iter().any(|probe| probe.0 == api && probe.1 == route.as_str()));
    routes
}

/// Fails unless the rows are exactly the routes that the APIs have.
pub async fn assert_complete(client: &Client<'_>) {
    for api in Api::ALL {
        let without_query = |row: &Row| row.0.split('?').next().unwrap().to_owned();
        let listed: BTreeSet<String> = rows(api).iter().map(without_query).collect();
        let declared = declared(client, api).await;
        let different: Vec<&String> = listed.symmetric_difference(&declared).collect();
        assert!(different.is_empty(), "{api:?}: add or remove the rows for {different:?}");
    }
}
