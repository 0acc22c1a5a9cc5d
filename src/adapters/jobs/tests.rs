//! Inputs and removals stay in the jobs' directories.

use std::io::ErrorKind;
use std::os::unix::ffi::OsStrExt;

use ipfs_kit_actors::ports::jobs::InputPart;

use super::{JOBS, folder, leftovers};

#[test]
fn no_input_is_written_through_a_link_or_above_the_folder() {
    let (inputs, outside) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let put = |path: &[&str], part| {
        let path: Vec<Vec<u8>> = path.iter().map(|name| name.as_bytes().to_vec()).collect();
        folder::put(inputs.path().to_owned(), &path, part).map_err(|error| error.kind())
    };
    let file = || InputPart::File("mine".into());
    let link = |to: &str| InputPart::Symlink(outside.path().join(to).as_os_str().as_bytes().into());
    assert_eq!([put(&["folder"], link("")), put(&["file"], link("key"))], [Ok(()); 2]);
    assert_eq!(put(&["folder"], InputPart::Directory), Err(ErrorKind::AlreadyExists));
    assert_eq!(put(&["folder", "key"], file()), Err(ErrorKind::AlreadyExists));
    assert_eq!(put(&["file"], file()), Err(ErrorKind::AlreadyExists));
    assert_eq!(put(&["..", "key"], file()), Err(ErrorKind::InvalidInput));
    assert_eq!(put(&["/key"], file()), Err(ErrorKind::InvalidInput));
    assert_eq!(outside.path().read_dir().unwrap().count(), 0);
}

#[test]
fn an_interrupted_removal_frees_the_name_and_is_finished_by_the_next_start() {
    let data = tempfile::tempdir().unwrap();
    let (data, jobs) = (data.path(), data.path().join(JOBS));
    std::fs::create_dir_all(data.join("blocks/kept")).unwrap();
    std::fs::create_dir_all(jobs.join("1-0-1")).unwrap();
    leftovers::remove_with(data, drop);
    assert_eq!(data.read_dir().unwrap().count(), 2);
    std::os::unix::fs::symlink("blocks", &jobs).unwrap();
    leftovers::remove_with(data, |job| job());
    assert_eq!(data.read_dir().unwrap().count(), 1);
    assert!(data.join("blocks/kept").exists());
}
