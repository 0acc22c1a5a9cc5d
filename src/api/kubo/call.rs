//! A request, checked against the declaration of its command.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::future::BoxFuture;
use ipfs_kit_client::address::ApiAddress;
use ipfs_kit_http::parts::Upload;
use ipfs_kit_interface::{self as api, CallOptions, Node};
use ipfs_kit_model::id::Cid;
use ipfs_kit_model::ops::{CidRequest, DagStat, Operation};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::config::Config;
use crate::declare::{Argument, GLOBAL, Kind, Parameter, Support};
use crate::error::{Error, failed};
use crate::formats::{self, CidStyle};
use crate::import::Import;
use crate::reply::Outcome;

/// The limit on arguments that come as lines of standard input: about 70,000 CIDs.
const STDIN_BYTES_MAX: usize = 4 << 20;
/// Commands that would use the network in spite of `offline`.
const WITH_NETWORK: [&str; 5] =
    ["dht/query", "ping", "routing/findpeer", "routing/findprovs", "routing/provide"];
/// Commands whose output is the same in every `encoding`.
const WITH_BYTES: [&str; 6] = ["block/get", "cat", "dag/export", "dag/get", "files/read", "get"];

/// Facts about the running node.
#[derive(Clone, Debug)]
pub struct NodeConfig {
    /// The data directory.
    pub directory: String,
    /// What `auto` stands for among the bootstrap peers, and among the routers.
    pub well_known: [&'static [&'static str]; 2],
    /// Whether the node never fetches from outside its cluster.
    pub is_offline: bool,
    /// The Unix time in milliseconds.
    pub wall_ms: fn() -> u64,
}

/// What all requests of a listener have in common.
pub(crate) struct Shared {
    pub(crate) address: ApiAddress,
    pub(crate) config: NodeConfig,
    pub(crate) settings: Arc<Config>,
    /// Held while an RSA key is generated.
    pub(crate) generating: Arc<tokio::sync::Mutex<()>>,
    pub(crate) shutdown: CancellationToken,
    pub(crate) commands: &'static [Command],
}

/// A row of the table.
pub(crate) struct Command {
    /// Its path below `/api/v0/`, and then its other paths.
    pub(crate) paths: &'static [&'static str],
    pub(crate) arguments: &'static [Argument],
    pub(crate) options: &'static [Parameter],
    pub(crate) run: fn(Call) -> BoxFuture<'static, Outcome>,
}

pub(crate) struct Call {
    pub(crate) shared: Arc<Shared>,
    /// Acts as this request's caller.
    pub(crate) node: Arc<dyn Node>,
    /// Includes every required argument.
    pub(crate) arguments: Vec<String>,
    /// By their first names, with defaults. Booleans are `true` or `false`, and integers are decimal.
    options: BTreeMap<&'static str, String>,
    cids: CidStyle,
    /// The defaults of the options that decide CIDs.
    pub(crate) import: Import,
    /// The mutex only makes the call `Sync`.
    upload: Mutex<Option<Upload>>,
}

impl Call {
    /// `in_path` is a first argument that was given as the last segment of the URL's path.
    pub(crate) async fn parse(
        shared: Arc<Shared>,
        node: Arc<dyn Node>,
        command: &'static Command,
        in_path: Option<String>,
        query: &str,
        mut upload: Upload,
    ) -> Result<Self, Error> {
        let (mut arguments, options) = parse_query(command, in_path, query)?;
        if let Some(last) = command.arguments.last()
            && last.takes_stdin
            && upload.is_multipart()
            && (last.is_repeated || arguments.len() < command.arguments.len())
            && upload.next_file().await?
        {
            let input = upload.whole("the standard input", STDIN_BYTES_MAX).await?;
            let input = String::from_utf8_lossy(&input);
            let lines = input.lines().filter(|line| !line.is_empty()).map(str::to_owned);
            arguments.extend(lines.take(if last.is_repeated { usize::MAX } else { 1 }));
        }
        check_arguments(command, arguments.len(), upload.is_multipart())?;
        let upload = Mutex::new(Some(upload));
        let mut import = shared.settings.import.read(Import::clone);
        // Kubo ignores it for the mutable files.
        import.shape.file_links.take_if(|_| command.paths != ["add"]);
        let mut call =
            Self { import, shared, node, arguments, options, cids: CidStyle::default(), upload };
        let path = command.paths[0];
        if call.is_offline() && !call.shared.config.is_offline && WITH_NETWORK.contains(&path) {
            return Err(Error::Request(format!(
                "this node supports the option \"offline\" of {path} only with ipfs.network off \
                 and no gateways"
            )));
        }
        let base =
            call.text("cid-base").filter(|it| !it.is_empty()).map(formats::base).transpose()?;
        let upgrades = call.choice("upgrade-cidv0-in-output").unwrap_or(base.is_some());
        call.cids = CidStyle { base, upgrades };
        call.node = Arc::clone(&call.node).with_options(call.node_options()?);
        Ok(call)
    }

    pub(crate) fn is_offline(&self) -> bool {
        self.flag("offline") || self.flag("local")
    }

    pub(crate) fn node_options(&self) -> Result<CallOptions, Error> {
        let given =
            |name| self.number(name, "a limit is out of range").map(|it| it.filter(|it| *it != 0));
        let mut shape = self.import.shape;
        shape.file_links = given("max-file-links")?.or(shape.file_links);
        shape.fanout = given("max-hamt-fanout")?.or(shape.fanout);
        Ok(CallOptions {
            is_offline: self.is_offline(),
            dht_timeout: self
                .text("dht-timeout")
                .map(formats::duration)
                .transpose()?
                .filter(|it| !it.is_zero()),
            resolves_one_name: false,
            shape,
            skips_incomplete_roots: true,
        })
    }

    /// Fails unless the cluster has every block of a DAG.
    pub(crate) async fn check_complete(&self, cid: &Cid) -> Result<(), Error> {
        let offline = Arc::clone(&self.node)
            .with_options(CallOptions { is_offline: true, ..CallOptions::default() });
        api::run::<DagStat>(&*offline, CidRequest { cid: cid.clone() }).await?;
        Ok(())
    }

    /// The hash function of new blocks, which this option may choose.
    pub(crate) fn hash(&self, option: &str) -> &str {
        self.text(option)
            .filter(|it| !it.is_empty())
            .or(self.import.hash.as_deref())
            .unwrap_or("sha2-256")
    }

    pub(crate) fn node(&self) -> &dyn Node {
        &*self.node
    }

    /// Runs a unary operation.
    pub(crate) async fn run<O: Operation>(
        &self,
        request: O::Request,
    ) -> Result<O::Response, Error> {
        api::run::<O>(self.node(), request).await.map_err(Error::Node)
    }

    /// The argument at this position; empty if an optional one is missing.
    pub(crate) fn argument(&self, position: usize) -> &str {
        self.arguments.get(position).map_or("", String::as_str)
    }

    pub(crate) fn text(&self, name: &str) -> Option<&str> {
        self.options.get(name).map(String::as_str)
    }

    /// A boolean option that has no default.
    pub(crate) fn choice(&self, name: &str) -> Option<bool> {
        self.text(name).map(|value| value == "true")
    }

    pub(crate) fn flag(&self, name: &str) -> bool {
        self.choice(name).unwrap_or(false)
    }

    pub(crate) fn int(&self, name: &str) -> Option<i64> {
        self.text(name)?.parse().ok()
    }

    /// An integer option that must fit `T`, and otherwise fails with `message`.
    pub(crate) fn number<T: TryFrom<i64>>(
        &self,
        name: &str,
        message: &str,
    ) -> Result<Option<T>, Error> {
        self.int(name).map(|value| T::try_from(value).map_err(|_| failed(message))).transpose()
    }

    /// A CID in the encoding that the caller chose.
    pub(crate) fn cid_text(&self, cid: &Cid) -> String {
        self.cids.text(cid)
    }

    pub(crate) fn deadline(&self) -> Result<Option<Instant>, Error> {
        let timeout = self.text("timeout").map(formats::duration).transpose()?;
        Ok(timeout.map(|timeout| Instant::now() + timeout))
    }

    /// Takes the request's body.
    pub(crate) fn upload(&self) -> Result<Upload, Error> {
        let upload = self.upload.lock().unwrap_or_else(PoisonError::into_inner).take();
        upload.ok_or_else(|| failed("expected a file argument"))
    }
}

type Query = (Vec<String>, BTreeMap<&'static str, String>);

fn parse_query(command: &Command, in_path: Option<String>, query: &str) -> Result<Query, Error> {
    let mut arguments: Vec<String> = in_path.into_iter().collect();
    let mut options = BTreeMap::new();
    let declared = || command.options.iter().chain(GLOBAL);
    for (key, given) in url::form_urlencoded::parse(query.as_bytes()) {
        if key == "arg" {
            arguments.push(given.into_owned());
            continue;
        }
        let unsupported = |detail: &str| {
            let path = command.paths[0];
            Error::Request(format!(
                "this node does not support the option {key:?} of {path}{detail}"
            ))
        };
        let option = declared().find(|option| option.names().any(|name| key == name));
        // The table has all of Kubo's options, and Kubo ignores others. Clients send their own, and those of old releases.
        let Some(option) = option else { continue };
        let value = convert(option, &given)?;
        match option.support {
            _ if option.name() == "encoding" && WITH_BYTES.contains(&command.paths[0]) => {}
            Support::Refused => return Err(unsupported("")),
            Support::Only(only) if !value.eq_ignore_ascii_case(only) => {
                return Err(unsupported(&format!(" with any value but {only}")));
            }
            Support::Only(_) | Support::Accepted => {}
            Support::Used if option.kind == Kind::List => {
                options
                    .entry(option.name())
                    .and_modify(|all: &mut String| all.extend([",", &value]))
                    .or_insert(value);
            }
            Support::Used => {
                if options.insert(option.name(), value).is_some() {
                    let message =
                        format!("expected key {} to have only a single value", option.name());
                    return Err(Error::Request(message));
                }
            }
        }
    }
    for option in declared() {
        if let Some(default) = option.default {
            options.entry(option.name()).or_insert_with(|| default.to_owned());
        }
    }
    Ok((arguments, options))
}

/// The canonical text of an option's value.
fn convert(option: &Parameter, given: &str) -> Result<String, Error> {
    let (value, type_name) = match option.kind {
        Kind::Text | Kind::List => return Ok(given.to_owned()),
        Kind::Int => (formats::integer(given).map(|number| number.to_string()), "int"),
        Kind::Bool => match given.to_ascii_lowercase().as_str() {
            "" | "1" | "t" | "true" => (Some("true".to_owned()), "bool"),
            "0" | "f" | "false" => (Some("false".to_owned()), "bool"),
            _ => (None, "bool"),
        },
    };
    value.ok_or_else(|| {
        let name = option.name();
        Error::Request(format!(
            "could not convert value {given:?} to type {type_name:?} (for option \"-{name}\")"
        ))
    })
}

fn check_arguments(command: &Command, count: usize, has_files: bool) -> Result<(), Error> {
    let (files, texts): (Vec<&Argument>, Vec<&Argument>) =
        command.arguments.iter().partition(|argument| argument.is_file);
    let message = if let Some(file) = files.first().filter(|_| !has_files) {
        format!("file argument '{}' is required", file.name)
    } else if let Some(missing) = texts.get(count).filter(|argument| argument.is_required) {
        format!("argument {:?} is required", missing.name)
    } else if count > texts.len() && texts.last().is_some_and(|last| !last.is_repeated) {
        format!("expected {} argument(s), got {count}", texts.len())
    } else {
        return Ok(());
    };
    Err(Error::Request(message))
}
