//! Writes CSV and TSV.

use std::io::{self, Write};

use crate::layout::SEPARATORS;

/// Writes one row. Fields are quoted where a reader, including one that detects the layout, would misread them.
///
/// # Errors
/// The output can't be written.
pub fn write_row<S: AsRef<str>>(
    output: &mut dyn Write,
    separator: u8,
    fields: impl Iterator<Item = S> + Clone,
) -> io::Result<()> {
    let is_blank = fields.clone().all(|field| field.as_ref().trim().is_empty());
    let is_alone = fields.clone().nth(1).is_none();
    let is_special = |byte: u8| {
        byte == separator || b"\"\r\n".contains(&byte) || is_alone && SEPARATORS.contains(&byte)
    };
    for (at, field) in fields.enumerate() {
        let field = field.as_ref();
        if at > 0 {
            output.write_all(&[separator])?;
        }
        if is_blank && at == 0
            || field.starts_with([' ', '\u{feff}'])
            || field.bytes().any(is_special)
        {
            write!(output, "\"{}\"", field.replace('"', "\"\""))?;
        } else {
            output.write_all(field.as_bytes())?;
        }
    }
    output.write_all(b"\n")
}
