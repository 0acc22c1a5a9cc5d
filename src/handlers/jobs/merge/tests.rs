//! The names in a result directory.

use super::result_paths;

fn paths(list: &[&str]) -> Option<Vec<String>> {
    result_paths(&list.iter().map(ToString::to_string).collect::<Vec<_>>())
}

#[test]
fn results_are_named_by_input_path_and_by_root_if_there_are_several() {
    assert_eq!(paths(&["R/a", "/ipfs/R/b/c"]).unwrap(), ["a", "b/c"]);
    assert_eq!(paths(&["R/a", "RS/a"]).unwrap(), ["R/a", "RS/a"]);
    assert_eq!(paths(&["R"]).unwrap(), ["R"]);
    assert_eq!(paths(&[r"R/a\x0ab", r"R/\xe9"]).unwrap(), ["a\nb", r"\xe9"]);
}

#[test]
fn paths_that_would_hide_a_result_are_not_used() {
    for list in [["R/a", "R/a"], ["R/a", "R/a/b"], ["R/a", "R//b"], [r"R/\xe9", r"R/\\xe9"]] {
        assert_eq!(paths(&list), None, "{list:?}");
    }
}
