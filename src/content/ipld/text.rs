//! dag-cbor strings that are not UTF-8. Filecoin has them, and Kubo accepts them, but the decoder does not.

use data_encoding::HEXLOWER;

use super::value::Ipld;

const BYTES: u8 = 2;
const TEXT: u8 = 3;

/// The shortest head of a string.
fn text_head(len: usize) -> Vec<u8> {
    let (info, width) = match len {
        0..24 => (len as u8, 0),
        24..0x100 => (24, 1),
        0x100..0x1_0000 => (25, 2),
        _ => (26, 4),
    };
    [&[TEXT << 5 | info], &(len as u32).to_be_bytes()[4 - width..]].concat()
}

/// The block with all strings in hexadecimal, which keeps the order of keys. `None` if all are UTF-8, or the block is
/// malformed.
pub(super) fn hex_encoded(block: &[u8]) -> Option<Vec<u8>> {
    let (mut rest, mut encoded, mut is_utf8) = (block, Vec::new(), true);
    while let Some(first) = rest.first() {
        let (major, info) = (first >> 5, first & 31);
        let (head, tail) =
            rest.split_at_checked(1 + info.checked_sub(24).map_or(0, |it| 1 << it))?;
        let len = match (major, info) {
            (BYTES | TEXT, 0..24) => info.into(),
            (BYTES | TEXT, _) => head[1..].iter().fold(0, |len, it| len << 8 | usize::from(*it)),
            _ => 0,
        };
        let (content, tail) = tail.split_at_checked(len)?;
        rest = tail;
        if head == text_head(len) {
            is_utf8 &= str::from_utf8(content).is_ok();
            encoded.extend(text_head(2 * len));
            encoded.extend(HEXLOWER.encode(content).bytes());
        } else if major == TEXT {
            return None;
        } else {
            encoded.extend(head.iter().chain(content));
        }
    }
    (!is_utf8).then_some(encoded)
}

/// The value of such a block, with U+FFFD for invalid bytes. `None` if that makes two keys equal.
pub(super) fn hex_decoded(value: Ipld) -> Option<Ipld> {
    let text = |hex: String| {
        Some(String::from_utf8_lossy(&HEXLOWER.decode(hex.as_bytes()).ok()?).into_owned())
    };
    Some(match value {
        Ipld::String(hex) => Ipld::String(text(hex)?),
        Ipld::List(list) => Ipld::List(list.into_iter().map(hex_decoded).collect::<Option<_>>()?),
        Ipld::Map(map) => {
            let len = map.len();
            let entries =
                map.into_iter().map(|(key, value)| Some((text(key)?, hex_decoded(value)?)));
            Ipld::Map(
                entries
                    .collect::<Option<std::collections::BTreeMap<_, _>>>()
                    .filter(|it| it.len() == len)?,
            )
        }
        other => other,
    })
}
