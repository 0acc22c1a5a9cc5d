//! Dials all addresses behind a name at once. libp2p-dns dials them in turn, so one silent address uses up the timeout.

use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll};

use futures_util::future::select_ok;
use libp2p::core::transport::{DialOpts, ListenerId, TransportEvent};
use libp2p::{Multiaddr, Transport, TransportError};

use super::Connections;
use crate::addr::{is_dialable, name_of};
use crate::resolver::Resolver;

#[derive(Clone)]
pub(super) struct Named {
    direct: Arc<Mutex<Connections>>,
    resolver: Resolver,
}

impl Named {
    pub(super) fn new(direct: Connections, resolver: Resolver) -> Self {
        Self { direct: Arc::new(Mutex::new(direct)), resolver }
    }

    fn direct(&self) -> MutexGuard<'_, Connections> {
        self.direct.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Transport for Named {
    type Output = <Connections as Transport>::Output;
    type Error = io::Error;
    type ListenerUpgrade = <Connections as Transport>::ListenerUpgrade;
    type Dial = <Connections as Transport>::Dial;

    fn listen_on(
        &mut self,
        id: ListenerId,
        addr: Multiaddr,
    ) -> Result<(), TransportError<io::Error>> {
        self.direct().listen_on(id, addr)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.direct().remove_listener(id)
    }

    fn dial(
        &mut self,
        addr: Multiaddr,
        opts: DialOpts,
    ) -> Result<Self::Dial, TransportError<io::Error>> {
        if name_of(&addr).is_none() || !is_dialable(&addr) {
            return self.direct().dial(addr, opts);
        }
        let this = self.clone();
        Ok(Box::pin(async move {
            let addrs = this.resolver.resolve(addr).await.map_err(io::Error::other)?;
            let dials = addrs.into_iter().map(|addr| {
                let dial = this.direct().dial(addr, opts);
                Box::pin(async { dial.map_err(io::Error::other)?.await })
            });
            Ok(select_ok(dials).await?.0)
        }))
    }

    fn poll(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        Pin::new(&mut *self.direct()).poll(cx)
    }
}
