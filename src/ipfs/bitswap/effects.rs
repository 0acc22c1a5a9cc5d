//! Drives the two state machines: carries out their effects, and ticks them after each batch of inputs.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use futures_util::{FutureExt, StreamExt};
use ipfs_kit_core::content::bitswap::{client, server};
use libp2p::PeerId;
use libp2p::swarm::ToSwarm;
use tokio::sync::oneshot;

use super::handler::Channel;
use super::outbound::Outgoing;
use super::serve::{self, Progress};
use super::{Behaviour, Event};

impl Behaviour {
    pub(super) fn step_client(&mut self, input: client::Input<PeerId>) {
        self.client_needs_tick = !matches!(input, client::Input::Tick);
        self.wake();
        let (now_ms, mut effects) = (self.now_ms(), Vec::new());
        self.client.step(now_ms, input, &mut effects);
        for effect in effects {
            match effect {
                client::Effect::Send(peer, entries) => self.send_wants(peer, entries),
                client::Effect::Deliver { session, cid, data, from } => {
                    self.emit(Event::Block { session, cid, data, from });
                }
                client::Effect::FindProviders(session, cid) => {
                    self.emit(Event::FindProviders { session, cid });
                }
                client::Effect::WrongBlock(peer, cid) => {
                    self.expel(peer, format!("a block hashes to {cid}, which was not requested"));
                }
                client::Effect::WakeAt(at_ms) => self.wake_at(at_ms),
            }
        }
    }

    pub(super) fn step_server(&mut self, input: server::Input<PeerId>) {
        self.server_needs_tick = !matches!(input, server::Input::Tick);
        self.wake();
        let (now_ms, mut effects) = (self.now_ms(), Vec::new());
        self.server.step(now_ms, input, &mut effects);
        for effect in effects {
            match effect {
                server::Effect::Send(batch) => {
                    let (source, readers) = (self.source.clone(), Arc::clone(&self.readers));
                    self.batches.push(Box::pin(serve::read(batch, source, readers)));
                }
                server::Effect::WakeAt(at_ms) => self.wake_at(at_ms),
            }
        }
    }

    pub(super) fn emit(&mut self, event: Event) {
        self.actions.push_back(ToSwarm::GenerateEvent(event));
    }

    /// Ticks only once all earlier actions are out, so wants that the caller adds in response to them share a message.
    pub(super) fn poll_action(
        &mut self,
        cx: &mut Context<'_>,
    ) -> Poll<ToSwarm<Event, (Channel, Outgoing)>> {
        // The steps below must not wake the task that is running them.
        self.waker = None;
        loop {
            while let Poll::Ready(Some(progress)) = self.batches.poll_next_unpin(cx) {
                self.advance(progress);
            }
            if let Some(action) = self.actions.pop_front() {
                return Poll::Ready(action);
            }
            let has_fired = self.timer.take_if(|timer| timer.poll_unpin(cx).is_ready()).is_some();
            let ticks_client = has_fired || self.client_needs_tick;
            let ticks_server = has_fired || self.server_needs_tick;
            if ticks_client {
                self.step_client(client::Input::Tick);
            }
            if ticks_server {
                self.step_server(server::Input::Tick);
            }
            if !ticks_client && !ticks_server {
                self.waker = Some(cx.waker().clone());
                return Poll::Pending;
            }
        }
    }

    fn advance(&mut self, progress: Progress) {
        match progress {
            Progress::Read(receipt, message) => {
                let (sender, written) = oneshot::channel();
                let outgoing = Outgoing { message, written: Some(sender) };
                self.send(receipt.peer, Channel::Answers, outgoing);
                self.batches.push(Box::pin(serve::confirm(receipt, written)));
            }
            Progress::Located(peer, sizes) => self.located(peer, &sizes),
            Progress::Sent(receipt) => self.step_server(server::Input::Sent(receipt)),
        }
    }

    fn now_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    fn wake(&mut self) {
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
    }

    /// One timer serves both machines. It keeps the earliest time, and each tick asks again for what it still needs.
    fn wake_at(&mut self, at_ms: u64) {
        let deadline = self.started + Duration::from_millis(at_ms);
        if self.timer.as_ref().is_none_or(|timer| deadline < timer.deadline()) {
            self.timer = Some(Box::pin(tokio::time::sleep_until(deadline)));
        }
    }
}
