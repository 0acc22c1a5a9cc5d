//! Faulty bitswap peers. Each has one TCP connection, and negotiates its streams by hand.

use std::future::poll_fn;
use std::io;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{AsyncReadExt, AsyncWriteExt};
use ipfs_kit_content::cid::{Cid, cid_v1_raw};
use ipfs_kit_core::content::bitswap::{Action, Entry, Presence};
use ipfs_kit_ipfs::PeerAddr;
use ipfs_kit_ipfs::bitswap::wire::{Message, Payload, Version};
use libp2p::core::muxing::{StreamMuxerBox, StreamMuxerExt, SubstreamBox};
use libp2p::core::transport::{DialOpts, PortUse};
use libp2p::core::{Endpoint, upgrade};
use libp2p::identity::Keypair;
use libp2p::{PeerId, Transport, noise, tcp, yamux};
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::sleep;

const MULTISTREAM: &[u8] = b"/multistream/1.0.0\n";
const BITSWAP: &[u8] = b"/ipfs/bitswap/1.2.0\n";
/// The flood fills a peer's queue within a second, yet leaves CPU time for other tests.
const FLOOD_WANTS: u64 = 256;
const FLOOD_INTERVAL: Duration = Duration::from_millis(40);
/// Just fast enough that the node's writes do not time out.
const SLOW_READ_BYTES: usize = 8 << 10;
const SLOW_READ_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Clone, Copy, PartialEq)]
pub enum Fault {
    /// Claims every block, and sends other bytes.
    WrongBlocks,
    /// Claims every block, and sends none.
    Silent,
    /// Keeps asking for this block and for absent ones, and reads the answers slowly.
    Flood(Cid),
}

/// A connected peer, which disconnects when it is dropped.
pub struct Mock {
    pub id: PeerId,
    task: JoinHandle<()>,
}

impl Mock {
    pub async fn connect(address: &str, fault: Fault) -> Self {
        let key = Keypair::generate_ed25519();
        let mut transport = tcp::tokio::Transport::new(tcp::Config::default())
            .upgrade(upgrade::Version::V1)
            .authenticate(noise::Config::new(&key).unwrap())
            .multiplex(yamux::Config::default())
            .boxed();
        let addr = address.parse::<PeerAddr>().unwrap().addrs.remove(0);
        let options = DialOpts { role: Endpoint::Dialer, port_use: PortUse::New };
        let (_, muxer) = transport.dial(addr, options).unwrap().await.unwrap();
        Self { id: key.public().to_peer_id(), task: tokio::spawn(run(muxer, fault)) }
    }

    pub fn is_connected(&self) -> bool {
        !self.task.is_finished()
    }
}

impl Drop for Mock {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Ends with the connection.
async fn run(mut muxer: StreamMuxerBox, fault: Fault) {
    let outbound = poll_fn(|cx| muxer.poll_outbound_unpin(cx)).await.unwrap();
    let (outbox, messages) = mpsc::channel(1);
    let mut tasks = JoinSet::new();
    tasks.spawn(send(outbound, messages));
    if let Fault::Flood(stored) = fault {
        tasks.spawn(flood(stored, outbox.clone()));
    }
    while let Ok(stream) = poll_fn(|cx| muxer.poll_inbound_unpin(cx)).await {
        tasks.spawn(receive(stream, fault, outbox.clone()));
    }
}

async fn send(mut stream: SubstreamBox, mut messages: mpsc::Receiver<Message>) -> io::Result<()> {
    for line in [MULTISTREAM, BITSWAP] {
        write_line(&mut stream, line).await?;
    }
    while let Some(message) = messages.recv().await {
        stream.write_all(&message.encode(Version::V1_2).concat()).await?;
        stream.flush().await?;
    }
    Ok(())
}

async fn flood(stored: Cid, outbox: mpsc::Sender<Message>) -> io::Result<()> {
    let want =
        |cid, priority| Entry { cid, action: Action::WantBlock, priority, send_dont_have: true };
    let mut next = 0_u64;
    loop {
        let mut entries = vec![want(stored, 2)];
        for number in next..next + FLOOD_WANTS {
            entries.push(want(cid_v1_raw(&number.to_be_bytes()), 1));
        }
        next += FLOOD_WANTS;
        outbox.send(Message { entries, ..Message::default() }).await.map_err(io::Error::other)?;
        sleep(FLOOD_INTERVAL).await;
    }
}

async fn receive(
    mut stream: SubstreamBox,
    fault: Fault,
    outbox: mpsc::Sender<Message>,
) -> io::Result<()> {
    read_frame(&mut stream).await?;
    write_line(&mut stream, MULTISTREAM).await?;
    while read_frame(&mut stream).await? != BITSWAP {
        write_line(&mut stream, b"na\n").await?;
    }
    write_line(&mut stream, BITSWAP).await?;
    loop {
        if matches!(fault, Fault::Flood(_)) {
            stream.read_exact(&mut [0_u8; SLOW_READ_BYTES]).await?;
            sleep(SLOW_READ_INTERVAL).await;
        } else {
            let body = Bytes::from(read_frame(&mut stream).await?);
            let wants = Message::decode(&body).map_err(io::Error::other)?;
            outbox.send(answer(&wants.entries, fault)).await.map_err(io::Error::other)?;
        }
    }
}

fn answer(entries: &[Entry], fault: Fault) -> Message {
    let mut message = Message::default();
    for entry in entries {
        match entry.action {
            Action::WantHave => message.presences.push(Presence { cid: entry.cid, has: true }),
            Action::WantBlock if fault == Fault::WrongBlocks => {
                message.blocks.push(Payload::new(&entry.cid, Bytes::from_static(b"wrong")));
            }
            Action::WantBlock | Action::Cancel => {}
        }
    }
    message
}

/// Writes a negotiation message of less than 128 bytes.
async fn write_line(stream: &mut SubstreamBox, line: &[u8]) -> io::Result<()> {
    stream.write_all(&[&[line.len() as u8][..], line].concat()).await?;
    stream.flush().await
}

/// Negotiation and bitswap both prefix a message with its length as a varint.
async fn read_frame(stream: &mut SubstreamBox) -> io::Result<Vec<u8>> {
    let mut len = 0_usize;
    for shift in [0_u32, 7, 14, 21] {
        let mut byte = [0_u8];
        stream.read_exact(&mut byte).await?;
        len |= usize::from(byte[0] & 0x7f) << shift;
        if byte[0] < 0x80 {
            break;
        }
    }
    let mut body = vec![0_u8; len];
    stream.read_exact(&mut body).await?;
    Ok(body)
}
