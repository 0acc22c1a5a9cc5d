//! A node that was alone gets a place in a cluster, and brings what it has.

use serde_json::Value;

use super::harness::{Ended, Node, Place, free_address, kit, spawn_kit, up_ends};

/// A node alone with a named pin; its folder and the root.
async fn with_a_pin(place: &Place, name: &str) -> (std::path::PathBuf, String) {
    let node = place.node(name, &[]).await;
    let file = place.file(&format!("{name}-file"), format!("held by {name}"));
    let add = ["-q", "add", "--name", name, "--meta", "k=v", file.to_str().unwrap()];
    let root = node.says(&add).await.trim().to_owned();
    (node.stopped().await, root)
}

/// The pin is the cluster's, as it was asked for, and its content is there.
async fn is_the_clusters(node: &Node, name: &str, root: &str) {
    let is_it = |pin: &Value| pin["replicas_live"].as_u64() > Some(0);
    let pin = node.until(&["pin", "status", root], is_it).await;
    assert_eq!((&pin["name"], &pin["metadata"]["k"]), (&name.into(), &"v".into()), "{pin}");
    assert!(pin["revision"].as_u64() > Some(0), "{pin}");
    assert_eq!(node.says(&["cat", root]).await, format!("held by {name}"));
}

#[tokio::test]
async fn a_node_alone_joins_or_founds_a_cluster_and_its_pins_with_it() {
    let place = Place::new();
    let (folder, root) = with_a_pin(&place, "first").await;
    let role = up_ends(&folder, &[("IPFS_KIT_ROLE", "master")]).await;
    role.refused(8, "E_CONFLICT", &["this node is standalone", "init --role master"]);
    let addr = free_address();
    let found = ["init", "--role", "master", "--listen", &addr, "--advertise", &addr];
    let made = kit(&folder, &found, &[]).await;
    assert!(made.status.success() && made.stdout.contains("it keeps its content"), "{made:?}");
    kit(&folder, &found, &[]).await.refused(8, "E_CONFLICT", &["is already n1 of cluster"]);
    let master = Node::up(&folder, &[]).await;
    is_the_clusters(&master, "first", &root).await;

    for (name, role) in [("second", "worker"), ("third", "leecher")] {
        let (folder, root) = with_a_pin(&place, name).await;
        // A token that the cluster refuses costs nothing but another one.
        let id = |list: &Value| list[0]["id"].clone();
        let used = master.token(&["--role", role]).await;
        let addr = free_address();
        let join = ["init", "--join", &used, "--listen", &addr, "--advertise", &addr];
        assert!(kit(&folder, &join, &[]).await.status.success());
        let tokens = master.json(&["cluster", "token", "ls"]).await;
        let unused = tokens.as_array().unwrap().iter().find(|token| token["used_by"].is_null());
        let unused = id(&Value::Array(vec![unused.unwrap().clone()]));
        let request = serde_json::json!({ "id": unused }).to_string();
        master.says(&["call", "cluster.token.revoke", &request]).await;
        up_ends(&folder, &[]).await.refused(5, "E_TOKEN", &["init --join"]);

        let addr = free_address();
        let token = master.token(&["--role", role]).await;
        let join = ["init", "--join", &token, "--listen", &addr, "--advertise", &addr];
        let made = kit(&folder, &join, &[]).await;
        assert!(made.status.success(), "{made:?}");
        let node = Node::up(&folder, &[]).await;
        assert_eq!(node.json(&["status"]).await["role"], role);
        is_the_clusters(&master, name, &root).await;
        // A collection takes nothing that somebody has pinned.
        node.until(&["store", "gc"], |_| true).await;
        is_the_clusters(&node, name, &root).await;
        let node = node.stopped().await;
        let other = kit(&node, &["up", "--role", "master"], &[]).await;
        other.refused(8, "E_CONFLICT", &[&format!("is a {role}"), "node role"]);
    }
}

#[tokio::test]
async fn each_pin_of_a_joining_node_gets_a_claim_and_changes_no_other() {
    let place = Place::new();
    let (master, node) = (place.master("m").await, place.node("s", &[]).await);
    let token = master.token(&["--role", "worker"]).await;
    master.until(&["cluster", "config", "get"], |info| info["revision"] == 1).await;
    let cases = [
        ("bafkqaalb", "--name=theirs --expire=1h", "--name=mine", "mine"),
        ("bafkqaalc", "--name=theirs --direct", "--name=mine", "mine"),
        ("bafkqaald", "--name=theirs", "--name=mine --direct", "mine"),
        ("bafkqaale", "--name=mine --expire=1h", "--name=mine", "mine (n2)"),
        ("bafkqaalf", "--name=theirs", "--name=recovered", "recovered"),
    ];
    let mut before = Vec::new();
    for (cid, theirs, own, _) in cases {
        let add = |options: &'static str| {
            [vec!["pin", "add", cid], options.split(' ').collect()].concat()
        };
        before.push(master.json(&add(theirs)).await["claims"][0].clone());
        node.says(&add(own)).await;
    }
    let (folder, addr) = (node.stopped().await, free_address());
    let join = ["init", "--join", &token, "--listen", &addr, "--advertise", &addr];
    assert!(kit(&folder, &join, &[]).await.status.success());
    let _node = Node::up(&folder, &[]).await;
    for ((cid, _, own, name), before) in cases.into_iter().zip(before) {
        let pin = master.until(&["pin", "status", cid], |pin| pin["claim_count"] == 2).await;
        let (theirs, new) = (&pin["claims"][0], &pin["claims"][1]);
        assert!(
            ["name", "expires_ms", "direct"].iter().all(|it| theirs[it] == before[it]),
            "{pin}"
        );
        assert_eq!((&new["name"], &new["expires_ms"]), (&name.into(), &Value::Null));
        assert_eq!(new["direct"] == true, own.contains("--direct"), "{pin}");
    }
}

#[tokio::test]
async fn a_member_cannot_leave_with_content_that_the_cluster_has_not_accepted() {
    let place = Place::new();
    let master = place.master("m").await;
    master.until(&["cluster", "config", "get"], |info| info["revision"] == 1).await;
    master.says(&["cluster", "config", "set", "leechers.bytes_max", "1KiB"]).await;
    let file = place.file("file", "x".repeat(2000));
    for (name, keep) in [("pins", &["add"][..]), ("files", &["files", "write", "-e", "/a"])] {
        let node = place.node(name, &[]).await;
        node.says(&[keep, &[file.to_str().unwrap()]].concat()).await;
        let (token, addr) = (master.token(&["--role", "leecher"]).await, free_address());
        let folder = node.stopped().await;
        let join = ["init", "--join", &token, "--listen", &addr, "--advertise", &addr];
        assert!(kit(&folder, &join, &[]).await.status.success());
        let node = Node::up(&folder, &[]).await;
        node.until(&["node", "show", name], |_| true).await;
        let ended = master.run(&["--yes", "node", "leave", name]).await;
        ended.refused(8, "E_CONFLICT", &["before it joined"]);
        let ended = master.run(&["node", "drain", name, "--deadline=1s"]).await;
        ended.refused(62, "E_TIMEOUT", &["before it joined"]);
        node.kill().await;
        master.says(&["node", "drain", name]).await;
        master.run(&["--yes", "node", "leave", name]).await.refused(
            8,
            "E_CONFLICT",
            &["does not answer"],
        );
    }
}

#[tokio::test]
async fn a_leaving_member_stays_for_content_that_was_pinned_there_meanwhile() {
    let place = Place::new();
    let master = place.master("m").await;
    let (holder, leaving) = (place.worker("w", &master).await, place.worker("l", &master).await);
    master.until(&["cluster", "config", "get"], |info| info["revision"] == 1).await;
    let store = async |command: &[&str], text: &str| {
        let file = place.file(text, text);
        leaving
            .says(&[&["-q"], command, &[file.to_str().unwrap()]].concat())
            .await
            .trim()
            .to_owned()
    };
    let bound = store(&["add", "--on=l", "--replicas=1"], "bound").await;
    let (early, late) =
        (store(&["block", "put"], "early").await, store(&["block", "put"], "late").await);
    let holder = holder.folder_after_kill().await;
    master.says(&["--yes", "node", "leave", "l"]).await;
    leaving.says(&["pin", "add", &early, "--on=w", "--replicas=1"]).await;
    master.says(&["--yes", "pin", "rm", &bound]).await;
    master
        .has_written(&format!("cannot leave yet node=n3 reason=has the content of {early}"))
        .await;
    leaving.run(&["pin", "add", &late]).await.refused(8, "E_CONFLICT", &["is leaving"]);

    let leaving = leaving.folder_after_kill().await;
    master.has_written("cannot leave yet node=n3 reason=does not answer").await;
    let _nodes = (Node::up(&leaving, &[]).await, Node::up(&holder, &[]).await);
    master.until(&["pin", "status", &early], |pin| pin["replicas_live"] == 1).await;
}

#[tokio::test]
async fn a_member_cannot_leave_with_the_only_blocks_of_a_pin() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    let leecher = place.member("l", &master, "leecher").await;
    master.until(&["cluster", "config", "get"], |info| info["revision"] == 1).await;
    let file = place.file("block", "block");
    let cid = leecher.says(&["-q", "block", "put", file.to_str().unwrap()]).await;
    worker.kill().await;
    leecher.says(&["pin", "add", cid.trim(), "--on=w", "--replicas=1"]).await;
    master.run(&["--yes", "node", "leave", "l"]).await.refused(8, "E_CONFLICT", &[cid.trim()]);
}

/// How a node's token comes to `init`, and whether others could have read it.
#[tokio::test]
async fn a_token_need_not_stand_in_the_list_of_processes() {
    let place = Place::new();
    let master = place.master("m").await;
    let token = master.token(&[]).await;
    let file = place.file("token", format!("{token}\n"));
    let from_file = format!("@{}", file.display());
    for (way, join, is_shown) in [
        ("argument", Some(&*token), true),
        ("file", Some(&*from_file), false),
        ("input", Some("-"), false),
        ("environment", None, false),
    ] {
        let folder = place.path(way);
        let mut init = spawn_kit(&folder, &["init"]);
        init.args(join.iter().flat_map(|join| ["--join", join]));
        if join.is_none() {
            init.env("IPFS_KIT_JOIN", &token);
        }
        init.stdin(std::fs::File::open(&file).unwrap());
        let made = Ended::of(init.output().await.unwrap());
        assert!(made.status.success(), "{way}: {made:?}");
        assert_eq!(made.stderr.contains("process list"), is_shown, "{way}: {made:?}");
        assert!(is_shown || made.stderr.is_empty(), "{way}: {made:?}");
        let kept = std::fs::read_to_string(folder.join("join.token")).unwrap();
        assert!(kept.starts_with(&token), "{way}");
    }
    let missing = kit(&place.path("w"), &["init", "--join", "@no/such/file"], &[]).await;
    missing.refused(3, "E_PATH", &["cannot read no/such/file"]);
    let nothing = kit(&place.path("w"), &["init", "--join", "-"], &[]).await;
    nothing.refused(5, "E_TOKEN", &["cannot read the join token"]);
    assert!(!place.path("w").exists());
}

#[tokio::test]
async fn who_joins_with_a_name_that_is_taken_is_refused_and_joins_with_another() {
    let place = Place::new();
    let master = place.master("m1").await;
    let folder = place.path("second");
    let (token, addr) = (master.token(&["--role", "worker"]).await, free_address());
    let init = ["init", "--name", "m1", "--join", &token, "--listen", &addr, "--advertise", &addr];
    assert!(kit(&folder, &init, &["--api", "127.0.0.1:0"]).await.status.success());
    let refused = up_ends(&folder, &[]).await;
    refused.refused(8, "E_CONFLICT", &["the name m1 is taken by member n1", "a different name"]);
    // The token is as good as before.
    let config = folder.join("config.yaml");
    let text = std::fs::read_to_string(&config).unwrap();
    std::fs::write(&config, text.replace("\"m1\"", "\"w1\"")).unwrap();
    let node = Node::up(&folder, &[]).await;
    let members = master.json(&["node", "ls"]).await;
    let names: Vec<_> = members.as_array().unwrap().iter().map(|node| &node["name"]).collect();
    assert_eq!(names, ["m1", "w1"]);
    // Whoever takes another's name later keeps the one that it had.
    let folder = node.stopped().await;
    let node = Node::up(&folder, &[("IPFS_KIT_NAME", "m1")]).await;
    let warned =
        |status: &Value| status["warnings"].to_string().contains("the name m1 is taken by");
    node.until(&["status"], warned).await;
    let members = master.json(&["node", "ls"]).await;
    assert_eq!(members[1]["name"], "w1");
}

/// A node alone that can be reached once it is a member.
async fn alone(place: &Place, name: &str) -> (Node, String) {
    let addr = free_address();
    let node = place.node(name, &["--listen", &addr, "--advertise", &addr]).await;
    let file = place.file(&format!("{name}-file"), format!("held by {name}"));
    let add = ["-q", "add", "--name", name, "--meta", "k=v", file.to_str().unwrap()];
    let root = node.says(&add).await.trim().to_owned();
    (node, root)
}

#[tokio::test]
async fn a_node_that_runs_alone_joins_without_being_stopped_and_keeps_what_it_has() {
    let place = Place::new();
    let master = place.master("m1").await;
    let (node, root) = alone(&place, "late").await;
    let pid = node.pid();
    let join = async |text: String| {
        let file = place.file("token", text);
        node.run(&["node", "join", &format!("@{}", file.display())]).await
    };
    join("ipfskit1nonsense".into()).await.refused(5, "E_TOKEN", &["can't be read"]);
    // Who is refused is alone as before, and serves.
    let revoked = master.token(&["--role", "worker"]).await;
    let tokens = master.json(&["cluster", "token", "ls"]).await;
    let request = serde_json::json!({ "id": tokens[0]["id"] }).to_string();
    master.says(&["call", "cluster.token.revoke", &request]).await;
    join(revoked).await.refused(5, "E_TOKEN", &["not admitted"]);
    assert_eq!(node.json(&["status"]).await["cluster"], Value::Null);
    assert_eq!(node.says(&["cat", &root]).await, "held by late");

    let token = master.token(&["--role", "worker"]).await;
    let joined = join(token.clone()).await;
    assert!(joined.status.success(), "{joined:?}, {}", node.log());
    assert!(joined.stderr.contains("this node is n2 of cluster"), "{joined:?}");
    assert_eq!((node.pid(), &node.json(&["status"]).await["role"]), (pid, &"worker".into()));
    is_the_clusters(&master, "late", &root).await;
    join(token).await.refused(8, "E_CONFLICT", &["this node is already n2 of cluster"]);

    // One that does not run joins at its next start.
    let (node, root) = alone(&place, "later").await;
    let folder = node.stopped().await;
    let token = master.token(&["--role", "worker"]).await;
    let noted = kit(&folder, &["node", "join", &token], &[]).await;
    assert!(noted.status.success() && noted.stdout.contains("at its next start"), "{noted:?}");
    let _node = Node::up(&folder, &[]).await;
    is_the_clusters(&master, "later", &root).await;
}

#[tokio::test]
async fn a_node_that_is_killed_while_it_joins_is_alone_or_a_member_and_joins_with_the_same_token() {
    let place = Place::new();
    let master = place.master("m1").await;
    for (round, wait_ms) in [0, 20, 60, 150, 400].into_iter().enumerate() {
        let name = format!("w{round}");
        let (node, root) = alone(&place, &name).await;
        let token = master.token(&["--role", "worker"]).await;
        let folder = node.folder.clone();
        let mut join = spawn_kit(&folder, &["node", "join", &token]).spawn().unwrap();
        // Anywhere on the way; each moment is as good.
        tokio::time::sleep(std::time::Duration::from_millis(wait_ms)).await;
        node.kill().await;
        join.kill().await.unwrap();
        let node = Node::up(&folder, &[]).await;
        assert_eq!(node.says(&["cat", &root]).await, format!("held by {name}"));
        if node.json(&["status"]).await["cluster"].is_null() {
            node.says(&["node", "join", &token]).await;
        }
        is_the_clusters(&master, &name, &root).await;
    }
    let members = master.json(&["node", "ls"]).await;
    assert_eq!(members.as_array().unwrap().len(), 6, "nobody is there twice: {members}");
}
