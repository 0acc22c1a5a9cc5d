//! Tests of the search for a backup, against a bucket in memory.

use super::*;
use crate::remote::bucket::Bucket;
use crate::remote::bucket::tests::{bucket_with, put};
use crate::remote::stored::find_prefix;

const PREFIX: &str = "cold-0123456789abcdef";

async fn with_backups() -> Bucket {
    let objects = [
        ("path/cold-0123456789abcdef/backups/0000000000000009.backup", "old"),
        ("path/cold-0123456789abcdef/backups/0000000000000010.backup", "new"),
        ("path/cold-0123456789abcdef/backups/notes.txt", "other"),
        ("path/photos/a.jpg", "other"),
    ];
    bucket_with("s3://b/path", &objects).await
}

async fn stored(prefix: &str) -> StoredRemote {
    StoredRemote {
        bucket: with_backups().await,
        prefix: prefix.to_owned(),
        name: "cold".to_owned(),
    }
}

#[tokio::test]
async fn exactly_one_prefix_is_needed() {
    let none = find_prefix(&bucket_with("s3://b", &[("photos/a.jpg", "")]).await).await;
    assert_eq!(none.unwrap_err().code(), Code::NotFound);
    let bucket = with_backups().await;
    assert_eq!(find_prefix(&bucket).await.unwrap(), PREFIX);
    put(&bucket, "path/warm-00000000000000ff/packs/1.car", b"").await;
    let several = find_prefix(&bucket).await.unwrap_err().summary();
    assert!(several.contains(PREFIX) && several.contains("warm-00000000000000ff"), "{several}");
}

#[tokio::test]
async fn the_newest_backup_is_the_default_and_older_ones_are_named() {
    let backup = fetch(&stored(PREFIX).await, None).await.unwrap();
    assert_eq!(backup.bytes, "new");
    assert_eq!(backup.url, format!("s3://b/path/{PREFIX}/backups/0000000000000010.backup"));
    assert!(backup.hint.ends_with(": 0000000000000009.backup"), "{}", backup.hint);
}

#[tokio::test]
async fn a_backup_is_selected_by_name() {
    let remote = stored(PREFIX).await;
    for name in ["0000000000000009.backup", "backups/0000000000000009.backup"] {
        assert_eq!(fetch(&remote, Some(name)).await.unwrap().bytes, "old");
    }
    let unknown = fetch(&remote, Some("notes.txt")).await;
    assert_eq!(unknown.unwrap_err().code(), Code::NotFound);
    let absent = fetch(&stored("warm-00000000000000ff").await, None).await;
    assert_eq!(absent.unwrap_err().code(), Code::NotFound);
}
