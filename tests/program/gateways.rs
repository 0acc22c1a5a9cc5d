//! Content that no member has comes from configured gateways, and is believed only when it is right.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Stdio;
use std::sync::{Arc, Mutex};

use axum::Router;
use axum::extract::{Path as UrlPath, RawQuery, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use ipfs_kit_content::car::CarReader;
use ipfs_kit_content::cid::{Cid, Codec, Version, sha2_256_cid};
use ipfs_kit_content::limits::MAX_BLOCK_LEN_BYTES;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, BufReader};

use super::cache::touched;
use super::harness::{Node, PATIENCE, Place, free_address, http_post, text};

/// How a gateway treats those who ask.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Manner {
    Honest,
    /// Single blocks are all it gives, with a type that does not fit.
    NoCars,
    /// Its CARs break off half-way.
    CutCars,
    /// One bit of everything is wrong.
    Lies,
    /// It knows nothing.
    Empty,
    /// What it sends as a block never ends.
    Floods,
    /// It answers with this status for what it does not have.
    Lacks(StatusCode),
    /// It refuses its first requests with `Retry-After`.
    Limits,
    /// It answers everything with a page.
    Page,
    /// It never answers for what it does not have.
    Hangs,
}

/// A server that has one DAG.
struct Gateway {
    url: String,
    asked: Arc<Mutex<Vec<String>>>,
}

struct Served {
    manner: Manner,
    car: Vec<u8>,
    blocks: BTreeMap<Cid, Vec<u8>>,
    asked: Arc<Mutex<Vec<String>>>,
}

impl Gateway {
    async fn of(car: &[u8], manner: Manner) -> Self {
        let mut reader = CarReader::open(car).unwrap();
        let mut blocks = BTreeMap::new();
        while let Some(block) = reader.next_block().unwrap() {
            blocks.insert(block.cid.into_v1().unwrap(), block.data.to_vec());
        }
        let asked = Arc::new(Mutex::new(Vec::new()));
        let served = Served { manner, car: car.to_vec(), blocks, asked: Arc::clone(&asked) };
        let router = Router::new().route("/gate/ipfs/{cid}", get(serve));
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}/gate", listener.local_addr().unwrap());
        let app = router.with_state(Arc::new(served));
        tokio::spawn(async move { axum::serve(listener, app).await });
        Self { url, asked }
    }

    /// How often something was asked for in a form.
    fn asked(&self, form: &str) -> usize {
        self.asked.lock().unwrap().iter().filter(|asked| asked.contains(form)).count()
    }
}

async fn serve(
    State(served): State<Arc<Served>>,
    UrlPath(cid): UrlPath<String>,
    RawQuery(query): RawQuery,
) -> Response {
    let query = query.unwrap_or_default();
    served.asked.lock().unwrap().push(format!("{cid}?{query}"));
    let cid = cid.parse::<Cid>().unwrap().into_v1().unwrap();
    match served.manner {
        Manner::Lacks(status) if !served.blocks.contains_key(&cid) => {
            return status.into_response();
        }
        Manner::Limits if served.asked.lock().unwrap().len() <= 3 => {
            return (StatusCode::TOO_MANY_REQUESTS, [("retry-after", "1")]).into_response();
        }
        Manner::Hangs if !served.blocks.contains_key(&cid) => std::future::pending().await,
        Manner::Page => return axum::response::Html("Please log in").into_response(),
        _ => {}
    }
    let Some(block) = served.blocks.get(&cid).filter(|_| served.manner != Manner::Empty) else {
        return StatusCode::NOT_FOUND.into_response();
    };
    let is_car = query.contains("format=car");
    let mut bytes = if is_car { served.car.clone() } else { block.clone() };
    match served.manner {
        Manner::NoCars if is_car => return StatusCode::NOT_ACCEPTABLE.into_response(),
        Manner::NoCars => return ([("content-type", "text/plain")], bytes).into_response(),
        Manner::CutCars if is_car => bytes.truncate(bytes.len() / 2),
        Manner::Lies => *bytes.last_mut().unwrap() ^= 1,
        Manner::Floods => bytes.resize(MAX_BLOCK_LEN_BYTES + 1, 0),
        _ => {}
    }
    bytes.into_response()
}

/// A tree of some files, its root, and all its blocks as a CAR.
async fn tree(place: &Place) -> (std::path::PathBuf, String, Vec<u8>) {
    let origin = place.node("origin", &[]).await;
    let folder = place.path("tree");
    std::fs::create_dir_all(folder.join("inner")).unwrap();
    for number in 0..40_u32 {
        std::fs::write(folder.join(format!("inner/{number}")), number.to_le_bytes()).unwrap();
    }
    let large: Vec<u8> = (0..5_u32 << 18).flat_map(u32::to_le_bytes).collect();
    std::fs::write(folder.join("large"), large).unwrap();
    let root = origin.says(&["-q", "add", text(&folder)]).await.trim().to_owned();
    let car = place.path("tree.car");
    origin.says(&["dag", "export", &root, "-o", text(&car)]).await;
    origin.stop().await;
    (folder, root, std::fs::read(car).unwrap())
}

/// A node alone that asks these gateways.
async fn node(place: &Place, name: &str, gateways: &[&Gateway]) -> Node {
    let folder = place.node(name, &[]).await.stopped().await;
    let urls: Vec<&str> = gateways.iter().map(|gateway| &*gateway.url).collect();
    Node::up(&folder, &[("IPFS_KIT_GATEWAYS", &urls.join(","))]).await
}

#[track_caller]
fn same(one: &Path, other: &Path) {
    let differ = std::process::Command::new("diff").arg("-r").args([one, other]).output().unwrap();
    assert!(differ.status.success(), "{}", String::from_utf8_lossy(&differ.stdout));
}

#[tokio::test]
async fn get_reads_through_a_gateway_and_pin_add_takes_a_whole_car() {
    let place = Place::new();
    let (folder, root, car) = tree(&place).await;
    let gateway = Gateway::of(&car, Manner::Honest).await;
    let reader = node(&place, "reader", &[&gateway]).await;
    let back = place.path("back");
    reader.says(&["get", &root, "-o", text(&back)]).await;
    same(&folder, &back);
    assert_eq!(gateway.asked("format=car"), 0);
    assert!(gateway.asked("format=raw") > 40);

    let raw = gateway.asked("format=raw");
    let keeper = node(&place, "keeper", &[&gateway]).await;
    keeper.says(&["pin", "add", &root]).await;
    assert_eq!((gateway.asked("format=car"), gateway.asked("format=raw")), (1, raw));
    // What is pinned is here, whatever becomes of the gateway.
    let keeper = Node::up(&keeper.stopped().await, &[]).await;
    let kept = place.path("kept");
    keeper.says(&["get", &root, "-o", text(&kept)]).await;
    same(&folder, &kept);
}

#[tokio::test]
async fn a_node_alone_reads_what_it_has_cached_without_its_gateway() {
    let place = Place::new();
    let (folder, root, car) = tree(&place).await;
    let gateway = Gateway::of(&car, Manner::Honest).await;
    let reader = node(&place, "reader", &[&gateway]).await;
    assert_eq!(touched(&reader, &[&format!("{root}/inner/0")], "\0\0\0\0").await, [0, 0, 0, 0, 3]);
    reader.says(&["cache", "warm", &root]).await;
    let reader = Node::up(&reader.folder_after_kill().await, &[]).await;
    let back = place.path("back");
    reader.says(&["get", &root, "-o", text(&back)]).await;
    same(&folder, &back);
}

#[tokio::test]
async fn without_cars_and_with_broken_ones_a_pin_gets_every_block() {
    let place = Place::new();
    let (folder, root, car) = tree(&place).await;
    for (name, manner) in [("none", Manner::NoCars), ("cut", Manner::CutCars)] {
        let gateway = Gateway::of(&car, manner).await;
        let node = node(&place, name, &[&gateway]).await;
        node.says(&["pin", "add", &root]).await;
        let back = place.path(&format!("{name}-back"));
        node.says(&["get", &root, "-o", text(&back)]).await;
        same(&folder, &back);
        assert_eq!(gateway.asked("format=car"), 1);
        assert!(gateway.asked("format=raw") > 0);
    }
}

#[tokio::test]
async fn a_lie_is_never_believed_and_its_teller_not_asked_again() {
    let place = Place::new();
    let (folder, root, car) = tree(&place).await;
    let liar = Gateway::of(&car, Manner::Lies).await;
    let honest = Gateway::of(&car, Manner::Honest).await;
    let reader = node(&place, "n", &[&liar, &honest]).await;
    let back = place.path("back");
    reader.says(&["get", &root, "-o", text(&back)]).await;
    same(&folder, &back);
    // As many as were under way when the first lie was seen.
    assert!((1..=16).contains(&liar.asked("raw")), "{}", liar.asked("raw"));
    assert!(reader.log().contains("a gateway sent wrong bytes"), "{}", reader.log());

    let misled = node(&place, "misled", &[&liar]).await;
    let failed = misled.run(&["pin", "add", &root]).await;
    failed.refused(1, "E_UNAVAILABLE", &["is not stored locally"]);
    let warning = misled.json(&["status"]).await["warnings"][0].to_string();
    assert!(warning.contains(&liar.url) && warning.contains("fail their hash"), "{warning}");
    assert!(misled.run(&["doctor"]).await.stdout.contains("fail their hash"));
    let failed = misled.run(&["get", &root, "-o", text(&place.path("never"))]).await;
    failed.refused(1, "E_UNAVAILABLE", &["without a valid response"]);
    misled.works("and goes on").await;
}

#[tokio::test]
async fn gateways_that_have_nothing_are_silent_or_never_end_cost_nothing() {
    let place = Place::new();
    let (_, root, car) = tree(&place).await;
    let empty = Gateway::of(&car, Manner::Empty).await;
    let lone = node(&place, "lone", &[&empty]).await;
    let absent = lone.run(&["cat", &root]).await;
    absent.refused(3, "E_NOT_FOUND", &["gateways: 1 without it"]);

    let flood = Gateway::of(&car, Manner::Floods).await;
    let gone = Gateway { url: format!("http://{}", free_address()), asked: Arc::default() };
    let node = node(&place, "n", &[&flood, &gone]).await;
    let failed = node.run(&["cat", &root]).await;
    failed.refused(1, "E_UNAVAILABLE", &["2 without a valid response"]);
    assert!(node.log().contains("a gateway does not answer"), "{}", node.log());
    node.works("and goes on").await;
}

#[tokio::test]
async fn a_worker_of_a_cluster_fetches_what_no_member_has() {
    let place = Place::new();
    let (folder, root, car) = tree(&place).await;
    let gateway = Gateway::of(&car, Manner::Honest).await;
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await.stopped().await;
    let worker = Node::up(&worker, &[("IPFS_KIT_GATEWAYS", &gateway.url)]).await;
    master.until(&["pin", "add", &root, "--replicas", "1"], |pin| pin["cid"] == *root).await;
    master.until(&["pin", "status", &root], |pin| pin["status"] == "pinned").await;
    let back = place.path("back");
    master.says(&["get", &root, "-o", text(&back)]).await;
    same(&folder, &back);
    assert_eq!(gateway.asked("format=car"), 1, "the master has no gateway and asked the worker");
    worker.stop().await;
}

#[tokio::test]
async fn a_failure_for_one_cid_says_nothing_about_others() {
    let place = Place::new();
    let (_, root, car) = tree(&place).await;
    let lacking = ipfs_kit_content::cid::cid_v1_raw(b"nobody has this").to_string();
    for status in [
        StatusCode::BAD_GATEWAY,
        StatusCode::GATEWAY_TIMEOUT,
        StatusCode::UNAVAILABLE_FOR_LEGAL_REASONS,
    ] {
        let gateway = Gateway::of(&car, Manner::Lacks(status)).await;
        let reader = node(&place, status.as_str(), &[&gateway]).await;
        for _ in 0..5 {
            assert!(!reader.run(&["cat", &lacking]).await.status.success());
        }
        assert_eq!(gateway.asked(&lacking), 5);
        assert_eq!(reader.says(&["cat", &format!("{root}/inner/0")]).await, "\0\0\0\0");
    }
}

#[tokio::test]
async fn readers_wait_as_a_gateway_tells_them_and_a_page_is_not_a_wrong_block() {
    let place = Place::new();
    let (_, root, car) = tree(&place).await;
    let page = Gateway::of(&car, Manner::Page).await;
    let limited = Gateway::of(&car, Manner::Limits).await;
    let reader = node(&place, "n", &[&page, &limited]).await;
    let read = async |number| reader.says(&["cat", &format!("{root}/inner/{number}")]).await.len();
    assert_eq!(futures_util::future::join_all((0..12).map(read)).await, [4; 12]);
    let log = reader.log();
    assert!(log.contains("sent text/html instead of") && !log.contains("wrong bytes"), "{log}");
}

#[tokio::test]
async fn a_car_may_name_a_block_by_another_cid_and_is_left_where_it_repeats_what_is_here() {
    let place = Place::new();
    let origin = place.node("origin", &[]).await;
    std::fs::create_dir(place.path("tree")).unwrap();
    place.file("tree/a-large", (0..1_u32 << 20).flat_map(u32::to_le_bytes).collect::<Vec<u8>>());
    let mut gateways = Vec::new();
    for name in ["first.car", "second.car"] {
        let root = origin.says(&["-q", "add", "tree", "--profile", "unixfs-v0-2015"]).await;
        let root: Cid = root.trim().parse().unwrap();
        // As a subdomain gateway does it.
        origin.says(&["dag", "export", &root.into_v1().unwrap().to_string(), "-o", name]).await;
        let car = std::fs::read(place.path(name)).unwrap();
        gateways.push((root.to_string(), Gateway::of(&car, Manner::Honest).await));
        place.file("tree/b-small", "new");
    }
    let keeper = node(&place, "keeper", &[&gateways[0].1, &gateways[1].1]).await;
    for ((root, gateway), single_blocks) in gateways.iter().zip([0, 1]) {
        keeper.says(&["pin", "add", root]).await;
        assert_eq!(
            (gateway.asked(&format!("{root}?format=car")), gateway.asked("format=raw")),
            (1, single_blocks)
        );
    }
}

#[tokio::test]
async fn a_redirect_from_http_to_https_is_followed_if_the_certificate_is_trusted() {
    let runs = |program: &str, arg: &str| {
        let output = std::process::Command::new(program).arg(arg).output();
        output.is_ok_and(|output| output.status.success())
    };
    if !runs("python3", "--version") || !runs("openssl", "version") {
        return crate::skip::report("python3 or openssl is not installed");
    }
    let (place, content) = (Place::new(), "hello world");
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/peers/https_redirect.py");
    let mut server = tokio::process::Command::new("python3");
    server.args([script, text(&place.path("")), content]).kill_on_drop(true);
    let mut server = server.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(server.stdout.take().unwrap()).lines();
    let port = tokio::time::timeout(PATIENCE, lines.next_line()).await.unwrap().unwrap();
    let url = format!("http://127.0.0.1:{}", port.expect("the server prints its port"));
    let gateways = ("IPFS_KIT_GATEWAYS", url.as_str());
    let cid = ipfs_kit_content::cid::cid_v1_raw(content.as_bytes()).to_string();

    let reader = Node::up(&place.node("n", &[]).await.stopped().await, &[gateways]).await;
    reader.run(&["cat", &cid]).await.refused(1, "E_UNAVAILABLE", &["1 without a valid response"]);
    let authority = place.path("ca.pem");
    let settings = [gateways, ("SSL_CERT_FILE", text(&authority))];
    let reader = Node::up(&reader.stopped().await, &settings).await;
    assert_eq!(reader.says(&["cat", &cid]).await, content);
}

#[tokio::test]
async fn dead_pins_do_not_hold_up_one_that_a_gateway_has() {
    let place = Place::new();
    let (_, root, car) = tree(&place).await;
    let gateway = Gateway::of(&car, Manner::Hangs).await;
    let folder = place.master("m").await.stopped().await;
    let master = Node::up(&folder, &[("IPFS_KIT_GATEWAYS", &gateway.url)]).await;
    master.works("ready").await;
    let dead = |n: u8| sha2_256_cid(Version::V1, Codec::DagPb, &[n]).to_string();
    master.says(&["pin", "add", &dead(0)]).await;
    master.until(&["pin", "explain", &dead(0)], |it| it.to_string().contains("is looking")).await;
    let pins = (1..120).map(|n| json!({ "cid": if n == 60 { root.clone() } else { dead(n) } }));
    let request = json!({ "pins": Vec::from_iter(pins) }).to_string();
    http_post(&master, "/api/v1/call/pins.add", &request).await;
    master.until(&["pin", "status", &root], |pin| pin["replicas_live"] == 1).await;
    assert!(!master.log().contains("timed out"), "it has waited for dead pins to fail");
    master.until(&["pin", "explain", &dead(30)], |it| it.to_string().contains("is waiting")).await;
}
