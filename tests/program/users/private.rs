//! Private content is absent for everybody but its owner and administrators, by every way of reading it.

use ipfs_kit_core::access::Need;
use ipfs_kit_core::id::Cid;
use ipfs_kit_core::ops;
use reqwest::Method;
use serde_json::{Value, json};

use super::client::{Api, Case, Client, Form};
use super::setup::{self, CID, Targets};
use super::{User, cases};
use crate::harness::{Node, Place, eventually, free_address, http, status_and_text, text};

pub(super) const GATEWAY: [(&str, &str); 1] = [("IPFS_KIT_GATEWAY_LISTEN", "127.0.0.1:0")];
/// Cached blocks are revalidated after a second.
pub(super) const LEECHER: [(&str, &str); 2] = [GATEWAY[0], ("IPFS_KIT_STORAGE_GC_INTERVAL", "1s")];
/// In the content of every private file.
pub(super) const CONTENT: &str = "classified";
/// The name of a file in a private directory.
const NAME: &str = "minutes.txt";

pub(super) fn root(added: &Value) -> String {
    added["root"].as_str().unwrap().to_owned()
}

pub(super) fn file(place: &Place, name: &str) -> String {
    std::fs::create_dir_all(place.path(name).parent().unwrap()).unwrap();
    text(&place.file(name, format!("{CONTENT} {name}"))).to_owned()
}

pub(super) async fn gateway(node: &Node, path: &str) -> (u16, String) {
    status_and_text(http(node, "gateway", Method::GET, path)).await
}

pub(super) async fn is_public(node: &Node, cid: &str) -> bool {
    let (status, body) = gateway(node, &format!("/ipfs/{cid}")).await;
    assert!([200, 404].contains(&status), "{status} {body}");
    status == 200
}

/// Fails if a text shows the CID under which the cluster stores a private block.
#[track_caller]
fn assert_no_internal_cid(text: &str) {
    let mut cids = text.split(|it: char| !it.is_ascii_alphanumeric()).flat_map(str::parse::<Cid>);
    assert!(!cids.any(|cid| cid.is_private()), "{text}");
}

/// Every request of every API and of the registry that only reads and names a CID.
fn reads_of(cid: &str) -> Vec<Case> {
    let reading = ops::ALL.iter().filter(|info| info.need_of_clients() == Need::Read);
    let calls = reading.map(|info| Case::call(info.name, info.example));
    let routes = cases::routes(&Targets::default()).into_iter();
    let routes = routes.filter(|it| it.need == Need::Read && it.path.contains(CID));
    let named = calls.filter(|it| it.body.contains(CID)).chain(routes);
    let renamed =
        |it: Case| Case { path: it.path.replace(CID, cid), body: it.body.replace(CID, cid), ..it };
    named.filter(|it| it.form != Form::Endless).map(renamed).collect()
}

/// The statuses of all reads of a CID, and how many of them showed private content.
async fn read_all(node: &Node, cid: &str, token: &str) -> (Vec<(String, u16)>, usize) {
    let (client, mut statuses, mut shown) = (Client::of(node), Vec::new(), 0);
    for (case, named) in reads_of(cid).into_iter().zip(reads_of(CID)) {
        let response = client.send(&case, token).await;
        assert_no_internal_cid(&response.body);
        shown += usize::from([CONTENT, NAME].iter().any(|it| response.body.contains(it)));
        statuses.push((format!("{:?} {}", named.api, named.path), response.status));
    }
    for query in
        ["", "?format=raw", "?format=car", "?format=tar"].iter().filter(|_| token.is_empty())
    {
        let (status, body) = gateway(node, &format!("/ipfs/{cid}{query}")).await;
        shown += usize::from([CONTENT, NAME].iter().any(|it| body.contains(it)));
        statuses.push((format!("gateway {query}"), status));
    }
    (statuses, shown)
}

/// The CIDs of a directory, of a file in it, and of the directory's block under the raw codec.
async fn forms(user: &User<'_>, directory: &str) -> [String; 3] {
    let inner = user.json(&["ls", directory]).await[0]["cid"].as_str().unwrap().to_owned();
    let parsed = directory.parse::<Cid>().unwrap().to_cid();
    let raw = ipfs_kit_content::cid::Cid::new_v1(0x55, *parsed.hash());
    [directory.to_owned(), inner, raw.to_string()]
}

pub(super) async fn leecher(place: &Place, master: &Node) -> Node {
    let (join, address) = (master.token(&["--role", "leecher"]).await, free_address());
    let init =
        ["--role", "leecher", "--join", &join, "--listen", &address, "--advertise", &address];
    setup::start(place, "l", &init, &LEECHER).await
}

#[tokio::test]
async fn no_read_on_any_member_tells_private_content_from_absent_content() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &GATEWAY).await;
    let leecher = leecher(&place, &master).await;
    let alice = User::add(&place, &master, &worker, "alice", &[]).await;
    let bob = User::add(&place, &master, &worker, "bob", &[]).await;
    file(&place, &format!("tree/{NAME}"));
    let tree = place.path("tree");
    let added = alice.json(&["add", "-r", "--private", "--on", "w", text(&tree)]).await;
    let private = forms(&alice, &root(&added)).await;
    let hashed = alice.json(&["add", "-r", "--only-hash", text(&tree)]).await;
    assert_eq!(hashed["root"], added["root"], "CIDs stay the same");
    let absent = root(&master.json(&["add", "--only-hash", &file(&place, "absent")]).await);

    for node in [&worker, &master, &leecher] {
        setup::until_accepted(&place, node, &bob.token()).await;
        let owner = User { node, token_file: alice.token_file.clone() };
        let path = format!("{}/{NAME}", private[0]);
        assert!(
            eventually(async || owner.run(&["cat", &path]).await.stdout.contains(CONTENT)).await
        );
        // The owner's reads also fill every cache.
        for cid in &private[..2] {
            let (statuses, shown) = read_all(node, cid, &alice.token()).await;
            assert!(shown >= 10, "the owner saw it {shown} times: {statuses:?}");
            let of_pin =
                |(case, _): &&(String, u16)| *cid == private[0] && case.contains("call/pin");
            assert!(statuses.iter().filter(of_pin).all(|it| it.1 == 200), "{statuses:?}");
        }
        for token in [String::new(), bob.token()] {
            let (expected, _) = read_all(node, &absent, &token).await;
            for cid in &private {
                let (statuses, shown) = read_all(node, cid, &token).await;
                let different = Vec::from_iter(statuses.iter().filter(|it| !expected.contains(it)));
                assert!(shown == 0 && different.is_empty(), "{cid}: {shown} {different:?}");
            }
        }
    }
    assert!(master.says(&["cat", &private[1]]).await.contains(CONTENT), "as an administrator");
    leecher.run(&["cat", &private[1]]).await.refused(3, "E_NOT_FOUND", &[]);
    for pins in [alice.json(&["pin", "ls"]).await, master.json(&["pin", "ls"]).await] {
        assert_eq!((&pins[0]["cid"], &pins[0]["private"]), (&added["root"], &json!(true)));
    }
    let export = master.run(&["cluster", "export"]).await;
    assert!(export.stdout.is_empty() && export.stderr.contains("1 private pins"), "{export:?}");
    alice.says(&["pin", "rm", &private[0]]).await;
    assert!(!is_public(&worker, &private[1]).await, "an unpin publishes nothing");
}

async fn run_task(user: &User<'_>, input: &str) -> Value {
    let spec =
        json!({ "run": { "kind": "transform", "args": ["concat"] }, "inputs": [input, input] });
    let id = user.json(&["call", "task.run", &spec.to_string()]).await["id"].to_string();
    let has_ended = |task: &Value| task["state"] == "succeeded" || !task["failure"].is_null();
    user.node.until(&["--token-file", &user.token_file, "task", "show", &id], has_ended).await
}

#[tokio::test]
async fn knowing_a_cid_gives_no_access() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &GATEWAY).await;
    let alice = User::add(&place, &master, &worker, "alice", &[]).await;
    let bob = User::add(&place, &master, &worker, "bob", &[]).await;
    let cid = root(&alice.json(&["add", "--private", &file(&place, "a")]).await);
    bob.says(&["add", "--private", &file(&place, "b")]).await;

    let client = Client::of(&worker);
    let send = async |api, line: String, body: Value| {
        client.send(&Case::new(api, &line, &body.to_string()), &bob.token()).await
    };
    for private in [true, false] {
        let pin = json!({ "cid": cid, "name": private.to_string(), "private": private });
        send(Api::Native, "POST /api/v1/call/pin.add".into(), pin).await.text();
    }
    let put =
        Case::new(Api::Kubo, "POST /api/v0/dag/put", &json!({ "a": { "/": cid } }).to_string());
    let linking = client.send(&Case { form: Form::Upload, ..put }, &bob.token()).await.json();
    let linking = linking["Cid"]["/"].as_str().unwrap();
    send(Api::Native, "POST /api/v1/call/pin.add".into(), json!({ "cid": linking })).await.text();
    let refused: [&[&str]; 4] = [
        &["cat", &cid],
        &["dag", "get", &format!("{linking}/a")],
        &["files", "cp", &format!("/ipfs/{cid}"), "/copy"],
        &["share", "create", &cid],
    ];
    for command in refused {
        bob.run(command).await.refused(3, "E_NOT_FOUND", &[]);
    }
    assert_ne!(run_task(&bob, &cid).await["state"], "succeeded");
    let spec = json!({ "run": { "kind": "transform", "args": ["concat"] }, "inputs": [cid] });
    master.run(&["call", "task.run", &spec.to_string()]).await.refused(6, "E_NOT_PERMITTED", &[]);
    assert!(!is_public(&worker, &cid).await && !is_public(&master, &cid).await);

    let task = run_task(&alice, &cid).await;
    assert_no_internal_cid(&task.to_string());
    let result = task["result"].as_str().unwrap_or_else(|| panic!("{task}"));
    assert_eq!(alice.says(&["cat", &format!("{result}/concat")]).await.matches(CONTENT).count(), 2);
    bob.run(&["ls", result]).await.refused(3, "E_NOT_FOUND", &[]);
    assert!(!is_public(&worker, result).await);
}

async fn privacy_changes_only_on_request(place: &Place, admin: &Node, node: &Node) -> String {
    let alice = User::add(place, admin, node, "alice", &[]).await;
    let add = async |name, options: &[&str]| {
        root(&alice.json(&[&["add", &file(place, name)], options].concat()).await)
    };
    let (earlier, cid) = (add("earlier", &[]).await, add("a", &["--private", "--name", "a"]).await);
    alice.says(&["pin", "add", &cid, "--name", "again"]).await;
    assert!(!is_public(node, &cid).await);
    alice.says(&["pin", "add", &cid, "--name", "a", "--private=false"]).await;
    assert!(is_public(node, &cid).await && is_public(admin, &cid).await);

    admin.says(&["private", "default", "true", "--user", "alice"]).await;
    setup::until_accepted(place, node, &setup::token(admin, "later", &["--scope", "read"]).await)
        .await;
    let (by_default, stated) = (add("b", &[]).await, add("c", &["--private=false"]).await);
    assert!(!is_public(node, &by_default).await);
    assert!(is_public(node, &stated).await && is_public(node, &earlier).await);
    assert!(is_public(node, &root(&admin.json(&["add", &file(place, "d")]).await)).await);

    alice.says(&["files", "private", "true"]).await;
    alice.says(&["files", "write", "--create", "/e", &file(place, "e")]).await;
    alice.says(&["files", "cp", &format!("/ipfs/{by_default}"), "/b"]).await;
    alice.says(&["files", "cp", &format!("/ipfs/{earlier}"), "/earlier"]).await;
    node.says(&["store", "gc"]).await;
    for path in ["/", "/e", "/b"] {
        let stat = alice.json(&["files", "stat", path]).await;
        assert_no_internal_cid(&stat.to_string());
        assert!(!is_public(node, stat["cid"].as_str().unwrap()).await, "{path}");
    }
    for name in ["e", "b", "earlier"] {
        assert_eq!(
            alice.says(&["files", "read", &format!("/{name}")]).await,
            format!("{CONTENT} {name}")
        );
    }
    by_default
}

async fn assert_is_still_private(place: &Place, node: &Node, cid: &str) {
    let alice = User { node, token_file: text(&place.path("alice.token")).to_owned() };
    for read in [&["cat", cid][..], &["files", "read", "/e"]] {
        assert!(
            eventually(async || alice.run(read).await.stdout.contains(CONTENT)).await,
            "{read:?}"
        );
    }
    assert!(!is_public(node, cid).await);
    node.says(&["store", "verify"]).await;
}

#[tokio::test]
async fn privacy_on_a_standalone_node_survives_a_kill() {
    let place = Place::new();
    let node = setup::start(&place, "n", &[], &GATEWAY).await;
    let cid = privacy_changes_only_on_request(&place, &node, &node).await;
    let node = Node::up(&node.folder_after_kill().await, &GATEWAY).await;
    node.says(&["store", "gc"]).await;
    assert_is_still_private(&place, &node, &cid).await;
}

#[tokio::test]
async fn privacy_in_a_cluster_survives_a_kill() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &GATEWAY).await;
    let cid = privacy_changes_only_on_request(&place, &master, &worker).await;
    let folders = [master.folder_after_kill().await, worker.folder_after_kill().await];
    let nodes = [Node::up(&folders[0], &GATEWAY).await, Node::up(&folders[1], &GATEWAY).await];
    for node in &nodes {
        assert_is_still_private(&place, node, &cid).await;
    }
}

#[tokio::test]
async fn a_share_opens_one_subtree_until_it_ends() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &GATEWAY).await;
    let alice = User::add(&place, &master, &worker, "alice", &[]).await;
    let bob = User::add(&place, &master, &worker, "bob", &[]).await;
    file(&place, "tree/shared/a");
    file(&place, "tree/other");
    let tree = root(&alice.json(&["add", "-r", "--private", text(&place.path("tree"))]).await);
    let share = async |expire| {
        let share =
            alice.json(&["share", "create", &format!("{tree}/shared"), "--expire", expire]).await;
        let url = share["url"].as_str().unwrap();
        (url[url.find("/share/").unwrap()..].to_owned(), share["id"].as_str().unwrap().to_owned())
    };
    let ((link, id), (expired, _)) = (share("7d").await, share("1ms").await);
    let path = format!("{link}/a");
    assert!(eventually(async || gateway(&master, &path).await.0 == 200).await);
    let response = http(&worker, "gateway", Method::GET, &path).send().await.unwrap();
    assert!(response.headers()["cache-control"].to_str().unwrap().contains("no-store"));
    assert_eq!(response.text().await.unwrap(), format!("{CONTENT} tree/shared/a"));
    for path in
        [format!("{link}/%2e%2e%2fother"), format!("{expired}/a"), format!("/ipfs/{tree}/shared/a")]
    {
        let (status, body) = gateway(&worker, &path).await;
        assert!(status >= 400 && !body.contains(CONTENT), "{path}: {status} {body}");
    }
    assert!(!worker.log().contains(&link["/share/".len()..]));

    assert_eq!(bob.json(&["share", "ls"]).await, json!([]));
    bob.run(&["share", "rm", &id]).await.refused(3, "E_NOT_FOUND", &[]);
    assert_eq!(alice.json(&["share", "ls"]).await[0]["id"], id);
    alice.says(&["share", "rm", &id]).await;
    for node in [&master, &worker] {
        assert!(eventually(async || gateway(node, &path).await.0 == 404).await);
    }

    // A leecher's gateway serves no shares, so the link must not name it.
    let leecher = leecher(&place, &master).await;
    setup::until_accepted(&place, &leecher, &alice.token()).await;
    let alice = User { node: &leecher, token_file: alice.token_file };
    let share = alice.json(&["share", "create", &format!("{tree}/other")]).await;
    let link = share["url"].as_str().unwrap();
    assert!(link.starts_with("/share/"), "{link}");
    assert_eq!(gateway(&master, link).await.0, 200);
}

#[tokio::test]
async fn content_is_kept_whole_when_its_pins_change() {
    let place = Place::new();
    let (master, worker) = setup::cluster(&place, &GATEWAY).await;
    let alice = User::add(&place, &master, &master, "alice", &[]).await;
    let add = async |name: &str, options: &[&str]| {
        file(&place, &format!("{name}/a"));
        let path = place.path(name);
        root(&alice.json(&[&["add", "-r", text(&path)], options].concat()).await)
    };
    let (published, parent) = (add("one", &["--private"]).await, add("two", &["--private"]).await);
    let (hidden, public) = (add("three", &["--pin=false"]).await, add("four", &[]).await);

    // Its root alone is public already.
    alice.says(&["pin", "add", &published, "--direct", "--private=false", "--name", "root"]).await;
    alice.says(&["pin", "add", &published, "--private=false"]).await;
    let [_, part, _] = forms(&alice, &parent).await;
    alice.says(&["pin", "add", &part]).await;
    alice.says(&["pin", "rm", &parent]).await;
    alice.says(&["pin", "add", &hidden, "--private"]).await;
    master.says(&["private", "default", "true"]).await;
    alice.says(&["pin", "add", &public]).await;

    let are_pinned =
        |pins: &Value| pins.as_array().unwrap().iter().all(|it| it["replicas_live"] == 2);
    let pins = master.until(&["pin", "ls"], are_pinned).await;
    let private = pins.as_array().unwrap().iter().filter(|it| it["private"] == true);
    let private = Vec::from_iter(private.map(|it| it["cid"].as_str().unwrap()));
    assert!(private.contains(&&*part) && private.contains(&&*hidden), "{pins}");
    assert!(!private.contains(&&*public), "{pins}");
    for node in [&master, &worker] {
        node.says(&["store", "gc"]).await;
    }
    for root in [&published, &public] {
        assert!(is_public(&worker, &format!("{root}/a")).await);
    }
    for path in [part, format!("{hidden}/a")] {
        assert!(alice.says(&["cat", &path]).await.contains(CONTENT));
    }
}
