//! The Kubo RPC API of real nodes. The expected CIDs are those that Kubo gives.

use reqwest::Method;
use serde_json::{Value, json};

use super::harness::{Node, PATIENCE, Place, eventually, http, read, status_and_text};

mod uploads;

const LISTEN: (&str, &str) = ("IPFS_KIT_KUBO_LISTEN", "127.0.0.1:0");
const NETWORK: [(&str, &str); 4] = [
    LISTEN,
    ("IPFS_KIT_IPFS_NETWORK", "local"),
    ("IPFS_KIT_IPFS_LISTEN", "/ip4/127.0.0.1/tcp/0"),
    ("IPFS_KIT_IPFS_LOOPBACK_DHT", "true"),
];
const HELLO: &str = "QmT78zSuBmuS4z925WZfrqQ1qHaJ56DQaTfyMUF7F8ff5o";
const EMPTY_DIRECTORY: &str = "QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn";

/// Runs a command with these files, of which one without content is a directory. Returns the status and the body.
async fn call(node: &Node, command: &str, files: &[(&str, Option<&str>)]) -> (u16, String) {
    let path = format!("/api/v0/{command}");
    let mut request = http(node, "kubo", Method::POST, &path).timeout(PATIENCE);
    if !files.is_empty() {
        let mut body = String::new();
        for (name, content) in files {
            let kind = if content.is_some() { "octet-stream" } else { "x-directory" };
            body += &format!(
                "--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"{name}\"\r\n\
                 Content-Type: application/{kind}\r\n\r\n{}\r\n",
                content.unwrap_or_default()
            );
        }
        request = request
            .header("content-type", "multipart/form-data; boundary=b")
            .body(body + "--b--\r\n");
    }
    status_and_text(request).await
}

async fn lines(node: &Node, command: &str, files: &[(&str, Option<&str>)]) -> Vec<Value> {
    let (status, body) = call(node, command, files).await;
    assert_eq!(status, 200, "{command}: {body}");
    body.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

async fn error(node: &Node, command: &str) -> Value {
    let (status, body) = call(node, command, &[]).await;
    assert_eq!(status, 500, "{command}: {body}");
    serde_json::from_str::<Value>(&body).unwrap()["Message"].clone()
}

#[tokio::test]
async fn content_goes_in_and_out_with_kubos_cids_and_errors() {
    let place = Place::new();
    let node = Node::up(&place.node("a", &[]).await.stopped().await, &[LISTEN]).await;
    let large: String = (0..200_000).map(|number| format!("{number:07}\n")).collect();
    let tree = [
        ("d", None),
        ("d/empty", None),
        ("d/hello", Some("hello world\n")),
        ("d/large", Some(large.as_str())),
    ];
    let added = lines(&node, "add", &tree).await;
    let names: Vec<&str> = added.iter().map(|line| line["Name"].as_str().unwrap()).collect();
    assert_eq!(names, ["d/hello", "d/large", "d/empty", "d"]);
    assert_eq!(added[0], json!({ "Name": "d/hello", "Hash": HELLO, "Size": "20" }));
    assert_eq!(added[2]["Hash"], EMPTY_DIRECTORY);
    let root = added[3]["Hash"].as_str().unwrap();
    let refs = format!("refs?arg={root}&format={}", "%3Clinkname%3E".repeat(5));
    assert!(error(&node, &refs).await.to_string().contains("placeholders"));

    let wrapped = lines(&node, "add?w=true&n=true", &[("", Some("hello world\n"))]).await;
    assert_eq!(wrapped[0]["Name"], HELLO);
    assert_eq!(wrapped[1]["Hash"], "Qmdb5ca6qMr46LZPBwL6KJwPEh5TPWHBJh48koichY7swh");

    assert!(call(&node, &format!("cat?arg={root}/large"), &[]).await.1 == large);
    let listed = lines(&node, &format!("ls?arg={root}"), &[]).await;
    let hello = &listed[0]["Objects"][0]["Links"][1];
    assert_eq!(
        [&hello["Hash"], &hello["Size"], &hello["Type"]],
        [&json!(HELLO), &json!(12), &json!(2)]
    );
    let missing = error(&node, &format!("cat?arg={root}/nothing")).await;
    assert_eq!(missing, format!("no link named \"nothing\" under {root}"));
    let pinned = lines(&node, &format!("pin/ls?stream=true&arg={HELLO}"), &[]).await;
    assert_eq!(pinned[0]["Type"], format!("indirect through {root}"));
    assert_eq!(
        error(&node, &format!("pin/rm?arg={HELLO}")).await,
        "not pinned or pinned indirectly"
    );

    lines(&node, "files/write?arg=/docs/a&create=true&parents=true", &[("", Some("one"))]).await;
    lines(&node, &format!("files/cp?arg=/ipfs/{HELLO}&arg=/docs/b"), &[]).await;
    assert_eq!(call(&node, "files/read?arg=/docs/a", &[]).await, (200, "one".to_owned()));
    assert_eq!(
        lines(&node, "files/ls?arg=/docs&long=true", &[]).await[0]["Entries"][1]["Hash"],
        HELLO
    );
    assert_eq!(error(&node, "files/stat?arg=/nothing").await, "file does not exist");
    assert_eq!(error(&node, "files/mkdir?arg=/docs").await, "file already exists");
    node.stop().await;
}

#[tokio::test]
async fn a_directory_changes_its_cid_and_reports_its_stored_part() {
    let place = Place::new();
    let node = Node::up(&place.node("a", &[]).await.stopped().await, &[LISTEN]).await;
    let stat = async |path: &str| {
        lines(&node, &format!("files/stat?arg={path}&with-local=true"), &[]).await.remove(0)
    };
    lines(&node, "files/mkdir?arg=/d", &[]).await;
    lines(&node, "files/chcid?arg=/d&cid-version=1", &[]).await;
    let empty = stat("/d").await;
    assert_eq!(empty["Hash"], "bafybeiczsscdsbs7ffqz55asqdf3smv6klcw3gofszvwlyarci47bgf354");

    lines(&node, "files/cp?arg=/d&arg=/twin", &[]).await;
    let root = stat("/").await;
    assert_eq!((&root["Local"], &root["SizeLocal"]), (&json!(true), &root["CumulativeSize"]));

    let link = json!({ "Hash": { "/": HELLO }, "Name": "absent", "Tsize": 20 });
    let directory = json!({ "Data": { "/": { "bytes": "CAE" } }, "Links": [link] }).to_string();
    let put = lines(&node, "dag/put?store-codec=dag-pb", &[("", Some(directory.as_str()))]).await;
    let partial = stat(&format!("/ipfs/{}", put[0]["Cid"]["/"].as_str().unwrap())).await;
    assert_eq!(partial["Local"], false);
    assert_eq!(partial["CumulativeSize"], partial["SizeLocal"].as_u64().unwrap() + 20);
    node.stop().await;
}

#[tokio::test]
async fn a_member_keeps_one_claim_for_this_api() {
    let place = Place::new();
    let node = Node::up(&place.master("m").await.stopped().await, &[LISTEN]).await;
    // It returns once there is a leader.
    node.token(&[]).await;
    lines(&node, "add?pin-name=first", &[("hello", Some("hello world\n"))]).await;
    let claims = async || -> Vec<String> {
        let pin = node.json(&["pin", "status", HELLO]).await;
        assert_eq!(pin["replicas_live"], 1);
        let claims = pin["claims"].as_array().unwrap().iter();
        claims.map(|claim| claim["name"].as_str().unwrap().to_owned()).collect()
    };
    assert_eq!(claims().await, ["kubo:first"]);
    node.says(&["pin", "add", HELLO, "--name", "native"]).await;
    lines(&node, &format!("pin/add?arg={HELLO}&name=second"), &[]).await;
    assert_eq!(claims().await, ["native", "kubo:second"]);
    let listed = lines(&node, "pin/ls?type=recursive&names=true", &[]).await;
    assert_eq!(listed[0]["Keys"][HELLO], json!({ "Type": "recursive", "Name": "second" }));

    assert_eq!(
        lines(&node, &format!("pin/rm?arg={HELLO}"), &[]).await,
        [json!({ "Pins": [HELLO] })]
    );
    assert_eq!(claims().await, ["native"]);
    assert_eq!(call(&node, &format!("pin/rm?arg={HELLO}"), &[]).await.0, 500);
    node.stop().await;
}

#[tokio::test]
async fn a_peer_answers_pings_until_it_is_shut_down() {
    let place = Place::new();
    let a = Node::up(&place.node("a", &[]).await.stopped().await, &NETWORK).await;
    let b = Node::up(&place.node("b", &[]).await.stopped().await, &NETWORK).await;
    let info = b.json(&["id"]).await;
    let (id, address) = (info["id"].as_str().unwrap(), info["addrs"][0].as_str().unwrap());
    let events = lines(&a, &format!("ping?arg={address}&count=2"), &[]).await;
    assert_eq!(events.len(), 4, "{events:?}");
    assert_eq!(events[0], json!({ "Success": true, "Time": 0, "Text": format!("PING {id}.") }));
    for pong in &events[1..3] {
        assert!(pong["Text"] == "" && pong["Time"].as_u64().unwrap() > 0, "{pong}");
    }
    assert!(events[3]["Text"].as_str().unwrap().starts_with("Average latency: "));
    assert_eq!(error(&b, &format!("ping?arg={id}")).await, "error: can't ping self");

    assert!(error(&b, "shutdown").await.as_str().unwrap().contains("lacks the admin scope"));
    let request =
        http(&b, "kubo", Method::POST, "/api/v0/shutdown").bearer_auth(read(&b, "api.token"));
    assert_eq!(request.send().await.unwrap().status(), 200);
    let (status, log) = b.ended().await;
    assert!(status.success(), "{status}: {log}");
    a.until(&["id"], |info| info["peers"] == 0).await;
    let gone = error(&a, &format!("ping?arg={id}")).await;
    assert!(gone.as_str().unwrap().starts_with("peer lookup failed: "), "{gone}");
    a.stop().await;
}

#[tokio::test]
async fn garbage_collection_names_the_blocks_that_leave_the_listing() {
    let place = Place::new();
    let node = Node::up(&place.node("a", &[]).await.stopped().await, &[LISTEN]).await;
    let put = async |command: &str, content: &str| {
        lines(&node, command, &[("", Some(content))]).await[0]["Key"].clone()
    };
    let (kept, garbage) = (put("block/put?pin=true", "kept").await, put("block/put", "not").await);
    let local = async || -> Vec<Value> {
        lines(&node, "refs/local", &[]).await.iter().map(|line| line["Ref"].clone()).collect()
    };
    let before = local().await;
    assert!(before.contains(&kept) && before.contains(&garbage), "{before:?}");
    assert_eq!(lines(&node, "repo/gc", &[]).await, [json!({ "Key": { "/": garbage } })]);
    let after = local().await;
    assert!(after.contains(&kept) && !after.contains(&garbage), "{after:?}");
    // The pin fails on the missing child, which shows what keeps the block until it is pinned.
    let value = json!({ "child": { "/": HELLO } }).to_string();
    assert_eq!(call(&node, "dag/put?pin=true", &[("", Some(value.as_str()))]).await.0, 500);
    lines(&node, "repo/gc", &[]).await;
    assert_eq!(local().await.len(), after.len() + 1);
    let empty_node = put("block/put?format=dag-pb&version=0", "").await;
    assert_eq!(empty_node, "QmdfTbBqBPQ7VNxZEYEj14VmRuZBkqFbiwReogJgS1zR1n");
    node.stop().await;
}

/// Repeats a command until its first line is as wanted.
async fn until(node: &Node, command: &str, is_wanted: impl Fn(&Value) -> bool) {
    let holds = async || lines(node, command, &[]).await.first().is_some_and(&is_wanted);
    assert!(eventually(holds).await, "{command}");
}

#[tokio::test]
async fn peers_find_each_other_and_list_a_want() {
    let place = Place::new();
    let settings = [&NETWORK[..], &[("IPFS_KIT_IPFS_TIMEOUT", "50s")]].concat();
    let a = Node::up(&place.node("a", &[]).await.stopped().await, &settings).await;
    let b = Node::up(&place.node("b", &[]).await.stopped().await, &NETWORK).await;
    let info = a.json(&["id"]).await;
    let (id, address) = (info["id"].as_str().unwrap(), info["addrs"][0].as_str().unwrap());
    lines(&b, &format!("swarm/connect?arg={address}"), &[]).await;
    b.until(&["id"], |info| info["lan_dht_peers"] == 1).await;
    let events = lines(&b, &format!("dht/query?arg={id}"), &[]).await;
    assert!(events.len() == 2 && events.iter().all(|event| event["ID"] == id), "{events:?}");
    let added = lines(&b, "add", &[("d", None), ("d/file", Some("provided"))]).await;
    let hash = |at: usize| added[at]["Hash"].as_str().unwrap().to_owned();
    lines(&b, &format!("routing/provide?arg={}&recursive=true", hash(1)), &[]).await;
    a.until(&["id"], |info| info["lan_dht_peers"] == 1).await;
    until(&a, &format!("routing/findprovs?arg={}&n=1", hash(0)), |line| line["Type"] == 4).await;
    let is_listed = |line: &Value| line["Keys"] == json!([{ "/": HELLO }]);
    let listing = async {
        until(&a, "bitswap/wantlist", is_listed).await;
        until(&b, &format!("bitswap/wantlist?peer={id}"), is_listed).await;
    };
    let get = format!("block/get?arg={HELLO}");
    tokio::select! {
        biased;
        response = call(&a, &get, &[]) => panic!("{response:?}"),
        () = listing => {}
    }
    a.stop().await;
    b.stop().await;
}
