//! Content that other programs have written and this one never would: inline files, names that are no text,
//! other hashes and codecs.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use ipfs_kit_content::car::CarReader;
use ipfs_kit_content::cid::{
    Cid, Codec, Hash, Multihash, Version, hashed_cid, identity_data, sha2_256_cid,
};
use ipfs_kit_content::dag_pb::{self, PbLink};
use ipfs_kit_content::name;
use ipfs_kit_content::unixfs::{Data, DataType};

use super::dag::{Blocks, write_car};
use super::harness::{Node, Place};

/// A folder with `small.txt` of 100 bytes and `tiny` of 30, both inside their links, and `other.txt`, as
/// `ipfs add --inline --inline-limit=100` makes it.
const INLINED_BY_KUBO: &[u8] = include_bytes!("foreign/inlined-by-kubo.car");

/// A folder block of entries by name.
fn folder(entries: &[(&[u8], Cid)]) -> (Cid, Vec<u8>) {
    let links: Vec<_> = entries
        .iter()
        .map(|(name, cid)| PbLink { cid: *cid, name: Some(name), tsize: None })
        .collect();
    let block = dag_pb::encode(&links, Some(&Data::new(DataType::Directory).encode()));
    (sha2_256_cid(Version::V1, Codec::DagPb, &block), block)
}

fn raw(hash: Hash, bytes: &[u8]) -> (Cid, Vec<u8>) {
    (hashed_cid(Codec::Raw, hash, bytes), bytes.to_vec())
}

/// The CID of a block that nobody here can check: MD5.
fn md5() -> Cid {
    Cid::new_v1(Codec::Raw.code(), Multihash::wrap(0xd5, &[7; 16]).unwrap())
}

async fn import(node: &Node, place: &Place, root: Cid, blocks: &Blocks) -> String {
    let file = place.file("in.car", write_car(&[root], blocks));
    let rows = node.json(&["dag", "import", file.to_str().unwrap()]).await;
    assert_eq!(rows[0]["pinned"], true, "{rows}");
    root.to_string()
}

#[tokio::test]
async fn files_inside_their_links_are_listed_read_and_copied() {
    let place = Place::new();
    let master = place.master("m").await;
    let worker = place.worker("w", &master).await;
    master.until(&["node", "ls"], |list| list.as_array().is_some_and(|l| l.len() == 2)).await;
    let car = place.file("in.car", INLINED_BY_KUBO);
    let rows = master.json(&["dag", "import", "--replicas", "2", car.to_str().unwrap()]).await;
    assert_eq!((&rows[0]["pinned"], &rows[0]["copies"]), (&true.into(), &2.into()), "{rows}");
    let root = rows[0]["cid"].as_str().unwrap().to_owned();
    let small = master.json(&["ls", &root]).await;
    let small =
        small.as_array().unwrap().iter().find(|e| e["name"] == "small.txt").unwrap()["cid"].clone();
    let small = small.as_str().unwrap();
    // A root of its own: there is no block, and still it is pinned and kept.
    master.says(&["pin", "add", "--replicas", "2", small]).await;
    master.until(&["pin", "status", small], |pin| pin["replicas_live"] == 2).await;
    drop(master);
    for path in [format!("{root}/small.txt"), small.to_owned()] {
        assert_eq!(worker.says(&["cat", &path]).await, "k".repeat(100));
    }
    let back = place.path("back");
    worker.says(&["get", &root, "-o", back.to_str().unwrap()]).await;
    let len = |name: &str| std::fs::metadata(back.join(name)).unwrap().len();
    assert_eq!((len("small.txt"), len("tiny")), (100, 30));
    assert!(len("other.txt") > 100);
    let exported = place.path("back.car");
    worker.says(&["dag", "export", &root, "-o", exported.to_str().unwrap()]).await;
    // What is inside a link needs no block; Kubo writes it once more.
    let blocks = |car: &[u8]| {
        let mut car = CarReader::open(car).unwrap();
        let all = std::iter::from_fn(|| car.next_block().unwrap()).map(|block| block.cid);
        all.filter(|cid| identity_data(cid).is_none()).collect::<Vec<_>>()
    };
    assert_eq!(blocks(&std::fs::read(exported).unwrap()), blocks(INLINED_BY_KUBO));
}

/// Names that some file system or terminal does not take, and whether files can have them here.
const NAMES: [(&[u8], bool); 11] = [
    (b"plain", true),
    (b"caf\xe9", true),
    (b"\x1b]0;owned\x07", true),
    (b"con", true),
    (b"back\\slash\\xe9", true),
    (b"", false),
    (b".", false),
    (b"..", false),
    (b"../../escaped", false),
    (b"a\0b", false),
    (&[b'n'; 300], false),
];

fn files_in(folder: &Path) -> Vec<Vec<u8>> {
    let entries = std::fs::read_dir(folder).unwrap();
    let mut names: Vec<_> =
        entries.map(|entry| entry.unwrap().file_name().as_bytes().to_vec()).collect();
    names.sort();
    names
}

#[tokio::test]
async fn entries_of_any_name_are_listed_read_and_given_back_where_they_can_be() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let leaves: Blocks =
        NAMES.iter().map(|(name, _)| raw(Hash::Sha2_256, name::text(name).as_bytes())).collect();
    let entries: Vec<_> =
        NAMES.iter().zip(&leaves).map(|((name, _), (cid, _))| (*name, *cid)).collect();
    let top = folder(&entries);
    let root = import(&node, &place, top.0, &[vec![top], leaves].concat()).await;

    let list = node.json(&["ls", &root]).await;
    assert_eq!(list.as_array().unwrap().len(), NAMES.len());
    let table = node.says(&["ls", &root]).await;
    for (odd, _) in NAMES {
        let text = name::text(odd);
        let entry = list.as_array().unwrap().iter().find(|entry| entry["name"] == text.as_str());
        let entry = entry.unwrap_or_else(|| panic!("{text} is listed: {list}"));
        let exact = text.as_bytes() == odd;
        let digits: String = odd.iter().map(|byte| format!("{byte:02x}")).collect();
        assert_eq!(entry.get("name_hex").is_none(), exact, "{entry}");
        assert!(exact || entry["name_hex"] == digits.as_str(), "{entry}");
        // As it is shown, so it is typed.
        assert!(table.contains(&text), "{text}: {table}");
        let content = node.run(&["cat", &format!("{root}/{text}")]).await;
        assert_eq!(content.stdout, text, "{content:?}");
    }
    assert!(!table.contains(|c: char| c.is_control() && c != '\n'), "{table:?}");

    let place_of_copies = place.path("copies");
    std::fs::create_dir(&place_of_copies).unwrap();
    let copy = place_of_copies.join("copy");
    let got = node.run(&["get", &root, "-o", copy.to_str().unwrap()]).await;
    assert_eq!(got.status.code(), Some(4), "{got:?}");
    let mut possible: Vec<Vec<u8>> =
        NAMES.iter().filter(|(_, can)| *can).map(|(name, _)| name.to_vec()).collect();
    possible.sort();
    assert_eq!(files_in(&copy), possible);
    for name in &possible {
        let content = std::fs::read(copy.join(OsStr::from_bytes(name))).unwrap();
        assert_eq!(content, name::text(name).as_bytes());
    }
    assert_eq!(files_in(&place_of_copies), [b"copy"], "nothing went anywhere else");
    for (odd, _) in NAMES.iter().filter(|(_, can)| !can) {
        let said = format!("skipped: {}: ", name::text(odd));
        assert!(got.stderr.contains(&said), "{said}: {got:?}");
    }

    // An archive takes the long name, too.
    let tar = place.path("copy.tar");
    let got = node.run(&["get", "--archive", &root, "-o", tar.to_str().unwrap()]).await;
    assert_eq!(got.status.code(), Some(4), "{got:?}");
    let mut archive = tar::Archive::new(std::fs::File::open(tar).unwrap());
    let paths = archive.entries().unwrap().map(|entry| entry.unwrap().path_bytes().into_owned());
    let names: Vec<_> =
        paths.filter_map(|path| path.split(|b| *b == b'/').nth(1).map(<[u8]>::to_vec)).collect();
    let names: Vec<_> = names.into_iter().filter(|name| !name.is_empty()).collect();
    assert_eq!(names.len(), possible.len() + 1, "{names:?}");
    assert!(possible.iter().all(|name| names.contains(name)), "{names:?}");
}

#[tokio::test]
async fn a_link_that_nobody_can_follow_hides_nothing_beside_it_and_is_never_pinned() {
    let place = Place::new();
    let node = place.node("n", &[]).await;
    let good = raw(Hash::Blake2b(32), b"good");
    let foreign = Cid::new_v1(0x78, *raw(Hash::Sha2_256, b"a tree of Git").0.hash());
    // A file whose part has a name, which no file has.
    let part = PbLink { cid: good.0, name: Some(b"part"), tsize: None };
    let file = Data { filesize: Some(4), blocksizes: vec![4], ..Data::new(DataType::File) };
    let broken = dag_pb::encode(&[part], Some(&file.encode()));
    let broken = (sha2_256_cid(Version::V1, Codec::DagPb, &broken), broken);
    let entries: [(&[u8], Cid); 5] =
        [(b"a", good.0), (b"b", md5()), (b"c", foreign), (b"d", good.0), (b"e", broken.0)];
    let top = folder(&entries);
    let root = top.0.to_string();
    let file = place.file("in.car", write_car(&[top.0], &vec![top, good, broken]));
    let file = file.to_str().unwrap();
    node.run(&["dag", "import", file]).await.refused(2, "E_HASH", &["0xd5", "blake2b"]);
    assert_eq!(node.json(&["pin", "ls"]).await.as_array().unwrap().len(), 0);
    node.says(&["dag", "import", "--pin-roots=false", file]).await;
    let list = node.json(&["ls", &root]).await;
    assert_eq!(list.as_array().unwrap().len(), entries.len());
    assert!(list[1]["problem"].as_str().unwrap().contains("0xd5"), "{list}");
    assert_eq!(node.says(&["cat", &format!("{root}/d")]).await, "good");
    let copy = place.path("copy");
    let got = node.run(&["get", &root, "-o", copy.to_str().unwrap()]).await;
    assert_eq!(got.status.code(), Some(4), "{got:?}");
    assert_eq!(files_in(&copy), [b"a", b"d"]);
    for said in ["skipped: b: ", "skipped: c: ", "skipped: e: ", "has a name"] {
        assert!(got.stderr.contains(said), "{said}: {got:?}");
    }
    // In a cluster a pin is committed before anybody fetches what is below it.
    let master = place.master("m").await;
    master.says(&["dag", "import", "--pin-roots=false", file]).await;
    master.run(&["pin", "add", &root]).await.refused(2, "E_HASH", &["0xd5"]);
}

#[tokio::test]
async fn what_can_never_be_verified_or_followed_is_refused_at_once() {
    let place = Place::new();
    let alone = place.node("n", &[]).await;
    let master = place.master("m").await;
    let (unknown, md5_block) =
        (md5().to_string(), place.file("md5.car", write_car(&[md5()], &vec![(md5(), vec![1])])));
    let content = place.file("content", "some bytes");
    let content = content.to_str().unwrap();
    let git = Cid::new_v1(0x78, *raw(Hash::Sha2_256, b"a tree of Git").0.hash()).to_string();
    for node in [&alone, &master] {
        for refused in [
            &["pin", "add", &unknown][..],
            &["block", "get", &unknown],
            &["cat", &unknown],
            &["ls", &unknown],
            &["dag", "get", &unknown],
            &["dag", "export", &unknown, "-o", "never.car"],
            &["dag", "import", md5_block.to_str().unwrap()],
        ] {
            node.run(refused).await.refused(2, "E_HASH", &["0xd5"]);
        }
        node.run(&["pin", "add", &git]).await.refused(2, "E_CODEC", &["0x78"]);
        node.run(&["block", "put", "--hash", "md5", content]).await.refused(2, "E_HASH", &["md5"]);
        assert_eq!(node.json(&["pin", "ls"]).await.as_array().unwrap().len(), 0);
        for hash in ["sha1", "sha3-384", "keccak-256", "blake2b-256", "blake2s-256", "dbl-sha2-256"]
        {
            let cid = node.says(&["-q", "block", "put", "--pin", "--hash", hash, content]).await;
            assert_eq!(node.says(&["block", "get", cid.trim()]).await, "some bytes", "{hash}");
            node.says(&["pin", "rm", cid.trim()]).await;
        }
    }
}
