//! Every command, with its arguments and options. Parsing and `commands` follow from this table, and a test compares
//! the manual's list of endpoints with it.

use crate::call::Command;
use crate::commands::{
    add, blocks, config, dag, encodings, files, names, network, node, objects, ping, pins, pubsub,
    read, remote, shutdown, store,
};
use crate::declare::{Argument, Parameter, arg, file, flag, int, list, text};
use crate::error::Error;

const PREFIX: &str = "/api/v0/";

macro_rules! commands {
    ($($($path:literal)|+ => $run:path, [$($argument:expr),*], [$($option:expr),* $(,)?];)*) => {
        pub(crate) static COMMANDS: &[Command] = &[$(Command {
            paths: &[$($path),+],
            arguments: &[$($argument),*],
            options: &[$($option),*],
            run: |call| Box::pin($run(call)),
        }),*];
    };
}

const PATH: Argument = arg("ipfs-path").stdin();
const PATHS: Argument = PATH.repeated();
const FLUSH: Parameter = flag("flush f").accepted();
const CID_VERSION: Parameter = int("cid-version cid-ver");
const IPNS_BASE: Parameter = text("ipns-base").or("base36");
const VERBOSE: Parameter = flag("verbose v").accepted();
const PROGRESS: Parameter = flag("progress p").accepted();
/// A block above the limit is refused with or without it.
const BIG_BLOCK: Parameter = flag("allow-big-block").accepted();
const PROVIDE_ROOT: Parameter = flag("fast-provide-root").only("false");
const PROVIDE_WAIT: Parameter = flag("fast-provide-wait").only("false");
const DELEGATED: Parameter = flag("allow-delegated").only("false");
/// A lookup waits for 16 records or its timeout, and returns the best.
const RECORD_COUNT: Parameter = int("dht-record-count dhtrc").accepted();
const DHT_TIMEOUT: Parameter = text("dht-timeout dhtt");
const EXPAND_AUTO: Parameter = flag("expand-auto");
const PEERS: Argument = arg("peer").optional().repeated().stdin();
const NUMERIC: Parameter = flag("numeric n").accepted();
const SUPPORTED: Parameter = flag("supported s").accepted();
const BASE: Parameter = text("b").or("base64url");
const STATUS: Parameter = list("status").or("pinned");

commands! {
    "add" => add::add, [file("path")], [
        flag("recursive r").accepted(), flag("dereference-args").accepted(),
        flag("dereference-symlinks").accepted(), text("stdin-name").accepted(), flag("hidden H").accepted(),
        text("ignore").accepted(), text("ignore-rules-path").accepted(), flag("quiet q").accepted(),
        flag("quieter Q").accepted(), flag("silent"), flag("progress p"), flag("only-hash n"),
        flag("wrap-with-directory w"), flag("pin").or("true"), text("pin-name"), text("to-files"),
        int("cid-version"), text("hash"), flag("raw-leaves"), text("chunker s"), flag("trickle t"),
        flag("inline"), int("inline-limit").or("32"), flag("preserve-mode"), flag("preserve-mtime"),
        int("mode"), int("mtime"), int("mtime-nsecs"), flag("empty-dirs E").only("true"),
        int("max-file-links"), int("max-directory-links").only("0"),
        int("max-hamt-fanout"), flag("nocopy").only("false"), flag("fscache").accepted(),
        PROVIDE_ROOT, PROVIDE_WAIT,
    ];
    "bitswap/stat" | "stats/bitswap" => network::bitswap_stat, [], [VERBOSE, flag("human").accepted()];
    "bitswap/wantlist" => network::wantlist, [], [text("peer p")];
    "block/get" => blocks::get, [arg("cid").stdin()], [];
    "block/put" => blocks::put, [file("data")], [
        text("cid-codec").or("raw"), text("mhtype"), int("mhlen"), flag("pin"), BIG_BLOCK,
        text("format f"), int("version"),
    ];
    "block/rm" => blocks::rm, [arg("cid").repeated()], [flag("force f"), flag("quiet q")];
    "block/stat" => blocks::stat, [arg("cid").stdin()], [];
    "bootstrap/add" => config::bootstrap_add, [PEERS], [];
    "bootstrap/list" | "bootstrap" => config::bootstrap_list, [], [EXPAND_AUTO];
    "bootstrap/rm" => config::bootstrap_rm, [PEERS], [flag("all")];
    "cat" => read::cat, [PATHS], [int("offset o"), int("length l"), PROGRESS];
    "cid/base32" => encodings::base32, [arg("cid").repeated().stdin()], [];
    "cid/bases" | "multibase/list" => encodings::list_bases, [], [flag("prefix").accepted(), NUMERIC];
    "cid/codecs" => encodings::list_codecs, [], [NUMERIC, SUPPORTED];
    "cid/format" => encodings::format, [arg("cid").repeated().stdin()], [text("f"), text("v"), text("mc"), text("b")];
    "cid/hashes" => encodings::list_hashes, [], [NUMERIC, SUPPORTED];
    "commands" => node::commands, [], [flag("flags f").accepted()];
    "config" => config::config, [arg("key"), arg("value").optional()], [flag("bool"), flag("json"), EXPAND_AUTO];
    "config/profile/apply" => config::apply_profile, [arg("profile")], [flag("dry-run")];
    "config/replace" => config::replace, [file("file")], [];
    "config/show" => config::show, [], [EXPAND_AUTO];
    "dag/export" => dag::export, [arg("root").stdin()], [PROGRESS];
    "dag/get" => dag::get, [arg("ref").stdin()], [text("output-codec").or("dag-json")];
    "dag/import" => dag::import, [file("path")], [
        flag("pin-roots").or("true"), flag("silent").accepted(), flag("stats"), BIG_BLOCK, PROVIDE_ROOT,
        PROVIDE_WAIT,
    ];
    "dag/put" => dag::put, [file("object data")], [
        text("store-codec").or("dag-cbor"), text("input-codec").or("dag-json"), flag("pin"),
        text("hash"), BIG_BLOCK,
    ];
    "dag/resolve" => dag::resolve, [arg("ref").stdin()], [];
    "dag/stat" => dag::stat, [arg("root").repeated().stdin()], [PROGRESS];
    "dht/query" => network::query, [arg("peerID").repeated()], [VERBOSE];
    "diag/sys" => node::system, [], [];
    "files/chcid" => files::chcid, [arg("path").optional()], [CID_VERSION, text("hash"), FLUSH];
    "files/chmod" => files::chmod, [arg("mode"), arg("path")], [FLUSH];
    "files/cp" => files::cp, [arg("source"), arg("dest")], [flag("force"), flag("parents p"), FLUSH];
    "files/flush" => files::flush, [arg("path").optional()], [FLUSH];
    "files/ls" => files::ls, [arg("path").optional()], [flag("long l"), flag("U").accepted(), FLUSH];
    "files/mkdir" => files::mkdir, [arg("path")], [flag("parents p"), CID_VERSION, text("hash"), FLUSH];
    "files/mv" => files::mv, [arg("source"), arg("dest")], [FLUSH];
    "files/read" => files::read, [arg("path")], [int("offset o"), int("count n"), FLUSH];
    "files/rm" => files::rm, [arg("path").repeated()], [
        flag("recursive r"), flag("force"), flag("flush f").or("true"),
    ];
    "files/stat" => files::stat, [arg("path")], [
        text("format"), flag("hash"), flag("size"), flag("with-local"), FLUSH,
    ];
    "files/touch" => files::touch, [arg("path")], [int("mtime"), int("mtime-nsecs"), FLUSH];
    "files/write" => files::write, [arg("path"), file("data")], [
        int("offset o"), flag("create e"), flag("parents p"), flag("truncate t"), int("count n"),
        flag("raw-leaves"), CID_VERSION, text("hash"), FLUSH,
    ];
    "get" => read::get, [PATH], [
        text("output o").accepted(), flag("archive a"), flag("compress C"), int("compression-level l"), PROGRESS,
    ];
    "id" => network::id, [arg("peerid").optional()], [
        text("format f").accepted(), text("peerid-base").or("b58mh"),
    ];
    "key/gen" => names::key_gen, [arg("name")], [text("type t").or("ed25519"), int("size s"), IPNS_BASE];
    "key/import" => names::key_import, [arg("name"), file("key")], [
        text("format f").or("libp2p-protobuf-cleartext"), flag("allow-any-key-type").accepted(), IPNS_BASE,
    ];
    "key/ls" | "key/list" => names::key_ls, [], [flag("l").accepted(), IPNS_BASE];
    "key/rename" => names::key_rename, [arg("name"), arg("newName")], [flag("force f"), IPNS_BASE];
    "key/rm" => names::key_rm, [arg("name").repeated().stdin()], [flag("l").accepted(), IPNS_BASE];
    "ls" => read::ls, [PATHS], [
        flag("headers v").accepted(), flag("resolve-type").or("true"), flag("size").or("true"), flag("stream s"),
        flag("long l").accepted(),
    ];
    "multibase/decode" => encodings::decode, [file("encoded_file")], [];
    "multibase/encode" => encodings::encode, [file("file")], [BASE];
    "multibase/transcode" => encodings::decode, [file("encoded_file")], [BASE];
    "name/get" => names::get, [arg("name").stdin()], [];
    "name/inspect" => names::inspect, [file("record")], [text("verify"), flag("dump").or("true")];
    "name/publish" => names::publish, [PATH], [
        text("key k").or("self"), flag("resolve").or("true"), text("lifetime t").or("48h"), text("ttl").or("5m"),
        flag("quieter Q").accepted(), flag("allow-offline"), flag("v1compat").only("true"), DELEGATED,
        int("sequence").refused(), text("ipns-base").accepted(),
    ];
    "name/pubsub/state" => names::pubsub_state, [], [];
    "name/put" => names::put, [arg("name"), file("record")], [
        flag("allow-offline"), flag("quiet q").accepted(), flag("force f").only("false"), DELEGATED,
    ];
    "name/resolve" => names::resolve, [arg("name").optional()], [
        flag("recursive r").or("true"), flag("nocache n"), flag("stream s"),
        RECORD_COUNT, DHT_TIMEOUT,
    ];
    "object/diff" => objects::diff, [arg("obj_a"), arg("obj_b")], [VERBOSE];
    "object/patch/add-link" => objects::add_link, [arg("root"), arg("name"), arg("ref")], [flag("create p"), BIG_BLOCK];
    "object/patch/rm-link" => objects::rm_link, [arg("root"), arg("name")], [BIG_BLOCK];
    "pin/add" => pins::add, [PATHS], [flag("recursive r").or("true"), text("name n"), flag("progress")];
    "pin/ls" => pins::ls, [arg("ipfs-path").optional().repeated()], [
        text("type t").or("all"), flag("quiet q").accepted(), text("name n"), flag("stream s"), flag("names"),
    ];
    "pin/remote/add" => remote::add, [PATH], [text("service"), text("name"), flag("background")];
    "pin/remote/ls" => remote::ls, [], [text("service"), text("name"), list("cid"), STATUS];
    "pin/remote/rm" => remote::rm, [], [text("service"), text("name"), list("cid"), STATUS, flag("force")];
    "pin/remote/service/add" => remote::service_add, [arg("service"), arg("endpoint"), arg("key")], [];
    "pin/remote/service/ls" => remote::service_ls, [], [flag("stat")];
    "pin/remote/service/rm" => remote::service_rm, [arg("service")], [];
    "pin/rm" => pins::rm, [PATHS], [flag("recursive r").or("true")];
    "pin/update" => pins::update, [arg("from-path"), arg("to-path")], [flag("unpin").or("true")];
    "pin/verify" => pins::verify, [], [flag("verbose"), flag("quiet q")];
    "ping" => ping::ping, [arg("peer ID").repeated().stdin()], [int("count n").or("10")];
    "pubsub/ls" => pubsub::ls, [], [];
    "pubsub/peers" => pubsub::peers, [arg("topic").optional()], [];
    "pubsub/pub" => pubsub::publish, [arg("topic"), file("data")], [];
    "pubsub/sub" => pubsub::subscribe, [arg("topic")], [];
    "refs" => read::refs, [PATHS], [
        text("format").or("<dst>"), flag("edges e"), flag("unique u"), flag("recursive r"), int("max-depth"),
    ];
    "refs/local" | "repo/ls" => store::refs_local, [], [];
    "repo/gc" => store::repo_gc, [], [
        flag("stream-errors").accepted(), flag("quiet q").accepted(), flag("silent"),
    ];
    "repo/stat" | "stats/repo" => node::repo_stat, [], [flag("size-only s"), flag("human H").accepted()];
    "repo/verify" => node::repo_verify, [], [
        flag("drop").only("false"), flag("heal").only("false"), text("heal-timeout").accepted(),
    ];
    "repo/version" => node::repo_version, [], [flag("quiet q").accepted()];
    "resolve" => read::resolve, [arg("name").stdin()], [
        flag("recursive r").or("true"), RECORD_COUNT, DHT_TIMEOUT,
    ];
    "routing/findpeer" => network::find_peer, [arg("peerID").repeated()], [VERBOSE];
    "routing/findprovs" => network::find_providers, [arg("key").repeated()], [int("num-providers n").or("20"), VERBOSE];
    "routing/get" => names::routing_get, [arg("key")], [];
    "routing/provide" => network::provide, [arg("key").repeated().stdin()], [VERBOSE, flag("recursive r")];
    "routing/put" => names::routing_put, [arg("key"), file("value-file")], [flag("allow-offline"), VERBOSE];
    "shutdown" => shutdown::shutdown, [], [];
    "stats/bw" => network::bandwidth, [], [
        text("peer p"), flag("poll"), text("interval i").or("1s"), text("proto t").refused(),
    ];
    "swarm/addrs" => network::addrs, [], [];
    "swarm/addrs/local" | "swarm/addrs/listen" => network::local_addrs, [], [flag("id")];
    "swarm/connect" => network::connect, [arg("address").repeated().stdin()], [];
    "swarm/disconnect" => network::disconnect, [arg("address").repeated().stdin()], [];
    "swarm/peering/add" => config::peering_add, [arg("address").repeated()], [];
    "swarm/peering/ls" => config::peering_ls, [], [];
    "swarm/peering/rm" => config::peering_rm, [arg("ID").repeated()], [];
    "swarm/peers" => network::peers, [], [
        flag("verbose v"), flag("latency"), flag("direction"), flag("identify"), flag("streams").only("false"),
    ];
    "version" => node::version, [], [
        flag("number n").accepted(), flag("commit").accepted(), flag("repo").accepted(), flag("all").accepted(),
    ];
}

/// Kubo's other commands, each with those below it, and what to do instead.
pub(crate) static ABSENT: &[(&[&str], &str)] = &[
    (&["bitswap/ledger"], "`ipfs-kit bitswap stat` shows the totals"),
    (&["config/profile"], "use `config/profile/apply`"),
    (&["dht", "object"], "Kubo has deprecated it; use `routing`, `dag` or `files`"),
    (&["diag", "log"], "see `ipfs-kit status`, the metrics and the node's log"),
    (&["filestore"], "content is always copied into the block store"),
    (&["key/export"], "use `ipfs-kit key export`"),
    (&["key/sign", "key/verify"], "keys sign only IPNS records"),
    (&["mount"], "run `ipfs-kit mount`, which is a client"),
    (&["p2p", "name/pubsub", "pubsub/reset"], "there is no such feature"),
    (
        &["provide", "bitswap/reprovide", "routing/reprovide", "stats/provide", "stats/reprovide"],
        "the setting `ipfs.announce` chooses what is announced",
    ),
    (&["version/check", "version/deps"], "it describes Kubo itself"),
    (
        &["stats/dht", "swarm/addrs/autonat"],
        "`ipfs-kit id` shows addresses, reachability and the DHT",
    ),
    (&["swarm/filters", "swarm/resources"], "see the settings `ipfs.peers` and `ipfs.bandwidth`"),
];

fn exact(path: &str) -> Option<&'static Command> {
    COMMANDS.iter().find(|command| command.paths.contains(&path))
}

/// The command of a URL's path. Its last segment may also be the first argument, as in `/api/v0/cat/CID`.
pub(crate) fn find(url_path: &str) -> Result<(&'static Command, Option<String>), Error> {
    let path = url_path.strip_prefix(PREFIX).ok_or(Error::Unknown)?.trim_end_matches('/');
    if let Some(command) = exact(path) {
        return Ok((command, None));
    }
    let covers = |absent: &&str| {
        path.strip_prefix(*absent).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    if let Some(&(_, reason)) = ABSENT.iter().find(|(paths, _)| paths.iter().any(covers)) {
        return Err(Error::Absent { path: path.to_owned(), reason });
    }
    let (above, last) = path.rsplit_once('/').ok_or(Error::Unknown)?;
    let command = exact(above).filter(|command| !command.arguments.is_empty());
    let argument = percent_encoding::percent_decode_str(last).decode_utf8_lossy().into_owned();
    Ok((command.ok_or(Error::Unknown)?, Some(argument)))
}
