//! Rules against paths. The hashed vectors are those of IPIP-383.

use super::*;
use crate::path::ContentPath;

const V0: &str = "QmVTF1yEejXd9iMgoRTFDxBv7HAz9kuZcQNBzHrceuK9HR";
const V1: &str = "bafybeidjwik6im54nrpfg7osdvmx7zojl5oaxqel5cmsz46iuelwf5acja";

fn denied(rules: &str, paths: &[String]) -> Vec<bool> {
    let mut list = Denylist::default();
    for (order, rule) in (1..).zip(parse_list(rules).unwrap()) {
        let canonical = Rule::parse(&rule.to_string()).unwrap();
        assert_eq!(canonical.to_string(), rule.to_string());
        list.add(canonical, order);
    }
    let is_denied = |path: &String| {
        let path = ContentPath::parse(path.as_bytes()).unwrap();
        list.allows_below(&path.root, &path.names) == Some(false)
    };
    paths.iter().map(is_denied).collect()
}

#[test]
fn the_last_rule_that_matches_decides_whatever_the_cid_version() {
    let rules = format!("/ipfs/{V0}/a*\n!/ipfs/{V1}/a/open/*\n/ipfs/{V1}/a/open/b%20c\n");
    let paths = ["", "a", "ax", "a/y", "a/open", "a/open/z", "a/open/b c"];
    let paths = paths.map(|path| format!("/ipfs/{V1}/{path}"));
    assert_eq!(denied(&rules, &paths), [false, true, true, true, false, false, true]);
}

#[test]
fn a_later_rule_for_the_root_overrides_an_exception_below_it() {
    let (root, open) = (format!("/ipfs/{V1}"), format!("/ipfs/{V1}/open"));
    let paths = [open.clone(), format!("{root}/other")];
    assert_eq!(denied(&format!("{root}\n!{open}"), &paths), [false, true]);
    assert_eq!(denied(&format!("!{open}\n{root}"), &paths), [true, true]);
}

#[test]
fn a_legacy_hash_matches_its_block_under_another_codec() {
    let digest = hash::sha2_256(format!("{V1}/").as_bytes());
    let raw = Cid::new_v1(0x55, *V1.parse::<Cid>().unwrap().hash());
    let rule = format!("//{}", data_encoding::HEXLOWER.encode(&digest));
    assert_eq!(denied(&rule, &[format!("/ipfs/{raw}")]), [true]);
}

#[test]
fn hashed_rules_match_in_both_forms() {
    let legacy = "bafybeiefwqslmf6zyyrxodaxx4vwqircuxpza5ri45ws3y5a62ypxti42e";
    let blake3 = "bafyb4ieqht3b2rssdmc7sjv2cy2gfdilxkfh7623nvndziyqnawkmo266a";
    let rules = "//QmX9dhRcQcKUw3Ws8485T5a9dtjrSCQaUAHnG4iK9i4ceM
        //gW813G35CnLsy7gRYYHuf63hrz71U1xoLFDVeV7actx6oX
        //3f8b9febd851873b3774b937cce126910699ceac56e72e64b866f8e258d09572
        //c555c4de78827ba42527dd3dc5398db38d6c0a8c345a88e0158b2d100f317e50";
    let hits = [V0, V1, &format!("{blake3}/path"), &format!("{legacy}/path")]
        .map(|it| format!("/ipfs/{it}"));
    assert_eq!(denied(rules, &hits), [true; 4]);
    let others = [
        format!("/ipfs/{legacy}"),
        format!("/ipfs/{blake3}/path2"),
        "/ipns/Bad-Domain-Name.tld".into(),
    ];
    assert_eq!(denied(rules, &others), [false, false, true]);
}

#[test]
fn a_file_is_read_whole_or_refused_with_the_line() {
    let saved = format!(
        "\u{feff}---\r\nversion: 1\r\nname: x\r\n---\r\n# why\r\n\r\n {V0} reason:test\r\n"
    );
    assert_eq!(parse_list(&saved).unwrap()[0].to_string(), format!("/ipfs/{V1}"));
    assert_eq!(parse_list(&format!("# why\r{V0}\r{V1}\r")).unwrap().len(), 2);
    assert!(parse_list(&format!("{V0}\n---\n{V1}")).is_err());
    assert_eq!(parse_list("version: 2\n---\n"), Err(ListError::Version("2".into())));
    for (text, line) in
        [("/ipns/a.b\n---\n/ipns/c.d", 2), ("#\n/ipfs/x", 2), ("/ipns/a.b/c d", 1), ("//12", 1)]
    {
        assert!(
            matches!(parse_list(text), Err(ListError::Rule { line: at, .. }) if at == line),
            "{text}"
        );
    }
}
