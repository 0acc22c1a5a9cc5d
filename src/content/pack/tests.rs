//! Packs and indexes read back as written, and damage is noticed.

use super::*;
use crate::cid::cid_v1_raw;

fn packed(number: u64) -> Packed {
    let mut writer = PackWriter::new(number, 4096);
    for (at, data) in [&b"root"[..], b"", &[7; 300]].into_iter().enumerate() {
        writer.push(cid_v1_raw(data), data, at == 0);
    }
    writer.finish()
}

#[test]
fn the_index_and_a_scan_find_every_block() {
    let Packed { pack, index, entries } = packed(5);
    assert_eq!(read_index(5, &index).unwrap(), entries);
    let unmarked: Vec<Entry> = entries.iter().map(|it| Entry { is_root: false, ..*it }).collect();
    assert_eq!(scan(5, &pack).unwrap(), unmarked);
    assert!(entries[0].is_root);
    for Entry { cid, offset, len, .. } in entries {
        assert_eq!(cid_v1_raw(&pack[offset as usize..][..len as usize]), cid);
    }
}

#[test]
fn the_objects_of_another_pack_are_refused() {
    let Packed { pack, index, .. } = packed(5);
    assert!(matches!(scan(6, &pack), Err(PackError::Foreign)));
    assert!(matches!(read_index(6, &index), Err(PackError::Foreign)));
}

#[test]
fn no_changed_byte_of_a_pack_goes_unnoticed() {
    let pack = packed(5).pack;
    let intact = scan(5, &pack).unwrap();
    for at in 0..pack.len() {
        let mut changed = pack.to_vec();
        changed[at] ^= 0x10;
        // Another codec still passes the hash, but differs from the index.
        assert!(scan(5, &changed).ok().is_none_or(|found| found != intact), "byte {at}");
    }
}

#[test]
fn a_cut_entry_is_an_error() {
    let index = packed(5).index;
    assert!(matches!(read_index(5, &index[..index.len() - 1]), Err(PackError::Entry(2))));
}

#[test]
fn a_pack_is_full_at_its_target() {
    let mut writer = PackWriter::new(1, 4096);
    assert!(writer.is_empty());
    writer.push(cid_v1_raw(&[1; 3900]), &[1; 3900], false);
    assert!(!writer.is_full());
    writer.push(cid_v1_raw(&[2; 100]), &[2; 100], false);
    assert!(writer.is_full());
}
