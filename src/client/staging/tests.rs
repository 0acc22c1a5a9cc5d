//! One at a time makes a destination, and what was left of an earlier one is in nobody's way.

use std::fs;

use ipfs_kit_model::error_code::Code;

use super::*;

fn path_of(staging: &Staging) -> PathBuf {
    folder_of(&staging.dest).join(&staging.name)
}

fn names(folder: &Path) -> Vec<OsString> {
    fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().file_name()).collect()
}

/// Destinations whose names need care.
fn destinations(folder: &Path) -> Vec<PathBuf> {
    let long = "ü".repeat(127);
    let names: [&[u8]; 4] = [b"plain", b"caf\xe9", long.as_bytes(), &[b'x'; 255]];
    names.iter().map(|name| folder.join(OsStr::from_bytes(name))).collect()
}

#[test]
fn what_a_killed_command_left_is_replaced_and_what_is_at_work_stays() {
    let room = tempfile::tempdir().unwrap();
    for dest in destinations(room.path()) {
        for make in [Staging::file, Staging::folder] {
            let first = make(&dest).unwrap();
            for again in [Staging::file, Staging::folder] {
                let error = again(&dest).err().expect("somebody is at work");
                assert_eq!(error.code(), Code::Destination);
                assert!(error.to_string().contains("is currently writing"), "{error}");
            }
            assert!(path_of(&first).exists());
            // A killed process gives its lock back and removes nothing.
            let left = path_of(&first);
            if left.is_dir() {
                fs::create_dir(left.join("content")).unwrap();
            }
            first.made.unlock().unwrap();
            std::mem::forget(first);
            assert_eq!(names(room.path()).len(), 1);
            drop(make(&dest).unwrap());
            assert!(names(room.path()).is_empty(), "{:?}", names(room.path()));
        }
    }
}

#[test]
fn destinations_that_begin_alike_are_made_side_by_side() {
    let room = tempfile::tempdir().unwrap();
    let long = |end: &str| room.path().join("x".repeat(250) + end);
    let (mut one, two) = (Staging::file(&long("1")).unwrap(), Staging::file(&long("2")).unwrap());
    one.write(b"whole").unwrap();
    one.place().unwrap();
    drop(two);
    assert_eq!(names(room.path()), [long("1").file_name().unwrap()]);
    assert_eq!(fs::read(long("1")).unwrap(), b"whole");
}

#[test]
fn many_at_once_make_it_once() {
    let room = tempfile::tempdir().unwrap();
    let dest = room.path().join("dest");
    let made = std::thread::scope(|scope| {
        let make = || -> Result<(), DestinationError> {
            let mut staging = Staging::file(&dest)?;
            staging.write(b"whole")?;
            staging.place()
        };
        let all: Vec<_> = (0..8).map(|_| scope.spawn(make)).collect();
        all.into_iter().map(|one| one.join().unwrap()).filter(Result::is_ok).count()
    });
    assert_eq!(made, 1);
    assert_eq!(names(room.path()), ["dest"]);
}

#[test]
fn what_somebody_else_has_put_there_is_not_removed() {
    let room = tempfile::tempdir().unwrap();
    let dest = room.path().join("dest");
    // Whoever may write to the folder can give anything in it this name.
    let taken = room.path().join(name_for(&dest));
    fs::create_dir_all(taken.join("papers")).unwrap();
    let error = Staging::folder(&dest).err().expect("something is in the way");
    assert!(error.to_string().contains("in the way"), "{error}");
    assert!(taken.join("papers").exists());
    fs::remove_dir_all(&taken).unwrap();
    std::os::unix::fs::symlink(room.path(), &taken).unwrap();
    assert!(Staging::file(&dest).is_err());
    assert_eq!(names(room.path()), [name_for(&dest)]);
}

#[test]
fn what_its_owner_may_not_read_is_removed_as_well() {
    use std::os::unix::fs::PermissionsExt;
    let room = tempfile::tempdir().unwrap();
    let staging = Staging::folder(&room.path().join("dest")).unwrap();
    let content = path_of(&staging).join(CONTENT);
    fs::create_dir_all(content.join("inner/innermost")).unwrap();
    for (folder, mode) in [("inner/innermost", 0), ("inner", 0o500), ("", 0)] {
        let mode = fs::Permissions::from_mode(mode);
        fs::set_permissions(content.join(folder), mode).unwrap();
    }
    drop(staging);
    assert!(names(room.path()).is_empty());
}
