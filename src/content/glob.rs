//! Limits on glob patterns. The library that compiles them recurses once for each nested brace.

/// Longest pattern in bytes. Matching takes time in the product of this and the path's length.
const MAX_LEN_BYTES: usize = 4096;
/// Most opening braces. Unlike their depth, their number does not depend on escapes and character classes.
const MAX_BRACES: usize = 32;

/// A pattern exceeds a limit.
#[derive(Debug, thiserror::Error)]
#[error("a pattern has at most {MAX_LEN_BYTES} bytes and {MAX_BRACES} opening braces")]
pub struct PatternTooLarge;

/// Checks a pattern before it is parsed.
pub fn check(pattern: &str) -> Result<(), PatternTooLarge> {
    let fits = pattern.len() <= MAX_LEN_BYTES && pattern.matches('{').count() <= MAX_BRACES;
    fits.then_some(()).ok_or(PatternTooLarge)
}
