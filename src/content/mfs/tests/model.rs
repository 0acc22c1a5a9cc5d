//! Random edits, compared with a map of paths and with the importer.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;

use super::{Fixture, TINY, at};
use crate::import::tests::MemoryStore;
use crate::import::{EntryKind, Hashing, TreeBuilder};
use crate::mfs::{MkdirOptions, PutOptions, RemoveOptions, WriteOptions};
use crate::profile::{DirectorySize, ImportParams};

#[derive(Debug, Clone)]
enum Edit {
    Mkdir(String, bool),
    Write(String, WriteOptions, Vec<u8>),
    Copy(String, String),
    Rename(String, String),
    Remove(String, bool),
    Chmod(String),
    Flush,
}

/// The content at each path; `None` for a directory. The root is the empty path.
#[derive(Debug, Clone)]
struct Model(BTreeMap<String, Option<Vec<u8>>>);

fn parent(path: &str) -> &str {
    path.rsplit_once('/').unwrap().0
}

fn is_within(path: &str, top: &str) -> bool {
    path.strip_prefix(top).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl Model {
    fn is_directory(&self, path: &str) -> bool {
        matches!(self.0.get(path), Some(None))
    }

    fn mkdir(&mut self, path: &str, parents: bool) -> Option<()> {
        if self.0.contains_key(path) {
            return (parents && self.is_directory(path)).then_some(());
        }
        self.prepare(path, parents)?;
        self.0.insert(path.to_owned(), None);
        Some(())
    }

    /// Checks or creates the parent of `path`.
    fn prepare(&mut self, path: &str, parents: bool) -> Option<()> {
        if parents {
            return self.mkdir(parent(path), true);
        }
        self.is_directory(parent(path)).then_some(())
    }

    fn write(&mut self, path: &str, options: WriteOptions, data: &[u8]) -> Option<()> {
        self.prepare(path, options.parents)?;
        if options.create {
            self.0.entry(path.to_owned()).or_insert(Some(Vec::new()));
        }
        let content = self.0.get_mut(path)?.as_mut()?;
        if options.truncate {
            content.clear();
        }
        let len = options.count.map_or(data.len(), |count| data.len().min(count as usize));
        let start = options.offset as usize;
        content.resize(content.len().max(start + len), 0);
        content[start..start + len].copy_from_slice(&data[..len]);
        Some(())
    }

    fn copy(&mut self, from: &str, to: &str) -> Option<()> {
        self.prepare(to, false)?;
        (self.0.contains_key(from) && !self.0.contains_key(to)).then_some(())?;
        for (path, content) in self.0.clone() {
            if is_within(&path, from) {
                self.0.insert(path.replacen(from, to, 1), content);
            }
        }
        Some(())
    }

    fn rename(&mut self, from: &str, to: &str) -> Option<()> {
        self.0.get(from)?;
        let mut target = to.to_owned();
        if self.is_directory(to) {
            target.push_str(&from[parent(from).len()..]);
        } else if from == to {
            return Some(());
        } else {
            self.0.remove(to);
        }
        (!is_within(&target, from)).then_some(())?;
        self.copy(from, &target)?;
        self.remove(from, true)
    }

    fn remove(&mut self, top: &str, recursive: bool) -> Option<()> {
        (self.0.get(top)?.is_some() || recursive).then_some(())?;
        self.0.retain(|path, _| !is_within(path, top));
        Some(())
    }

    /// The model after an edit; `None` if the edit must fail.
    fn after(&self, edit: &Edit) -> Option<Self> {
        let mut next = self.clone();
        match edit {
            Edit::Mkdir(path, parents) => next.mkdir(path, *parents)?,
            Edit::Write(path, options, data) => next.write(path, *options, data)?,
            Edit::Copy(from, to) => next.copy(from, to)?,
            Edit::Rename(from, to) => next.rename(from, to)?,
            Edit::Remove(path, recursive) => next.remove(path, *recursive)?,
            Edit::Chmod(path) => next.0.contains_key(path).then_some(())?,
            Edit::Flush => {}
        }
        Some(next)
    }
}

fn succeeds(files: &mut Fixture, edit: &Edit) -> bool {
    let Fixture { tree, store } = files;
    let store: &MemoryStore = store;
    let result = match edit {
        Edit::Mkdir(path, parents) => {
            tree.mkdir(&at(path), MkdirOptions { parents: *parents, format: None }, store)
        }
        Edit::Write(path, options, data) => tree.write(&at(path), *options, data, store, store),
        Edit::Copy(from, to) => tree.copy(&at(from), &at(to), PutOptions::default(), store),
        Edit::Rename(from, to) => tree.rename(&at(from), &at(to), store),
        Edit::Remove(path, recursive) => {
            tree.remove(&at(path), RemoveOptions { recursive: *recursive, force: false }, store)
        }
        Edit::Chmod(path) => tree.chmod(&at(path), 0o640, store),
        Edit::Flush => tree.flush(store).map(drop),
    };
    result.is_ok()
}

fn any_path() -> impl Strategy<Value = String> {
    let paths = vec!["/a", "/a", "/b", "/b", "/c", "/a/a", "/a/b", "/a/c", "/b/a", "/a/b/c"];
    prop::sample::select(paths).prop_map(str::to_owned)
}

fn any_options() -> impl Strategy<Value = WriteOptions> {
    let chance = prop::bool::weighted;
    let flags = (chance(0.9), chance(0.7), chance(0.2), any::<Option<bool>>());
    (0..24_u64, prop::option::weighted(0.2, 0..20_u64), flags).prop_map(
        |(offset, count, (create, parents, truncate, raw_leaves))| WriteOptions {
            offset: offset.saturating_sub(8),
            count,
            create,
            parents,
            truncate,
            raw_leaves,
            ..WriteOptions::default()
        },
    )
}

fn any_edit() -> impl Strategy<Value = Edit> {
    prop_oneof![
        2 => (any_path(), any::<bool>()).prop_map(|(path, parents)| Edit::Mkdir(path, parents)),
        6 => (any_path(), any_options(), 0..30_u8, 1..200_u8).prop_map(|(path, options, len, first)| {
            Edit::Write(path, options, (first..first + len).collect())
        }),
        2 => (any_path(), any_path()).prop_map(|(from, to)| Edit::Copy(from, to)),
        2 => (any_path(), any_path()).prop_map(|(from, to)| Edit::Rename(from, to)),
        2 => (any_path(), any::<bool>()).prop_map(|(path, recursive)| Edit::Remove(path, recursive)),
        1 => any_path().prop_map(Edit::Chmod),
        1 => Just(Edit::Flush),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn edits_match_the_model(edits in prop::collection::vec(any_edit(), 1..12)) {
        let mut files = Fixture::new(TINY);
        let mut model = Model(BTreeMap::from([(String::new(), None)]));
        for edit in &edits {
            let (root, expected) = (files.tree.root(), model.after(edit));
            prop_assert_eq!(succeeds(&mut files, edit), expected.is_some(), "{:?}", edit);
            match expected {
                Some(next) => model = next,
                None => prop_assert_eq!(files.tree.root(), root),
            }
        }
        for (path, content) in &model.0 {
            if let Some(content) = content {
                prop_assert_eq!(&files.read(path), content, "{}", path);
                continue;
            }
            let directory = at(&format!("{path}/"));
            let stat = files.tree.stat(&directory, &files.store).unwrap();
            prop_assert_eq!(stat.kind, EntryKind::Directory);
            let listed = files.tree.list(&directory, &files.store).unwrap();
            let mut found: Vec<_> = listed.iter().map(|it| format!("{path}/{}", it.name)).collect();
            found.sort();
            let children = model.0.keys().filter(|it| !it.is_empty() && parent(it) == path.as_str());
            prop_assert_eq!(found, children.cloned().collect::<Vec<_>>());
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn an_edited_directory_equals_the_imported_one(
        toggled in prop::collection::vec(0..24_u8, 0..60),
        limit in 50..800_usize,
        block_bytes: bool,
    ) {
        let directory_size = if block_bytes { DirectorySize::BlockBytes } else { DirectorySize::LinksBytes };
        let params = ImportParams { directory_limit_bytes: limit, directory_size, ..TINY };
        let mut files = Fixture::new(params);
        let mut present = BTreeSet::new();
        for n in toggled {
            let path = format!("/{n}");
            if present.insert(n) {
                files.add(&path, params, &[n]);
            } else {
                present.remove(&n);
                files.tree.remove(&at(&path), RemoveOptions::default(), &files.store).unwrap();
            }
        }
        let store = MemoryStore::default();
        let mut import = TreeBuilder::new(params, Hashing::Inline, &store).unwrap();
        for n in present {
            import.add_file(n.to_string().as_bytes(), [n].as_slice()).unwrap();
        }
        let imported = import.finish().unwrap();
        prop_assert_eq!(files.tree.flush(&files.store).unwrap(), imported.cid);
        let stat = files.tree.stat(&at("/"), &files.store).unwrap();
        prop_assert_eq!(stat.dag_size_bytes, imported.dag_size_bytes);
    }
}
