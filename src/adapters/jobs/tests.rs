//! Inputs stay in their folder.

use std::io::ErrorKind;
use std::os::unix::ffi::OsStrExt;

use ipfs_kit_actors::ports::jobs::InputPart;

use super::folder;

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
