//! Copying a slow source.

use std::io::BufWriter;

use super::*;

/// One line after a pause, and then an error, so that no final flush follows.
struct Slow(Option<&'static [u8]>);

impl Read for Slow {
    #[expect(clippy::disallowed_methods, reason = "a source blocks its own thread")]
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        std::thread::sleep(FLUSH_EVERY);
        self.0.take().ok_or(io::ErrorKind::BrokenPipe)?.read(buffer)
    }
}

#[test]
fn a_slow_source_does_not_wait_for_a_full_buffer() {
    let source = Source { input: Box::new(Slow(Some(b"line"))), path: "-".into(), len_bytes: None };
    let mut out = BufWriter::new(Vec::new());
    assert!(source.copy(&mut out, &mut |_| {}).is_err());
    assert_eq!(out.get_ref(), b"line");
}
