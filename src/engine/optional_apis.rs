//! The APIs that settings enable, as children of the tree. Each has its own runtime, so that its load delays neither
//! cluster traffic nor the native API.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::api::Node;
use ipfs_kit_actors::node::Interface;
use ipfs_kit_config::Settings;
use ipfs_kit_http::limits::Limiter;
use ipfs_kit_http::{Exposure, ListenerMeter};
use ipfs_kit_supervision::{ChildSpec, Fault, TaskCtx};

use super::error::{EngineError, file_error};
use super::listener::{Config, Listener, remove_address};
use super::own_runtime::OwnRuntime;

mod table;

pub(super) use table::Context;
use table::{APIS, GATEWAY, Spec};

/// How long responses may go on when the node stops.
const DRAIN: Duration = Duration::from_secs(2);
/// Requests beyond an API's limit that reach its `Limiter`, which refuses them with 429.
const EXCESS_REQUESTS: usize = 32;

pub(super) struct OptionalApi {
    pub(super) meter: ListenerMeter,
    spec: Spec,
    listener: Listener,
    _runtime: OwnRuntime,
}

/// Checks the settings of each enabled API, and binds its address.
pub(super) async fn bind(
    settings: &Settings,
    context: Context,
) -> Result<Vec<OptionalApi>, EngineError> {
    let mut apis = Vec::new();
    for (name, address_file, describe) in APIS {
        let address_file = settings.folder.join(address_file);
        remove_address(&address_file);
        let Some(spec) = describe(settings, context.clone())? else { continue };
        let runtime = OwnRuntime::start(name)?;
        let config = Config {
            name,
            address: spec.address.clone(),
            exposure: Exposure::Anywhere,
            group: None,
            transport: spec.transport.clone(),
            requests: spec.limits.requests + EXCESS_REQUESTS,
            runtime: runtime.handle.clone(),
            address_file: Some(address_file),
            bind_error: spec.bind_error,
            file_error,
        };
        let (listener, meter) = (Listener::bind(config).await?, ListenerMeter::new(name));
        apis.push(OptionalApi { meter, spec, listener, _runtime: runtime });
    }
    Ok(apis)
}

impl OptionalApi {
    /// Its URL for a browser on this machine; `None` unless it is the gateway.
    pub(super) fn gateway_url(&self) -> Option<String> {
        let config = &self.listener.config;
        (config.name == GATEWAY).then(|| config.address.url(config.transport.tls.is_some()))
    }

    pub(super) fn interface(self) -> Interface {
        let (name, api) = (self.listener.config.name, Rc::new(self));
        Box::new(move |node| {
            let api = Rc::clone(&api);
            let run = move |ctx| Rc::clone(&api).run(Arc::clone(&node), ctx);
            ChildSpec::task(name, run).stop_deadline(2 * DRAIN)
        })
    }

    async fn run(self: Rc<Self>, node: Arc<dyn Node>, ctx: TaskCtx) -> Result<(), Fault> {
        let Config { name, address, .. } = &self.listener.config;
        let limiter = Limiter::new(self.spec.limits, self.meter.clone());
        let handler = (self.spec.handler)(node, address, limiter)
            .map_err(|failure| Fault::new(name, failure.message))?;
        let server = self.listener.serve(handler).await?;
        ctx.ready();
        tokio::select! {
            biased;
            () = ctx.stopped() => {}
            () = server.ended.cancelled() => return Err(Fault::new(name, "the listener stopped unexpectedly")),
        }
        server.stop(DRAIN).await;
        Ok(())
    }
}
