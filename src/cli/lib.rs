//! The command line: what users type, and the form of what they get.
//!
//! How to read it: [`args`] is everything that can be typed; [`error`] and [`output`] are the two forms of
//! what comes back; [`client`] reaches the node; a file per group of verbs does the rest.

// Output goes through the log or the CLI, which escape control characters.
#![warn(clippy::print_stderr, clippy::print_stdout)]

use std::ffi::OsString;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::os::fd::AsFd;
use std::process::ExitCode;

use clap::Parser;
use ipfs_kit_adapters::process::keep_secrets;
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::task::job::CHILD_VERB;
use ipfs_kit_engine::DiskMaker;

use args::{
    ApiCommand, AuditCommand, Cli, ClientCommand, Command, Globals, MemberCommand, RemoteCommand,
    RemoteKeyCommand,
};
use error::{CliError, Done, VerbResult, finish};
use output::Output;
use session::Session;
use signals::StopSignals;

mod add;
mod alerts;
mod api;
pub mod args;
mod block;
mod cache;
mod call;
pub mod client;
mod cluster;
mod config_edit;
mod configuration;
mod contexts;
mod dag;
mod dashboard;
pub mod demo;
mod deny;
mod describe;
mod doctor;
mod download;
mod engine_error;
pub mod error;
mod export;
mod files;
mod follows;
mod hint;
mod ignored;
mod import;
pub mod index;
mod init;
mod ipns;
mod joining;
mod keys;
mod local;
pub mod local_cluster;
mod local_rows;
mod log;
mod members;
mod mount;
mod moves;
mod names;
mod nodes;
pub mod output;
mod pages;
mod pin;
mod plain;
pub mod private;
mod progress;
mod raft;
mod read;
mod rebalance;
mod recovery;
mod remote;
mod roles;
mod scale;
pub mod session;
pub mod signals;
mod sites;
mod source;
mod status;
mod stop;
mod swarm;
pub mod task;
mod time;
mod top;
pub mod up;
mod usage;
mod users;

pub use import::scan_leveldb;

/// Threads of a client command: one for the network, one for the disk.
const WORKER_THREADS: usize = 2;
/// Bytes of standard output that are written at once.
const STDOUT_LEN_BYTES: usize = 64 * 1024;

/// Runs the command line. A node that it starts opens its data directory with `disk`.
pub fn main(disk: DiskMaker) -> ExitCode {
    let typed: Vec<OsString> = std::env::args_os().collect();
    if matches!(&typed[..], [_, verb] if verb == CHILD_VERB) {
        return ipfs_kit_executor::serve();
    }
    // There is hardly a command that does not read the API's token, or more.
    keep_secrets();
    let cli = match Cli::try_parse_from(&typed) {
        Ok(cli) => cli,
        Err(error) => return usage::report(error, &typed),
    };
    let format = cli.globals.output;
    let result = match cli.command {
        Command::Node(command) => nodes::run(&cli.globals, command, disk),
        Command::Client(command) => {
            let file = std::io::stdout().as_fd().try_clone_to_owned().map(File::from);
            let stdout = BufWriter::with_capacity(STDOUT_LEN_BYTES, std::io::stdout());
            let output = Output::new(stdout, format).with_file(file.ok());
            client::select_node(cli.globals)
                .map_err(Into::into)
                .and_then(|globals| run_client(&globals, command, output))
        }
    };
    finish(result, format)
}

/// Runs a verb that talks to a running node, or to nobody.
pub fn run_client<W: Write>(
    globals: &Globals,
    command: ClientCommand,
    mut output: Output<W>,
) -> VerbResult {
    match command {
        ClientCommand::Config(command) => return local::config(globals, &mut output, &command),
        ClientCommand::Context(command) => return contexts::run(globals, &mut output, command),
        ClientCommand::Cluster(args::ClusterCommand::Secret(args::SecretCommand::Create {
            files,
        })) => return init::create_secrets(&files, &mut output),
        ClientCommand::Version => return local::version(&mut output),
        ClientCommand::Completions { shell } => return pages::completions(&mut output, shell),
        ClientCommand::Help(args) => return local::help(&mut output, &args),
        ClientCommand::Call(args) if args.schema => return local::schemas(&mut output),
        ClientCommand::Call(args) if args.list => return local::operations(&mut output),
        _ => {}
    }
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(WORKER_THREADS)
        .enable_all()
        .build()
        .map_err(|error| CliError::new(Code::Internal, "cannot start").because(&error))?;
    runtime.block_on(async {
        if let ClientCommand::Mount(args) = command {
            // A signal is how it ends, and it must then release its content.
            return mount::run(&mut Session::open(globals, output)?, args).await;
        }
        let stopped = StopSignals::new()?.watch(globals.output);
        tokio::select! {
            biased;
            signal = stopped => Err(signal.error().into()),
            late = signals::timeout(globals.timeout) => Err(late.into()),
            result = run_verb(globals, output, command) => result,
        }
    })
}

async fn run_verb<W: Write>(
    globals: &Globals,
    mut output: Output<W>,
    command: ClientCommand,
) -> VerbResult {
    if let ClientCommand::Cluster(command) = &command
        && let Some(done) = recovery::offline(globals, &mut output, command).await
    {
        return done;
    }
    match command {
        ClientCommand::Doctor => return doctor::run(globals, &mut output).await,
        ClientCommand::Import(command) => return import::run(globals, output, command).await,
        ClientCommand::Status { ready: true } => return status::ready(globals, output).await,
        ClientCommand::Remote(RemoteCommand::Key(RemoteKeyCommand::Gen)) => {
            return remote::keys::generate(globals, &mut output);
        }
        ClientCommand::Remote(RemoteCommand::Decrypt(args)) => {
            return remote::decrypt::run(globals, &mut output, args).await;
        }
        ClientCommand::Stop => return stop::run(globals).await,
        ClientCommand::Man { dir } => {
            // Waited for at the end of the runtime, so that all pages are there or none.
            let made = tokio::task::spawn_blocking(move || pages::man(&dir)).await;
            let first = made.map_err(|error| {
                CliError::new(Code::Internal, "writing the man pages stopped unexpectedly")
                    .because(&error)
            })??;
            output.line(&first.to_string_lossy())?;
            return Ok(Done::Fully);
        }
        ClientCommand::Node(MemberCommand::Join { token, role }) => {
            return joining::run(globals, output, &token, role).await;
        }
        _ => {}
    }
    let mut session = Session::open(globals, output)?;
    ask_node(&mut session, command).await
}

async fn ask_node<W: Write>(session: &mut Session<W>, command: ClientCommand) -> VerbResult {
    match command {
        ClientCommand::Status { .. } => status::status(session).await,
        ClientCommand::Publish(args) => sites::publish(session, args).await,
        ClientCommand::Site(command) => sites::run(session, command).await,
        ClientCommand::Top => top::run(session).await,
        ClientCommand::Dashboard(args) => dashboard::run(session, args).await,
        ClientCommand::Add(args) => add::run(session, args).await,
        ClientCommand::Get(args) => read::get(session, args).await,
        ClientCommand::Cat(args) => read::cat(session, args).await,
        ClientCommand::Ls(args) => read::ls(session, args).await,
        ClientCommand::Refs(args) => files::refs(session, args).await,
        ClientCommand::Files(command) => files::run(session, command).await,
        ClientCommand::Dag(command) => dag::run(session, command).await,
        ClientCommand::Block(command) => block::run(session, command).await,
        ClientCommand::Name(command) => ipns::run(session, command).await,
        ClientCommand::Key(command) => keys::run(session, command).await,
        ClientCommand::Deny(command) => deny::run(session, command).await,
        ClientCommand::Id => swarm::id(session).await,
        ClientCommand::Swarm(command) => swarm::peers(session, command).await,
        ClientCommand::Routing(command) => swarm::routing(session, command).await,
        ClientCommand::Bitswap(command) => swarm::bitswap(session, command).await,
        ClientCommand::Pubsub(command) => swarm::pubsub(session, command).await,
        ClientCommand::Store(command) => block::store(session, command).await,
        ClientCommand::Cache(command) => cache::run(session, command).await,
        ClientCommand::Pin(command) => pin::run(session, command).await,
        ClientCommand::Remote(command) => remote::run(session, command).await,
        ClientCommand::Node(command) => cluster::members(session, command).await,
        ClientCommand::Cluster(command) => cluster::run(session, command).await,
        ClientCommand::Alerts(command) => alerts::run(session, command).await,
        ClientCommand::Events(args) => alerts::events(session, args).await,
        ClientCommand::Task(command) => task::run(session, command).await,
        ClientCommand::Role(command) => roles::run(session, command).await,
        ClientCommand::Index(command) => index::run(session, command).await,
        ClientCommand::Api(ApiCommand::Token(command)) => api::token(session, command).await,
        ClientCommand::User(command) => users::run(session, command).await,
        ClientCommand::Private(command) => private::run(session, command).await,
        ClientCommand::Share(command) => private::share(session, command).await,
        ClientCommand::Audit(AuditCommand::Ls) => users::audit(session).await,
        ClientCommand::Whoami => users::whoami(session).await,
        ClientCommand::Actors => status::actors(session).await,
        ClientCommand::Call(args) => call::run(session, args).await,
        ClientCommand::Config(_)
        | ClientCommand::Context(_)
        | ClientCommand::Version
        | ClientCommand::Doctor
        | ClientCommand::Import(_)
        | ClientCommand::Mount(_)
        | ClientCommand::Stop
        | ClientCommand::Completions { .. }
        | ClientCommand::Man { .. }
        | ClientCommand::Help(_) => unreachable!("they ran before a node was looked for"),
    }
}

#[cfg(test)]
#[path = "../../tests/harness/skip.rs"]
mod skip;
#[cfg(test)]
mod tests;
