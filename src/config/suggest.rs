//! "Did you mean": the known word that is closest to a mistyped one.

use strsim::osa_distance as distance;

/// The candidate nearest to `word` by Damerau-Levenshtein distance (optimal string alignment), if it is
/// near enough to be what was meant. A candidate whose last dotted segment is `word` wins outright.
pub(crate) fn nearest<'a>(
    word: &str,
    candidates: impl IntoIterator<Item = &'a str>,
) -> Option<&'a str> {
    // The distance costs time in the product of the lengths; no key is nearly that long.
    const LEN_BYTES_MAX: usize = 100;
    if word.len() > LEN_BYTES_MAX {
        return None;
    }
    let wanted = word.to_ascii_lowercase().replace('-', "_");
    let budget = (wanted.len() / 3).clamp(1, 3);
    candidates
        .into_iter()
        .filter_map(|candidate| {
            let known = candidate.to_ascii_lowercase();
            let cost = if joined(&known) == joined(&wanted) || last_segment(&known) == wanted {
                0
            } else {
                let of_last = distance(last_segment(&wanted), last_segment(&known));
                distance(&wanted, &known).min(1 + of_last)
            };
            (cost <= budget).then_some((cost, candidate))
        })
        .min_by_key(|(cost, _)| *cost)
        .map(|(_, candidate)| candidate)
}

/// With the separators that people mix up made equal.
fn joined(word: &str) -> String {
    word.replace(['-', '_'], ".")
}

fn last_segment(path: &str) -> &str {
    path.rsplit('.').next().unwrap_or_default()
}

#[cfg(test)]
mod tests;
