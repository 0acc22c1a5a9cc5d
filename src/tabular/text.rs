//! Text as people read it. Keyboards write `é` as one character, and some file systems as two.

use std::borrow::Cow;

use unicode_normalization::UnicodeNormalization;

/// The text in Unicode normalization form C.
pub fn composed(text: &str) -> Cow<'_, str> {
    if text.is_ascii() { text.into() } else { text.nfc().collect::<String>().into() }
}

/// Whether two texts are canonically equivalent.
pub fn is_same(one: &str, other: &str) -> bool {
    one == other || composed(one) == composed(other)
}

/// The text for a search that ignores case, ligatures and character width.
pub fn folded(text: &str) -> String {
    if text.is_ascii() {
        return text.to_ascii_lowercase();
    }
    // Upper case first, so that `ß` finds `SS` and a final sigma finds any other.
    let upper = text.nfkc().flat_map(char::to_uppercase);
    upper.flat_map(char::to_lowercase).nfc().collect()
}
