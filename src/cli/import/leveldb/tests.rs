//! The directory `kubo` is the database of a small repository that Kubo 0.40.1 wrote. Its tables have three pins, the
//! root of the mutable files and two IPNS records. Its log removes one of the pins.

use std::path::PathBuf;

use super::cursor::checksum;
use super::*;

/// Copies the database into `directory`.
pub fn copy_fixture(directory: &Path) {
    fs::create_dir_all(directory).unwrap();
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("import/leveldb/kubo");
    for file in fs::read_dir(fixture).unwrap() {
        let file = file.unwrap();
        fs::copy(file.path(), directory.join(file.file_name())).unwrap();
    }
}

fn fixture() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    copy_fixture(directory.path());
    directory
}

fn log_in(directory: &Path) -> PathBuf {
    let mut paths = fs::read_dir(directory).unwrap().map(|file| file.unwrap().path());
    paths.find(|path| path.extension().is_some_and(|ending| ending == "log")).unwrap()
}

fn pins(directory: &Path) -> Result<usize, CliError> {
    scan(directory, &[b"/pins/pin/".as_slice()]).map(|entries| entries.len())
}

fn fragment(kind: u8, payload: &[u8]) -> Vec<u8> {
    let checked = [&[kind][..], payload].concat();
    let (sum, len) = (checksum(&checked) as u32, payload.len() as u16);
    [&sum.to_le_bytes()[..], &len.to_le_bytes()[..], &checked[..]].concat()
}

fn records(file: &[u8]) -> Parsed<Vec<Vec<u8>>> {
    let mut found = Vec::new();
    log::records(file, &mut |record| {
        found.push(record.to_vec());
        Ok(())
    })?;
    Ok(found)
}

#[test]
fn a_deletion_in_the_log_hides_a_value_in_a_table() {
    let directory = fixture();
    assert_eq!(pins(directory.path()), Ok(2));
    fs::write(log_in(directory.path()), b"").unwrap();
    assert_eq!(pins(directory.path()), Ok(3));
}

#[test]
fn a_missing_table_is_an_error() {
    let directory = fixture();
    fs::remove_file(directory.path().join("000018.ldb")).unwrap();
    assert_eq!(pins(directory.path()).unwrap_err().code(), Code::Io);
}

#[test]
fn a_changed_byte_of_a_table_is_an_error_or_has_no_effect() {
    let directory = fixture();
    let table = fs::read(directory.path().join("000018.ldb")).unwrap();
    let read = |file: &[u8]| {
        let mut found = Vec::new();
        let result = table::entries(file, &mut |key, value| {
            found.push([key, value].concat());
            Ok(())
        });
        result.map(|()| found)
    };
    let intact = read(&table).unwrap();
    assert!(intact.len() > 5);
    for at in 0..table.len() {
        let mut changed = table.clone();
        changed[at] ^= 0x55;
        assert!(read(&changed).ok().is_none_or(|found| found == intact), "byte {at}");
    }
}

#[test]
fn fragments_are_joined_across_pages() {
    // The first record leaves 3 bytes of its page, too few for a header.
    let (short, long) = (vec![1; 32 * 1024 - 10], vec![2; 32 * 1024 - 7]);
    let file = [fragment(1, &short), vec![0; 3], fragment(2, &long), fragment(4, b"end")].concat();
    let joined = [long.as_slice(), b"end".as_slice()].concat();
    assert_eq!(records(&file), Ok(vec![short, joined]));
}

#[test]
fn a_cut_off_record_is_ignored_but_a_corrupt_one_is_not() {
    let mut file = [fragment(1, b"one"), fragment(1, b"two")].concat();
    assert_eq!(records(&file[..file.len() - 1]), Ok(vec![b"one".to_vec()]));
    file[8] ^= 1;
    assert!(records(&file).is_err());
}

#[test]
fn snappy_copies_may_overlap_their_output() {
    // 11 bytes: the literal "ab", 6 bytes from 2 back, 3 bytes from 7 back.
    let input = [11, 0b100, b'a', b'b', 0b1001, 2, 0b1010, 7, 0];
    assert_eq!(snappy::decompress(&input), Ok(b"ababababbab".to_vec()));
    assert!(snappy::decompress(&[4, 0b1, 1]).is_err());
    assert!(snappy::decompress(&[0xff, 0xff, 0xff, 0xff, 0x0f]).is_err());
}
