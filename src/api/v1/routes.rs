//! The routes of `/api/v1`.

use ipfs_kit_client::sse;
use ipfs_kit_client::wire::{
    AddLine, ArchiveEnd, CAR, HandoverOffer, LsLine, NDJSON, OCTETS, RefLine, TAR,
};
use ipfs_kit_model::cache::figures::ReadFigures;
use ipfs_kit_model::event::Event;
use ipfs_kit_model::ops::{
    AddOptions, CarImported, CarOptions, CidRequest, EventsFollowRequest, FilesChanged,
    FilesWriteOptions, Line, PinAddRequest, PinCommitted, PinInfo, Put, PutOptions, RefsOptions,
    TableFormat, TopicLine, TopicRequest, VerifyLine,
};
use ipfs_kit_model::proto::OperationFailure;

use super::endpoint::{Endpoint, get, post, put};
use super::{archive, calls, dag, events, files, pins, pubsub, streams, tables};

pub const JSON: &str = "application/json";
/// The OpenAPI document has one route for each operation in its place.
pub const CALL: &str = "/call/{operation}";
const RAW: &str = "application/vnd.ipld.raw";

pub fn endpoints() -> Vec<Endpoint> {
    [node(), content(), mutable(), state()].into_iter().flatten().collect()
}

fn node() -> Vec<Endpoint> {
    vec![
        get("/operations", calls::operations, "List the operations").produces(JSON),
        post(CALL, calls::call, "Call an operation").consumes(JSON).produces(JSON),
        get(
            "/failures/{request}",
            calls::failure_of,
            "Why the stream with this x-request-id broke off",
        )
        .produces_as::<OperationFailure>(JSON),
        get(
            "/archives/{request}",
            calls::archive_end,
            "Whether the archive with this x-request-id had all its entries",
        )
        .produces_as::<ArchiveEnd>(JSON),
        get(
            "/reads/{request}",
            calls::figures_of,
            "Cache statistics of the read with this x-request-id, if it set x-ipfs-kit-stats",
        )
        .produces_as::<ReadFigures>(JSON),
        post(
            "/handover",
            calls::handover,
            "Get a ticket for passing file descriptors over a Unix socket",
        )
        .produces_as::<HandoverOffer>(JSON),
        get(
            "/hold",
            calls::hold,
            "Keep a node with --idle-exit running for as long as the response is open",
        ),
        post(
            "/tokens/{purpose}",
            calls::rotate,
            "Replace the token for `api` or `metrics`; the response names its file",
        )
        .produces(JSON),
    ]
}

fn content() -> Vec<Endpoint> {
    vec![
        put(
            "/add",
            streams::add,
            "Import and pin a TAR archive or one file; the last line has the result",
        )
        .query::<AddOptions>()
        .consumes(TAR)
        .consumes(OCTETS)
        .produces_as::<AddLine>(NDJSON),
        get("/cat", streams::cat, "Read a file, or the range given by the query or a Range header")
            .query::<streams::RangeQuery>()
            .path_suffix()
            .produces(OCTETS),
        get("/get", archive::get, "Download a file or directory as TAR")
            .query::<archive::ArchiveQuery>()
            .path_suffix()
            .produces(TAR),
        get("/ls", streams::ls, "List a directory of any size")
            .query::<streams::ListQuery>()
            .path_suffix()
            .produces_as::<LsLine>(NDJSON),
        get("/dag/export/{cid}", dag::export, "Export a DAG as CAR").produces(CAR),
        put(
            "/dag/import",
            dag::import,
            "Import a CAR and pin its roots; the last line has the result",
        )
        .query::<CarOptions>()
        .consumes(CAR)
        .produces_as::<AddLine<CarImported>>(NDJSON),
        get("/dag/value", dag::value, "Read a value of a DAG")
            .query::<dag::ValueQuery>()
            .path_suffix()
            .produces("application/vnd.ipld.dag-json")
            .produces("application/vnd.ipld.dag-cbor")
            .produces(OCTETS),
        get("/block/{cid}", dag::block, "Read a block").produces(RAW),
        put("/block", dag::put_block, "Store a block")
            .query::<PutOptions>()
            .consumes(OCTETS)
            .produces_as::<Put>(JSON),
        get("/refs", files::refs, "List the links of a block or a DAG")
            .query::<RefsOptions>()
            .produces_as::<RefLine>(NDJSON),
        get("/store/verify", dag::verify, "Verify every stored block")
            .produces_as::<VerifyLine>(NDJSON),
    ]
}

fn mutable() -> Vec<Endpoint> {
    vec![
        get("/files/read", files::read, "Read a mutable file")
            .query::<files::ReadQuery>()
            .produces(OCTETS),
        put("/files/write", files::write, "Write to a mutable file; the last line has the result")
            .query::<FilesWriteOptions>()
            .consumes(OCTETS)
            .produces_as::<AddLine<FilesChanged>>(NDJSON),
    ]
}

fn state() -> Vec<Endpoint> {
    let table = get(
        "/tables/{table}",
        tables::table,
        "Export a table in the format given by `?format=`, an extension or Accept",
    );
    let media_types = TableFormat::MEDIA_TYPES.into_iter().map(|(_, media_type)| media_type);
    vec![
        post("/pins/add", pins::add, "Add many pins: one request per line, answered in order")
            .consumes_as::<PinAddRequest>(NDJSON)
            .produces_as::<Line<PinCommitted>>(NDJSON),
        post(
            "/pins/status",
            pins::status,
            "Look up many pins: one request per line, answered in order",
        )
        .consumes_as::<CidRequest>(NDJSON)
        .produces_as::<Line<PinInfo>>(NDJSON),
        get("/events", events::follow, "Follow the cluster's events, as server-sent events")
            .query::<EventsFollowRequest>()
            .produces_as::<Event>(sse::MEDIA_TYPE),
        get("/pubsub/sub", pubsub::subscribe, "Receive the messages of a pubsub topic")
            .query::<TopicRequest>()
            .produces_as::<TopicLine>(NDJSON),
        get("/cluster/backup", streams::backup, "Download the cluster's state, without content")
            .produces(OCTETS),
        media_types.fold(table.query::<tables::Parameters>(), Endpoint::produces),
    ]
}
