//! The page that `run --report` writes: one HTML file that draws an [`Outcome`] and loads nothing else.

use serde::Serialize;

use crate::outcome::{Outcome, Timeline};

/// The dashboard's colours and controls come first, so that both look alike.
const STYLE: &str = concat!(
    include_str!("../src/api/dashboard/assets/base.css"),
    include_str!("report/page.css"),
    include_str!("report/timeline.css"),
);

/// One JavaScript module, because an inline module can't import another. Each file may use those before it.
const SCRIPT: &str = concat!(
    include_str!("../src/api/dashboard/assets/dom.js"),
    include_str!("../src/api/dashboard/assets/format.js"),
    include_str!("report/run.js"),
    include_str!("report/charts.js"),
    include_str!("report/lanes.js"),
    include_str!("report/marks.js"),
    include_str!("report/timeline.js"),
    include_str!("report/page.js"),
);

const ICON: &str = include_str!("../src/api/dashboard/assets/icon.svg");

/// What the script reads.
#[derive(Serialize)]
struct Data<'a> {
    outcome: &'a Outcome,
    timeline: &'a Timeline,
    /// As text, because JavaScript rounds numbers above 2^53.
    seed: String,
    yaml: &'a str,
}

/// The whole page. Equal arguments give equal bytes, and no text in them is ever interpreted as markup.
#[must_use]
pub fn html(outcome: &Outcome, scenario_yaml: &str) -> String {
    let seed = outcome.seed.to_string();
    let data = Data { outcome, timeline: &outcome.timeline, seed, yaml: scenario_yaml };
    let json = serde_json::to_string(&data).expect("structs of strings and integers serialize");
    // The data can't contain its own hash, so markup in it could not name the policy's nonce.
    let nonce = hex::encode(&blake3::hash(json.as_bytes()).as_bytes()[..16]);
    format!(
        include_str!("report/page.html"),
        nonce = nonce,
        style = STYLE,
        icon = ICON,
        data = escape_for_script(&json),
        script = SCRIPT,
    )
}

/// Equivalent JSON that can't end a `script` element or open a comment in it. JSON has these characters only
/// inside strings, where an escape means the same.
fn escape_for_script(json: &str) -> String {
    json.replace('<', "\\u003c").replace('\u{2028}', "\\u2028").replace('\u{2029}', "\\u2029")
}

#[cfg(test)]
mod tests;
