//! What others can do: hostile archives, and folders in which somebody else works at the same time.
//!
//! Whatever they put there, nothing outside of what the user named is read or written, and every command ends.

use std::os::unix::fs::{PermissionsExt, chown, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixListener;
use tokio::process::{Child, Command};

use super::harness::{Place, is_root, kit};

/// Nobody's user and group.
const STRANGER: u32 = 65534;
const SECRET: &str = "for its owner only";

/// A folder of somebody else, if this process may give it to them; else they are this user.
fn strangers_folder(place: &Place, name: &str) -> PathBuf {
    let folder = place.path(name);
    std::fs::create_dir(&folder).unwrap();
    if is_root() {
        std::fs::set_permissions(place.path("."), PermissionsExt::from_mode(0o711)).unwrap();
        chown(&folder, Some(STRANGER), Some(STRANGER)).unwrap();
    }
    folder
}

/// Somebody else who runs a script in a folder for as long as this is kept.
fn stranger(folder: &Path, script: &str) -> Child {
    let mut command = Command::new("sh");
    command.args(["-c", script]).current_dir(folder).kill_on_drop(true);
    if is_root() {
        command.uid(STRANGER).gid(STRANGER);
    }
    command.spawn().unwrap()
}

/// Exchanges two entries without a pause for as long as this is kept.
struct Exchanging(Arc<AtomicBool>);

impl Exchanging {
    fn begin(a: &Path, b: &Path) -> Self {
        use rustix::fs::{CWD, RenameFlags, renameat_with};
        let stop = Arc::new(AtomicBool::new(false));
        let (a, b, stopped) = (a.to_owned(), b.to_owned(), Arc::clone(&stop));
        tokio::task::spawn_blocking(move || {
            while !stopped.load(Ordering::Relaxed) {
                renameat_with(CWD, &a, CWD, &b, RenameFlags::EXCHANGE).unwrap();
            }
        });
        Self(stop)
    }
}

impl Drop for Exchanging {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

#[tokio::test]
async fn what_is_swapped_in_while_a_folder_is_added_is_never_published() {
    const FILES: usize = 50;
    const ROUNDS: usize = 25;
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let folder = |path: &Path, text: &str, mode| {
        std::fs::create_dir_all(path).unwrap();
        for number in 0..FILES {
            std::fs::write(path.join(format!("{number}")), text).unwrap();
        }
        std::fs::set_permissions(path, PermissionsExt::from_mode(mode)).unwrap();
    };
    let secret = place.path("secret");
    folder(&secret.join("inner"), SECRET, 0o700);
    // A folder, or the one above it, changes places with a link that leads out.
    for (swapped, target) in [("outer/inner", "secret/inner"), ("outer", "secret")] {
        let tree = place.path(&swapped.replace('/', "-"));
        folder(&tree.join("outer/inner"), "for everybody", 0o755);
        let link = tree.with_extension("link");
        symlink(place.path(target), &link).unwrap();
        let _stranger = Exchanging::begin(&tree.join(swapped), &link);
        let mut added = 0;
        for _ in 0..ROUNDS {
            let add = node.run(&["-q", "add", tree.to_str().unwrap()]).await;
            if !add.status.success() {
                add.refused(1, "E_SOURCE", &["nothing was added"]);
                continue;
            }
            added += 1;
            let got = node.says(&["get", "--archive", add.stdout.trim(), "-o", "-"]).await;
            assert!(!got.contains(SECRET), "a file from elsewhere was published");
        }
        println!("{added} of {ROUNDS} were added");
    }
    node.works("after").await;
}

#[tokio::test]
async fn what_is_made_in_a_folder_of_somebody_else_lands_there_or_nowhere() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let tree = place.path("tree");
    std::fs::create_dir(&tree).unwrap();
    for number in 0..300 {
        std::fs::write(tree.join(format!("{number}")), "x").unwrap();
    }
    let cid = node.says(&["-q", "add", tree.to_str().unwrap()]).await.trim().to_owned();
    let outside = place.path("outside");
    // As the archive has it, so that what is written by path would find its way.
    std::fs::create_dir_all(outside.join("content")).unwrap();
    let theirs = strangers_folder(&place, "theirs");
    // Takes away what is being made, and puts a link that leads out in its place.
    let _stranger = stranger(
        &theirs,
        "n=0; while :; do for made in .*.ipfs-kit-partial; do
           if [ -d \"$made\" ] && ! [ -L \"$made\" ]; then
             n=$((n + 1)); mv -T \"$made\" taken-$n && ln -s ../outside \"$made\"
           fi
         done; done 2>/dev/null",
    );
    let mut made = 0;
    for round in 0..10 {
        let dest = |name| theirs.join(format!("{name}-{round}")).to_str().unwrap().to_owned();
        for args in [
            &["get", &cid, "-o", &dest("tree")][..],
            &["get", "--archive", &cid, "-o", &dest("tar")],
            &["dag", "export", &cid, "-o", &dest("car")],
            &["man", &dest("man")],
            &["man", theirs.to_str().unwrap()],
        ] {
            let ended = node.run(args).await;
            if ended.status.success() {
                made += 1;
            } else {
                assert!(ended.stderr.contains("  code: E_DESTINATION\n"), "{ended:?}");
            }
            let outside: Vec<_> = std::fs::read_dir(outside.join("content"))
                .unwrap()
                .chain(std::fs::read_dir(&outside).unwrap())
                .map(|entry| entry.unwrap().file_name())
                .collect();
            assert_eq!(outside, ["content"], "{args:?} has written elsewhere: {ended:?}");
        }
    }
    println!("{made} of 50 were made");
}

#[tokio::test]
async fn no_output_goes_through_a_link_that_was_planted() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let file = place.file("file", "x");
    let cid = node.says(&["-q", "add", file.to_str().unwrap()]).await.trim().to_owned();
    let theirs = strangers_folder(&place, "theirs");
    let victim = place.file("victim", "mine");
    for target in ["../victim", "../new"] {
        let planted = theirs.join("planted");
        symlink(target, &planted).unwrap();
        let dest = planted.to_str().unwrap();
        for args in [
            &["get", &cid, "-o", dest][..],
            &["get", "--archive", &cid, "-o", dest],
            &["dag", "export", &cid, "-o", dest],
        ] {
            node.run(args).await.refused(8, "E_DESTINATION", &["already exists"]);
        }
        std::fs::remove_file(&planted).unwrap();
        // A page replaces the link.
        let page = theirs.join("ipfs-kit.1");
        let _ = std::fs::remove_file(&page);
        symlink(target, &page).unwrap();
        node.says(&["man", theirs.to_str().unwrap()]).await;
        assert!(page.symlink_metadata().unwrap().is_file());
    }
    assert_eq!(std::fs::read_to_string(victim).unwrap(), "mine");
    assert!(!place.path("new").exists());
}

/// A link of somebody else leads to what is theirs, but to nothing of the user who runs the command.
#[tokio::test]
async fn a_link_of_somebody_else_leads_to_nothing_of_ones_own() {
    if !is_root() {
        return crate::skip::report("needs root");
    }
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let theirs = strangers_folder(&place, "theirs");
    let own = place.path("own");
    std::fs::create_dir(&own).unwrap();
    std::fs::write(own.join("secret"), SECRET).unwrap();
    std::fs::create_dir(theirs.join("shared")).unwrap();
    std::fs::write(theirs.join("shared/file"), "x").unwrap();
    for path in ["shared", "shared/file"] {
        chown(theirs.join(path), Some(STRANGER), Some(STRANGER)).unwrap();
    }
    let links = [("folder", "../own"), ("file", "../own/secret"), ("fair", "shared")];
    for (name, target) in links {
        symlink(target, theirs.join(name)).unwrap();
        std::os::unix::fs::lchown(theirs.join(name), Some(STRANGER), Some(STRANGER)).unwrap();
    }
    let path = |name: &str| theirs.join(name).to_str().unwrap().to_owned();
    let why = "follows a symbolic link owned by user ID 65534";
    for name in ["folder", "file", "folder/secret"] {
        node.run(&["add", &path(name)]).await.refused(1, "E_SOURCE", &[why]);
    }
    let cid = node.says(&["-q", "add", &path("fair")]).await.trim().to_owned();
    node.run(&["get", &cid, "-o", &path("folder/new")]).await.refused(8, "E_DESTINATION", &[why]);
    node.run(&["man", &path("folder")]).await.refused(8, "E_DESTINATION", &[why]);
    assert_eq!(std::fs::read_dir(&own).unwrap().count(), 1);
    node.says(&["get", &cid, "-o", &path("fair/copy")]).await;
    assert!(theirs.join("shared/copy/file").exists());
    // One's own link leads anywhere, also through a folder of theirs.
    symlink("../own", theirs.join("mine")).unwrap();
    node.says(&["add", &path("mine")]).await;
}

/// An entry of an archive: header and bytes, as any program that writes TAR could make them.
fn entry(name: &str, kind: u8, target: &str, content: &str) -> Vec<u8> {
    let mut header = tar::Header::new_gnu();
    header.as_old_mut().name[..name.len()].copy_from_slice(name.as_bytes());
    header.as_old_mut().linkname[..target.len()].copy_from_slice(target.as_bytes());
    header.set_entry_type(tar::EntryType::new(kind));
    header.set_mode(0o777);
    header.set_size(content.len() as u64);
    header.set_cksum();
    let mut bytes = header.as_bytes().to_vec();
    bytes.extend(content.as_bytes());
    bytes.resize(bytes.len().next_multiple_of(512), 0);
    bytes
}

/// Somebody who answers every request with these bytes, and says that nothing was left out.
async fn serve(listener: UnixListener, archive: Vec<u8>) {
    loop {
        let (mut stream, _) = listener.accept().await.unwrap();
        let mut request = Vec::new();
        while !request.ends_with(b"\r\n\r\n") && stream.read_buf(&mut request).await.unwrap() > 0 {}
        let (status, body) = match request.starts_with(b"GET /api/v1/get") {
            true => ("200 OK", &archive[..]),
            false => ("404 Not Found", &b"{}"[..]),
        };
        let head = format!(
            "HTTP/1.1 {status}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n",
            body.len()
        );
        // Who has seen enough goes away.
        let _ = stream.write_all(&[head.as_bytes(), body].concat()).await;
    }
}

#[tokio::test]
async fn a_hostile_archive_writes_nothing_outside_and_leaves_nothing() {
    let place = Place::new();
    let outside = place.path("outside");
    std::fs::create_dir(&outside).unwrap();
    std::fs::write(outside.join("there"), "mine").unwrap();
    let folder = place.path("n");
    std::fs::create_dir(&folder).unwrap();
    std::fs::set_permissions(&folder, PermissionsExt::from_mode(0o700)).unwrap();
    std::fs::write(folder.join("api.token"), "ab".repeat(32)).unwrap();
    std::fs::set_permissions(folder.join("api.token"), PermissionsExt::from_mode(0o600)).unwrap();
    let out = outside.to_str().unwrap();
    let above = format!("{out}/planted");
    let root = || entry("./", b'5', "", "");
    let file = |name: &str| entry(name, b'0', "", "hostile");
    let link = |name: &str, target: &str| entry(name, b'2', target, "");
    let archives = [
        ("a link, and a link through it", vec![root(), link("a", out), link("a/planted", "x")]),
        ("a file through a link", vec![root(), link("a", out), file("a/planted")]),
        ("a file over a link", vec![root(), link("a", &above), file("a")]),
        (
            "a folder through a link",
            vec![root(), link("a", out), entry("a/planted/", b'5', "", "")],
        ),
        ("a link to the folder above", vec![root(), link("a", "../.."), link("a/outside/b", "x")]),
        ("a root that is a link", vec![link(".", out), link("planted", "x")]),
        ("a name above", vec![root(), file("../outside/planted")]),
        ("a name above, in the middle", vec![root(), file("a/../../outside/planted")]),
        ("an absolute name", vec![root(), file(&above)]),
        ("a hard link", vec![root(), entry("a", b'1', &format!("{out}/there"), "")]),
        ("a device", vec![root(), entry("a", b'3', "", "")]),
        ("a pipe", vec![root(), entry("a", b'6', "", "")]),
        ("a file that nobody hands over", vec![root(), entry("a", b'H', "", "")]),
    ];
    for (what, entries) in archives {
        // Of this user, so that the client talks to it.
        let socket = folder.join("hostile.sock");
        let _ = std::fs::remove_file(&socket);
        let listener = UnixListener::bind(&socket).unwrap();
        let address = format!("unix:{}", socket.display());
        let archive = [entries.concat(), vec![0; 1024]].concat();
        let server = tokio::spawn(serve(listener, archive));
        let dest = place.path("dest");
        let cid = "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku";
        let args = ["--api", &address, "get", cid, "-o", dest.to_str().unwrap()];
        let ended = kit(&folder, &args, &[]).await;
        server.abort();
        assert!(!ended.status.success(), "{what}: {ended:?}");
        let is_refusal = ["E_PROTOCOL", "E_DESTINATION"].iter().any(|c| ended.stderr.contains(c));
        assert!(is_refusal, "{what}: {ended:?}");
        let mut left: Vec<_> = std::fs::read_dir(place.path("."))
            .unwrap()
            .chain(std::fs::read_dir(&outside).unwrap())
            .map(|entry| entry.unwrap().file_name().into_string().unwrap())
            .collect();
        left.sort_unstable();
        assert_eq!(left, ["n", "outside", "there"], "{what}");
        assert_eq!(std::fs::read_to_string(outside.join("there")).unwrap(), "mine", "{what}");
    }
}

/// What a terminal obeys, or the eye is misled by; the end of a line is for the caller to judge.
fn steers(c: char) -> bool {
    (c.is_control() && c != '\n') || matches!(c, '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[tokio::test]
async fn names_steer_no_terminal_and_forge_no_line() {
    let name = "x\u{1b}[31m\u{9b}2J\u{7f}\u{202e}\u{2066}\nerror: forged";
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let tree = place.path("tree");
    std::fs::create_dir_all(tree.join(name)).unwrap();
    let _socket = std::os::unix::net::UnixListener::bind(tree.join(name).join(name)).unwrap();
    let loud = place.path(name);
    std::fs::write(&loud, "x").unwrap();
    let args = ["-v", "--output", "ndjson", "add", "--hidden", tree.to_str().unwrap()];
    let added = node.run(&args).await;
    assert!(added.stderr.contains("skipped 1 sockets"), "{added:?}");
    let last = added.stdout.lines().last().unwrap();
    let root: serde_json::Value = serde_json::from_str(last).unwrap();
    let root = root["root"].as_str().unwrap();
    let (missing, inner) = (format!("{root}/{name}/no"), format!("{root}/{name}"));
    let mut shown = vec![added.stdout, added.stderr];
    let loud = loud.to_str().unwrap();
    for format in ["table", "json", "ndjson"] {
        for args in [
            &["add", loud][..],
            &["add", &format!("{loud}/no")],
            &["pin", "ls"],
            &["ls", root],
            &["cat", &missing],
            &["get", &inner, "-o", loud],
            &["dag", "import", loud],
            &["cat", name, name],
            &["call", "ls", &serde_json::json!({ "path": root }).to_string()],
            &["man", loud],
        ] {
            let ended = node.run(&[&["--output", format], args].concat()).await;
            shown.extend([ended.stdout, ended.stderr]);
        }
    }
    assert!(shown.iter().any(|text| text.contains("forged")));
    for text in shown {
        assert!(!text.contains(steers), "{text:?}");
        assert!(!text.lines().any(|line| line.starts_with("error: forged")), "{text}");
    }
}
