//! Errors as users read them: one line with every cause.

/// An error and its causes, outermost first, separated by colons.
pub fn with_causes(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(inner) = cause {
        let next = format!(": {inner}");
        // Some errors show their cause themselves.
        if !text.ends_with(&next) {
            text.push_str(&next);
        }
        cause = inner.source();
    }
    text
}
