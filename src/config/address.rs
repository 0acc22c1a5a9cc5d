//! Addresses in settings: those of an API, and gateways.

use std::fmt;
use std::str::FromStr;

pub use ipfs_kit_client::address::{AddressError, ApiAddress, Host, HostPort};
use serde::{Deserialize, Serialize};
use url::Url;

/// Longest URL of a gateway.
const URL_LEN_BYTES_MAX: usize = 1_024;

/// An address that may be none, written as an empty text.
pub mod or_none {
    use serde::de::Error;
    use serde::{Deserialize, Deserializer, Serializer};

    use super::ApiAddress;

    /// Writes it.
    pub fn serialize<S: Serializer>(
        address: &Option<ApiAddress>,
        serializer: S,
    ) -> Result<S::Ok, S::Error> {
        let text = address.as_ref().map(ToString::to_string).unwrap_or_default();
        serializer.serialize_str(&text)
    }

    /// Reads it.
    pub fn deserialize<'de, D: Deserializer<'de>>(
        deserializer: D,
    ) -> Result<Option<ApiAddress>, D::Error> {
        let text = String::deserialize(deserializer)?;
        let address = Some(text.as_str()).filter(|text| !text.is_empty()).map(str::parse);
        address.transpose().map_err(D::Error::custom)
    }
}

/// Where a gateway's paths begin: an `http` or `https` URL, such as `https://gateway.example`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct GatewayUrl(Url);

impl GatewayUrl {
    /// Whether it is reached by TLS.
    pub fn is_https(&self) -> bool {
        self.0.scheme() == "https"
    }

    /// The URL of a block or DAG.
    pub fn of(&self, cid: &str, query: &str) -> Url {
        let mut url = self.0.clone();
        url.set_path(&format!("{}/ipfs/{cid}", self.0.path().trim_end_matches('/')));
        url.set_query(Some(query));
        url
    }
}

impl fmt::Display for GatewayUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.as_str().trim_end_matches('/'))
    }
}

impl FromStr for GatewayUrl {
    type Err = AddressError;

    fn from_str(text: &str) -> Result<Self, AddressError> {
        let fail = |reason| AddressError::new(text, reason);
        if text.len() > URL_LEN_BYTES_MAX {
            return Err(fail("a URL is limited to 1,024 bytes"));
        }
        let url = Url::parse(text).map_err(|_| fail("write http://HOST or https://HOST"))?;
        if !matches!(url.scheme(), "http" | "https") || url.host_str().is_none() {
            return Err(fail("write http://HOST or https://HOST"));
        }
        if !url.username().is_empty() || url.password().is_some() {
            return Err(fail("settings must not contain secrets; omit the user name and password"));
        }
        if url.query().is_some() || url.fragment().is_some() {
            return Err(fail("omit the query and the fragment"));
        }
        if url.path().trim_end_matches('/').ends_with("/ipfs") {
            return Err(fail("omit the trailing /ipfs"));
        }
        Ok(Self(url))
    }
}

impl TryFrom<String> for GatewayUrl {
    type Error = AddressError;

    fn try_from(text: String) -> Result<Self, AddressError> {
        text.parse()
    }
}

impl From<GatewayUrl> for String {
    fn from(url: GatewayUrl) -> Self {
        url.to_string()
    }
}
