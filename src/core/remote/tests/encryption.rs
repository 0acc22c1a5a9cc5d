//! Encrypted remotes in the state.

use super::*;
use crate::records::TableId;
use crate::remote::encryption::{Encryption, outdated_packs, packs_by_key};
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
