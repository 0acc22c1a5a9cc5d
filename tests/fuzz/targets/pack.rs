//! Packs and their indexes, as a remote may return them.

use ipfs_kit_content::cid::{Codec, Version, cid_v1_raw, sha2_256_cid, verify};
use ipfs_kit_content::limits::MAX_BLOCK_LEN_BYTES;
use ipfs_kit_content::pack::{self, PACK_BYTES_MAX, PackWriter, Packed};

/// The number of every pack here.
const NUMBER: u64 = 7;

/// Packs of none to three blocks. The lengths of their sections take one and two bytes.
fn packs() -> impl Iterator<Item = Packed> {
    (0..=3).map(|count| {
        let blocks = [
            (cid_v1_raw(b"leaf"), &b"leaf"[..]),
            (cid_v1_raw(b""), &b""[..]),
            (sha2_256_cid(Version::V0, Codec::DagPb, &[1; 200]), &[1_u8; 200][..]),
        ];
        let mut writer = PackWriter::new(NUMBER, 4 << 10);
        for (cid, data) in blocks.into_iter().take(count) {
            writer.push(cid, data, cid.version() == Version::V0);
        }
        writer.finish()
    })
}

pub fn scan(bytes: &[u8]) {
    let Ok(entries) = pack::scan(NUMBER, bytes) else { return };
    let mut writer = PackWriter::new(NUMBER, bytes.len());
    for entry in &entries {
        let data = &bytes[entry.offset as usize..][..entry.len as usize];
        verify(&entry.cid, data).expect("an entry is the range of its block");
        assert_eq!(writer.push(entry.cid, data, false), *entry);
    }
    let again = writer.finish();
    assert_eq!(&again.pack[..], bytes, "a pack has one encoding");
    assert_eq!(pack::read_index(NUMBER, &again.index).expect("its index is valid"), entries);
}

pub fn scan_seeds() -> Vec<Vec<u8>> {
    packs().map(|packed| packed.pack.to_vec()).collect()
}

pub fn index(bytes: &[u8]) {
    let Ok(entries) = pack::read_index(NUMBER, bytes) else { return };
    for entry in &entries {
        let (offset, len) = (entry.offset as usize, entry.len as usize);
        assert!(len <= MAX_BLOCK_LEN_BYTES && offset + len <= PACK_BYTES_MAX, "{entry:?}");
    }
    let again = pack::read_index(NUMBER, &pack::write_index(NUMBER, &entries));
    assert_eq!(again.expect("what was written is read"), entries);
}

pub fn index_seeds() -> Vec<Vec<u8>> {
    packs().map(|packed| packed.index.to_vec()).collect()
}
