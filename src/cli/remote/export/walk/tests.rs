//! Tests of the keys that names become.

use super::*;

#[test]
fn a_name_is_kept_as_it_is() {
    let key = child_key(&Path::parse("out").unwrap(), "50% [é]#.txt").unwrap();
    assert_eq!(key.to_string(), "out/50% [é]#.txt");
}

#[test]
fn a_name_that_cannot_be_in_a_key_is_refused() {
    let long = "x".repeat(KEY_BYTES_MAX + 1);
    let names: [&[u8]; 6] = [b"", b"..", b"a/b", b"a\nb", b"\xff", long.as_bytes()];
    for bytes in names {
        assert!(child_key(&Path::ROOT, &name::text(bytes)).is_err(), "{bytes:?}");
    }
}
