//! Tests of locations and ranges, and a bucket in memory for other tests.

use object_store::ObjectStoreExt;
use object_store::memory::InMemory;

use super::*;

/// A bucket at `url` that has these objects, by their full keys.
pub(in crate::remote) async fn bucket_with(url: &str, objects: &[(&str, &str)]) -> Bucket {
    let store = s3::Store::of(std::sync::Arc::new(InMemory::new()));
    let bucket =
        Bucket { store, location: Location::parse(url).unwrap(), keys: Keyring::default() };
    for (key, content) in objects {
        put(&bucket, key, content.as_bytes()).await;
    }
    bucket
}

/// Creates or replaces an object.
pub(in crate::remote) async fn put(bucket: &Bucket, key: &str, content: &[u8]) {
    bucket.store.objects.put(&Path::parse(key).unwrap(), content.to_vec().into()).await.unwrap();
}

#[test]
fn keys_are_not_percent_encoded() {
    let location = Location::parse("s3://bucket/50% [a]/").unwrap();
    assert_eq!(location.url(), "s3://bucket/50% [a]");
    assert_eq!(location.key("b#/é").unwrap().to_string(), "50% [a]/b#/é");
    let root = Location::parse("s3://bucket").unwrap();
    assert_eq!(root.url_of(&root.key("a").unwrap()), "s3://bucket/a");
}

#[test]
fn other_urls_are_usage_errors() {
    for url in ["bucket/path", "s3://", "s3://key:secret@bucket", "s3://bucket/a/../b"] {
        assert_eq!(Location::parse(url).unwrap_err().code(), Code::Usage, "{url}");
    }
}

#[test]
fn ranges_cover_the_size() {
    assert_eq!(ranges(0, 4).count(), 0);
    assert_eq!(Vec::from_iter(ranges(8, 4)), [0..4, 4..8]);
    assert_eq!(Vec::from_iter(ranges(9, 4)), [0..4, 4..8, 8..9]);
}
