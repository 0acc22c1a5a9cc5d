//! The parser gives the same result however its input is cut.

use super::*;

const TYPE: &[u8] = b"multipart/form-data; charset=utf-8; boundary=\"bound\"";

/// The result, which is checked to be the same for pieces of several sizes.
fn parsed(body: &[u8]) -> Result<Vec<(Part, Vec<u8>)>, MultipartError> {
    let whole = parse(TYPE, body, body.len());
    let smallest = if body.len() > 1000 { 500 } else { 1 };
    for piece_bytes in smallest..smallest + 20 {
        assert_eq!(parse(TYPE, body, piece_bytes), whole, "pieces of {piece_bytes}");
    }
    whole
}

#[test]
fn parts_have_their_names_kinds_and_attributes() {
    let body = "preamble\r\n--bound\r\n\
        Content-Disposition: form-data; name=\"file?mode=0755&mtime=5&mtime-nsecs=7\"; filename=\"d\"\r\n\
        Content-Type: application/x-directory\r\n\r\n\r\n--bound  \r\n\
        content-disposition: form-data; name=\"a;filename=b\"; filename=\"d%2F.%2Fx%2F..%2Fa+b%2B\"\r\n\r\n\
        one\r\n--boun\r\r\n--bound\r\n\
        Content-Type: application/symlink\r\nContent-Disposition: form-data; filename=\"../100%\\\"\"\r\n\r\n\
        target\r\n--bound\r\n\r\nunnamed\r\n--bound--\r\nepilogue";
    let parts = parsed(body.as_bytes()).unwrap();
    let path = |names: &[&str]| -> Vec<Vec<u8>> {
        names.iter().map(|it| it.as_bytes().to_vec()).collect()
    };
    let mtime = Some(Mtime { seconds: 5, nanoseconds: Some(7) });
    let expected = vec![
        (Part { path: path(&["d"]), kind: PartKind::Directory, mode: 0o755, mtime }, Vec::new()),
        (Part { path: path(&["d", "a b+"]), ..Part::default() }, b"one\r\n--boun\r".to_vec()),
        (
            Part { path: path(&["100%\""]), kind: PartKind::Symlink, ..Part::default() },
            b"target".to_vec(),
        ),
        (Part::default(), b"unnamed".to_vec()),
    ];
    assert_eq!(parts, expected);
}

#[test]
fn no_prefix_of_a_body_passes_for_the_whole() {
    let body = b"--bound\r\nContent-Type: text/plain\r\n\r\ncontent\r\n--bound--";
    assert_eq!(parsed(body).unwrap().len(), 1);
    for len_bytes in 0..body.len() {
        assert_eq!(parsed(&body[..len_bytes]), Err(MultipartError::Truncated), "{len_bytes}");
    }
}

#[test]
fn limits_and_syntax_are_enforced() {
    let long = "a".repeat(HEADERS_BYTES_MAX + 100);
    assert_eq!(parsed(long.as_bytes()), Err(MultipartError::TooLong));
    assert_eq!(
        parsed(format!("--bound\r\nA: {long}\r\n\r\n").as_bytes()),
        Err(MultipartError::TooLong)
    );
    assert_eq!(parsed(b"--boundless\r\n\r\n"), Err(MultipartError::Malformed));
    assert_eq!(parsed(b"--bound\r\nno colon\r\n\r\n"), Err(MultipartError::Malformed));
    for boundary in ["", &long[..=BOUNDARY_BYTES_MAX]] {
        let header = format!("multipart/form-data; boundary={boundary}");
        assert_eq!(Multipart::new(header.as_bytes()).err(), Some(MultipartError::Boundary));
    }
    assert!(Multipart::new(b"application/octet-stream").unwrap().is_none());
}
