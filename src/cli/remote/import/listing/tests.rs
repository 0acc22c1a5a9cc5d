//! Tests of listings and chunks, against a bucket in memory.

use super::*;
use crate::remote::bucket::tests::{bucket_with, put};

fn tree(listing: &Listing) -> Vec<String> {
    let show =
        |entry: &Entry| format!("{}{}", entry.path, if entry.is_directory { "/" } else { "" });
    listing.entries.iter().map(show).collect()
}

fn empty(path: &str, is_directory: bool) -> Entry {
    Entry {
        path: path.into(),
        size_bytes: 0,
        is_directory,
        version: Version::ModifiedMs(0),
        unreadable: OnceLock::new(),
    }
}

#[tokio::test]
async fn objects_below_the_prefix_are_in_depth_first_order() {
    let objects =
        [("in/a-b", "1"), ("in/a/50%", "22"), ("in/.empty", ""), ("inner/x", "3"), ("out", "4")];
    let listing = Listing::read(&bucket_with("s3://b/in", &objects).await).await.unwrap();
    assert_eq!(tree(&listing), [".empty", "a/50%", "a-b"]);
    assert_eq!(listing.bytes(), 3);
    assert!(listing.left_out.is_empty());
}

#[tokio::test]
async fn an_empty_listing_is_an_error() {
    let bucket = bucket_with("s3://b/in", &[("out", "1")]).await;
    assert_eq!(Listing::read(&bucket).await.unwrap_err().code(), Code::NotFound);
}

#[tokio::test]
async fn a_file_with_the_path_of_a_directory_is_left_out() {
    let bucket = bucket_with("s3://b", &[("a", "1"), ("a-b", "2"), ("a/c", "3")]).await;
    let listing = Listing::read(&bucket).await.unwrap();
    assert_eq!(tree(&listing), ["a/", "a/c", "a-b"]);
    assert_eq!(listing.left_out.lines(), ["a: a directory has the same path"]);
    assert_eq!(listing.bytes(), 2);
}

#[tokio::test]
async fn an_empty_key_that_is_no_object_is_a_marker() {
    let bucket = bucket_with("s3://b", &[("file", "")]).await;
    for (path, is_marker) in [("file", false), ("marker", true)] {
        let mut entry = empty(path, false);
        detect_marker(&bucket, &mut entry).await.unwrap();
        assert_eq!(entry.is_directory, is_marker);
    }
}

#[test]
fn markers_become_directories() {
    let mut listing = Listing::default();
    let paths = [("b/c", false), ("b", true), ("a", true), ("d", false), ("d", false)];
    listing.arrange(paths.into_iter().map(|(path, is_marker)| empty(path, is_marker)).collect());
    assert_eq!(tree(&listing), ["a/", "b/", "b/c", "d/"]);
    assert_eq!(listing.left_out.lines(), ["d: a directory has the same path"]);
}

#[tokio::test]
async fn chunks_add_up_to_the_object() {
    let content: Vec<u8> = (0..CHUNK_BYTES + 5).map(|at| (at % 251) as u8).collect();
    let bucket = bucket_with("s3://b", &[]).await;
    put(&bucket, "large", &content).await;
    let listing = Listing::read(&bucket).await.unwrap();
    let chunks = Vec::from_iter(listing.entries[0].chunks());
    assert_eq!(chunks.len(), 2);
    assert_ne!(chunks[0].id("import"), chunks[1].id("import"));
    let mut downloaded = Vec::new();
    for chunk in chunks {
        downloaded.extend_from_slice(&chunk.download(&bucket).await.unwrap().unwrap());
    }
    assert!(downloaded == content);
}

#[tokio::test]
async fn a_replaced_object_is_refused_and_gets_another_id() {
    let bucket = bucket_with("s3://b", &[("changed", "old"), ("same", "old")]).await;
    let before = Listing::read(&bucket).await.unwrap();
    put(&bucket, "changed", b"new").await;
    let after = Listing::read(&bucket).await.unwrap();
    let id =
        |listing: &Listing, at: usize| listing.entries[at].chunks().next().unwrap().id("import");
    assert_ne!(id(&before, 0), id(&after, 0));
    assert_eq!(id(&before, 1), id(&after, 1));
    let stale = before.entries[0].chunks().next().unwrap();
    assert_eq!(stale.download(&bucket).await.unwrap_err().code(), Code::Conflict);
}
