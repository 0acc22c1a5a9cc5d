//! The limits on buffered data, against a scripted peer that fills the window of one stream after another.

use std::future::poll_fn;
use std::io;

use futures_util::io::Cursor;
use futures_util::{AsyncReadExt, FutureExt};

use super::*;
use crate::transport::buffers::{CONNECTION_BYTES, TOTAL_BYTES};

const WINDOW_BYTES: usize = 256 << 10;
/// Full windows that reach the limit of a connection.
const AT_LIMIT: usize = CONNECTION_BYTES / WINDOW_BYTES;
const OFFERED: usize = AT_LIMIT + 20;

struct Peer {
    input: Cursor<Vec<u8>>,
    is_reading: bool,
}

impl AsyncRead for Peer {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: &mut [u8],
    ) -> Poll<io::Result<usize>> {
        match Pin::new(&mut self.input).poll_read(cx, buffer) {
            Poll::Ready(Ok(0)) => Poll::Pending,
            other => other,
        }
    }
}

impl AsyncWrite for Peer {
    fn poll_write(
        self: Pin<&mut Self>,
        _: &mut Context<'_>,
        data: &[u8],
    ) -> Poll<io::Result<usize>> {
        if self.is_reading { Poll::Ready(Ok(data.len())) } else { Poll::Pending }
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_close(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

/// Each window arrives in two frames, of which the first opens the stream.
fn connection(total: &Total, is_reading: bool) -> Muxer<Peer> {
    let (mut input, body) = (Vec::new(), vec![7_u8; WINDOW_BYTES / 2]);
    for id in (1_u32..).step_by(2).take(OFFERED) {
        for flags in [1_u8, 0] {
            input.extend_from_slice(&[0, 0, 0, flags]);
            input.extend_from_slice(&id.to_be_bytes());
            input.extend_from_slice(&(body.len() as u32).to_be_bytes());
            input.extend_from_slice(&body);
        }
    }
    Muxer::new(Peer { input: Cursor::new(input), is_reading }, Mode::Server, total.clone())
}

/// The streams that arrive before reading stops.
fn accept(muxer: &mut Muxer<Peer>) -> Vec<Stream> {
    let mut streams = Vec::new();
    while let Some(stream) = poll_fn(|cx| Pin::new(&mut *muxer).poll_inbound(cx)).now_or_never() {
        streams.push(stream.unwrap());
    }
    streams
}

#[tokio::test(start_paused = true)]
async fn a_connection_pauses_at_its_limit_and_fails_if_nothing_is_read() {
    let mut muxer = connection(&Total::default(), true);
    let streams = accept(&mut muxer);
    assert_eq!(streams.len(), AT_LIMIT);
    let error = poll_fn(|cx| Pin::new(&mut muxer).poll(cx)).await.err().unwrap();
    assert!(error.to_string().contains("stayed full"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn reading_resumes_a_paused_connection() {
    let mut muxer = connection(&Total::default(), true);
    let mut streams = accept(&mut muxer);
    let mut window = vec![0_u8; WINDOW_BYTES];
    for stream in &mut streams {
        stream.read_exact(&mut window).await.unwrap();
    }
    assert_eq!(accept(&mut muxer).len(), OFFERED - AT_LIMIT);
}

#[tokio::test(start_paused = true)]
async fn dropped_streams_count_until_yamux_can_free_them() {
    for (is_reading, expected) in [(true, OFFERED - AT_LIMIT), (false, 0)] {
        let mut muxer = connection(&Total::default(), is_reading);
        drop(accept(&mut muxer));
        // The first poll frees the streams, and the second reads on.
        let streams = [accept(&mut muxer), accept(&mut muxer)];
        assert_eq!(streams.iter().map(Vec::len).sum::<usize>(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn connections_share_a_total_but_each_can_still_receive() {
    let total = Total::default();
    let mut full: Vec<_> = (0..3).map(|_| connection(&total, true)).collect();
    let held: Vec<Stream> = full.iter_mut().flat_map(accept).collect();
    assert_eq!(held.len(), TOTAL_BYTES / WINDOW_BYTES);
    let mut late = connection(&total, true);
    let guaranteed = accept(&mut late);
    assert_eq!(guaranteed.len(), 2);
    drop((held, full));
    assert_eq!(accept(&mut late).len(), AT_LIMIT - 2);
}
