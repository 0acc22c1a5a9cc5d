//! Every decoder that reads the network or a file, as functions of bytes.
//!
//! A target takes any bytes. It fails by a panic: the decoder's own, or that of an assertion that what
//! was decoded is encoded and decoded again the same. Its seeds are valid encodings; what was once found
//! lies in `regressions/` and is tried for ever.

#[cfg(feature = "program")]
#[path = "targets/bitswap.rs"]
mod bitswap;
#[cfg(feature = "program")]
#[path = "targets/certificate.rs"]
mod certificate;
#[path = "targets/consensus.rs"]
mod consensus;
#[path = "targets/content.rs"]
mod content;
#[path = "targets/core.rs"]
mod core;
#[cfg(feature = "http")]
#[path = "targets/gateway.rs"]
mod gateway;
#[cfg(feature = "http")]
#[path = "targets/gateway_node.rs"]
mod gateway_node;
#[cfg(feature = "program")]
#[path = "targets/index.rs"]
mod index;
#[cfg(feature = "program")]
#[path = "targets/leveldb.rs"]
mod leveldb;
#[cfg(feature = "program")]
#[path = "targets/multipart.rs"]
mod multipart;
#[path = "targets/names.rs"]
mod names;
#[cfg(feature = "program")]
#[path = "targets/net.rs"]
mod net;
#[path = "targets/pack.rs"]
mod pack;
#[path = "targets/parts.rs"]
mod parts;
#[cfg(feature = "program")]
#[path = "targets/program.rs"]
mod program;
#[cfg(feature = "http")]
#[path = "targets/remote.rs"]
mod remote;
#[cfg(feature = "program")]
#[path = "targets/routing.rs"]
mod routing;
#[path = "targets/selection.rs"]
mod selection;
#[path = "targets/store.rs"]
mod store;

/// One decoder, or one family of them.
#[derive(Clone, Copy)]
pub struct Target {
    /// Its name, for the command line and for folders.
    pub name: &'static str,
    /// Decodes; panics where something is wrong with the decoder.
    pub run: fn(&[u8]),
    /// Valid encodings.
    pub seeds: fn() -> Vec<Vec<u8>>,
}

const fn target(name: &'static str, run: fn(&[u8]), seeds: fn() -> Vec<Vec<u8>>) -> Target {
    Target { name, run, seeds }
}

/// Every target, by name.
pub const TARGETS: &[Target] = &[
    #[cfg(feature = "program")]
    target("bitswap", bitswap::message, bitswap::message_seeds),
    target("car", content::car, content::car_seeds),
    target("cid", content::cid, content::cid_seeds),
    target("cluster_backup", core::backup, core::backup_seeds),
    target("cluster_entry", core::entry, core::entry_seeds),
    target("cluster_gossip", core::gossip, core::gossip_seeds),
    target("cluster_join", core::join, core::join_seeds),
    target("cluster_operation", core::operation, core::operation_seeds),
    target("cluster_request", core::request, core::request_seeds),
    target("cluster_response", core::response, core::response_seeds),
    target("cluster_state", core::state, core::state_seeds),
    #[cfg(feature = "program")]
    target("config_json", program::config_json, program::config_json_seeds),
    #[cfg(feature = "program")]
    target("config_yaml", program::config_yaml, program::config_yaml_seeds),
    target("content_path", names::path, names::path_seeds),
    target("dag_cbor", content::dag_cbor, content::dag_cbor_seeds),
    target("dag_json", content::dag_json, content::dag_json_seeds),
    target("dag_pb", content::dag_pb, content::dag_pb_seeds),
    target("deny_list", names::list, names::list_seeds),
    target("deny_rule", names::rule, names::rule_seeds),
    #[cfg(feature = "program")]
    target("frames", net::frames, net::frames_seeds),
    #[cfg(feature = "http")]
    target("gateway", gateway::request, gateway::request_seeds),
    #[cfg(feature = "program")]
    target("hello", net::hello, net::hello_seeds),
    #[cfg(feature = "program")]
    target("http_json", program::http_json, program::http_json_seeds),
    #[cfg(feature = "program")]
    target("index_content", index::content, index::content_seeds),
    #[cfg(feature = "program")]
    target("index_query", index::query, index::query_seeds),
    target("ipns_key", names::key, names::key_seeds),
    target("ipns_name", names::name, names::name_seeds),
    target("ipns_record", names::record, names::record_seeds),
    #[cfg(feature = "program")]
    target("join_exchange", net::join, net::join_seeds),
    target("join_token", core::token, core::token_seeds),
    #[cfg(feature = "program")]
    target("leveldb", leveldb::database, leveldb::database_seeds),
    #[cfg(feature = "program")]
    target("member_call", net::call, net::call_seeds),
    #[cfg(feature = "program")]
    target("multipart", multipart::body, multipart::body_seeds),
    target("pack", pack::scan, pack::scan_seeds),
    target("pack_index", pack::index, pack::index_seeds),
    target("part_list", parts::list, parts::list_seeds),
    target("path_walk", selection::path_walk, selection::seeds),
    target("raft_conf", consensus::conf, consensus::conf_seeds),
    target("raft_message", consensus::message, consensus::message_seeds),
    #[cfg(feature = "http")]
    target("remote_frames", remote::frames, remote::frames_seeds),
    #[cfg(feature = "http")]
    target("remote_ini", remote::ini, remote::ini_seeds),
    #[cfg(feature = "http")]
    target("remote_response", remote::response, remote::response_seeds),
    #[cfg(feature = "http")]
    target("remote_storacha", remote::storacha, remote::storacha_seeds),
    #[cfg(feature = "program")]
    target("router_response", routing::providers, routing::providers_seeds),
    target("selection", selection::selection, selection::seeds),
    target("store_blocks", store::blocks, store::blocks_seeds),
    target("store_checkpoint", store::checkpoint, store::checkpoint_seeds),
    target("store_files", store::files, store::files_seeds),
    target("store_raft_log", store::raft_log, store::raft_log_seeds),
    target("store_records", store::records, store::records_seeds),
    #[cfg(feature = "program")]
    target("tar", program::tar, program::tar_seeds),
    #[cfg(feature = "program")]
    target("task_spec", program::task_spec, program::task_spec_seeds),
    #[cfg(feature = "program")]
    target("texts", program::texts, program::texts_seeds),
    #[cfg(feature = "program")]
    target("tls_certificate", certificate::certificate, certificate::certificate_seeds),
    target("unixfs", content::unixfs, content::unixfs_seeds),
    target("unixfs_tree", content::tree, content::tree_seeds),
];

/// The target of that name.
#[must_use]
pub fn find(name: &str) -> Option<&'static Target> {
    TARGETS.iter().find(|target| target.name == name)
}
