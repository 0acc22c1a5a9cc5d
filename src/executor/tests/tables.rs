//! Tables as people save them: the result is that of the clean file or an error, and what is left out is reported.

use ipfs_kit_executor::Program;
use ipfs_kit_model::task::job::FailureClass::User;
use serde_json::{Value, json};

use crate::case::Case;

const PRICES: &str = "name,price\nAnn,12.50\nBo,\"1,200.75\"\nCy,$99.00\nDi,\"45,5\"\nEd,9\n";

fn transformed(words: &str, name: &str, content: impl AsRef<[u8]>) -> Case {
    Case::transform(words).input(name, content).succeeds()
}

fn analysis(args: &[&str], name: &str, content: &str) -> Value {
    let case = Case::new(Program::Analyze, args).input(name, content).succeeds();
    let line: Value = serde_json::from_str(&case.text("analysis.jsonl")).unwrap();
    json!([line["rows"], line["blank_rows"], line["malformed"].is_string()])
}

#[test]
fn other_dialects_convert_as_the_comma_file_does() {
    let utf16: Vec<u8> =
        "\u{feff}name\tprice\r\nZoë\t12.50\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let files: [(&str, &str, &[u8]); 7] = [
        ("", "a.csv", "name;price\nZoë;12.50\n".as_bytes()),
        ("", "a.csv", "name;price\nZoë;12,50\n".as_bytes()),
        ("", "a.tsv", "name\tprice\nZoë\t12.50\n".as_bytes()),
        ("", "a.csv", &utf16),
        ("", "a.jsonl", "\u{feff}{\"name\":\"Zoë\",\"price\":\"12.50\"}\r\n".as_bytes()),
        ("encoding=latin1", "a.csv", b"name,price\r\nZo\xeb,12.50\r\n"),
        ("skip=1 separator=:", "a.csv", "Prices:\nname:price\nZoë:12.50\n".as_bytes()),
    ];
    for (options, name, content) in files {
        let case = transformed(&format!("convert to=jsonl {options}"), name, content);
        assert_eq!(case.text("a.jsonl"), "{\"name\":\"Zoë\",\"price\":\"12.50\"}\n", "{name}");
    }
}

#[test]
fn a_title_or_an_unclosed_quote_is_an_error_and_has_no_row_count() {
    let files = [
        ("Staff list,\nname,age\nAnn,31\n", "give skip=1"),
        ("name,age\nAnn,\"31\nBo,7\n", "line 2 opens a quote"),
    ];
    for (content, reason) in files {
        Case::transform("filter field=name not=x").input("a.csv", content).fails(User, reason);
        assert_eq!(analysis(&[], "a.csv", content), json!([null, null, true]));
    }
    assert_eq!(analysis(&["skip=1"], "a.csv", files[0].0), json!([1, null, false]));
    assert_eq!(analysis(&[], "a.tsv", "a\tb\n\t\n1\t2\n"), json!([1, 1, false]));
}

#[test]
fn formatted_numbers_are_compared_and_other_cells_fail_or_are_counted() {
    let kept = transformed("filter field=price min=10", "a.csv", PRICES);
    assert_eq!(kept.text("a.csv"), PRICES.replace("Ed,9\n", ""));
    for (cell, reason) in [("n/a", "line 7 has \"n/a\", which is not"), ("1.200", "decimal=point")]
    {
        let content = format!("{PRICES}Fa,{cell}\nGu,\n\n");
        Case::transform("filter field=price min=10").input("a.csv", &content).fails(User, reason);
        let log = transformed("filter field=price min=10 invalid=skip", "a.csv", content).log;
        for report in ["is not a number: 1", "is empty: 1", "blank rows left out: 1"] {
            assert!(log.contains(report), "{log}");
        }
    }
}

#[test]
fn values_are_compared_exactly() {
    for (test, values, kept) in [
        ("min=9007199254740993", "9007199254740992 9007199254740993", "9007199254740993"),
        ("max=0.3", "0.3 0.30000000000000001 -1e999", "0.3 -1e999"),
        ("equals=12.5", "12.50 1.25e1 125 x", "12.50 1.25e1"),
        ("equals=1.10 as=text", "1.1 1.10", "1.10"),
        ("not=$5", "$5.00 €5", "€5"),
        ("min=1.000 decimal=comma", "5 1001", "1001"),
        ("equals=007", "7 007", "007"),
        ("not=7", "7.0 007", "007"),
        ("equals=caf\u{e9}", "cafe\u{301} cafe", "cafe\u{301}"),
        ("contains=e\u{301}", "caf\u{e9} cafe", "caf\u{e9}"),
    ] {
        let csv = |values: &str| format!("n\n{}\n", values.replace(' ', "\n"));
        let jsonl = |values: &str| -> String {
            let line = |value: &str| match value.parse::<f64>().is_ok() && value != "007" {
                true => format!("{{\"n\":{value}}}\n"),
                false => format!("{{\"n\":\"{value}\"}}\n"),
            };
            values.split(' ').map(line).collect()
        };
        let case = Case::transform(&format!("filter field=n {test}"));
        let case = case.input("a.csv", csv(values)).input("b.jsonl", jsonl(values)).succeeds();
        assert_eq!((case.text("a.csv"), case.text("b.jsonl")), (csv(kept), jsonl(kept)), "{test}");
    }
}

#[test]
fn spaces_around_a_cell_count_only_in_a_literal_comparison() {
    for (option, kept) in [("", "a,b\nx ,1\n"), ("as=text", "a,b\n")] {
        let case =
            transformed(&format!("filter field=a equals=x {option}"), "a.csv", "a,b\nx ,1\n");
        assert_eq!(case.text("a.csv"), kept);
    }
}

#[test]
fn a_field_that_no_row_has_is_an_error_that_lists_the_others() {
    let filter = |test| Case::transform(test).input("a.jsonl", "{\"age\":31,\"name\":\"Ann\"}\n");
    filter("filter field=Age min=1").fails(User, "the fields are: \"age\", \"name\"");
    filter("filter field=Age not=1").fails(User, "no row has the field \"Age\"");
    filter("filter field=Age min=1").input("b.jsonl", "{\"Age\":2}").succeeds();
    let twice = "{\"a\":1,\"a\":2}\n";
    Case::transform("filter field=a min=2").input("a.jsonl", twice).fails(User, "twice");
    Case::transform("convert to=csv").input("a.jsonl", twice).fails(User, "twice");
    Case::transform("convert to=csv").input("a.jsonl", "{}\n").fails(User, "no fields");
    Case::transform("filter field=a min=2").input("a.csv", "a,a\n1,2\n").fails(User, "two columns");
}

#[test]
fn concat_keeps_rows_apart_and_has_one_header() {
    let joined = |words: &str, extension: &str, files: &[&str]| {
        let add =
            |case: Case, (at, text): (usize, &&str)| case.input(&format!("{at}.{extension}"), text);
        files.iter().enumerate().fold(Case::transform(words), add)
    };
    let lines = joined("concat", "jsonl", &["{\"a\":1}", "\u{feff}{\"a\":2}\r\n"]);
    assert_eq!(lines.succeeds().text("concat"), "{\"a\":1}\n{\"a\":2}\n");
    let objects = joined("concat name=all.jsonl", "part", &["{}", "", "{\"a\":{}", "}"]);
    assert_eq!(objects.succeeds().text("all.jsonl"), "{}\n{\"a\":{}}");
    let numbers = joined("concat", "csv", &["0;0,5\n1;1,5\n2;2\n"; 2]);
    assert_eq!(numbers.succeeds().text("concat"), "0,0.5\n1,1.5\n2,2\n".repeat(2));
    let parts = ["name,age\nAnn,31", "", "age;name\n7;Bo\n", "Cy,45\nDi,2\n"];
    let rows = joined("concat", "csv", &parts).succeeds();
    assert_eq!(rows.text("concat"), "name,age\nAnn,31\nBo,7\nCy,45\nDi,2\n");
    assert!(rows.log.contains("\"3.csv\": has no header"), "{}", rows.log);
    joined("concat", "csv", &["a,b\n1,2\n", "a,c\n1,2\n"]).fails(User, "as=bytes");
    assert_eq!(joined("concat as=bytes", "csv", &parts).succeeds().text("concat"), parts.concat());
}

#[test]
fn a_link_that_is_left_out_is_reported() {
    let case =
        Case::transform("concat").input("a.jsonl", "{}").link("b.jsonl", "a.jsonl").succeeds();
    assert_eq!(case.log, "\"b.jsonl\": left out, because it is a symbolic link\n");
    Case::transform("concat links=skip")
        .link("b.jsonl", "a.jsonl")
        .fails(User, "only symbolic links");
}
