//! Splitting frames.

use std::task::Waker;

use super::*;

const WINDOW_UPDATE: u8 = 1;
const SYN: u8 = 1;
const FIN: u8 = 4;

fn frame(kind: u8, flags: u8, len: u32) -> Frame {
    let [a, b, c, d] = len.to_be_bytes();
    let body_len = if kind == DATA { len as usize } else { 0 };
    Frame { header: [0, kind, 0, flags, 0, 0, 0, 7, a, b, c, d], stream: 7, body_len }
}

#[test]
fn a_large_data_frame_is_split_and_keeps_its_flags_in_order() {
    let (large, update) = (2 * BODY_BYTES_MAX + 5, frame(WINDOW_UPDATE, 0, u32::MAX));
    // Without the bodies, which the caller reads.
    let sent = [frame(DATA, SYN | FIN, large).header, update.header].concat();
    let (mut frames, mut socket) = (Frames::default(), sent.as_slice());
    let next = || match frames.poll_next(&mut socket, &mut Context::from_waker(Waker::noop())) {
        Poll::Ready(frame) => frame.unwrap(),
        Poll::Pending => unreachable!(),
    };
    let expected = [
        frame(DATA, SYN, BODY_BYTES_MAX),
        frame(DATA, 0, BODY_BYTES_MAX),
        frame(DATA, FIN, 5),
        update,
    ];
    assert_eq!(std::iter::from_fn(next).collect::<Vec<_>>(), expected);
}
