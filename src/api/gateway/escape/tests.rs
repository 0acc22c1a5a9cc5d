//! Hostile text stays text.

use super::*;

const HOSTILE: &str = "/\"><é>\r\n'&";

#[test]
fn nothing_ends_an_attribute_a_header_or_a_segment() {
    assert_eq!(html(HOSTILE), "/&quot;&gt;&lt;é&gt;\r\n&#39;&amp;");
    assert_eq!(segment(HOSTILE.as_bytes()), "%2F%22%3E%3C%C3%A9%3E%0D%0A%27&");
    assert_eq!(
        disposition("inline", HOSTILE),
        "inline; filename=\"%2F%22%3E%3C_%3E%0D%0A%27&\"; filename*=UTF-8''%2F%22%3E%3C%C3%A9%3E%0D%0A%27&"
    );
    assert_eq!(path(b"/\\evil.example"), "/%5Cevil.example");
}
