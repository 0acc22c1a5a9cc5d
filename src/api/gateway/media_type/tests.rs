//! Names and first bytes.

use super::*;

#[test]
fn a_name_decides_if_it_has_a_known_extension() {
    let types = ["a.HTML", "a.min.js", "a.wasm", "html", "a.unheard-of"].map(by_name);
    let types = types.each_ref().map(Option::as_deref);
    assert_eq!(
        types,
        [
            Some("text/html"),
            Some("text/javascript; charset=utf-8"),
            Some("application/wasm"),
            None,
            None
        ]
    );
}

#[test]
fn content_is_text_unless_it_says_otherwise() {
    assert_eq!(by_content(b"\n <!DOCTYPE html>", true), "text/html");
    assert_eq!(by_content(b"<about> BM", true), "text/plain; charset=utf-8");
    assert_eq!(
        [by_content(b"{\"a\": [1", false), by_content(b"{\"a\": [1", true)],
        ["application/json", "text/plain; charset=utf-8"]
    );
    assert_eq!(
        [by_content(b"\x89PNG\r\n\x1a\n", true), by_content(b"\0\x01\x02", true)],
        ["image/png", UNKNOWN]
    );
}

#[test]
fn a_remembered_type_is_never_given_for_another_file() {
    let file =
        |digest| Cid::new_v1(0x55, ipfs_kit_content::cid::Multihash::wrap(0, digest).unwrap());
    let (sniffed, first, same_slot) = (Sniffed::default(), file(b"a1"), file(b"b1"));
    sniffed.put(first, "text/html");
    assert_eq!((sniffed.get(&first), sniffed.get(&same_slot)), (Some("text/html"), None));
}
