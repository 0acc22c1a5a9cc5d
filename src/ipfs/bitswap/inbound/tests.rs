//! Framing, and the limits that apply before a body is read.

use futures_util::FutureExt;

use super::*;

fn budget(shared_bytes: usize) -> Budget {
    Budget::new(Arc::new(Semaphore::new(shared_bytes)))
}

#[tokio::test]
async fn a_stream_carries_several_messages() {
    let stream: &[u8] = &[4, 0x0a, 2, 0x10, 1, 0, 9, 0x0a];
    let (stream, first) = read(stream, budget(0)).await.unwrap();
    let (stream, second) = read(stream, budget(0)).await.unwrap();
    assert!(first.full && !second.full);
    assert!(matches!(read(stream, budget(0)).await, Err(ReadError::Io(_))));
}

#[tokio::test]
async fn an_oversized_message_is_refused_by_its_length_prefix() {
    assert_eq!(read_len(&mut &[0x80_u8, 0x80, 0x80, 2][..]).await.unwrap(), 4 << 20);
    for prefix in [[0x81_u8, 0x80, 0x80, 2], [0x80; 4], [0xff; 4]] {
        let result = read(&prefix[..], budget(0)).await;
        assert!(matches!(result, Err(ReadError::Invalid(DecodeError::MessageTooLarge))));
    }
}

#[tokio::test]
async fn a_connection_that_exhausts_the_shared_memory_blocks_only_itself() {
    let greedy = budget(MESSAGE_BYTES_MAX);
    let other = Budget::new(Arc::clone(&greedy.shared));
    let reserve = |budget: &Budget| budget.clone().reserve(4 << 20).now_or_never();
    let held = [reserve(&greedy), reserve(&greedy)];
    assert!(held.iter().all(Option::is_some));
    assert!(reserve(&greedy).is_none());
    assert!(reserve(&other).is_some());
}

#[tokio::test]
async fn memory_stays_reserved_until_the_blocks_of_a_message_are_dropped() {
    let budget = budget(100);
    // One block of version 1.0.
    let stream: &[u8] = &[3, 0x12, 1, b'x'];
    let (_, message) = read(stream, budget.clone()).await.unwrap();
    let data = message.blocks[0].data.clone();
    drop(message);
    assert_eq!(budget.shared.available_permits(), 97);
    drop(data);
    assert_eq!(budget.shared.available_permits(), 100);
}
