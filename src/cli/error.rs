//! The one form in which a command fails: what, why, what to do, a stable code.

use std::error::Error;
use std::fmt::Write as _;
use std::io::{self, Write};
use std::process::ExitCode;

use ipfs_kit_client::staging::DestinationError;
use ipfs_kit_client::walk::WalkError;
use ipfs_kit_config::ConfigError;
use ipfs_kit_core::error_code::{AnyCode, Class, Code, Reason};
use ipfs_kit_core::proto::OperationFailure;
use serde_json::json;

use super::hint;
use super::output::Format;
use super::plain::{printable, printable_json};

/// Longest cause chain that is printed; a longer one is a circle.
const CAUSES_MAX: usize = 16;

/// Why a command failed, for the user.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CliError {
    what: String,
    causes: Vec<String>,
    hint: Option<String>,
    code: AnyCode,
    reason: Option<Reason>,
    ended_by: Option<u8>,
}

impl CliError {
    /// A failure without causes and hint.
    pub fn new(code: impl Into<AnyCode>, what: impl Into<String>) -> Self {
        Self {
            what: what.into(),
            causes: Vec::new(),
            hint: None,
            code: code.into(),
            reason: None,
            ended_by: None,
        }
    }

    /// With the chain of causes that ends in `cause`.
    #[must_use]
    pub fn because(mut self, cause: &(dyn Error + 'static)) -> Self {
        let mut next = Some(cause);
        while let Some(cause) = next.take_if(|_| self.causes.len() < CAUSES_MAX) {
            let text = cause.to_string();
            // Many errors repeat their source in their own text.
            if !self.causes.last().is_some_and(|last| last.contains(&text)) {
                self.causes.push(text);
            }
            next = cause.source();
        }
        self
    }

    /// With the causes of an error whose own text says what failed.
    #[must_use]
    pub fn because_source(self, error: &dyn Error) -> Self {
        match error.source() {
            Some(source) => self.because(source),
            None => self,
        }
    }

    /// With one thing to do about it, best an exact command.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// With this hint, unless it has one.
    #[must_use]
    pub fn or_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint.get_or_insert_with(|| hint.into());
        self
    }

    /// With the exit code of the signal that ended the command.
    #[must_use]
    pub fn ended_by(mut self, exit_code: u8) -> Self {
        self.ended_by = Some(exit_code);
        self
    }

    /// What failed and why, in one line.
    pub fn summary(&self) -> String {
        let mut parts = vec![self.what.as_str()];
        parts.extend(self.causes.iter().map(String::as_str));
        parts.join(": ")
    }

    /// The stable code.
    pub fn code(&self) -> AnyCode {
        self.code.clone()
    }

    /// Whether the same command may work later.
    pub fn is_retryable(&self) -> bool {
        self.code.is_retryable()
    }

    /// Its kind.
    pub fn class(&self) -> Class {
        self.code.class()
    }

    /// The command's exit code: that of its kind, or of the signal that ended it.
    pub fn exit_code(&self) -> u8 {
        self.ended_by.unwrap_or(self.class().exit_code())
    }

    /// The form for standard error: prose, or one JSON object.
    pub fn render(&self, format: Format) -> String {
        match format {
            Format::Table => self.render_text(),
            Format::Json | Format::Ndjson => {
                let mut object = json!({
                    "error": {
                        "code": self.code,
                        "message": self.what,
                        "causes": self.causes,
                        "hint": self.hint,
                        "retryable": self.is_retryable(),
                    }
                });
                if let Some(reason) = self.reason {
                    object["error"]["reason"] = json!(reason);
                }
                format!("{}\n", printable_json(&object.to_string()))
            }
        }
    }

    fn render_text(&self) -> String {
        let mut text = String::new();
        let mut push = |label: &str, value: &str| {
            // Names that others have chosen may stand in it.
            let lines: Vec<_> = value.lines().map(printable).collect();
            let value = lines.join("\n    ");
            writeln!(text, "{label}: {value}").expect("writing to a string never fails");
        };
        push("error", &self.what);
        for cause in &self.causes {
            push("  because", cause);
        }
        if let Some(hint) = &self.hint {
            push("  hint", hint);
        }
        if let Some(reason) = json!(self.reason).as_str() {
            push("  reason", reason);
        }
        push("  code", self.code.name());
        text
    }
}

/// For users who asked through the API.
impl From<CliError> for OperationFailure {
    fn from(error: CliError) -> Self {
        let mut failure = Self::new(Code::Internal, error.summary());
        (failure.code, failure.hint, failure.reason) = (error.code, error.hint, error.reason);
        failure
    }
}

/// What a client reports is already in the user's form.
impl From<ipfs_kit_client::Error> for CliError {
    fn from(error: ipfs_kit_client::Error) -> Self {
        let known = Self {
            what: error.to_string(),
            causes: Vec::new(),
            hint: hint::of(&error),
            code: error.code(),
            reason: error.reason(),
            ended_by: None,
        };
        known.because_source(&error)
    }
}

impl From<WalkError> for CliError {
    fn from(error: WalkError) -> Self {
        ipfs_kit_client::Error::from(error).into()
    }
}

impl From<DestinationError> for CliError {
    fn from(error: DestinationError) -> Self {
        ipfs_kit_client::Error::from(error).into()
    }
}

impl From<ConfigError> for CliError {
    fn from(error: ConfigError) -> Self {
        Self::new(Code::Config, error.to_string())
            .because_source(&error)
            .hint("ipfs-kit help config lists all settings")
    }
}

/// Why a command ended early.
#[derive(Debug)]
pub enum Halt {
    /// It failed.
    Failed(CliError),
    /// Nobody reads standard output any more (`… | head`): not worth a word.
    PipeClosed,
}

impl From<CliError> for Halt {
    fn from(error: CliError) -> Self {
        Self::Failed(error)
    }
}

impl From<ipfs_kit_client::Error> for Halt {
    fn from(error: ipfs_kit_client::Error) -> Self {
        Self::Failed(error.into())
    }
}

impl From<DestinationError> for Halt {
    fn from(error: DestinationError) -> Self {
        Self::Failed(error.into())
    }
}

/// Only for writing to standard output; other I/O errors name their file.
impl From<io::Error> for Halt {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::BrokenPipe {
            Self::PipeClosed
        } else {
            Self::Failed(CliError::new(Code::Io, "cannot write to standard output").because(&error))
        }
    }
}

/// How a command ended well.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Done {
    /// Everything asked for is so.
    Fully,
    /// It was done, but the state asked for is not reached (exit code 4).
    Degraded,
}

/// What every verb returns.
pub type VerbResult = Result<Done, Halt>;

/// The end of a verb that has printed something, with what kept it from printing what was asked for.
pub fn ended(short: Option<CliError>) -> VerbResult {
    short.map_or(Ok(Done::Fully), |error| Err(error.into()))
}

/// Reports how a command ended; the exit codes are those of `help exit-codes`.
pub fn finish(result: VerbResult, format: Format) -> ExitCode {
    match result {
        Ok(Done::Fully) | Err(Halt::PipeClosed) => ExitCode::SUCCESS,
        Ok(Done::Degraded) => ExitCode::from(Class::Degraded.exit_code()),
        Err(Halt::Failed(error)) => {
            // Where standard error is gone too, the exit code still tells.
            let _ = std::io::stderr().write_all(error.render(format).as_bytes());
            ExitCode::from(error.exit_code())
        }
    }
}

/// The text of `help exit-codes`.
pub fn exit_codes_text() -> String {
    let mut text = String::from("  0  success\n");
    for class in Class::ALL {
        text.push_str(&format!("{:>3}  {}\n", class.exit_code(), class.meaning()));
    }
    text.push_str("     (by SIGHUP: 129, by SIGTERM: 143)\n");
    text
}

/// The text of `help errors`.
pub fn errors_text() -> String {
    let mut text = String::new();
    for code in Code::ALL {
        let retry = if code.is_retryable() { "; a retry may help" } else { "" };
        text.push_str(&format!(
            "{:<20} exit {:>3}  {}{retry}\n",
            code.name(),
            code.class().exit_code(),
            code.meaning()
        ));
    }
    text
}

#[cfg(test)]
mod tests;
