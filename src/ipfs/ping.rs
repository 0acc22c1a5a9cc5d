//! A round trip of the ping protocol on request. libp2p's own behaviour pings only on its schedule.

use std::io;
use std::time::Duration;

use futures_util::{AsyncReadExt, AsyncWriteExt};
use libp2p::PeerId;
use libp2p::ping::PROTOCOL_NAME;
use ring::rand::{SecureRandom, SystemRandom};
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use crate::client::Client;
use crate::error::Error;

const PAYLOAD_BYTES: usize = 32;
/// For all attempts together.
const DEADLINE: Duration = Duration::from_secs(10);
/// A peer that runs rust-libp2p serves one ping stream per connection, so a scheduled ping can displace this one.
const ATTEMPTS: usize = 3;

/// The round-trip time to a connected peer, without the time to open the stream.
pub(crate) async fn ping(client: &Client, peer: PeerId) -> Result<Duration, Error> {
    let attempts = async {
        for _ in 1..ATTEMPTS {
            if let Ok(time) = round_trip(client, peer).await {
                return Ok(time);
            }
        }
        round_trip(client, peer).await
    };
    let reason = match timeout(DEADLINE, attempts).await {
        Ok(Ok(time)) => return Ok(time),
        Ok(Err(error)) => error.to_string(),
        Err(_) => format!("no response within {} s", DEADLINE.as_secs()),
    };
    client.check_running()?;
    Err(Error::Ping { peer: Box::new(peer), reason })
}

async fn round_trip(client: &Client, peer: PeerId) -> io::Result<Duration> {
    let (mut sent, mut received) = ([0_u8; PAYLOAD_BYTES], [0_u8; PAYLOAD_BYTES]);
    SystemRandom::new().fill(&mut sent).map_err(|_| io::Error::other("no random bytes"))?;
    let (reply, opened) = oneshot::channel();
    client
        .tell(move |state| state.swarm.behaviour_mut().streams.open(peer, PROTOCOL_NAME, reply))
        .await
        .map_err(io::Error::other)?;
    let mut stream = opened.await.map_err(|_| io::Error::other("it accepted no ping stream"))?;
    let start = Instant::now();
    stream.write_all(&sent).await?;
    stream.flush().await?;
    stream.read_exact(&mut received).await?;
    let time = start.elapsed();
    // The measurement holds even if the peer has closed its side first.
    let _ = stream.close().await;
    if received == sent { Ok(time) } else { Err(io::Error::other("it returned other bytes")) }
}
