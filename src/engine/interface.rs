//! The local API as a child of the tree: started last, stopped first.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ipfs_kit_actors::api::Node;
use ipfs_kit_actors::node::Interface;
use ipfs_kit_api_v1::V1;
use ipfs_kit_api_v1::handover::Handovers;
use ipfs_kit_config::Settings;
use ipfs_kit_http::{Api, Apis, Context, ListenerMeter, MetricsAccess, Tokens};
use ipfs_kit_supervision::{ChildSpec, Fault};

use super::front::Front;

/// How long requests in flight may take when the node stops.
const API_DRAIN: Duration = Duration::from_secs(5);

/// Every HTTP API. The first one that owns a request's path answers it.
fn all_apis(context: &Context, handovers: Arc<Handovers>) -> Vec<Arc<dyn Api>> {
    vec![
        // Last, because it also answers the paths that no API owns.
        Arc::new(V1::new(context.clone(), handovers)),
    ]
}

/// Its door has been there before and stays when it goes.
pub(super) fn api_interface(
    settings: &Settings,
    front: Rc<Front>,
    tokens: Arc<Tokens>,
    listeners: Vec<ListenerMeter>,
) -> Interface {
    let (folder, body_idle) = (settings.folder.clone(), settings.api.body_idle);
    let access = match settings.api.open_metrics {
        true => MetricsAccess::Anybody,
        false => MetricsAccess::Token,
    };
    Box::new(move |handle| {
        let (front, folder, tokens) = (Rc::clone(&front), folder.clone(), Arc::clone(&tokens));
        let listeners = listeners.clone();
        let apis = move |node: &Arc<dyn Node>, handovers| {
            let (node, tokens) = (Arc::clone(node), Arc::clone(&tokens));
            let context = Context { node, tokens, body_idle, listeners: listeners.clone() };
            Apis::new(&context, access, all_apis(&context, handovers))
        };
        // While the tree starts it can say how far it is.
        front.door.show(Arc::clone(&handle), apis(&handle, Handovers::none()));
        let apis = Rc::new(apis);
        ChildSpec::task("api", move |ctx| {
            let (front, folder) = (Rc::clone(&front), folder.clone());
            let (handle, apis) = (Arc::clone(&handle), Rc::clone(&apis));
            async move {
                let (handovers, _listening) = Handovers::listen(&folder);
                let closed = front.listen_again().await?;
                front.door.show(Arc::clone(&handle), apis(&handle, handovers));
                let open = front.door.open();
                ctx.ready();
                tokio::select! {
                    biased;
                    () = ctx.stopped() => {
                        open.close().await;
                        Ok(())
                    }
                    () = closed.cancelled() => Err(Fault::new("api", "the API server stopped unexpectedly")),
                }
            }
        })
        .stop_deadline(API_DRAIN)
    })
}
