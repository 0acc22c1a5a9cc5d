//! The limit on held memory.

use super::*;

#[test]
fn pieces_are_small_until_the_last_slice_of_held_memory_is_dropped() {
    let buffers = Buffers::default();
    assert_eq!(buffers.reserve_piece().len_bytes, LARGE_PIECE_BYTES);
    let slice = buffers.reserve(HELD_BYTES_MAX).hold(Bytes::from_static(b"block")).slice(1..2);
    assert_eq!(buffers.reserve_piece().len_bytes, CHUNK_BYTES);
    drop(slice);
    assert_eq!(buffers.reserve_piece().len_bytes, LARGE_PIECE_BYTES);
}

#[test]
fn pieces_that_are_not_read_yet_stay_within_the_limit() {
    let buffers = Buffers::default();
    let waiting: Vec<Reserved> = (0..1000).map(|_| buffers.reserve_piece()).collect();
    let all_bytes: usize = waiting.iter().map(|piece| piece.len_bytes).sum();
    assert!(all_bytes <= HELD_BYTES_MAX + 1000 * CHUNK_BYTES, "{all_bytes}");
}
