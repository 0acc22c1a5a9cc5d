//! `pin/remote/*`. The services are the cluster's remotes of the kind `pinning`.

use std::time::Duration;

use futures_util::future::join_all;
use ipfs_kit_model::error_code::Code;
use ipfs_kit_model::ops::{
    self, Nothing, RemoteRequest, ServiceAddRequest, ServicePin, ServicePinAddRequest,
    ServicePinLsRequest, ServicePinRequest, ServicePinStatus as Status,
};
use serde_json::{Value, json};

use crate::call::Call;
use crate::error::{Error, failed};
use crate::reply::{Outcome, Reply};

const POLL_FIRST: Duration = Duration::from_millis(250);
/// Services limit their requests.
const POLL_MAX: Duration = Duration::from_secs(10);
/// The most pins that one `rm` removes.
const REMOVED_MAX: usize = 100_000;

/// WebUI suggests names such as `Pinata` and `web3_storage`, which a remote cannot have.
fn remote_name(name: &str) -> String {
    name.to_ascii_lowercase().replace(['_', '.', ' '], "-")
}

async fn service(call: &Call) -> Result<String, Error> {
    let name = call.text("service").filter(|it| !it.is_empty()).map(remote_name);
    let name = name.ok_or_else(|| failed("a service name must be passed"))?;
    let known = call.run::<ops::ServiceLs>(Nothing {}).await?.items;
    if known.iter().any(|it| it.name == name) { Ok(name) } else { Err(failed("service not known")) }
}

pub(crate) async fn service_add(call: Call) -> Outcome {
    let url = call.argument(1).trim_end_matches('/').to_owned();
    if !url::Url::parse(&url).is_ok_and(|it| matches!(it.scheme(), "http" | "https")) {
        return Err(failed("service endpoint must be a valid HTTP URL"));
    }
    if url.ends_with("/pins") {
        return Err(failed("service endpoint should be provided without the /pins suffix"));
    }
    let request = ServiceAddRequest {
        name: remote_name(call.argument(0)),
        url,
        token: call.argument(2).to_owned(),
    };
    match call.run::<ops::ServiceAdd>(request).await {
        Err(error) if error.is(Code::Conflict) => {
            Err(failed(format!("service already present: {error}")))
        }
        added => added.map(|_| Reply::Empty),
    }
}

pub(crate) async fn service_rm(call: Call) -> Outcome {
    match call.run::<ops::ServiceRm>(RemoteRequest { name: remote_name(call.argument(0)) }).await {
        Err(error) if !error.is(Code::NotFound) => Err(error),
        _ => Ok(Reply::Empty),
    }
}

async fn describe_service(call: &Call, name: String, url: String) -> Value {
    let mut value = json!({ "Service": name, "ApiEndpoint": url });
    for status in [Status::Queued, Status::Pinning, Status::Pinned, Status::Failed]
        .into_iter()
        .filter(|_| call.flag("stat"))
    {
        let request = ServicePinLsRequest {
            service: name.clone(),
            statuses: vec![status],
            limit: Some(1),
            ..Default::default()
        };
        let Ok(page) = call.run::<ops::ServicePinLs>(request).await else {
            value["Stat"] = json!({ "Status": "invalid" });
            break;
        };
        value["Stat"]["Status"] = json!("valid");
        value["Stat"]["PinCount"][format!("{status:?}")] = json!(page.count);
    }
    value
}

pub(crate) async fn service_ls(call: Call) -> Outcome {
    let services = call.run::<ops::ServiceLs>(Nothing {}).await?.items;
    let described =
        join_all(services.into_iter().map(|it| describe_service(&call, it.name, it.url))).await;
    Ok(Reply::Value(json!({ "RemoteServices": described })))
}

fn describe(pin: &ServicePin) -> Value {
    json!({ "Status": pin.status, "Cid": pin.cid, "Name": pin.name })
}

pub(crate) async fn add(call: Call) -> Outcome {
    let (service, cid) = (service(&call).await?, call.resolve_text(call.argument(0)).await?);
    let name = call.text("name").unwrap_or_default().to_owned();
    let mut pin = call
        .run::<ops::ServicePinAdd>(ServicePinAddRequest { service: service.clone(), cid, name })
        .await?;
    let (request, mut pause) = (ServicePinRequest { service, id: pin.id.clone() }, POLL_FIRST);
    while !call.flag("background") && pin.status != Status::Pinned {
        if !matches!(pin.status, Status::Queued | Status::Pinning) {
            return Err(failed(format!("remote service failed to pin requestid={:?}", request.id)));
        }
        tokio::time::sleep(pause).await;
        pause = POLL_MAX.min(pause * 3 / 2);
        pin = call.run::<ops::ServicePinShow>(request.clone()).await?;
    }
    Ok(Reply::Value(describe(&pin)))
}

/// The request for the first page of the pins that the options select.
async fn selection(call: &Call) -> Result<ServicePinLsRequest, Error> {
    let listed = |name| call.text(name).into_iter().flat_map(|it| it.split(','));
    let cids = listed("cid").map(|it| {
        it.parse().map_err(|error| failed(format!("CID {it:?} cannot be parsed: {error}")))
    });
    let status = |text: &str| {
        let status = serde_json::from_value(json!(text)).ok().filter(|it| *it != Status::Unknown);
        status.ok_or_else(|| failed(format!("status {text:?} is not valid")))
    };
    Ok(ServicePinLsRequest {
        cids: cids.collect::<Result<_, _>>()?,
        statuses: listed("status").map(status).collect::<Result<_, _>>()?,
        name: call.text("name").map(str::to_owned),
        service: service(call).await?,
        ..Default::default()
    })
}

/// Reads a page, and leaves the request for the next one.
async fn next_page(
    call: &Call,
    next: &mut Option<ServicePinLsRequest>,
) -> Result<Option<Vec<ServicePin>>, Error> {
    let Some(request) = next.take() else { return Ok(None) };
    let page = call.run::<ops::ServicePinLs>(request.clone()).await?;
    *next = page.next.map(|after| ServicePinLsRequest { after: Some(after), ..request });
    Ok(Some(page.items))
}

pub(crate) async fn ls(call: Call) -> Outcome {
    let mut next = Some(selection(&call).await?);
    Ok(Reply::lines(|out| async move {
        while let Some(pins) = next_page(&call, &mut next).await? {
            for pin in &pins {
                out.send(describe(pin)).await;
            }
        }
        Ok(())
    }))
}

pub(crate) async fn rm(call: Call) -> Outcome {
    if let Some(argument) = call.arguments.first() {
        return Err(failed(format!(
            "unexpected argument {argument:?}; select pins with --cid or --name"
        )));
    }
    let request = selection(&call).await?;
    let (service, mut next, mut ids) = (request.service.clone(), Some(request), Vec::new());
    while let Some(pins) = next_page(&call, &mut next).await? {
        ids.extend(pins.into_iter().map(|pin| pin.id));
        if ids.len() > 1 && !call.flag("force") {
            return Err(failed(
                "multiple remote pins are matching this query, add --force to confirm the bulk removal",
            ));
        }
        if ids.len() > REMOVED_MAX {
            return Err(failed(format!("more than {REMOVED_MAX} remote pins match; select fewer")));
        }
    }
    for id in ids {
        call.run::<ops::ServicePinRm>(ServicePinRequest { service: service.clone(), id }).await?;
    }
    Ok(Reply::Empty)
}
