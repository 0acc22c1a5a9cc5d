//! What the built-in kinds write, and what they refuse.

use ipfs_kit_executor::Program;
use ipfs_kit_model::task::job::FailureClass::User;
use serde_json::{Value, json};

use crate::case::Case;

const PEOPLE: &str = "name,age\n\"Lee, A\",31\nBo,7\n\"two\nlines\",none\n";

fn with_tree(case: Case) -> Case {
    case.input("b", "3").input("a/z", "2").input("a/y", "1").link("c", "a").link("d", "/etc/passwd")
}

fn analysis(name: &str, content: impl AsRef<[u8]>, keys: &[&str]) -> Value {
    let case = Case::new(Program::Analyze, &[]).input(name, content).succeeds();
    let line: Value = serde_json::from_str(&case.text("analysis.jsonl")).unwrap();
    keys.iter().map(|key| line[key].clone()).collect()
}

#[test]
fn analyze_writes_these_very_bytes_and_follows_no_link() {
    let case = Case::new(Program::Analyze, &[]).input("d/a", "abc").link("e", "d").link("f", "d/a");
    let expected = concat!(
        r#"{"path":"d/a","size":3,"mime":"text/plain","sha256":"#,
        r#""ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad","#,
        r#""lines":1,"words":1,"characters":3}"#,
        "\n"
    );
    assert_eq!(case.succeeds().text("analysis.jsonl"), expected);
}

#[test]
fn analyze_tells_types_and_rows() {
    let keys = ["mime", "rows", "lines"];
    assert_eq!(analysis("a.csv", PEOPLE, &keys), json!(["text/csv", 3, 5]));
    assert_eq!(analysis("a.csv", "BMI\n20\n", &keys), json!(["text/csv", 1, 2]));
    assert_eq!(analysis("a.jsonl", "{}\n\n{}", &keys), json!(["application/x-ndjson", 2, 3]));
    assert_eq!(analysis("a.txt", b"\x89PNG\r\n\x1a\n", &keys), json!(["image/png", null, null]));
    assert_eq!(analysis("a", b"a\xe2\x82", &keys), json!(["application/octet-stream", null, null]));
    assert_eq!(analysis("a", "", &keys), json!(["text/plain", null, 0]));
    let found = analysis("a.csv", "a\n1,2\n", &["rows", "malformed"]);
    assert_eq!(
        found,
        json!([
            null,
            "line 2 has 2 fields, but the header has 1; correct it, or give separator= or skip="
        ])
    );
}

#[test]
fn analyze_counts_characters_that_span_two_reads() {
    let found = analysis("a", "€€ €\n".repeat(50_000), &["lines", "words", "characters"]);
    assert_eq!(found, json!([50_000, 100_000, 250_000]));
}

#[test]
fn copy_keeps_links_as_links() {
    let case = with_tree(Case::transform("copy")).succeeds();
    assert_eq!([case.text("a/y"), case.text("b")], ["1", "3"]);
    assert_eq!(case.output("c").read_link().unwrap().to_str(), Some("a"));
}

#[test]
fn concat_joins_files_in_path_order() {
    let case = with_tree(Case::transform("concat name=all links=skip"));
    assert_eq!(case.succeeds().text("all"), "123");
}

#[test]
fn a_link_to_data_that_is_not_among_the_inputs_fails_a_transform() {
    for verb in ["concat", "filter field=age min=1", "convert to=jsonl", "compress", "decompress"] {
        for target in ["absent.csv", "/bin/sh", "b.csv"] {
            let case = Case::transform(verb).input("a.csv", PEOPLE).link("b.csv", target);
            case.fails(User, "inputs/b.csv is a symbolic link");
        }
    }
}

#[test]
fn an_archive_is_sorted_and_has_no_times() {
    let long = "n".repeat(200);
    let case = with_tree(Case::transform("archive")).input(&long, "45").succeeds();
    let bytes = case.bytes("archive.tar");
    let mut found = Vec::new();
    for entry in tar::Archive::new(&bytes[..]).entries().unwrap() {
        let entry = entry.unwrap();
        assert_eq!((entry.header().mtime().unwrap(), entry.header().uid().unwrap()), (0, 0));
        found.push(format!("{} {}", entry.path().unwrap().display(), entry.size()));
    }
    assert_eq!(found, ["a 0", "a/y 1", "a/z 1", "b 1", "c 0", "d 0", &format!("{long} 2")]);
}

#[test]
fn what_is_compressed_comes_back_unless_it_is_cut() {
    let case = Case::transform("compress level=9").input("d/a.csv", PEOPLE).succeeds();
    let packed = case.bytes("d/a.csv.gz");
    assert_eq!(packed[..8], [0x1f, 0x8b, 8, 0, 0, 0, 0, 0], "neither name nor time");
    let twice = Case::transform("decompress").input("a.csv.gz", packed.repeat(2)).succeeds();
    assert_eq!(twice.text("a.csv"), PEOPLE.repeat(2));
    Case::transform("decompress").input("a.gz", &packed[..20]).fails(User, "a.gz");
}

#[test]
fn filter_keeps_the_rows_that_pass_every_test() {
    let objects = "{\"name\": \"Bo\", \"age\": 7}\n{\"name\":\"Lee\",\"age\":31}\n";
    for tests in ["age min=7 max=30", "name equals=Bo", "name contains=B", "age min=0 not=31"] {
        let case = Case::transform(&format!("filter invalid=skip field={tests}"));
        let case = case.input("a.csv", PEOPLE).input("b.jsonl", objects).succeeds();
        assert_eq!(case.text("a.csv"), "name,age\nBo,7\n");
        assert_eq!(case.text("b.jsonl"), "{\"name\": \"Bo\", \"age\": 7}\n");
    }
}

#[test]
fn convert_loses_neither_columns_nor_digits() {
    let case = Case::transform("convert to=jsonl from=csv").input("a", "z,a\n007,\"x,y\"\n");
    assert_eq!(case.succeeds().text("a.jsonl"), "{\"z\":\"007\",\"a\":\"x,y\"}\n");
    let objects = "{\"z\":123456789012345678901.10}\n{\"a\":[1,2],\"z\":null}\n";
    let case = Case::transform("convert to=csv").input("a.jsonl", objects).input("b.csv", PEOPLE);
    let case = case.succeeds();
    assert_eq!(case.text("a.csv"), "a,z\n,123456789012345678901.10\n\"[1,2]\",\n");
    assert_eq!(case.text("b.csv"), PEOPLE);
}

#[test]
fn wrong_arguments_are_the_users_fault() {
    for (words, reason) in [
        ("", "needs a verb"),
        (&"x".repeat(10_000), "unknown verb"),
        ("copy fast", "unknown argument"),
        ("concat name=../out", "without a directory"),
        ("archive name=a name=b", "twice"),
        ("compress level=10", "0 to 9"),
        ("convert", "needs a format"),
        ("convert to=xml", "csv, tsv or jsonl"),
        ("filter min=1", "needs a field"),
        ("filter field=age", "needs a test"),
        ("filter field=age min=nan", "a number"),
        ("filter field=Height min=1", "no column \"Height\""),
    ] {
        Case::transform(words).input("a.csv", PEOPLE).fails(User, reason);
    }
    Case::new(Program::Analyze, &["all"]).fails(User, "unknown argument");
    Case::shell("\0").fails(User, "can't start");
}

#[test]
fn a_missing_input_is_the_users_fault() {
    Case::new(Program::Analyze, &[]).fails(User, "give the task an input");
}

#[test]
fn a_file_that_is_not_what_it_says_is_the_users_fault() {
    let convert = || Case::transform("convert to=jsonl");
    convert().input("a.csv", b"\x89PNG").fails(User, "not UTF-8");
    convert().input("a.csv", "a,a\n1,2\n").fails(User, "same name");
    convert().input("a\n.jsonl", "{}\n[]\n").fails(User, "line 2 is not a json object");
    convert().input("a", PEOPLE).fails(User, "from=csv");
    convert().input("a.csv", PEOPLE).input("a.jsonl", "{}").fails(User, "exists");
    Case::transform("decompress").input("a.gz", PEOPLE).fails(User, "gzip");
}
