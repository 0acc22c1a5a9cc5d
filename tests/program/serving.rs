//! The HTTP gateway that a node serves. `tests/peers/compare.sh` compares its responses with Kubo's.

use std::collections::BTreeMap;

use ipfs_kit_content::deny::Pattern;
use ipfs_kit_content::hash::sha2_256;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

use super::harness::{
    NETWORK, Node, PATIENCE, Place, eventually, free_address, http_get, kit, up_ends,
};

const LISTEN: (&str, &str) = ("IPFS_KIT_GATEWAY_LISTEN", "127.0.0.1:0");

/// A response as it came over the wire.
#[derive(Debug)]
struct Response {
    status: u16,
    headers: BTreeMap<String, String>,
    body: Vec<u8>,
}

async fn with_gateway(node: Node, settings: &[(&str, &str)]) -> Node {
    Node::up(&node.stopped().await, &[&[LISTEN], settings].concat()).await
}

fn address(node: &Node) -> String {
    std::fs::read_to_string(node.folder.join("gateway.addr")).unwrap().trim().to_owned()
}

/// Sends a request and reads the head of its response; the body is left in the stream.
async fn begin(node: &Node, target: &str, headers: &str) -> (Response, TcpStream) {
    let mut stream = TcpStream::connect(address(node)).await.unwrap();
    let host = if headers.contains("Host:") { "" } else { "Host: 127.0.0.1\r\n" };
    let request = format!("GET {target} HTTP/1.1\r\n{host}{headers}Connection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(timeout(PATIENCE, stream.read_u8()).await.unwrap().unwrap());
    }
    let head = String::from_utf8(head).unwrap();
    let lines = head.lines().filter_map(|line| line.split_once(": "));
    let headers = lines.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    (Response { status: head[9..12].parse().unwrap(), headers, body: Vec::new() }, stream)
}

async fn finish((mut response, mut stream): (Response, TcpStream)) -> Response {
    // An aborted response may end with a reset.
    let _ = timeout(PATIENCE, stream.read_to_end(&mut response.body)).await.unwrap();
    response
}

async fn get(node: &Node, target: &str) -> Response {
    finish(begin(node, target, "").await).await
}

async fn until_status(node: &Node, target: &str, status: u16) {
    let has_status = async || get(node, target).await.status == status;
    assert!(eventually(has_status).await, "{target} never gets {status}: {}", node.log());
}

async fn add(node: &Node, place: &Place, content: &[u8], options: &[&str]) -> String {
    let file = place.file("input", content);
    let cid = node.says(&[&["-q", "add", file.to_str().unwrap()], options].concat()).await;
    cid.trim().to_owned()
}

/// No two blocks of it are equal.
fn large(mebibytes: u32) -> Vec<u8> {
    (0..mebibytes << 18).flat_map(u32::to_le_bytes).collect()
}

#[tokio::test]
async fn a_site_is_served_by_path_and_from_its_own_origin() {
    let place = Place::new();
    let node = with_gateway(place.node("n", &[]).await, &[]).await;
    std::fs::create_dir_all(place.path("site/files")).unwrap();
    place.file("site/index.html", "<p>home</p>");
    place.file("site/_redirects", "/app/* /index.html 200\n");
    place.file("site/files/\"><script>x", "0123456789");
    let added = node.run(&["--output", "json", "add", place.path("site").to_str().unwrap()]).await;
    let root: serde_json::Value = serde_json::from_str(&added.stdout).unwrap();
    let root = root["root"].as_str().unwrap();
    assert!(added.stderr.contains(&format!("http://{}/ipfs/{root}", address(&node))), "{added:?}");

    let home = get(&node, &format!("/ipfs/{root}/")).await;
    assert_eq!((home.body, &*home.headers["content-type"]), (b"<p>home</p>".to_vec(), "text/html"));
    let listing =
        String::from_utf8(get(&node, &format!("/ipfs/{root}/files/")).await.body).unwrap();
    assert!(
        listing.contains("&quot;&gt;&lt;script&gt;x") && !listing.contains("<script"),
        "{listing}"
    );
    let file = format!("/ipfs/{root}/files/%22%3E%3Cscript%3Ex");
    let part = finish(begin(&node, &file, "Range: bytes=-3\r\n").await).await;
    assert_eq!((part.status, &part.body[..]), (206, &b"789"[..]));

    let (moved, _) = begin(&node, &format!("/ipfs/{root}/app/x"), "Host: localhost:80\r\n").await;
    assert_eq!(moved.headers["location"], format!("http://{root}.ipfs.localhost:80/app/x"));
    let (moved, _) = begin(&node, &format!("/ipfs/{root}/files?q=é"), "").await;
    assert_eq!(moved.headers["location"], format!("/ipfs/{root}/files/?q=%C3%A9"));
    let own =
        finish(begin(&node, "/app/x", &format!("Host: {root}.ipfs.localhost\r\n")).await).await;
    assert_eq!((own.status, &own.body[..]), (200, &b"<p>home</p>"[..]));
    assert_eq!(
        get(&node, &format!("/ipfs/{root}/app/x")).await.status,
        404,
        "rules need an origin of their own"
    );
    assert_eq!(get(&node, "/api/v1/call/status").await.status, 404);
}

#[tokio::test]
async fn a_denied_path_of_a_name_is_not_served_as_an_index_or_by_a_rewrite() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    std::fs::create_dir_all(place.path("all/site")).unwrap();
    place.file("all/site/index.html", "home");
    place.file("all/site/_redirects", "/app/* /index.html 200\n");
    let root = node.says(&["-q", "add", place.path("all").to_str().unwrap()]).await;
    let link = format!("docs.example=/ipfs/{}/site", root.trim());
    let node = with_gateway(node, &[("IPFS_KIT_GATEWAY_DNSLINK", &link)]).await;
    for status in [200, 410] {
        for target in ["/", "/app/x", "/?uri=https://example.com"] {
            assert_eq!(
                begin(&node, target, "Host: docs.example\r\n").await.0.status,
                status,
                "{target}"
            );
        }
        node.says(&["deny", "add", "/ipns/docs.example/index.html"]).await;
    }
}

#[tokio::test]
async fn an_archive_is_negotiated_by_weight_and_has_a_length_over_http_1_0() {
    let place = Place::new();
    let node = with_gateway(place.node("n", &[]).await, &[]).await;
    let small = add(&node, &place, b"small", &[]).await;
    let accept = "Accept: application/x-tar;q=0, application/vnd.ipld.raw;q=0.1, application/vnd.ipld.car\r\n";
    let (car, _) = begin(&node, &format!("/ipfs/{small}"), accept).await;
    assert!(car.headers["content-type"].starts_with("application/vnd.ipld.car"), "{car:?}");
    for (cid, status) in [(small, "200"), (add(&node, &place, &large(2), &[]).await, "505")] {
        let (mut stream, mut all) = (TcpStream::connect(address(&node)).await.unwrap(), Vec::new());
        stream
            .write_all(format!("GET /ipfs/{cid}?format=car HTTP/1.0\r\n\r\n").as_bytes())
            .await
            .unwrap();
        timeout(PATIENCE, stream.read_to_end(&mut all)).await.unwrap().unwrap();
        let all = String::from_utf8_lossy(&all);
        assert_eq!((&all[9..12], all.contains("content-length: ")), (status, true));
    }
}

#[tokio::test]
async fn a_rule_reaches_every_member_and_blocks_serving_and_pinning() {
    let place = Place::new();
    let master = place.master("m").await;
    let leecher = with_gateway(place.member("l", &master, "leecher").await, &[]).await;
    let cid = add(&master, &place, b"unwanted", &["--replicas", "1"]).await;
    let target = format!("/ipfs/{cid}");
    until_status(&leecher, &target, 200).await;
    leecher.run(&["deny", "add", &cid]).await.refused(6, "E_NOT_PERMITTED", &["leecher"]);
    let list = place.file("list.deny", format!("version: 1\n---\n/ipfs/{cid}\n/ipfs/nonsense\n"));
    master.run(&["deny", "import", list.to_str().unwrap()]).await.refused(
        2,
        "E_USAGE",
        &["line 4"],
    );
    assert_eq!(master.json(&["deny", "ls"]).await, serde_json::json!([]));

    master.says(&["deny", "add", &cid]).await;
    until_status(&leecher, &target, 410).await;
    assert_eq!(get(&leecher, &format!("{target}?format=car")).await.status, 410);
    leecher.run(&["pin", "add", &cid]).await.refused(8, "E_DENIED", &[&cid]);
    leecher.run(&["files", "cp", &target, "/copy"]).await.refused(8, "E_DENIED", &[&cid]);
    master.run(&["deny", "rm", &format!("!{cid}")]).await.refused(3, "E_NOT_FOUND", &["no rule"]);
    master.run(&["deny", "add", &format!("{target}/Track #1")]).await.refused(
        2,
        "E_USAGE",
        &["%20"],
    );
    let empty = place.file("empty.deny", "");
    master.run(&["deny", "import", empty.to_str().unwrap()]).await.refused(
        2,
        "E_USAGE",
        &["no rules"],
    );
    master.says(&["deny", "rm", &cid]).await;
    until_status(&leecher, &target, 200).await;
    master.run(&["deny", "rm", &cid]).await.refused(3, "E_NOT_FOUND", &["no rule"]);
}

#[tokio::test]
async fn the_rules_of_a_standalone_node_outlast_a_kill_and_become_its_clusters() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let cid = add(&node, &place, b"unwanted", &[]).await;
    node.says(&["pin", "rm", &cid]).await;
    node.says(&["deny", "add", &cid]).await;
    let folder = node.folder_after_kill().await;
    let node = Node::up(&folder, &[LISTEN]).await;
    assert_eq!(get(&node, &format!("/ipfs/{cid}")).await.status, 410);
    node.run(&["add", place.path("input").to_str().unwrap()]).await.refused(8, "E_DENIED", &[&cid]);

    node.stop().await;
    let listen = free_address();
    let made = kit(
        &folder,
        &["init", "--role", "master", "--listen", &listen, "--advertise", &listen],
        &[],
    )
    .await;
    assert!(made.status.success(), "{made:?}");
    let master = Node::up(&folder, &[]).await;
    let has_rule = |rules: &serde_json::Value| rules[0]["rule"] == format!("/ipfs/{cid}");
    master.until(&["deny", "ls"], has_rule).await;

    // After the handover, the member no longer needs its standalone state.
    assert!(
        eventually(async || super::harness::read(&master, "version").trim_end().ends_with(" 2"))
            .await
    );
    master.kill().await;
    std::fs::remove_dir_all(folder.join("state")).unwrap();
    Node::up(&folder, &[]).await.until(&["deny", "ls"], has_rule).await;
}

#[tokio::test]
async fn a_leecher_lists_applies_and_removes_the_rules_from_before_it_joined() {
    let (place, address) = (Place::new(), free_address());
    let master = place.master("m").await;
    let rule = format!("/ipfs/{}", add(&master, &place, b"unwanted", &[]).await);
    let hashed = format!("//{:064x}", 1);
    let node = place.node("l", &["--listen", &address, "--advertise", &address]).await;
    let list = place.file("list", format!("{rule}\n{hashed}"));
    node.says(&["deny", "import", list.to_str().unwrap()]).await;
    node.says(&["node", "join", &master.token(&["--role", "leecher"]).await]).await;
    let node = Node::up(&node.folder_after_kill().await, &[LISTEN]).await;
    node.until(&["deny", "ls"], |rules| rules[0]["rule"] == rule && rules[1]["local"] == true)
        .await;
    assert_eq!(get(&node, &rule).await.status, 410);
    node.run(&["files", "cp", &rule, "/a"]).await.refused(8, "E_DENIED", &[]);

    let shared = "/ipns/example.com";
    master.says(&["deny", "add", shared]).await;
    for node in [&master, &node] {
        node.run(&["deny", "rm", "--local", &rule, shared]).await.refused(3, "E_NOT_FOUND", &[]);
    }
    node.says(&["deny", "rm", "--local", &rule, &hashed]).await;
    assert_eq!(get(&node, &rule).await.status, 200);
    let node = Node::up(&node.folder_after_kill().await, &[]).await;
    let of_cluster = master.json(&["deny", "ls"]).await;
    node.until(&["deny", "ls"], |rules| *rules == of_cluster).await;
}

#[tokio::test]
async fn a_joining_node_lifts_no_ban_and_can_remove_its_denied_pin() {
    let (place, address) = (Place::new(), free_address());
    let node = place.node("w", &["--listen", &address, "--advertise", &address]).await;
    let cid = add(&node, &place, b"unwanted", &[]).await;
    let (ban, own) = (format!("/ipfs/{cid}"), "/ipns/own.example");
    node.says(&["deny", "add", &format!("!{ban}"), "/ipns/allowed.example", own]).await;
    let master = place.master("m").await;
    master.says(&["deny", "add", &ban, "!/ipns/allowed.example"]).await;
    node.says(&["node", "join", &master.token(&[]).await]).await;
    master.until(&["deny", "ls"], |rules| rules[2]["rule"] == own).await;
    let rules = master.json(&["deny", "ls"]).await;
    assert_eq!([&rules[0]["rule"], &rules[1]["rule"]], [&ban, "!/ipns/allowed.example"]);
    node.until(&["deny", "ls"], |it| it[0]["rule"] == format!("!{ban}") && it[1] == rules[0]).await;

    assert_eq!(node.json(&["call", "pin.local.ls"]).await["items"][0]["cid"], cid);
    let remove = ["call", "pin.local.rm", &serde_json::json!({ "cid": cid }).to_string()];
    node.says(&remove).await;
    node.says(&["deny", "rm", "--local", &ban]).await;
    let node = Node::up(&node.folder_after_kill().await, &[]).await;
    node.run(&remove).await.refused(3, "E_NOT_FOUND", &["no local pin"]);
    assert!(!node.json(&["status"]).await["warnings"].to_string().contains("before this node"));
}

#[tokio::test]
async fn a_response_is_cut_off_when_a_block_is_missing_and_holds_its_slot_until_then() {
    let place = Place::new();
    let node =
        with_gateway(place.node("n", &[]).await, &[("IPFS_KIT_GATEWAY_REQUESTS", "1")]).await;
    let content = large(48);
    let cid = add(&node, &place, &content, &[]).await;
    let target = format!("/ipfs/{cid}");
    let download = begin(&node, &target, "").await;
    let refused = get(&node, &target).await;
    assert_eq!((refused.status, &*refused.headers["retry-after"]), (429, "1"));
    node.says(&["pin", "rm", &cid]).await;
    node.says(&["store", "gc"]).await;
    let cut = finish(download).await;
    assert_eq!(cut.headers["content-length"], content.len().to_string());
    assert!(cut.body.len() < content.len() && content.starts_with(&cut.body));
    until_status(&node, &target, 404).await;
    let token = std::fs::read_to_string(node.folder.join("api.token")).unwrap();
    let (_, metrics) = http_get(&node, "/metrics", Some(token.trim())).await;
    for line in ["gateway_aborted_responses_total 1", "gateway_requests_total{status=\"429\"}"] {
        assert!(metrics.contains(line), "{line} is not in {metrics}");
    }
}

#[tokio::test]
async fn files_are_intact_while_stalled_clients_hold_the_memory_for_large_pieces() {
    let place = Place::new();
    let node = with_gateway(place.node("n", &[]).await, &[]).await;
    let content = large(34);
    let raw = add(&node, &place, &content, &[]).await;
    let wrapped = add(&node, &place, &content[..3 << 20], &["--profile", "unixfs-v0-2015"]).await;
    let single = add(&node, &place, &content[..1 << 20], &[]).await;
    let car = finish(begin(&node, &format!("/ipfs/{wrapped}?format=car"), "").await).await;
    let mut stalled = Vec::new();
    for _ in 0..128 {
        stalled.push(begin(&node, &format!("/ipfs/{raw}"), "").await);
    }
    // The first range crosses from one cursor to the next.
    let ranges =
        [(&raw, (31 << 20) + 5..(33 << 20) + 7), (&wrapped, 9..3 << 20), (&single, 1..999_999)];
    for (cid, range) in ranges {
        let header = format!("Range: bytes={}-{}\r\n", range.start, range.end - 1);
        let part = finish(begin(&node, &format!("/ipfs/{cid}"), &header).await).await;
        assert!(part.status == 206 && part.body == content[range], "{header}");
    }
    let again = finish(begin(&node, &format!("/ipfs/{wrapped}?format=car"), "").await).await;
    assert!(unchunked(&again.body) == unchunked(&car.body));
    assert!(finish(stalled.swap_remove(0)).await.body == content);
}

fn unchunked(mut body: &[u8]) -> Vec<u8> {
    let mut whole = Vec::new();
    loop {
        let start = body.iter().position(|byte| *byte == b'\n').unwrap() + 1;
        let len =
            usize::from_str_radix(str::from_utf8(&body[..start]).unwrap().trim(), 16).unwrap();
        if len == 0 {
            return whole;
        }
        whole.extend_from_slice(&body[start..start + len]);
        body = &body[start + len + 2..];
    }
}

#[tokio::test]
async fn cat_gives_the_same_bytes_when_a_file_is_cold_partly_warm_and_warm() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let content: String = (0..400_000).map(|number| format!("{number:07}\n")).collect();
    let cid = add(&node, &place, content.as_bytes(), &[]).await;
    for length in [1_500_000, content.len() - 3] {
        for _ in 0..3 {
            let read =
                node.says(&["cat", &cid, "--offset", "3", "--length", &length.to_string()]).await;
            assert!(read == content[3..3 + length], "{length} bytes");
        }
    }
}

#[tokio::test]
async fn a_download_completes_although_its_holders_are_killed_one_after_the_other() {
    let place = Place::new();
    let master = place.master("m").await;
    let mut workers = vec![place.worker("w1", &master).await, place.worker("w2", &master).await];
    let leecher = place.member("l", &master, "leecher").await;
    let leecher = with_gateway(leecher, &[("IPFS_KIT_CACHE_PREFETCH", "0B")]).await;
    let content = large(64);
    let cid = add(&workers[0], &place, &content, &["--replicas", "2"]).await;
    let (mut response, mut stream) = begin(&leecher, &format!("/ipfs/{cid}"), "").await;
    // Whichever holder served the start, it dies before the end.
    let first = workers.remove(0).folder_after_kill().await;
    response.body.resize(24 << 20, 0);
    timeout(PATIENCE, stream.read_exact(&mut response.body)).await.unwrap().unwrap();
    let first = Node::up(&first, &[]).await;
    first.until(&["status"], |status| status["view"]["leader"].is_number()).await;
    workers.remove(0).kill().await;
    assert!(finish((response, stream)).await.body == content);
}

#[tokio::test]
async fn another_node_pins_from_a_gateway_and_its_own_fetches_only_when_told_to() {
    let place = Place::new();
    let origin = with_gateway(place.node("origin", &[]).await, &[]).await;
    let (content, url) = (large(3), format!("http://{}", address(&origin)));
    let (pinned, served) =
        (add(&origin, &place, &content, &[]).await, add(&origin, &place, b"far", &[]).await);
    let outside = ("IPFS_KIT_GATEWAYS", url.as_str());
    let node = with_gateway(place.node("n", &[]).await, &[outside]).await;
    assert_eq!(get(&node, &format!("/ipfs/{served}")).await.status, 404);
    node.says(&["pin", "add", &pinned]).await;
    assert!(get(&node, &format!("/ipfs/{pinned}")).await.body == content);

    let node = with_gateway(node, &[outside, ("IPFS_KIT_GATEWAY_FETCH", "true")]).await;
    let (cached, _) =
        begin(&node, &format!("/ipfs/{served}"), "Cache-Control: only-if-cached\r\n").await;
    assert_eq!(cached.status, 412);
    assert_eq!(get(&node, &format!("/ipfs/{served}")).await.body, b"far");
}

#[tokio::test]
async fn a_node_does_not_start_with_a_gateway_that_cannot_work() {
    let place = Place::new();
    let other = with_gateway(place.node("other", &[]).await, &[]).await;
    let folder = place.node("n", &[]).await.stopped().await;
    let taken = up_ends(&folder, &[(LISTEN.0, &address(&other))]).await;
    assert!(
        taken.stderr.contains("E_PORT_IN_USE") && taken.stderr.contains("gateway.listen"),
        "{taken:?}"
    );
    let link = up_ends(&folder, &[LISTEN, ("IPFS_KIT_GATEWAY_DNSLINK", "example.com=Qm")]).await;
    link.refused(2, "E_CONFIG", &["gateway.dnslink", "example.com=Qm"]);
    let pem = place.file("empty.pem", "");
    let pem = pem.to_str().unwrap();
    let tls =
        [LISTEN, ("IPFS_KIT_GATEWAY_TLS_CERTIFICATE", pem), ("IPFS_KIT_GATEWAY_TLS_KEY", pem)];
    up_ends(&folder, &tls).await.refused(2, "E_CONFIG", &["empty.pem", "no certificate"]);
}

#[tokio::test]
async fn a_name_is_looked_up_in_the_dht_only_with_fetch() {
    let place = Place::new();
    let publisher = Node::up(&place.node("a", &[]).await.stopped().await, &NETWORK).await;
    let id = publisher.json(&["id"]).await;
    let peering = ("IPFS_KIT_IPFS_PEERING", id["addrs"][0].as_str().unwrap());
    let mut node = place.node("b", &[]).await;
    for (fetch, status) in [("false", 500), ("true", 200)] {
        let settings = [peering, ("IPFS_KIT_GATEWAY_FETCH", fetch)];
        node = with_gateway(node, &[&NETWORK[..], &settings[..]].concat()).await;
        node.until(&["id"], |id| id["lan_dht_peers"] == 1).await;
        let name = publisher.run(&["-q", "name", "publish", "bafkqaaa"]).await.stdout;
        assert_eq!(get(&node, &format!("/ipns/{}", name.trim())).await.status, status);
    }
}

#[tokio::test]
async fn a_denylist_beyond_one_response_reaches_members_and_leaves_other_tables_alone() {
    let place = Place::new();
    let master = place.master("m").await;
    let leecher = with_gateway(place.member("l", &master, "leecher").await, &[]).await;
    let cid = add(&master, &place, b"unwanted", &["--replicas", "1"]).await;
    let target = format!("/ipfs/{cid}");
    until_status(&leecher, &target, 200).await;
    let rule = Pattern::Legacy(sha2_256(format!("{cid}/").as_bytes())).to_string();
    let rules: Vec<_> = (0..430_000).map(|n| format!("//{n:064x}")).chain([rule.clone()]).collect();
    master.says(&["deny", "import", place.file("list", rules.join("\n")).to_str().unwrap()]).await;
    until_status(&leecher, &target, 410).await;
    master.says(&["user", "add", "alice"]).await;
    assert!(eventually(async || leecher.folder.join("view.denylist").exists()).await);

    let folder = master.folder_after_kill().await;
    let leecher = with_gateway(leecher, &[]).await;
    assert_eq!(get(&leecher, &target).await.status, 410);
    let master = Node::up(&folder, &[]).await;
    master.says(&["deny", "rm", &rule]).await;
    until_status(&leecher, &target, 200).await;
}
