//! Progress on standard error: a bar on a terminal, lines with `-v`, otherwise nothing.

use std::io::IsTerminal;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use ipfs_kit_config::quantity::display_size;
use ipfs_kit_core::ops::AddEvent;

use super::plain::{printable, say};

/// How much a command says on standard error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verbosity {
    /// Errors only (`-q`).
    Quiet,
    /// What matters.
    Normal,
    /// What happens (`-v`).
    Verbose,
}

/// Bytes between two lines of progress where no terminal is.
const LINE_EVERY_BYTES: u64 = 256 << 20;

/// A bar with a known total.
const BYTES_TEMPLATE: &str = "{msg} [{bar:30}] {bytes} of {total_bytes} {bytes_per_sec} {eta}";

/// The progress of one transfer, by bytes.
pub struct Progress {
    label: String,
    form: Form,
    total_bytes: Option<u64>,
    /// Whether an add is past its import, so that bytes are those of the replicas.
    is_replicating: bool,
}

enum Form {
    Bar(ProgressBar),
    Lines { next_bytes: u64 },
    Silent,
}

impl Progress {
    /// Begins. Without a total the bar shows only what is done.
    pub fn bytes(label: impl Into<String>, total_bytes: Option<u64>, verbosity: Verbosity) -> Self {
        let on_terminal = std::io::stderr().is_terminal();
        let form = match verbosity {
            Verbosity::Quiet => Form::Silent,
            _ if on_terminal => Form::Bar(bar(total_bytes)),
            Verbosity::Verbose => Form::Lines { next_bytes: LINE_EVERY_BYTES },
            Verbosity::Normal => Form::Silent,
        };
        let label = printable(&label.into()).into_owned();
        if let Form::Bar(bar) = &form {
            bar.set_message(label.clone());
        }
        Self { label, form, total_bytes, is_replicating: false }
    }

    /// Begins one by items, with an estimate of the time that is left. Its stages say how many are done.
    pub fn items(total: u64, verbosity: Verbosity) -> Self {
        let progress = Self::bytes("", Some(total), verbosity);
        if let Form::Bar(bar) = &progress.form {
            let template = if total > 1 { "{msg} [{bar:30}] {eta}" } else { "{msg} {elapsed}" };
            bar.set_style(bar.style().template(template).expect("both templates are fixed"));
        }
        progress
    }

    /// Says how far it is.
    pub fn set(&mut self, done_bytes: u64) {
        match &mut self.form {
            Form::Bar(bar) => bar.set_position(done_bytes),
            Form::Lines { next_bytes } if done_bytes >= *next_bytes => {
                *next_bytes = done_bytes - done_bytes % LINE_EVERY_BYTES + LINE_EVERY_BYTES;
                let total = self
                    .total_bytes
                    .map_or_else(String::new, |total| format!(" of {}", display_size(total)));
                say(&format!("{}: {}{total}", self.label, display_size(done_bytes)));
            }
            Form::Lines { .. } | Form::Silent => {}
        }
    }

    /// Says what is going on now, where the bar is.
    pub fn stage(&mut self, label: impl Into<String>) {
        self.label = printable(&label.into()).into_owned();
        match &self.form {
            Form::Bar(bar) => bar.set_message(self.label.clone()),
            Form::Lines { .. } => say(&self.label),
            Form::Silent => {}
        }
    }

    /// Follows an add: its import, of which `read_bytes` are done, and then its replication.
    pub fn follow_add(&mut self, event: &AddEvent, read_bytes: u64) {
        if !self.is_replicating {
            self.set(read_bytes);
        }
        match event {
            AddEvent::Progress { .. } | AddEvent::Blocks { .. } | AddEvent::Entry { .. } => {}
            AddEvent::Imported { root, .. } => self.after_import(format!("imported {root}")),
            AddEvent::Committed { .. } => {
                self.after_import("pinned, waiting for replicas".to_owned());
            }
            AddEvent::Replicated { copies, needed, bytes, total_bytes } => {
                self.after_import(format!("{copies} of {needed} replicas"));
                if let (Some(bytes), Some(total_bytes)) = (bytes, total_bytes) {
                    self.replicated(*bytes, *total_bytes);
                }
            }
        }
    }

    /// The full bar of the import would claim that nothing is left, so a spinner replaces it until bytes are known.
    fn after_import(&mut self, label: String) {
        if !std::mem::replace(&mut self.is_replicating, true) {
            self.total_bytes = None;
            self.restyle("{msg} {spinner} {elapsed}");
        }
        if label != self.label {
            self.stage(label);
        }
    }

    fn replicated(&mut self, bytes: u64, total_bytes: u64) {
        if self.total_bytes.replace(total_bytes) != Some(total_bytes) {
            match &mut self.form {
                Form::Bar(bar) => {
                    bar.set_length(total_bytes);
                    bar.reset();
                }
                Form::Lines { next_bytes } => *next_bytes = LINE_EVERY_BYTES,
                Form::Silent => {}
            }
            self.restyle(BYTES_TEMPLATE);
        }
        self.set(bytes);
    }

    fn restyle(&self, template: &str) {
        if let Form::Bar(bar) = &self.form {
            bar.set_style(bar.style().template(template).expect("the templates are fixed"));
        }
    }

    /// Takes the bar away. Also happens on drop, so that an error starts on a clean line.
    pub fn finish(self) {}
}

impl Drop for Progress {
    fn drop(&mut self) {
        if let Form::Bar(bar) = &self.form {
            bar.finish_and_clear();
        }
    }
}

fn bar(total_bytes: Option<u64>) -> ProgressBar {
    let template = match total_bytes {
        Some(_) => BYTES_TEMPLATE,
        None => "{msg} {spinner} {bytes} {bytes_per_sec}",
    };
    let style = ProgressStyle::with_template(template)
        .expect("both templates are fixed")
        .progress_chars("=> ");
    let bar = ProgressBar::with_draw_target(total_bytes, ProgressDrawTarget::stderr_with_hz(10));
    bar.set_style(style);
    bar.enable_steady_tick(Duration::from_millis(200));
    bar
}

#[cfg(test)]
mod tests;
