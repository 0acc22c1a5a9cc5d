//! Patterns mean what they mean in a `.gitignore`.

use ipfs_kit_client::tarball::{TarError, read_entries};
use ipfs_kit_client::walk::Hidden;

use super::*;

/// How many entries a walk leaves out, and the names of the others.
fn names(walk: &Walk) -> (u64, String) {
    let mut archive = Vec::new();
    let survey = walk.write_tar(&mut archive, &mut |_| {}).unwrap();
    let mut names = Vec::new();
    read_entries(&archive[..], |path, _, _, _| {
        names.push(String::from_utf8(path.join(&b'/')).unwrap());
        Ok::<_, TarError>(())
    })
    .unwrap();
    (survey.ignored.count, names.join(" "))
}

#[test]
fn rules_leave_out_what_they_match_as_in_a_gitignore() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().join("tree");
    std::fs::create_dir_all(root.join("b/build")).unwrap();
    std::fs::create_dir(root.join("b/empty")).unwrap();
    for file in ["a", "b/c", "b/build/out", "b/x.tmp", "keep.tmp"] {
        std::fs::write(root.join(file), file).unwrap();
    }
    let rules = folder.path().join("rules");
    std::fs::write(&rules, "# scratch\n*.tmp\nbuild/\n").unwrap();
    let ignoring = |lines: &[&str], file| {
        let lines: Vec<String> = lines.iter().map(|line| (*line).to_owned()).collect();
        let walk = Walk::new(std::slice::from_ref(&root), Hidden::Skip).unwrap();
        leave_out(walk, &lines, file)
    };
    let with_file = names(&ignoring(&["!keep.tmp", "/a"], Some(&rules)).unwrap());
    assert_eq!(with_file, (3, " b b/c b/empty keep.tmp".to_owned()));
    // A pattern with a slash is meant from the root.
    let anchored = names(&ignoring(&["/c", "b/empty"], None).unwrap());
    assert_eq!(anchored, (1, " a b b/build b/build/out b/c b/x.tmp keep.tmp".to_owned()));
    let survey = ignoring(&["*.tmp"], None).unwrap().survey().unwrap();
    assert_eq!((survey.ignored.count, survey.files), (2, 3));
    for line in ["*.tmp\t", "*.tmp\r", "*.tmp \u{a0}"] {
        assert_eq!(names(&ignoring(&[line], None).unwrap()).0, 2, "{line:?}");
    }

    let missing = ignoring(&[], Some(Path::new("no/such/rules"))).unwrap_err();
    assert_eq!(missing.code(), "E_PATH");
    assert_eq!(ignoring(&["a{b"], None).unwrap_err().code(), "E_USAGE");
}
