//! What IPNS needs besides the swarm: this node's keys, and the sources of DNSLink names.

use std::collections::BTreeMap;
use std::sync::Arc;

use ipfs_kit_content::path::ContentPath;

use crate::ports::Dns;

pub mod keystore;

use keystore::Keystore;

/// See the module. The default, which the simulation uses, has no keys and no DNS.
#[derive(Clone, Default)]
pub struct Naming {
    /// The keys, and what was published with them.
    pub keystore: Option<Keystore>,
    /// DNSLink names that need no lookup.
    pub dnslinks: BTreeMap<String, ContentPath>,
    /// Looks up the other DNSLink names.
    pub dns: Option<Arc<dyn Dns>>,
    /// For the URLs of sites.
    pub gateway: ipfs_kit_core::ops::GatewayLocation,
}
