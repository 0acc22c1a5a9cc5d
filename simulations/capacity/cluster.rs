//! A real `ClusterState`, built by applying commands to it.

use std::collections::BTreeMap;

use ipfs_kit_core::cluster::delta::Change;
use ipfs_kit_core::command::{Command, Entry, Op, Outcome, Placed, RequestId};
use ipfs_kit_core::error_code::Code;
use ipfs_kit_core::id::{Cid, ClusterId, Incarnation, NodeId, TokenId};
use ipfs_kit_core::level::Level;
use ipfs_kit_core::limits::{REPORTS_MAX, TOKEN_LIFE_MS_MAX, TOKEN_USES_MAX};
use ipfs_kit_core::member::{Cordon, MemberSpec, Role};
use ipfs_kit_core::pin::{ContentKind, PinSpec, ReplicaReport, ReplicaState};
use ipfs_kit_core::records::{TableId, Write};
use ipfs_kit_core::setting::Setting;
use ipfs_kit_core::state::{ClusterState, Standing};

use super::machines::Machine;
use crate::input::Mistake;

const TOKEN: TokenId = TokenId([0; 8]);
const SECRET_HASH: [u8; 32] = [0; 32];

/// A pin of the model. In a sample it stands for several equal pins, which are placed and moved together.
#[derive(Clone, Debug)]
pub(super) struct Pin {
    /// See [`cid_of`].
    pub(super) number: usize,
    /// How many described pins it stands for.
    pub(super) count: u64,
    /// The size of one of them.
    pub(super) size_bytes: u64,
    pub(super) holders: Vec<NodeId>,
    /// The holders without which it is lost: more than one for a group of shards, of which each has one.
    pub(super) needed: usize,
}

impl Pin {
    /// The space that it takes on each holder.
    pub(super) fn bytes(&self) -> u64 {
        self.count * self.size_bytes
    }
}

/// A raw CID that sorts like a hash, and ends with the pin's number.
pub(super) fn cid_of(number: usize) -> Cid {
    let number = (number as u64).to_le_bytes();
    let hash = blake3::hash(&number);
    let parts: [&[u8]; 3] = [&[0x01, 0x55, 0x12, 0x20], &hash.as_bytes()[..24], &number];
    Cid::from_bytes(&parts.concat()).expect("the prefix is that of a digest of 32 bytes")
}

/// The inverse of [`cid_of`].
pub(super) fn number_of(cid: &Cid) -> usize {
    let number = cid.as_bytes().last_chunk().expect("every CID of the model has 36 bytes");
    u64::from_le_bytes(*number) as usize
}

/// The members and their replicated state. Its clock stays at 0.
#[derive(Clone, Default)]
pub(super) struct Cluster {
    state: ClusterState,
    machines: Vec<Machine>,
}

impl Cluster {
    pub(super) fn state(&self) -> &ClusterState {
        &self.state
    }

    /// In the order of their numbers.
    pub(super) fn machines(&self) -> &[Machine] {
        &self.machines
    }

    pub(super) fn machine(&self, node: NodeId) -> &Machine {
        &self.machines[node.0 as usize - 1]
    }

    /// Applies one command in an entry of its own. A refusal is a bug in the model.
    pub(super) fn apply(&mut self, op: Op) -> Result<Vec<Change>, Mistake> {
        let index = self.state.index() + 1;
        let request = RequestId { node: NodeId(1), incarnation: Incarnation(1), seq: index };
        let entry = Entry { stamped_ms: 0, commands: vec![Command { request, op }] };
        let applied = self.state.apply(index, &entry, Standing::Normal);
        let refusal = applied.outcomes.iter().find_map(|(_, outcome)| match outcome {
            Outcome::Refused(refusal) => Some(refusal),
            Outcome::Each { refused, .. } => refused.first().map(|(_, refusal)| refusal),
            _ => None,
        });
        match refusal {
            Some(refusal) => {
                Err(Mistake { code: Code::Internal, line: None, message: refusal.to_string() })
            }
            None => Ok(applied.changes),
        }
    }

    /// Admits members; the first one founds the cluster. They are cordoned only by [`Self::with_pins`].
    pub(super) fn join(&mut self, machines: Vec<Machine>) -> Result<(), Mistake> {
        for machine in machines {
            // The state refuses a name such as `n2`, which is valid among the numbers of the real cluster.
            let name = format!("member-{}", machine.node.0);
            let spec = MemberSpec { name, ..machine.spec.clone() };
            if self.machines.is_empty() {
                self.apply(Op::Found { cluster: ClusterId([0; 16]), first: spec })?;
                self.apply(Op::CreateSharedToken {
                    token: TOKEN,
                    secret_hash: SECRET_HASH,
                    role_cap: Role::Master,
                    expires_ms: TOKEN_LIFE_MS_MAX,
                    uses: TOKEN_USES_MAX,
                })?;
            } else {
                // The description is at fault here, for example with too many masters.
                self.apply(Op::Join { token: TOKEN, secret_hash: SECRET_HASH, spec })
                    .map_err(|refused| Mistake::at(machine.line, refused.message))?;
            }
            if let Some(host) = machine.host.clone() {
                if self.state.level() < Level::KNOWN {
                    self.apply(Op::Set { setting: Setting::Level(Level::KNOWN) })?;
                }
                let writes = vec![Write {
                    key: machine.node.0.to_string(),
                    value: Some(host.into()),
                    expected: None,
                }];
                self.apply(Op::WriteRecords { table: TableId::HOSTS, writes })
                    .map_err(|refused| Mistake::at(machine.line, refused.message))?;
            }
            self.machines.push(machine);
        }
        Ok(())
    }

    /// The cluster with these pins complete on their holders, and with its cordons.
    ///
    /// Each pin wants the replicas that it has, so repair and rebalancing act only on the change in question.
    pub(super) fn with_pins(mut self, pins: &[&Pin]) -> Result<Self, Mistake> {
        for chunk in pins.chunks(REPORTS_MAX) {
            let granted = self.state.index() + 1;
            let mut reports: BTreeMap<NodeId, Vec<ReplicaReport>> = BTreeMap::new();
            let mut placed = Vec::new();
            for pin in chunk {
                let spec = spec_of(pin);
                for node in &pin.holders {
                    let (cid, state) = (spec.cid.clone(), ReplicaState::Pinned);
                    reports.entry(*node).or_default().push(ReplicaReport { cid, granted, state });
                }
                placed.push(Placed { spec, holders: pin.holders.clone() });
            }
            self.apply(Op::PinMany { pins: placed })?;
            for (node, items) in reports {
                self.apply(Op::Report { node, items })?;
            }
        }
        let cordoned: Vec<NodeId> =
            self.machines.iter().filter(|it| it.is_cordoned).map(|it| it.node).collect();
        for node in cordoned {
            self.apply(Op::Cordon { node, cordon: Some(Cordon::Closed) })?;
        }
        Ok(self)
    }
}

fn spec_of(pin: &Pin) -> PinSpec {
    PinSpec {
        cid: cid_of(pin.number),
        name: String::new(),
        metadata: BTreeMap::new(),
        replicas_min: 1,
        replicas_max: pin.holders.len() as u16,
        expires_ms: None,
        size_bytes: Some(pin.bytes()),
        kind: ContentKind::File,
        origin: None,
    }
}
