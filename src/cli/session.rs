//! What a verb has at hand: the node, where to print, and how much to say.

use std::io::{BufRead, IsTerminal, Write};

use ipfs_kit_client::folder;
use ipfs_kit_client::{Client, Error};
use ipfs_kit_config::{self as config, Loaded};
use ipfs_kit_core::error_code::Code;
use serde::Serialize;
use serde_json::Value;
use tokio::sync::oneshot;

use super::args::Globals;
use super::client;
use super::error::{CliError, Halt};
use super::output::{Column, Format, Output};
use super::plain::{printable, say};
use super::progress::{Progress, Verbosity};

/// One command being run.
pub struct Session<W: Write> {
    /// The node.
    pub client: Client,
    /// Standard output.
    pub out: Output<W>,
    globals: Globals,
    settings: config::Settings,
}

impl<W: Write> Session<W> {
    /// Finds the node that the flags mean. Nothing is sent yet.
    pub fn open(globals: &Globals, out: Output<W>) -> Result<Self, CliError> {
        let loaded = config::load(&globals.sources(Vec::new()))?;
        warn(globals, &loaded);
        let client = client::find(globals, &loaded)?;
        Ok(Self { client, out, globals: globals.clone(), settings: loaded.settings })
    }

    /// The URL of the gateway of the node in the data directory, if that is the node and it has one.
    pub fn gateway(&self) -> Option<String> {
        let address =
            folder::gateway_address(&self.settings.folder).filter(|_| !self.globals.is_remote())?;
        let has_tls = !self.settings.gateway.tls_certificate.as_os_str().is_empty();
        matches!(address, config::ApiAddress::Tcp(_)).then(|| address.url(has_tls))
    }

    /// The flags that every command understands.
    pub fn globals(&self) -> &Globals {
        &self.globals
    }

    /// The settings of the data directory, which are not the node's if `--api` names another.
    pub fn settings(&self) -> &config::Settings {
        &self.settings
    }

    /// How much to say on standard error.
    pub fn verbosity(&self) -> Verbosity {
        self.globals.verbosity()
    }

    /// Prose on standard error, unless `-q`.
    pub fn say(&self, text: &str) {
        if self.verbosity() >= Verbosity::Normal {
            say(text);
        }
    }

    /// Details on standard error, only with `-v`.
    pub fn detail(&self, text: &str) {
        if self.verbosity() == Verbosity::Verbose {
            say(text);
        }
    }

    /// A bar for a transfer.
    pub fn progress(&self, label: impl Into<String>, total_bytes: Option<u64>) -> Progress {
        Progress::bytes(label, total_bytes, self.verbosity())
    }

    /// Prints one result. With `-q`, a table is only the value at `essence`, ready for `$(…)`.
    pub fn print(
        &mut self,
        value: &impl Serialize,
        fields: &[Column],
        essence: &str,
    ) -> Result<(), Halt> {
        let value = to_value(value)?;
        if self.out.format() == Format::Table && self.verbosity() == Verbosity::Quiet {
            let text = super::output::text(value.pointer(essence).unwrap_or(&Value::Null));
            return Ok(self.out.prose(&format!("{text}\n"))?);
        }
        Ok(self.out.record(&value, fields)?)
    }

    /// Prints a list that is already here.
    pub fn print_all<T: Serialize>(
        &mut self,
        items: &[T],
        columns: &'static [Column],
    ) -> Result<(), Halt> {
        let mut rows = self.out.rows(columns);
        for item in items {
            rows.push(&to_value(item)?)?;
        }
        rows.finish()?;
        Ok(())
    }

    /// Prints a result that has a list in it: as one object in JSON, and only the list in a table.
    pub fn print_rows_of<T: Serialize>(
        &mut self,
        whole: &impl Serialize,
        rows: &[T],
        columns: &'static [Column],
    ) -> Result<(), Halt> {
        if self.out.format() == Format::Table {
            return self.print_all(rows, columns);
        }
        Ok(self.out.record(&to_value(whole)?, &[])?)
    }

    /// What the cluster says or, where nothing can be decided now, what was known last. That is announced, and
    /// the reason comes beside it, with which the command is to end.
    pub async fn or_last_known<T, E>(
        &self,
        said: Result<T, Error>,
        known: impl Future<Output = Result<T, E>>,
    ) -> Result<(T, Option<CliError>), CliError> {
        match said {
            Err(error) if error.code() == Code::NoQuorum => {
                let Ok(known) = known.await else { return Err(error.into()) };
                self.say("The cluster has no quorum. Last known state:");
                Ok((known, Some(error.into())))
            }
            said => Ok((said?, None)),
        }
    }

    /// Refuses what would have to be confirmed where nobody can be asked; for those who have more to say before they
    /// ask.
    pub fn refuse_unasked(&self, what_happens: &str) -> Result<(), CliError> {
        refuse_unasked(&self.globals, what_happens)
    }

    /// Like [`Session::confirm`], but without a terminal it goes ahead: for commands that scripts have always run
    /// without `--yes`.
    pub async fn confirm_on_terminal(
        &self,
        what_happens: &str,
        name: &str,
    ) -> Result<(), CliError> {
        if !std::io::stdin().is_terminal() {
            return Ok(());
        }
        self.confirm(what_happens, name).await
    }

    /// See [`confirm`].
    pub async fn confirm(&self, what_happens: &str, name: &str) -> Result<(), CliError> {
        confirm(&self.globals, what_happens, name).await
    }
}

fn refuse_unasked(globals: &Globals, what_happens: &str) -> Result<(), CliError> {
    if globals.yes || std::io::stdin().is_terminal() {
        return Ok(());
    }
    Err(CliError::new(Code::Usage, format!("not confirmed: {what_happens}"))
        .hint("pass --yes to skip the confirmation"))
}

/// Asks before something that can't be taken back: `name` must be typed, or `--yes` given.
pub async fn confirm(globals: &Globals, what_happens: &str, name: &str) -> Result<(), CliError> {
    refuse_unasked(globals, what_happens)?;
    if globals.yes {
        return Ok(());
    }
    say(what_happens);
    let prompt = format!("Type {} to continue: ", printable(name));
    // Who does not see it can give --yes.
    let _ = std::io::stderr().write_all(prompt.as_bytes());
    let read = || {
        let mut answer = String::new();
        std::io::stdin().lock().read_line(&mut answer).map(|_| answer)
    };
    let answer = apart(read)
        .await?
        .map_err(|error| CliError::new(Code::Io, "cannot read the confirmation").because(&error))?;
    if answer.trim() == name {
        return Ok(());
    }
    Err(CliError::new(Code::Interrupted, "not confirmed; nothing was changed"))
}

/// Runs what may wait for ever, as reading from a terminal does, on a thread that nobody waits for when the command
/// is to end.
pub async fn apart<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, CliError> {
    let (done, result) = oneshot::channel();
    // Nobody hears it if the command has ended.
    let run = move || drop(done.send(work()));
    std::thread::Builder::new()
        .name("apart".to_owned())
        .spawn(run)
        .map_err(|error| CliError::new(Code::Internal, "cannot start a thread").because(&error))?;
    result.await.map_err(|error| {
        CliError::new(Code::Internal, "reading stopped unexpectedly").because(&error)
    })
}

/// Says what looks like a mistake in the configuration and may be none.
pub fn warn(globals: &Globals, loaded: &Loaded) {
    if globals.verbosity() >= Verbosity::Normal {
        for warning in &loaded.warnings {
            say(&format!("warning: {warning}"));
        }
    }
}

/// A result as JSON.
pub fn to_value(value: &impl Serialize) -> Result<Value, CliError> {
    serde_json::to_value(value)
        .map_err(|error| CliError::new(Code::Internal, "cannot write the result").because(&error))
}
