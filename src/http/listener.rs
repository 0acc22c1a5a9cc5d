//! Where the API listens: a unix socket in the node's folder, and where else the operator wants.

use std::future::poll_fn;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::task::{Context, Poll};
use std::time::Duration;

use ipfs_kit_client::address::{ApiAddress, Host, HostPort};
use ipfs_kit_client::connection::Connection;
use tokio::net::{TcpListener, UnixListener};

use super::access::Caller;
use super::socket;

/// Pause after a failed accept, as when file descriptors have run out.
pub const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// Whether the API may be reached from other machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// Loopback addresses and unix sockets only.
    Local,
    /// Any address: the operator has said so, and the token is all that protects it.
    Anywhere,
}

/// Why the API does not listen. Nothing was changed.
#[derive(Debug, thiserror::Error)]
pub enum BindError {
    /// Somebody else has the address; a retry helps when it is gone.
    #[error("{address} is in use by another process")]
    InUse {
        /// The address.
        address: ApiAddress,
    },
    /// The address leads out of this machine.
    #[error("{address} can be reached from other machines, and api.expose is not set")]
    Exposed {
        /// The address.
        address: ApiAddress,
    },
    /// The system refuses.
    #[error("cannot listen on {address}")]
    Refused {
        /// The address.
        address: ApiAddress,
        /// Why.
        #[source]
        source: io::Error,
    },
}

/// One address that an API listens on.
pub struct Listener {
    kind: Kind,
    address: ApiAddress,
}

enum Kind {
    Tcp(TcpListener),
    /// The file's mode says who gets in.
    Unix {
        listener: UnixListener,
        path: PathBuf,
    },
}

impl Listener {
    /// Binds. Port 0 lets the kernel choose; a unix socket that nobody serves any more is replaced. It lets in this
    /// user alone, and the members of `group` if there is one.
    pub async fn bind(
        address: &ApiAddress,
        exposure: Exposure,
        group: Option<u32>,
    ) -> Result<Self, BindError> {
        let kind = match address {
            ApiAddress::Tcp(host_port) => Kind::Tcp(bind_tcp(address, host_port, exposure).await?),
            ApiAddress::Unix(path) => {
                let listener = socket::listen(path, group).await;
                let listener = listener.map_err(|error| refused(address, error))?;
                Kind::Unix { listener, path: path.clone() }
            }
        };
        let address = match &kind {
            Kind::Unix { .. } => address.clone(),
            Kind::Tcp(listener) => {
                let bound = listener.local_addr().map_err(|error| refused(address, error))?;
                ApiAddress::Tcp(HostPort { host: Host::Ip(bound.ip()), port: bound.port() })
            }
        };
        Ok(Self { kind, address })
    }

    /// Where it listens, with the port that the kernel chose.
    pub fn address(&self) -> &ApiAddress {
        &self.address
    }

    /// The next connection, and who is at its other end. Failures are waited out: they are about others, or about a
    /// shortage.
    pub async fn accept(&mut self) -> (Connection, Caller) {
        loop {
            match poll_fn(|context| self.poll_accept(context)).await {
                Ok(accepted) => return accepted,
                Err(error) => {
                    tracing::warn!(%error, "the API could not accept a connection");
                    tokio::time::sleep(ACCEPT_PAUSE).await;
                }
            }
        }
    }

    fn poll_accept(&self, context: &mut Context<'_>) -> Poll<io::Result<(Connection, Caller)>> {
        match &self.kind {
            Kind::Tcp(listener) => listener.poll_accept(context).map_ok(|(stream, _)| {
                // Answers are small and written at once; waiting for more only delays them.
                let _ = stream.set_nodelay(true);
                (Connection::Tcp(stream), Caller::default())
            }),
            Kind::Unix { listener, .. } => listener
                .poll_accept(context)
                .map_ok(|(stream, _)| (Connection::Unix(stream), Caller::known())),
        }
    }
}

/// A socket file whose listener is gone would look like a running node.
impl Drop for Listener {
    fn drop(&mut self) {
        if let Kind::Unix { path, .. } = &self.kind {
            // It may have been removed with its folder already; a stale one is replaced at the next bind.
            let _ = std::fs::remove_file(path);
        }
    }
}

async fn bind_tcp(
    address: &ApiAddress,
    host_port: &HostPort,
    exposure: Exposure,
) -> Result<TcpListener, BindError> {
    let resolved: Vec<SocketAddr> = match &host_port.host {
        Host::Ip(ip) => vec![SocketAddr::new(*ip, host_port.port)],
        Host::Dns(name) => tokio::net::lookup_host((name.as_str(), host_port.port))
            .await
            .map_err(|error| refused(address, error))?
            .collect(),
    };
    let leads_out = resolved.iter().any(|resolved| !resolved.ip().is_loopback());
    if leads_out && exposure == Exposure::Local {
        return Err(BindError::Exposed { address: address.clone() });
    }
    TcpListener::bind(&resolved[..]).await.map_err(|error| refused(address, error))
}

fn refused(address: &ApiAddress, source: io::Error) -> BindError {
    let address = address.clone();
    match source.kind() {
        io::ErrorKind::AddrInUse => BindError::InUse { address },
        _ => BindError::Refused { address, source },
    }
}

#[cfg(test)]
mod tests;
