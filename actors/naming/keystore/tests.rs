//! Keys and sequence numbers on a simulated disk.

use ipfs_kit_store::disk::SimDisk;

use super::*;

struct Inline;

impl Executor for Inline {
    fn run(&self, _: WorkLane, job: Box<dyn FnOnce() + Send>) {
        job();
    }
}

fn key(seed: u8) -> PrivateKey {
    PrivateKey::from_seed([seed; 32]).unwrap()
}

fn disk() -> Arc<dyn Disk> {
    Arc::new(SimDisk::new(1))
}

fn open(disk: &Arc<dyn Disk>) -> Keystore {
    Keystore::open(Arc::clone(disk), Arc::new(Inline), Some(key(0))).unwrap()
}

fn record(value: &str) -> Record {
    Record { value: value.into(), sequence: 0, ttl_ms: 10, expires_ms: 1000 }
}

async fn publish(store: &Keystore, seen: Option<u64>) -> Result<u64, KeystoreError> {
    store.publish(key(1), record("a"), 1000, seen).await.map(|it| it.record.sequence)
}

#[tokio::test]
async fn a_label_may_begin_with_a_hyphen_or_an_underscore() {
    let disk = disk();
    let store = open(&disk);
    store.add("-a".into(), key(1)).await.unwrap();
    store.add("_a".into(), key(2)).await.unwrap();
    let reopened = open(&disk);
    assert_eq!(reopened.key("-a").unwrap().name(), key(1).name());
    assert_eq!(reopened.key("_a").unwrap().name(), key(2).name());
}

#[tokio::test]
async fn a_label_cannot_leave_the_directory_or_replace_a_key() {
    let disk = disk();
    let store = open(&disk);
    store.add("site".into(), key(1)).await.unwrap();
    let long = "a".repeat(LABEL_LEN_MAX + 1);
    for label in ["", ".", "..", "../ipfs", "a/b", "/a", "a\0", ".a", SELF, "site", long.as_str()] {
        assert!(store.add(label.into(), key(2)).await.is_err(), "{label:?}");
    }
    assert!(matches!(store.add("again".into(), key(1)).await, Err(KeystoreError::Exists(_))));
    assert!(store.remove(SELF.into()).await.is_err() && store.exportable(SELF).is_err());
    let expected = [(SELF.to_owned(), key(0).name()), ("site".to_owned(), key(1).name())];
    assert_eq!(open(&disk).list(), expected);
}

#[tokio::test]
async fn sequence_numbers_never_go_back() {
    let disk = disk();
    let store = open(&disk);
    store.add("site".into(), key(1)).await.unwrap();
    assert_eq!(publish(&store, None).await.unwrap(), 0);
    assert_eq!(publish(&store, Some(7)).await.unwrap(), 8);
    store.remove("site".into()).await.unwrap();
    let store = open(&disk);
    assert_eq!(store.published(&key(1).name()), None);
    store.add("other".into(), key(1)).await.unwrap();
    assert_eq!(publish(&store, Some(3)).await.unwrap(), 9);
    assert!(matches!(publish(&store, Some(u64::MAX)).await, Err(KeystoreError::SequenceExhausted)));
}

#[tokio::test]
async fn a_record_is_renewed_at_half_its_lifetime_and_yields_to_a_newer_one() {
    let store = open(&disk());
    assert_eq!(store.renew(key(1), None, 0).await.unwrap(), None);
    publish(&store, None).await.unwrap();
    let newer = Record { sequence: 5, ..record("b") };
    for (seen, now_ms, expected) in [
        (None, 499, record("a")),
        (None, 500, Record { expires_ms: 1500, ..record("a") }),
        (Some(newer.clone()), 600, Record { expires_ms: 1600, ..newer.clone() }),
        (Some(record("a")), 700, Record { expires_ms: 1600, ..newer }),
    ] {
        assert_eq!(store.renew(key(1), seen, now_ms).await.unwrap().unwrap().record, expected);
    }
}

#[tokio::test]
async fn a_damaged_record_is_not_skipped() {
    let disk = disk();
    publish(&open(&disk), None).await.unwrap();
    write_atomic(&*disk, &join(PUBLISHED_DIR, &key(1).name().to_string()), b"damaged").unwrap();
    assert!(Keystore::open(disk, Arc::new(Inline), None).is_err());
}

#[tokio::test]
async fn a_rename_replaces_a_key_only_on_request() {
    let disk = disk();
    let store = open(&disk);
    store.add("a".into(), key(1)).await.unwrap();
    store.add("b".into(), key(2)).await.unwrap();
    for (from, to, force) in [("a", "b", false), ("a", SELF, true), ("a", "../b", true)] {
        assert!(store.rename(from.into(), to.into(), force).await.is_err(), "{to}");
    }
    assert_eq!(store.rename("a".into(), "a".into(), true).await.unwrap(), (key(1).name(), false));
    assert_eq!(store.rename("a".into(), "b".into(), true).await.unwrap(), (key(1).name(), true));
    let expected = [("b".to_owned(), key(1).name()), (SELF.to_owned(), key(0).name())];
    assert_eq!(store.list(), expected);
    assert_eq!(open(&disk).list(), expected);
}
