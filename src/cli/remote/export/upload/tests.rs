//! Tests of uploads, against a bucket in memory.

use std::future::ready;

use object_store::ObjectStoreExt;
use object_store::path::Path;

use super::*;
use crate::remote::bucket::tests::bucket_with;

const FIRST: &str = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";
const SECOND: &str = "bafkreihdwdcefgh4dqkjv67uzcmw7ojee6xedzdetojuzjevtenxquvyku";

fn file(cid: &str, size_bytes: u64) -> File {
    File { key: Path::from("file"), cid: cid.parse().unwrap(), size_bytes }
}

async fn upload(uploader: &Uploader<'_>, cid: &str, content: &[u8]) -> Result<Outcome, CliError> {
    let read = |range: Range<u64>| {
        ready(Ok(Bytes::copy_from_slice(&content[range.start as usize..range.end as usize])))
    };
    uploader.upload(&file(cid, content.len() as u64), read).await
}

async fn stored(bucket: &Bucket) -> Vec<u8> {
    bucket.store.objects.get(&Path::from("file")).await.unwrap().bytes().await.unwrap().to_vec()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_is_written_once() {
    for size_bytes in [0, 5, 2 * PART_BYTES + 1] {
        let content: Vec<u8> = (0..size_bytes).map(|at| (at % 251) as u8).collect();
        let bucket = bucket_with("s3://b", &[]).await;
        let uploader = Uploader::new(&bucket, false);
        assert_eq!(upload(&uploader, FIRST, &content).await, Ok(Outcome::Written));
        assert_eq!(upload(&uploader, FIRST, &content).await, Ok(Outcome::Unchanged));
        assert!(stored(&bucket).await == content);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn other_content_is_replaced_only_with_overwrite() {
    let bucket = bucket_with("s3://b", &[("file", "old")]).await;
    for (cid, content) in [(FIRST, b"one"), (SECOND, b"two")] {
        let before = stored(&bucket).await;
        let refused = upload(&Uploader::new(&bucket, false), cid, content).await;
        assert_eq!(refused.unwrap_err().code(), Code::Destination);
        assert_eq!(stored(&bucket).await, before);
        assert_eq!(upload(&Uploader::new(&bucket, true), cid, content).await, Ok(Outcome::Written));
        assert_eq!(stored(&bucket).await, content);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_read_leaves_no_object() {
    let bucket = bucket_with("s3://b", &[]).await;
    let read = |range: Range<u64>| {
        ready(match range.start {
            0 => Ok(Bytes::from(vec![0; PART_BYTES as usize])),
            _ => Err(CliError::new(Code::NotFound, "a block is missing")),
        })
    };
    let file = file(FIRST, PART_BYTES + 1);
    let failed = Uploader::new(&bucket, false).upload(&file, read).await;
    assert_eq!(failed.unwrap_err().code(), Code::NotFound);
    assert!(bucket.head(&file.key).await.unwrap().is_none());
}
