//! The requests and faults of an encrypted remote.

use ipfs_kit_core::remote::objects::Blob;

use super::objects::{bucket, methods};
use super::*;
use crate::encryption::tests::{KEY, OTHER_KEY, content, id, keyring};

const PREFIX: &str = "cold-0000000000000000.enc";

fn client(server: &Server, key: &str) -> S3 {
    server.client_with(PREFIX, Some((keyring(key), id(key)))).unwrap()
}

fn recorded(key: &str) -> RemoteObject {
    RemoteObject { blob: Some(Blob::encrypted(id(key))), ..pack() }
}

#[tokio::test]
async fn a_range_costs_one_request_for_its_frames() {
    let (server, content) = (bucket("").await, content(200_000));
    let client = client(&server, KEY);
    client.put(&pack(), content.clone()).await.unwrap();
    for range in [70_000..70_001, 65_535..65_537, 199_999..200_000] {
        let read = client.get(&pack(), range.start as u64..range.end as u64).await;
        assert_eq!(read.unwrap(), content.slice(range));
    }
    assert_eq!(methods(&server), ["PUT", "GET", "GET", "GET"]);
    let requests = server.requests();
    assert_eq!(requests[0].body.len(), 200_000 + 4 * 60);
    assert!(!requests[0].body.windows(16).any(|bytes| *bytes == content[..16]));
    assert_eq!(requests[1].headers["range"], "bytes=65596-131191");
    for beyond in [199_999..200_001, 300_000..300_001] {
        assert_eq!(client.get(&pack(), beyond).await.unwrap_err().fault, RemoteFault::Corrupt);
    }
}

#[tokio::test]
async fn a_missing_key_is_no_damage_but_a_foreign_object_is() {
    let server = bucket("").await;
    let (client, other) = (client(&server, KEY), client(&server, OTHER_KEY));
    client.put(&pack(), content(100)).await.unwrap();
    assert_eq!(other.key_of(&pack()).await, Ok(id(KEY)));
    for object in [pack(), recorded(KEY)] {
        assert_eq!(other.get(&object, 0..1).await.unwrap_err().fault, RemoteFault::Credentials);
    }
    assert!(other.get(&recorded(OTHER_KEY), 0..1).await.unwrap_err().is_damage());
    // The server has one object for all names.
    server.client().put(&pack(), content(100)).await.unwrap();
    assert!(client.get(&pack(), 0..1).await.unwrap_err().is_damage());
}

#[tokio::test]
async fn nothing_is_written_without_the_key() {
    let server = bucket("").await;
    for keys in [None, Some((Keyring::default(), id(KEY))), Some((keyring(OTHER_KEY), id(KEY)))] {
        assert_eq!(server.client_with(PREFIX, keys).err().unwrap().fault, RemoteFault::Credentials);
    }
    assert!(client(&server, KEY).put(&recorded(OTHER_KEY), content(1)).await.is_err());
    assert!(server.requests().is_empty());
}
