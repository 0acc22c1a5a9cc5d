//! An entry of a tree as a byte string. These sort depth first, with a directory before its entries.
//!
//! A record has the path with a NUL for each slash, two NULs, a tag, eight bytes of a number, and the rest.

use super::Child;
use crate::cid::cid_from_exact;
use crate::unixfs::{Attributes, Data, DataType, Mtime};

const LEAF: u8 = 0;
const DIRECTORY: u8 = 1;

pub(super) enum Record {
    /// A file or a symbolic link.
    Leaf(Box<Child>),
    Directory(Attributes),
}

pub(super) fn of_leaf(path: &str, child: &Child) -> Vec<u8> {
    encode(path, LEAF, child.tsize, &child.cid.to_bytes())
}

/// Records of the same directory sort by `position`.
pub(super) fn of_directory(path: &str, position: u64, attributes: Attributes) -> Vec<u8> {
    let attributes = Attributes { mtime: attributes.mtime.map(Mtime::normalized), ..attributes };
    let data = Data::new(DataType::Directory).with_attributes(attributes);
    encode(path, DIRECTORY, position, &data.encode())
}

fn encode(path: &str, tag: u8, number: u64, rest: &[u8]) -> Vec<u8> {
    [path.replace('/', "\0").as_bytes(), &[0, 0, tag], &number.to_be_bytes(), rest].concat()
}

/// The names of the path, and the entry; `None` if the bytes are corrupt.
pub(super) fn decode(bytes: &[u8]) -> Option<(Vec<&str>, Record)> {
    let end = bytes.windows(2).position(|pair| pair == [0, 0])?;
    let names = str::from_utf8(&bytes[..end]).ok()?.split_terminator('\0').collect();
    let (&[tag, number @ ..], rest) = bytes[end + 2..].split_first_chunk::<9>()?;
    let record = if tag == LEAF {
        let (cid, tsize) = (cid_from_exact(rest).ok()?, u64::from_be_bytes(number));
        Record::Leaf(Box::new(Child { cid, tsize, content_len_bytes: 0 }))
    } else {
        let Data { mode, mtime, .. } = Data::decode(rest).ok()?;
        Record::Directory(Attributes { mode, mtime })
    };
    Some((names, record))
}
