//! Reading through a node.

use ipfs_kit_client::{Client, Error};

/// All bytes of a file.
pub async fn read_file(client: &Client, path: &str) -> Result<Vec<u8>, Error> {
    let mut download = client.cat(path, Default::default()).await?;
    let mut bytes = Vec::new();
    while let Some(part) = download.next().await? {
        bytes.extend_from_slice(&part);
    }
    Ok(bytes)
}
