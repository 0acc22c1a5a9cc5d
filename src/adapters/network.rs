//! The network port over libp2p.

use std::sync::{Arc, PoisonError, RwLock};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use ipfs_kit_actors::ports::{
    CallError, FrameSink, JoinError, Network, NetworkError, NetworkRun, Peers, PublishError,
    Registry, SendError,
};
use ipfs_kit_core::id::{NodeId, PeerKey};
use ipfs_kit_core::limits;
use ipfs_kit_core::proto::Topic;
use ipfs_kit_net as net;
use tokio::runtime::Handle;
use tokio::sync::mpsc;
use tokio::time::Instant;

mod inbound;
mod members;
#[cfg(test)]
mod tests;

use inbound::Translator;
use members::Members;

/// Addresses of one seed's name that are dialled.
const SEED_ADDRS_MAX: usize = 32;
/// Events that may wait for the router.
const INBOUND_MAX: usize = 1024;
/// How long a member that is not connected may take to be reached before a call is given up.
const CONNECT_WITHIN: Duration = Duration::from_secs(3);

/// The cluster's network over libp2p. [`Network::start`] may be called again after a failure.
#[derive(Clone)]
pub struct Libp2pNetwork {
    shared: Arc<Shared>,
}

struct Shared {
    config: net::NetConfig,
    runtime: Handle,
    /// Where frames are read.
    frames_runtime: Handle,
    current: RwLock<Option<net::NetHandle>>,
    members: Arc<Members>,
    frames: RwLock<Option<FrameSink>>,
}

impl Libp2pNetwork {
    /// A network that does not run yet; its driver will run on `runtime`, and frames are read on `frames_runtime`
    /// where they have a connection of their own.
    pub fn new(config: net::NetConfig, runtime: Handle, frames_runtime: Handle) -> Self {
        let (current, members, frames) = Default::default();
        let shared = Shared { config, runtime, frames_runtime, current, members, frames };
        Self { shared: Arc::new(shared) }
    }

    /// Waits until a run that was dropped has released its ports.
    pub async fn stopped(&self) {
        if let Some(handle) = self.shared.handle() {
            handle.shutdown().await;
        }
    }
}

impl Shared {
    fn handle(&self) -> Option<net::NetHandle> {
        self.current.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn call(
        self: &Arc<Self>,
        to: NodeId,
        class: net::CallClass,
        request: Bytes,
        deadline: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CallError>> {
        let (handle, key) = (self.handle(), self.members.key_of(to));
        let shared = Arc::clone(self);
        Box::pin(async move {
            let begun = Instant::now();
            let unreachable = |reason: String| CallError::Unreachable { node: to, reason };
            let handle = handle.ok_or_else(|| unreachable("the network is down".into()))?;
            let key = key.ok_or_else(|| unreachable("not a cluster member".into()))?;
            if !handle.is_connected(&key) {
                let connect = async {
                    shared.members.taken().await;
                    handle.connect(key).await
                };
                match tokio::time::timeout(CONNECT_WITHIN.min(deadline), connect).await {
                    Ok(Ok(())) => {}
                    Ok(Err(error)) => return Err(unreachable(failed(&error).reason)),
                    Err(_) => return Err(unreachable("connection timed out".into())),
                }
            }
            let max = limits::RESPONSE_BYTES_MAX.min(net::MAX_RESPONSE_BYTES);
            let left = deadline.saturating_sub(begun.elapsed());
            let answered = handle.call_within(key, class, request, max, left).await;
            answered.map_err(|error| call_error(to, deadline, &error))
        })
    }

    /// Frames go where Raft runs, past the router. Before that is known, and from who is no member, they are
    /// lost, as any frame may be.
    fn take_frame(&self, from: net::PeerKey, frame: Bytes) {
        let sink = self.frames.read().unwrap_or_else(PoisonError::into_inner).clone();
        if let Some((sink, from)) = sink.zip(self.members.node_of(&from)) {
            sink(from, frame);
        }
    }
}

/// Aborts a task when it is dropped, so that a network's run leaves none behind.
struct Task(tokio::task::JoinHandle<()>);

impl Drop for Task {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl Network for Libp2pNetwork {
    fn start(&self) -> BoxFuture<'static, Result<NetworkRun, NetworkError>> {
        let shared = Arc::clone(&self.shared);
        Box::pin(async move {
            let frames = Arc::clone(&shared);
            let take = Box::new(move |from, frame| frames.take_frame(from, frame));
            let sink = net::FrameSink { take, runtime: Some(shared.frames_runtime.clone()) };
            let started = net::Net::start(shared.config.clone(), sink).await;
            let (handle, events, driver) = started.map_err(|error| failed(&error))?;
            *shared.current.write().unwrap_or_else(PoisonError::into_inner) = Some(handle.clone());
            let (inbox, inbound) = mpsc::channel(INBOUND_MAX);
            let runtime = shared.runtime.clone();
            let members = Arc::clone(&shared.members);
            let registries = Task(runtime.spawn(Arc::clone(&members).forward(handle)));
            let translator = Translator { members, runtime: runtime.clone() };
            let translating = Task(runtime.spawn(translator.run(events, inbox)));
            let mut driving = runtime.spawn(driver);
            let driver = Box::pin(async move {
                let _tasks = (translating, registries);
                let _stop = AbortOnDrop(driving.abort_handle());
                match (&mut driving).await {
                    Ok(Ok(())) => Ok(()),
                    Ok(Err(error)) => Err(failed(&error)),
                    Err(error) => Err(failed(&error)),
                }
            });
            Ok(NetworkRun { driver, inbound })
        })
    }
}

struct AbortOnDrop(tokio::task::AbortHandle);

impl Drop for AbortOnDrop {
    fn drop(&mut self) {
        self.0.abort();
    }
}

fn failed(error: &dyn std::error::Error) -> NetworkError {
    let mut reason = error.to_string();
    let mut source = error.source();
    while let Some(inner) = source {
        reason.push_str(": ");
        reason.push_str(&inner.to_string());
        source = inner.source();
    }
    NetworkError { reason }
}

impl Peers for Libp2pNetwork {
    fn call(
        &self,
        to: NodeId,
        request: Bytes,
        deadline: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CallError>> {
        self.shared.call(to, net::CallClass::Control, request, deadline)
    }

    fn call_bulk(
        &self,
        to: NodeId,
        request: Bytes,
        deadline: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CallError>> {
        self.shared.call(to, net::CallClass::Bulk, request, deadline)
    }

    fn call_pulse(
        &self,
        to: NodeId,
        request: Bytes,
        deadline: Duration,
    ) -> BoxFuture<'static, Result<Bytes, CallError>> {
        self.shared.call(to, net::CallClass::Pulse, request, deadline)
    }

    fn hand_frames_to(&self, sink: FrameSink) {
        *self.shared.frames.write().unwrap_or_else(PoisonError::into_inner) = Some(sink);
    }

    fn send(&self, to: NodeId, frame: Bytes) -> Result<(), SendError> {
        let handle = self.shared.handle().ok_or(SendError::NotConnected)?;
        let key = self.shared.members.key_of(to).ok_or(SendError::NotConnected)?;
        handle.send(key, frame).map_err(|error| match error {
            net::SendError::NotConnected => SendError::NotConnected,
            net::SendError::Full | net::SendError::TooLarge { .. } => SendError::Full,
        })
    }

    fn publish(&self, topic: Topic, message: Bytes) -> Result<(), PublishError> {
        if matches!(self.shared.config.gossip, net::GossipMode::Disabled) {
            return Err(PublishError::Off);
        }
        let (len_bytes, limit_bytes) = (message.len(), limits::GOSSIP_BYTES_MAX);
        if len_bytes > limit_bytes {
            let reason = format!("{len_bytes} bytes exceed the limit of {limit_bytes}");
            return Err(PublishError::Refused { reason });
        }
        let handle = self.shared.handle().ok_or(PublishError::NoPeers)?;
        if handle.connected().is_empty() {
            return Err(PublishError::NoPeers);
        }
        let topic = match topic {
            Topic::Pins => net::Topic::Pins,
            Topic::Status => net::Topic::Status,
            Topic::Discovery => net::Topic::Discovery,
            Topic::Tasks => net::Topic::Tasks,
        };
        self.shared.runtime.spawn(async move {
            // The repair path carries what gossip could not.
            if let Err(reason) = handle.publish(topic, message).await {
                tracing::debug!(?topic, %reason, "not published");
            }
        });
        Ok(())
    }

    fn set_registry(&self, registry: Registry) {
        self.shared.members.replace(registry);
    }

    fn probe(&self, key: PeerKey, addr: String) -> BoxFuture<'static, Result<(), String>> {
        let handle = self.shared.handle();
        Box::pin(async move {
            let handle = handle.ok_or_else(|| "the network is down".to_owned())?;
            let addr: net::NetAddr =
                addr.parse().map_err(|error: net::AddrError| error.to_string())?;
            handle
                .probe(addr, net::PeerKey::from(key.0))
                .await
                .map_err(|error| failed(&error).reason)
        })
    }

    fn identify(&self, seed: String) -> BoxFuture<'static, Vec<Result<(PeerKey, String), String>>> {
        let (handle, own) = (self.shared.handle(), self.shared.config.keypair.peer_key());
        let answers = async move {
            let handle = handle.ok_or_else(|| "the network is down".to_owned())?;
            let addrs = tokio::net::lookup_host(seed).await.map_err(|error| error.to_string())?;
            let dial = async |addr: std::net::SocketAddr| {
                let key =
                    match tokio::time::timeout(CONNECT_WITHIN, handle.identify(addr.into(), None))
                        .await
                    {
                        Ok(Ok(key)) => key,
                        Ok(Err(net::DialError::OwnIdentity { .. })) => own,
                        Ok(Err(error)) => return Err(failed(&error).reason),
                        Err(_) => return Err("connection timed out".to_owned()),
                    };
                Ok((PeerKey(key.into()), addr.to_string()))
            };
            let addrs = Vec::from_iter(addrs.take(SEED_ADDRS_MAX));
            let answers = futures_util::future::join_all(addrs.iter().copied().map(dial)).await;
            // Nodes may listen on only one of the IP versions that their name has.
            let works = Vec::from_iter(
                addrs.iter().zip(&answers).filter(|it| it.1.is_ok()).map(|it| it.0.is_ipv4()),
            );
            let counted = addrs
                .iter()
                .zip(answers)
                .filter(|it| works.is_empty() || works.contains(&it.0.is_ipv4()));
            Ok(counted.map(|it| it.1).collect())
        };
        Box::pin(async { answers.await.unwrap_or_else(|reason| vec![Err(reason)]) })
    }

    fn join(
        &self,
        addr: String,
        expected: PeerKey,
        request: Bytes,
    ) -> BoxFuture<'static, Result<Bytes, JoinError>> {
        let handle = self.shared.handle();
        Box::pin(async move {
            let unreachable =
                |reason: String| JoinError::Unreachable { addr: addr.clone(), reason };
            let handle = handle.ok_or_else(|| unreachable("the network is down".into()))?;
            let to: net::NetAddr =
                addr.parse().map_err(|error: net::AddrError| unreachable(error.to_string()))?;
            match handle.join(to, Some(net::PeerKey::from(expected.0)), request).await {
                Ok(answer) => Ok(answer.answer),
                Err(error @ net::JoinError::ForeignCluster { .. }) => {
                    Err(JoinError::Mismatch { addr: addr.clone(), reason: failed(&error).reason })
                }
                Err(error) => Err(unreachable(failed(&error).reason)),
            }
        })
    }

    fn listening(&self) -> Vec<String> {
        let handle = self.shared.handle();
        handle
            .map(|h| h.bound_addrs().iter().map(ToString::to_string).collect())
            .unwrap_or_default()
    }

    fn unheard(&self) -> Vec<(String, String)> {
        let unheard = self.shared.handle().map(|handle| handle.unheard_addrs()).unwrap_or_default();
        unheard.into_iter().map(|one| (one.addr.to_string(), one.reason)).collect()
    }

    fn connected(&self) -> Vec<NodeId> {
        let Some(handle) = self.shared.handle() else { return Vec::new() };
        let connected = handle.connected();
        let nodes = connected.iter().filter_map(|peer| self.shared.members.node_of(&peer.peer));
        let mut nodes: Vec<NodeId> = nodes.collect();
        nodes.sort_unstable();
        nodes
    }
}

fn call_error(node: NodeId, deadline: Duration, error: &net::CallError) -> CallError {
    match error {
        net::CallError::NotConnected => {
            CallError::Unreachable { node, reason: "not connected".into() }
        }
        net::CallError::Busy | net::CallError::Unanswered => CallError::Busy { node },
        net::CallError::DeadlineExceeded { .. } => {
            CallError::Timeout { node, deadline_ms: deadline.as_millis() as u64 }
        }
        other => CallError::Broken { node, reason: failed(other).reason },
    }
}
