//! Negotiates the Bitswap version of a stream.

use std::convert::Infallible;
use std::future::{Ready, ready};

use libp2p::Stream;
use libp2p::core::upgrade::{InboundUpgrade, OutboundUpgrade, UpgradeInfo};

use super::wire::Version;

/// In order of preference.
const NAMES: [Name; 4] = [
    Name("/ipfs/bitswap/1.2.0", Version::V1_2),
    Name("/ipfs/bitswap/1.1.0", Version::V1_1),
    Name("/ipfs/bitswap/1.0.0", Version::V1_0),
    Name("/ipfs/bitswap", Version::V1_0),
];

/// A protocol ID and the version that it selects.
#[derive(Clone, Copy, Debug)]
pub struct Name(&'static str, Version);

impl AsRef<str> for Name {
    fn as_ref(&self) -> &str {
        self.0
    }
}

/// Yields the raw stream and its version.
#[derive(Clone, Copy, Debug)]
pub struct Upgrade;

impl UpgradeInfo for Upgrade {
    type Info = Name;
    type InfoIter = [Name; 4];

    fn protocol_info(&self) -> Self::InfoIter {
        NAMES
    }
}

impl InboundUpgrade<Stream> for Upgrade {
    type Output = Stream;
    type Error = Infallible;
    type Future = Ready<Result<Stream, Infallible>>;

    fn upgrade_inbound(self, stream: Stream, _name: Name) -> Self::Future {
        ready(Ok(stream))
    }
}

impl OutboundUpgrade<Stream> for Upgrade {
    type Output = (Stream, Version);
    type Error = Infallible;
    type Future = Ready<Result<(Stream, Version), Infallible>>;

    fn upgrade_outbound(self, stream: Stream, name: Name) -> Self::Future {
        ready(Ok((stream, name.1)))
    }
}
