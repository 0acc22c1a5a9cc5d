//! TXT records from the system's name servers.

use std::sync::OnceLock;
use std::time::Duration;

use futures_util::future::BoxFuture;
use hickory_resolver::TokioResolver;
use hickory_resolver::proto::rr::RData;
use ipfs_kit_actors::ports;

/// A resolver with a cache; clones share it.
#[derive(Clone)]
pub struct Dns(TokioResolver);

impl Dns {
    /// Reads the system's configuration.
    ///
    /// # Errors
    /// Why that is not possible.
    pub fn of_system() -> Result<Self, String> {
        TokioResolver::builder_tokio()
            .and_then(|builder| builder.build())
            .map(Self)
            .map_err(|error| error.to_string())
    }

    /// The records of a name and their shortest TTL. A name that does not exist has none.
    ///
    /// # Errors
    /// Why there is no answer.
    pub async fn txt(&self, name: String) -> Result<(Vec<String>, Duration), String> {
        let lookup = match self.0.txt_lookup(name).await {
            Err(error) if error.is_no_records_found() => return Ok((Vec::new(), Duration::ZERO)),
            lookup => lookup.map_err(|error| error.to_string())?,
        };
        let texts = lookup.answers().iter().filter_map(|record| match &record.data {
            RData::TXT(txt) => String::from_utf8(txt.txt_data.concat()).ok(),
            _ => None,
        });
        let ttl_s = lookup.answers().iter().map(|record| record.ttl).min().unwrap_or(0);
        Ok((texts.collect(), Duration::from_secs(ttl_s.into())))
    }
}

/// A resolver that is set up at the first lookup, so that a node starts on a machine without name servers.
#[derive(Default)]
pub struct LazyDns(OnceLock<Dns>);

impl ports::Dns for LazyDns {
    fn txt(&self, name: String) -> BoxFuture<'_, Result<(Vec<String>, Duration), String>> {
        Box::pin(async move {
            let dns = match self.0.get() {
                Some(dns) => dns,
                None => {
                    let dns = Dns::of_system()?;
                    self.0.get_or_init(|| dns)
                }
            };
            dns.txt(name).await
        })
    }
}
