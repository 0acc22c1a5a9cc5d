//! A table of its own: what is written once holds for any row.

use std::borrow::Cow;

use super::*;

/// Who likes what; followers of members only don't care.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
struct Taste(u8, String);

impl Row for Taste {
    type Key = u8;
    const TABLE: u8 = 200;

    fn encoded(&self) -> Cow<'_, [u8]> {
        codec::seal(codec::Kind::Item, self).into()
    }

    fn is_in(&self, scope: Scope) -> bool {
        scope != Scope::MembersOnly
    }
}

fn row(key: u8, what: &str) -> Option<Taste> {
    Some(Taste(key, what.into()))
}

/// Makes edits as a master, and follows them in both scopes.
fn follow(edits: &[(u8, Option<Taste>)]) -> (Rows<Taste>, SetHash, [Rows<Taste>; 2]) {
    let (mut rows, mut hash) = (Rows::<Taste>::new(), SetHash::default());
    let scopes = [Scope::Holder(NodeId(1)), Scope::MembersOnly];
    let mut views = [Rows::<Taste>::new(), Rows::<Taste>::new()];
    let mut followed = SetHash::default();
    for (key, new) in edits {
        let Some(edit) = Edit::make(&mut rows, &mut hash, *key, new.clone()) else { continue };
        assert!(codec::seal(codec::Kind::Item, &edit).len() <= edit.size_bytes_max());
        followed = edit.fold(followed);
        for (scope, view) in scopes.iter().zip(&mut views) {
            edit.follow(view, *scope);
        }
    }
    assert_eq!(followed, hash);
    (rows, hash, views)
}

#[test]
fn who_follows_every_edit_has_the_rows_of_its_scope_and_the_hash_of_all() {
    let edits = [(1, row(1, "tea")), (2, row(2, "rum")), (1, row(1, "coffee")), (2, None)];
    let (rows, hash, [holder, members_only]) = follow(&edits);
    assert_eq!(rows, Rows::<Taste>::from([(1, Taste(1, "coffee".into()))]));
    assert_eq!(holder, rows);
    assert!(members_only.is_empty());
    assert_eq!(hash, SetHash::of(rows.get(&1)), "only what is there counts, whatever was before");
}

#[test]
fn what_changes_nothing_is_no_edit() {
    let (mut rows, mut hash) = (Rows::<Taste>::new(), SetHash::default());
    assert!(Edit::make(&mut rows, &mut hash, 1, row(1, "tea")).is_some());
    let before = hash;
    assert_eq!(Edit::make(&mut rows, &mut hash, 1, row(1, "tea")), None);
    assert_eq!(Edit::<Taste>::make(&mut rows, &mut hash, 2, None), None);
    assert_eq!(hash, before);
}
