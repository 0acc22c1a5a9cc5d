//! All or nothing, and nothing outside.

use std::fs;

use ipfs_kit_model::error_code::Code;

use crate::tarball::{END, entry_header, padding};

use super::*;

/// `a/` is a folder, `a` a file that holds its own name, `a->b` a link.
fn archive(entries: &[&str]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for entry in entries {
        let (name, target) = entry.split_once("->").unwrap_or((entry, ""));
        let path: Vec<&str> =
            name.split('/').filter(|part| !part.is_empty() && *part != ".").collect();
        let (kind, content) = match (name.ends_with('/'), target) {
            (true, _) => (EntryKind::Directory, ""),
            (false, "") => (EntryKind::File { size_bytes: name.len() as u64 }, name),
            (false, target) => (EntryKind::Symlink { target: target.into() }, ""),
        };
        bytes.extend(entry_header(&path, &kind));
        bytes.extend_from_slice(content.as_bytes());
        bytes.extend_from_slice(padding(content.len() as u64));
    }
    bytes.extend_from_slice(&END);
    bytes
}

struct Room(tempfile::TempDir);

impl Room {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn dest(&self) -> PathBuf {
        self.0.path().join("dest")
    }

    fn unpack(&self, bytes: &[u8]) -> Result<Unpacked, UnpackError> {
        unpack(bytes, &self.dest(), &mut |_| {}).map(|(done, left_out)| {
            assert!(left_out.is_empty(), "{left_out:?}");
            done
        })
    }

    fn names(&self) -> Vec<String> {
        let entries = fs::read_dir(self.0.path()).unwrap();
        entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect()
    }
}

#[test]
fn a_tree_appears_whole() {
    let room = Room::new();
    let done = room.unpack(&archive(&["./", "a", "d/", "d/b", "d/l->../a", "z->nowhere"])).unwrap();
    assert_eq!(done, Unpacked { files: 2, directories: 2, symlinks: 2, bytes: 4 });
    assert_eq!(fs::read_to_string(room.dest().join("d/b")).unwrap(), "d/b");
    assert_eq!(fs::read_to_string(room.dest().join("d/l")).unwrap(), "a");
    assert_eq!(fs::read_link(room.dest().join("z")).unwrap(), Path::new("nowhere"));
    assert_eq!(room.names(), ["dest"]);
}

#[test]
fn a_file_or_a_link_may_be_the_root() {
    let room = Room::new();
    room.unpack(&archive(&["."])).unwrap();
    assert_eq!(fs::read_to_string(room.dest()).unwrap(), ".");
    let room = Room::new();
    room.unpack(&archive(&[".->target"])).unwrap();
    assert_eq!(fs::read_link(room.dest()).unwrap(), Path::new("target"));
}

#[test]
fn what_is_there_stays_there() {
    let room = Room::new();
    fs::write(room.dest(), "mine").unwrap();
    assert_eq!(room.unpack(&archive(&["."])).unwrap_err().code(), Code::Destination);
    assert_eq!(fs::read_to_string(room.dest()).unwrap(), "mine");
    assert_eq!(room.names(), ["dest"]);
    let nowhere = unpack(&archive(&["."])[..], &room.0.path().join("no/dest"), &mut |_| {});
    assert_eq!(nowhere.unwrap_err().code(), Code::Destination);
}

#[test]
fn a_part_leaves_nothing_behind() {
    let bytes = archive(&["./", "a", "d/", "d/b"]);
    for cut in [700, 1000, 1024 + 100, 2048 + 513] {
        let room = Room::new();
        assert!(room.unpack(&bytes[..cut]).is_err(), "cut at {cut}");
        assert!(room.names().is_empty(), "cut at {cut}");
    }
    let room = Room::new();
    assert_eq!(room.unpack(&END).unwrap_err().code(), Code::Protocol);
    assert!(room.names().is_empty());
}

#[test]
fn many_files_are_filled_by_several_threads() {
    let names: Vec<String> = (0..200).map(|number| format!("d{}/f{number}", number / 50)).collect();
    let entries: Vec<&str> =
        std::iter::once("./").chain(names.iter().map(String::as_str)).collect();
    let folders = ["./", "d0/", "d1/", "d2/", "d3/"];
    let room = Room::new();
    let done = room.unpack(&archive(&[&folders, &entries[1..]].concat())).unwrap();
    assert_eq!((done.files, done.directories), (200, 5));
    for name in &names {
        assert_eq!(&fs::read_to_string(room.dest().join(name)).unwrap(), name);
    }
}

#[test]
fn a_file_that_can_not_be_filled_is_an_error() {
    let room = Room::new();
    fs::write(room.dest(), "").unwrap();
    let mut writers = Writers::start();
    let made = || Made {
        // It is open to be read only.
        file: File::open(room.dest()).unwrap(),
        path: room.dest(),
        attributes: Attributes::default(),
        bytes: b"content".to_vec(),
    };
    let filled = writers.fill(made()).and_then(|()| writers.finish());
    assert_eq!(filled.unwrap_err().code(), Code::Destination);
    // The thread has ended; whoever reads the archive hears of it before the end.
    let mut writers = Writers::start();
    let error = std::iter::repeat_with(|| writers.fill(made())).find_map(Result::err).unwrap();
    assert_eq!(error.code(), Code::Destination);
}

#[test]
fn no_name_leads_outside() {
    let outside = tempfile::tempdir().unwrap();
    let link = format!("a->{}", outside.path().display());
    for hostile in [
        vec!["./", &link, "a/evil"],
        vec!["./", &link, "a/evil->target"],
        vec!["./", &link, "a/evil/"],
        vec!["./", "a->..", "a/evil"],
        vec!["./", "a->..", "a/evil->target"],
        vec![".->..", "evil"],
        vec![".->..", "evil->target"],
        vec!["./", "a", "a/evil"],
        vec!["evil/inner"],
    ] {
        let room = Room::new();
        let error = room.unpack(&archive(&hostile)).expect_err(&format!("{hostile:?}"));
        assert_eq!(error.code(), Code::Protocol, "{hostile:?}");
        assert!(room.names().is_empty(), "{hostile:?}");
        assert_eq!(fs::read_dir(outside.path()).unwrap().count(), 0, "{hostile:?}");
    }
    let room = Room::new();
    assert!(room.unpack(&archive(&["./", "a", "a"])).is_err(), "a name twice");
    assert!(room.unpack(&archive(&["./", "a", "a->b"])).is_err(), "a link over a file");
    assert!(room.names().is_empty());
}

#[test]
fn names_that_the_file_system_does_not_take_are_left_out_and_the_rest_is_there() {
    let long = "n".repeat(256);
    let (file, folder, below) = (format!("d/{long}"), format!("{long}/"), format!("{long}/inner/"));
    let (leaf, link) = (format!("{long}/inner/leaf"), format!("l->{}", "t".repeat(5_000)));
    let entries = ["./", "a", "d/", &file, "d/z", &folder, &below, &leaf, &link, "odd\u{1b}\\name"];
    let room = Room::new();
    let (done, left_out) = unpack(&archive(&entries)[..], &room.dest(), &mut |_| {}).unwrap();
    assert_eq!((done.files, done.directories, done.symlinks), (3, 2, 0));
    let lines = left_out.lines();
    let paths: Vec<_> = lines.iter().map(|line| line.split(": ").next().unwrap()).collect();
    assert_eq!(paths, [&*file, &*long, "l"], "a folder stands for what is below it");
    assert_eq!(fs::read_to_string(room.dest().join("d/z")).unwrap(), "d/z");
    assert!(room.dest().join("odd\u{1b}\\name").exists(), "names are bytes");
    // A root has no place without its name.
    let nameless = room.0.path().join(&long);
    assert_eq!(
        unpack(&archive(&["."])[..], &nameless, &mut |_| {}).unwrap_err().code(),
        Code::Destination
    );
}

/// An archive that comes bit by bit; with each of them somebody looks at the files that are there.
struct Watched<'a> {
    bytes: &'a [u8],
    folder: &'a Path,
    /// Every mode that the file was seen with.
    modes: std::collections::BTreeSet<u32>,
}

impl Read for Watched<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        for entry in fs::read_dir(self.folder).unwrap() {
            if let Ok(file) = fs::metadata(entry.unwrap().path().join("content/secret")) {
                self.modes.insert(file.permissions().mode() & 0o7777);
            }
        }
        self.bytes.read(buffer)
    }
}

#[test]
fn nothing_becomes_setuid_and_a_secret_is_never_open() {
    let described = |path: &[&str], kind: &EntryKind, mode| {
        let attributes = Attributes { mode: Some(mode), mtime: None };
        crate::tarball::entry_header_with(path, kind, attributes)
    };
    let mut bytes = described(&[], &EntryKind::Directory, 0o3755);
    let secret = vec![7; 1 << 20];
    bytes.extend(described(&["secret"], &EntryKind::File { size_bytes: 1 << 20 }, 0o600));
    bytes.extend_from_slice(&secret);
    bytes.extend(described(&["tool"], &EntryKind::File { size_bytes: 0 }, 0o6755));
    bytes.extend(described(&["sealed"], &EntryKind::File { size_bytes: 0 }, 0));
    bytes.extend_from_slice(&END);

    let room = Room::new();
    let folder = room.0.path();
    let mut archive = Watched { bytes: &bytes, folder, modes: Default::default() };
    unpack(&mut archive, &room.dest(), &mut |_| {}).unwrap();
    assert_eq!(archive.modes.into_iter().collect::<Vec<_>>(), [0o600]);
    let mode = |name: &str| fs::metadata(room.dest().join(name)).unwrap().permissions().mode();
    let modes = ["", "secret", "tool", "sealed"].map(|name| mode(name) & 0o7777);
    assert_eq!(modes, [0o755, 0o600, 0o755, 0]);
}
