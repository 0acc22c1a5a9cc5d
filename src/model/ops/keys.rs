//! IPNS keys. The types that carry a private key do not implement `Debug`, so that they can't be logged by accident.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// One of this node's keys.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KeyRequest {
    /// The key's name on this node: up to 160 bytes, without a slash or a leading dot.
    pub name: String,
}

/// A new name for one of this node's keys.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KeyRenameRequest {
    /// The current name; not `self`.
    pub from: String,
    /// The new name.
    pub to: String,
    /// Whether to delete a key that already has the new name.
    #[serde(default)]
    pub force: bool,
}

/// A key under its new name.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct KeyRenamed {
    /// Its IPNS name is unchanged.
    pub key: IpnsKey,
    /// Whether another key had that name, and was deleted.
    pub replaced: bool,
}

/// A private key to store.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KeyImportRequest {
    /// The name to store it under.
    pub name: String,
    /// The key file, in base64. Its format is detected.
    pub key: String,
}

/// The format of a key file, named as in Kubo.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub enum KeyFormat {
    /// libp2p's binary encoding.
    #[default]
    #[serde(rename = "libp2p-protobuf-cleartext")]
    Protobuf,
    /// PKCS #8 in PEM, as OpenSSL writes it.
    #[serde(rename = "pem-pkcs8-cleartext")]
    Pem,
}

/// A private key to export.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct KeyExportRequest {
    /// The key's name on this node; not `self`.
    pub name: String,
    /// The format of the key file.
    #[serde(default)]
    pub format: KeyFormat,
}

/// An unencrypted private key.
#[derive(Clone, Serialize, Deserialize, JsonSchema)]
pub struct KeyExported {
    /// The key file, in base64.
    pub key: String,
}

/// The public side of a key.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct IpnsKey {
    /// The key's name on this node.
    pub name: String,
    /// The IPNS name that it signs for, in base36.
    pub id: String,
}

/// This node's keys.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize, Debug, JsonSchema)]
pub struct KeyList {
    /// Sorted by name. `self` exists once the IPFS network has been turned on.
    pub items: Vec<IpnsKey>,
}
