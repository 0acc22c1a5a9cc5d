//! Inode numbers, and the prediction of the next files.

use super::*;

fn link(target: &str) -> Inode {
    Inode::new(Content::Link(target.as_bytes().into()))
}

#[test]
fn a_number_belongs_to_one_path_and_content_until_the_kernel_forgets_it() {
    let mut inodes = Inodes::new(Inode::top());
    let number = inodes.number(ROOT, b"name", &link("old"));
    inodes.remember(number, &link("old"));
    inodes.remember(number, &link("old"));
    assert_eq!(inodes.number(ROOT, b"name", &link("old")), number);
    assert_ne!(inodes.number(ROOT, b"name", &link("new")), number);
    assert_ne!(inodes.number(ROOT, b"other", &link("old")), number);
    assert_ne!(inodes.number(number, b"name", &link("old")), number);

    assert!(!inodes.forget(number, 1) && inodes.get(number).is_some());
    assert!(inodes.forget(number, 1) && inodes.get(number).is_none());
    assert_eq!(inodes.number(ROOT, b"name", &link("old")), number);
    assert!(!inodes.forget(ROOT, 9));
}

#[test]
fn files_are_prefetched_only_while_they_are_read_in_order() {
    let mut inodes = Inodes::new(Inode::top());
    for number in 10..110 {
        inodes.remember(number, &link(""));
        inodes.link(number - 1, number);
    }
    for number in [90, 50, 70, 49] {
        assert!(inodes.predict(number, 8).is_empty());
    }
    let mut prefetched = Vec::from_iter((10..40).flat_map(|number| inodes.predict(number, 8)));
    prefetched.dedup();
    assert_eq!(prefetched, Vec::from_iter(12..48));
}
