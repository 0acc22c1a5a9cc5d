//! The layout in which Kubo writes the `json` codec. It decides the CID.

use super::scan::after_string;
use crate::limits::MAX_BLOCK_LEN_BYTES;

/// Valid JSON with a line for each value, and its keys in their order. It stops once no block could hold the result.
pub(super) fn indented(json: &[u8]) -> Result<Vec<u8>, serde_json::Error> {
    let (mut rest, mut text, mut depth) = (json.trim_ascii(), String::new(), 0usize);
    while let Some((first, tail)) = rest.split_first().filter(|_| text.len() <= MAX_BLOCK_LEN_BYTES)
    {
        let is_end = b"]}".contains(first);
        depth = depth.saturating_sub(is_end.into());
        if text.ends_with(['[', '{', ',']) != is_end {
            text.extend(["\n", &"\t".repeat(depth)]);
        }
        depth += usize::from(b"[{".contains(first));
        let (token, tail) = rest.split_at(match first {
            b'"' => rest.len() - after_string(tail).len(),
            _ => rest
                .iter()
                .take_while(|it| it.is_ascii_alphanumeric() || b"+-.".contains(it))
                .count()
                .max(1),
        });
        text += &match first {
            b':' => ": ".to_owned(),
            b'[' | b'{' | b']' | b'}' | b',' => char::from(*first).to_string(),
            _ => {
                let value = serde_json::from_slice::<serde_json::Value>(token)?.to_string();
                value
                    .trim_end_matches(".0")
                    .replace('\u{2028}', "\\u2028")
                    .replace('\u{2029}', "\\u2029")
            }
        };
        rest = tail.trim_ascii_start();
    }
    text.extend(text.ends_with([']', '}']).then_some('\n'));
    Ok(text.into_bytes())
}
