//! Without a terminal there is never a bar.

use super::*;

#[test]
fn the_form_follows_verbosity_where_no_terminal_is() {
    if std::io::stderr().is_terminal() {
        return crate::skip::report("needs to run without a terminal");
    }
    let form = |verbosity| Progress::bytes("x", Some(1), verbosity).form_name();
    assert_eq!(form(Verbosity::Quiet), "silent");
    assert_eq!(form(Verbosity::Normal), "silent");
    assert_eq!(form(Verbosity::Verbose), "lines");
}

#[test]
fn lines_come_once_per_step() {
    let mut progress = Progress {
        label: "x".into(),
        form: Form::Lines { next_bytes: LINE_EVERY_BYTES },
        total_bytes: None,
        is_replicating: false,
    };
    progress.set(3 * LINE_EVERY_BYTES + 1);
    assert!(
        matches!(progress.form, Form::Lines { next_bytes } if next_bytes == 4 * LINE_EVERY_BYTES)
    );
}

#[test]
fn after_the_import_the_bar_shows_the_replication() {
    let bar = ProgressBar::with_draw_target(Some(100), ProgressDrawTarget::hidden());
    let mut progress = Progress {
        label: "adding".into(),
        form: Form::Bar(bar.clone()),
        total_bytes: Some(100),
        is_replicating: false,
    };
    let replicated =
        |bytes, total_bytes| AddEvent::Replicated { copies: 1, needed: 3, bytes, total_bytes };
    // All that an older node sends.
    progress.follow_add(&replicated(None, None), 100);
    assert_eq!((bar.message().as_str(), progress.total_bytes), ("1 of 3 replicas", None));
    progress.follow_add(&replicated(Some(30), Some(200)), 100);
    progress.follow_add(&replicated(None, None), 100);
    assert_eq!((bar.position(), bar.length()), (30, Some(200)));
}

impl Progress {
    fn form_name(&self) -> &'static str {
        match self.form {
            Form::Bar(_) => "bar",
            Form::Lines { .. } => "lines",
            Form::Silent => "silent",
        }
    }
}
