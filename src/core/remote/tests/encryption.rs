//! Encrypted remotes in the state.

use super::*;
use crate::records::{TableId, Write};
use crate::remote::encryption::{
    Encryption, needed_keys, next_to_reencrypt, outdated_packs, packs_by_key, reencryption_row,
};
use crate::remote::objects::{Blob, Marker};

const ENCRYPTION: Encryption = Encryption { key_id: [1; 8], name_salt: [2; 32] };

fn encrypted() -> Remote {
    Remote { prefix: remote("e").prefix + ENCRYPTED_SUFFIX, ..remote("e") }
}

#[test]
fn an_encrypted_remote_needs_its_cluster_version_and_never_lacks_a_key() {
    let add = || RemoteOp::AddEncrypted(encrypted(), ENCRYPTION);
    assert!(!run(&mut world_at(serde_json::from_str("15").unwrap()), add()));
    let mut world = world();
    assert!(!run(&mut world, RemoteOp::Add(encrypted())));
    assert!(!run(&mut world, RemoteOp::AddEncrypted(remote("e"), ENCRYPTION)));
    assert!(run(&mut world, add()));
    let row = world.state.records().get(TableId::REMOTE_ENCRYPTION, &encrypted().prefix).unwrap();
    let stored = format!(r#"{{"key_id":{:?},"name_salt":{:?}}}"#, [1; 8], [2; 32]).replace(' ', "");
    assert_eq!(row.value, stored);
    assert!(run(&mut world, RemoteOp::Remove(encrypted().prefix)));
    assert_eq!(Encryption::find(world.state.records(), &encrypted().prefix), None);
}

#[test]
fn a_pack_is_outdated_if_it_or_its_index_has_another_key() {
    let (mut world, [old, new]) = (world(), [1, 2].map(|it| KeyId([it; 8])));
    for (id, keys) in (1..).zip([[old, old], [new, old], [new, new]]) {
        let blobs = keys.map(Blob::encrypted).into();
        let files = PackFiles { bytes: 1, index_bytes: 1, index_hash: [0; 32], blobs };
        step(&mut world, CatalogStep::Adopt(PackId(id), files));
    }
    let catalog = world.state.remotes().get("a").unwrap();
    assert_eq!(packs_by_key(catalog), [(old, 2), (new, 2)].into());
    assert_eq!(outdated_packs(catalog, new), [PackId(1), PackId(2)]);
    assert_eq!(
        needed_keys(catalog, new),
        [old, new].into(),
        "their indexes are loaded, though unused"
    );
}

#[test]
fn reencryption_begins_on_request_and_has_few_packs_waiting() {
    let (mut world, prefix) = (world(), remote("a").prefix);
    for id in 1..=3 {
        let files = PackFiles { blobs: vec![Blob::encrypted(KeyId([9; 8])); 2], ..files() };
        step(&mut world, CatalogStep::Adopt(PackId(id), files));
        pin(&mut world, id);
        store(&mut world, id, id, 1);
    }
    let write = |world: &mut World, write| {
        world.run(Op::WriteRecords { table: TableId::REMOTE_ENCRYPTION, writes: vec![write] });
    };
    let next = |world: &World| next_to_reencrypt(world.state.records(), catalog(world), 2);
    write(&mut world, Encryption::write(Some(&ENCRYPTION), &prefix, None));
    assert_eq!(next(&world), []);
    let value = Some(ENCRYPTION.key_id.to_vec().into());
    write(&mut world, Write { key: reencryption_row(&prefix), value, expected: None });
    assert_eq!(next(&world), [PackId(1), PackId(2)]);
    mark(&mut world, 1, PackState::Sparse);
    assert_eq!(next(&world), [PackId(2)]);
}

#[test]
fn the_names_of_markers_hide_their_owners_and_keep_their_order() {
    let name = |encryption: Encryption, namespace: &str, epoch, revision| {
        encryption.marker_name(&Marker {
            namespace: namespace.into(),
            epoch,
            revision,
            root: cid(1),
        })
    };
    let names = [(9, 9), (9, 10), (10, 1)].map(|(epoch, at)| name(ENCRYPTION, "user", epoch, at));
    assert!(names.is_sorted() && !names[0].contains("user"), "{names:?}");
    assert_ne!(names[0], name(ENCRYPTION, "other", 9, 9));
    assert_ne!(names[0], name(Encryption { name_salt: [3; 32], ..ENCRYPTION }, "user", 9, 9));
}
