//! Modes and times of files on their way through a node and back.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use reqwest::Method;
use serde_json::{Value, json};

use super::harness::{Place, add, http, read};

/// Path, mode, and time as `touch` takes it.
type Described = (&'static str, u32, &'static str);

const TREE: [Described; 6] = [
    ("secret", 0o600, "2001-02-03T04:05:06.123456789Z"),
    ("run.sh", 0o755, "1969-12-31T23:59:58.5Z"),
    ("readable", 0o444, "1970-01-01T00:00:00Z"),
    ("closed/inner", 0o640, "1901-02-03T04:05:06Z"),
    // What is in it can't be changed by its owner.
    ("closed", 0o500, "2002-02-03T04:05:06Z"),
    ("", 0o711, "2003-02-03T04:05:06.25Z"),
];

fn describe(path: &Path, mode: u32, time: &str) {
    fs::set_permissions(path, Permissions::from_mode(mode)).unwrap();
    touch(path, time);
}

fn touch(path: &Path, time: &str) {
    let touched = Command::new("touch").args(["-h", "-d", time]).arg(path).status();
    assert!(touched.unwrap().success());
}

/// The tree, its links and its times last.
fn tree(place: &Place) -> PathBuf {
    let root = place.path("tree");
    fs::create_dir_all(root.join("closed")).unwrap();
    for (path, _, _) in TREE.iter().take(4) {
        fs::write(root.join(path), *path).unwrap();
    }
    symlink("closed/inner", root.join("link")).unwrap();
    touch(&root.join("link"), "2004-02-03T04:05:06.000000007Z");
    for (path, mode, time) in TREE {
        describe(&root.join(path), mode, time);
    }
    root
}

/// Permissions and time of each of them.
fn seen(root: &Path) -> Vec<(u32, i64, i64)> {
    let paths = TREE.iter().map(|(path, ..)| *path).chain(["link"]);
    let stat = |path: &str| {
        let path = if path.is_empty() { root.to_owned() } else { root.join(path) };
        let about = path.symlink_metadata().unwrap();
        (about.mode() & 0o7777, about.mtime(), about.mtime_nsec())
    };
    paths.map(stat).collect()
}

#[tokio::test]
async fn modes_and_times_come_back_where_they_were_kept() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let root = tree(&place);
    let both = ["--preserve-mode", "--preserve-mtime"];
    let cid = add(&node, &root, &both).await;
    let back = place.path("back");
    node.says(&["get", &cid, "-o", back.to_str().unwrap()]).await;
    assert_eq!(seen(&back), seen(&root));
    assert_eq!(fs::read_to_string(back.join("secret")).unwrap(), "secret");

    // Another program restores the same from the archive, which is then added as it is.
    let archive = place.path("archive.tar");
    node.says(&["get", "--archive", &cid, "-o", archive.to_str().unwrap()]).await;
    let unpacked = Command::new("tar")
        .args(["--warning=no-timestamp", "-xpf"])
        .arg(&archive)
        .current_dir(place.path(""))
        .output();
    let unpacked = unpacked.unwrap();
    assert!(unpacked.status.success() && unpacked.stderr.is_empty(), "{unpacked:?}");
    assert_eq!(seen(&place.path(&cid)), seen(&root));
    assert_eq!(add(&node, &place.path(&cid), &both).await, cid);

    // A folder that was made for it has none.
    let wrapped = add(&node, &root, &[&both[..], &["--wrap"]].concat()).await;
    let stat = node.json(&["call", "stat", &json!({ "path": wrapped }).to_string()]).await;
    assert_eq!((&stat["mode"], &stat["mtime_s"]), (&Value::Null, &Value::Null));
    let entry = &node.json(&["ls", &wrapped]).await[0];
    assert_eq!((&entry["cid"], &entry["mode"]), (&json!(cid), &json!("0711")));

    // A file on its own has them too, and one without has what is usual.
    let secret = place.path("secret");
    node.says(&["get", &format!("{cid}/secret"), "-o", secret.to_str().unwrap()]).await;
    assert_eq!(secret.metadata().unwrap().mode() & 0o7777, 0o600);
    let plain = add(&node, &root, &[]).await;
    assert_ne!(plain, cid);
    let usual = place.path("usual");
    node.says(&["get", &plain, "-o", usual.to_str().unwrap()]).await;
    let mine = place.file("mine", "");
    assert_eq!(usual.join("run.sh").metadata().unwrap().mode(), mine.metadata().unwrap().mode());
    for closed in [&root, &back, &place.path(&cid)] {
        // Else only root could clean up.
        fs::set_permissions(closed.join("closed"), Permissions::from_mode(0o700)).unwrap();
    }
}

#[tokio::test]
async fn what_has_no_mode_and_time_is_not_said_to_keep_them() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let refused = node.run(&["add", "--preserve-mode", "-"]).await;
    refused.refused(2, "E_USAGE", &["no mode or modification time"]);
}

#[tokio::test]
async fn an_archive_of_another_program_is_taken_by_its_word() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let root = tree(&place);
    let cid = add(&node, &root, &["--preserve-mode", "--preserve-mtime"]).await;
    // As some do, with every folder after what is in it.
    let tar = "find . -depth | tar --format=posix --no-recursion -cf - -T -";
    let archive = Command::new("sh").args(["-c", tar]).current_dir(&root).output().unwrap();
    assert!(archive.status.success(), "{archive:?}");
    let path = "/api/v1/add?preserve_mode=true&preserve_mtime=true";
    let request = http(&node, "api", Method::PUT, path)
        .header("content-type", "application/x-tar")
        .bearer_auth(read(&node, "api.token"))
        .body(archive.stdout);
    let answer = request.send().await.unwrap().text().await.unwrap();
    let last: Value = serde_json::from_str(answer.lines().last().unwrap()).unwrap();
    assert_eq!(last["root"], json!(cid), "{answer}");
    fs::set_permissions(root.join("closed"), Permissions::from_mode(0o700)).unwrap();
}
