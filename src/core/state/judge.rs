//! What a command may do, judged on the state alone: by the leader before anything is proposed, and by every
//! master when it is applied. What is refused here costs no place in the log.

use std::collections::BTreeMap;

use super::{ClusterState, Shared, Standing};
use crate::cluster::address::is_address;
use crate::command::{Command, Entry, Op, Outcome, Refusal};
use crate::constraint::Constraint;
use crate::id::{NodeId, PeerKey, TokenId};
use crate::layout::{AUTO_KEY, PART_KEY, SPLIT_KEY};
use crate::level::Feature;
use crate::limits;
use crate::member::{Member, MemberSpec, RaftStanding, Role};
use crate::pin::{PinSpec, ReplicaReport, ReplicaState};
use crate::records::deny;
use crate::remote::marks;
use crate::setting::Setting;

impl ClusterState {
    /// What a command comes to without changing anything, as things stand: it was run before, or is refused.
    /// `None`: only the log can tell. True only of a state that has everything that was acknowledged.
    pub fn foresee(&self, command: &Command) -> Option<Outcome> {
        if let Some(outcome) = self.recall(command.request).answer() {
            return Some(outcome);
        }
        if let Some(outcome) = self.admitted_before(&command.op) {
            return Some(outcome);
        }
        let judged = match &command.op {
            // Applying would cut them; whoever proposes has to.
            Op::Report { items, .. } if items.iter().any(has_long_reason) => {
                Err(out_of_bounds("the reason of a failure", "at most 256 bytes"))
            }
            op => self.judge(op, Standing::Normal),
        };
        judged.err().map(Outcome::Refused)
    }

    /// Whether the change of Raft's members that an entry belongs to may take effect. It was decided on an earlier state,
    /// and a demotion may have come before it in the log.
    pub fn admits_membership(&self, entry: &Entry) -> bool {
        let is_stale = |command: &Command| match command.op {
            Op::SetRaft { node, standing: RaftStanding::Learner } => {
                let member = self.members.get(&node);
                member.is_none_or(|m| m.spec.role != Role::Master && m.raft == RaftStanding::None)
            }
            _ => false,
        };
        !self.level().has(Feature::JudgedLearners) || !entry.commands.iter().any(is_stale)
    }

    /// A join of who was admitted with the same token gets the same answer.
    pub(super) fn admitted_before(&self, op: &Op) -> Option<Outcome> {
        let Op::Join { token, secret_hash, spec } = op else { return None };
        let record = self.tokens.get(token).filter(|record| record.secret_hash == *secret_hash)?;
        let shared = self.shared_tokens.get(token).into_iter().flat_map(|shared| &shared.used_by);
        let mut admitted = record.used_by.iter().chain(shared);
        let is_same = |member: &&Member| member.spec.key == spec.key;
        let member = admitted.find_map(|node| self.members.get(node).filter(is_same))?;
        Some(Outcome::Admitted { node: member.id, index: self.index })
    }

    /// Whether a command may take effect now.
    pub(super) fn judge(&self, op: &Op, standing: Standing) -> Result<(), Refusal> {
        match op {
            Op::Found { first, .. } => {
                if self.cluster.is_some() {
                    return Err(Refusal::AlreadyFounded);
                }
                check_spec(first)
            }
            Op::CreateToken { token, expires_ms, .. } => self.judge_token(*token, *expires_ms, 1),
            Op::CreateSharedToken { token, expires_ms, uses, .. } => {
                self.judge_token(*token, *expires_ms, *uses)
            }
            Op::RevokeToken { token } => {
                self.tokens.get(token).map(|_| ()).ok_or(Refusal::UnknownToken)
            }
            Op::Join { .. } => self.judge_join(op),
            Op::Register { node, spec } => self.judge_registration(*node, spec),
            Op::SetLiveness { node, .. } | Op::Cordon { node, .. } => {
                self.member(*node).map(|_| ())
            }
            Op::SetRole { node, role } => self.judge_role(*node, *role),
            Op::Decide { decision } => self.judge_decision(decision),
            Op::Configure { by, edit } => self.edited(*by, edit).map(|_| ()),
            Op::SetRaft { node, .. } => match standing {
                Standing::MembershipChange => self.member(*node).map(|_| ()),
                Standing::Normal => Err(Refusal::OutsideMembershipChange),
            },
            Op::Remove { node } => match self.member(*node)?.raft {
                RaftStanding::None => Ok(()),
                _ => Err(Refusal::StillInRaft { node: *node }),
            },
            Op::Report { items, .. } if items.len() > limits::REPORTS_MAX => {
                Err(out_of_bounds("report", "at most 512 items"))
            }
            Op::Set { setting: Setting::Level(level) } if *level <= self.level() => {
                Err(out_of_bounds("the cluster's level", "it only rises"))
            }
            Op::Set { setting: Setting::Level(_) | Setting::Leechers(_) } => Ok(()),
            Op::Set { .. } => {
                Err(out_of_bounds("a setting with a history", "it changes by its own command"))
            }
            Op::NoteJump { from_ms, .. } => self.judge_jump(*from_ms),
            Op::ConfirmJump { ahead_ms } => self.judge_confirmation(*ahead_ms),
            Op::WriteRecords { table, writes } => self.plan_records(*table, writes).map(drop),
            Op::Deny(op) => deny::judge(self.records(), op),
            Op::Member(op) => self.judge_member_op(op),
            Op::Site(change) => self.plan_site(change).map(drop),
            Op::Swap(swap) => self.judge_swap(swap),
            Op::StageFiles { owner, claim } => self.judge_stage(*owner, claim),
            Op::SwapFiles(swap) => self.plan_files_swap(swap).map(drop),
            Op::Rebalance(step) => self.judge_rebalance(step),
            Op::Remote(op) => self.judge_remote(op),
            Op::Layout(op) => self.judge_layout(op),
            Op::Task(op) => Ok(self.judge_task(op)?),
            Op::Attributed { op, .. } => self.judge(&op.to_op(), standing),
            Op::Report { .. } | Op::Expire => Ok(()),
            op => self.judge_pins(op),
        }
    }

    fn judge_token(&self, token: TokenId, expires_ms: u64, uses: u32) -> Result<(), Refusal> {
        if !(1..=limits::TOKEN_USES_MAX).contains(&uses) {
            return Err(out_of_bounds("the token's uses", "1 to 4096"));
        }
        // A second one would forget whom the first one admitted.
        if self.tokens.contains_key(&token) {
            return Err(out_of_bounds("the token's id", "it must be new"));
        }
        if self.tokens.len() >= limits::TOKENS_MAX {
            return Err(out_of_bounds("join tokens", "at most 1024 exist at once; revoke some"));
        }
        if expires_ms > self.clock_ms.saturating_add(limits::TOKEN_LIFE_MS_MAX) {
            return Err(out_of_bounds("token expiry", "at most 30 days ahead"));
        }
        Ok(())
    }

    /// The commands that concern pins and claims on them.
    fn judge_pins(&self, op: &Op) -> Result<(), Refusal> {
        match op {
            Op::Pin { spec, holders } => check_pin(spec, holders),
            Op::PinMany { pins } if pins.len() > limits::PIN_MANY_MAX => {
                Err(out_of_bounds("pins", "at most 1024 in one command"))
            }
            Op::Unpin { cid } if !self.pins.contains_key(cid) => {
                Err(Refusal::NotPinned { cid: cid.clone() })
            }
            Op::Reassign { cid, revision, .. } => match self.pins.get(cid) {
                None => Err(Refusal::NotPinned { cid: cid.clone() }),
                Some(pin) if pin.read().revision != *revision => Err(Refusal::StaleRevision),
                Some(_) => Ok(()),
            },
            Op::Adopt { node } if !self.has_claims(*node) && !self.has_orphaned_files(*node) => {
                Err(Refusal::NothingClaimed { node: *node })
            }
            Op::Claim { claims, .. } if claims.len() > limits::PIN_MANY_MAX => {
                Err(out_of_bounds("pins", "at most 1024 in one command"))
            }
            Op::Claim { owner, claims } if claims.len() == 1 => {
                self.judge_claim(*owner, &claims[0])
            }
            Op::Upsert(_, upserts) if upserts.len() > limits::PIN_MANY_MAX => {
                Err(out_of_bounds("pins", "at most 1024 in one command"))
            }
            Op::Upsert(owner, upserts) if upserts.len() == 1 => {
                self.judge_upsert(*owner, &upserts[0])
            }
            Op::Release { cid, owner, which } => self.judge_release(cid, *owner, which),
            // Each of many pins is judged by itself.
            _ => Ok(()),
        }
    }

    fn judge_join(&self, op: &Op) -> Result<(), Refusal> {
        let Op::Join { token, secret_hash, spec } = op else { return Ok(()) };
        let record = self.tokens.get(token).ok_or(Refusal::UnknownToken)?;
        if record.secret_hash != *secret_hash {
            return Err(Refusal::WrongSecret);
        }
        // What follows is for who has a token: strangers learn nothing of the members.
        check_spec(spec)?;
        let shared = self.shared_tokens.get(token);
        let is_used_up = |shared: &Shared| shared.used_by.len() >= shared.uses as usize;
        if record.used_by.is_some() || shared.is_some_and(is_used_up) {
            return Err(Refusal::TokenUsed);
        }
        if record.expires_ms <= self.clock_ms {
            return Err(Refusal::TokenExpired);
        }
        if spec.role > record.role_cap {
            return Err(Refusal::RoleAboveCap { asked: spec.role, cap: record.role_cap });
        }
        if self.removed.contains_key(&spec.key) {
            return Err(Refusal::RemovedIdentity);
        }
        if let Some(member) = self.member_by_key(&spec.key) {
            return Err(Refusal::AlreadyMember { node: member.id });
        }
        self.check_vacancy(spec, None)
    }

    /// Whether there is a place and a name for a new member, given the one that it replaces.
    pub(super) fn check_vacancy(
        &self,
        spec: &MemberSpec,
        replaced: Option<&Member>,
    ) -> Result<(), Refusal> {
        if self.members.len() >= limits::MEMBERS_MAX {
            return Err(out_of_bounds("members", "at most 4096"));
        }
        if replaced.is_none_or(|it| it.spec.role != Role::Master) {
            self.check_masters(spec.role)?;
        }
        self.check_name(&spec.name, replaced.map(|it| it.id))
    }

    /// Whether a member may say this of itself.
    ///
    /// # Errors
    /// What is wrong with it, in words for the member's user.
    pub fn judge_registration(&self, node: NodeId, spec: &MemberSpec) -> Result<(), Refusal> {
        check_spec(spec)?;
        let member = self.member(node)?;
        if member.spec.key != spec.key {
            return Err(Refusal::WrongIdentity { node });
        }
        // Whoever has a name keeps it.
        if member.spec.name == spec.name { Ok(()) } else { self.check_name(&spec.name, Some(node)) }
    }

    pub(super) fn member(&self, node: NodeId) -> Result<&Member, Refusal> {
        self.members.get(&node).ok_or(Refusal::UnknownNode { node })
    }

    pub(super) fn check_masters(&self, role: Role) -> Result<(), Refusal> {
        let masters = self.members.values().filter(|m| m.spec.role == Role::Master).count();
        if role == Role::Master && masters >= limits::MASTERS_MAX {
            return Err(out_of_bounds("masters", "at most 7; join as a worker"));
        }
        Ok(())
    }

    /// Nobody takes another member's name, or a name that means another one by its number or peer id.
    fn check_name(&self, name: &str, own: Option<NodeId>) -> Result<(), Refusal> {
        let key = name.parse::<PeerKey>().ok();
        let means = |id: NodeId, spec: &MemberSpec| {
            spec.name == name || key == Some(spec.key) || id.to_string() == name
        };
        let mut others = self.members.values().filter(|member| Some(member.id) != own);
        match others.find(|member| means(member.id, &member.spec)) {
            Some(other) => Err(Refusal::NameTaken { name: name.into(), node: other.id }),
            None => Ok(()),
        }
    }
}

fn has_long_reason(report: &ReplicaReport) -> bool {
    matches!(&report.state, ReplicaState::Failed { reason } if reason.len() > limits::REASON_LEN_BYTES_MAX)
}

pub(super) fn out_of_bounds(what: &str, rule: &str) -> Refusal {
    Refusal::OutOfBounds { what: what.into(), rule: rule.into() }
}

/// The bounds of what a node says of itself.
pub fn check_spec(spec: &MemberSpec) -> Result<(), Refusal> {
    if spec.name.is_empty() || !is_plain(&spec.name) {
        let rule = "1 to 64 letters, digits, '.', '_' and '-'";
        return Err(out_of_bounds("node name", rule));
    }
    if !is_plain(&spec.zone) {
        return Err(out_of_bounds("zone", "at most 64 letters, digits, '.', '_' and '-'"));
    }
    if spec.addrs.len() > limits::ADDRS_MAX {
        return Err(out_of_bounds("addresses", "at most 16"));
    }
    if !spec.addrs.iter().all(|addr| is_address(addr)) {
        return Err(out_of_bounds("addresses", "each an IP address or DNS name with a port"));
    }
    Ok(())
}

/// It is shown on terminals and typed by people.
pub fn is_plain(name: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-');
    name.len() <= limits::NODE_NAME_LEN_BYTES_MAX && name.bytes().all(allowed)
}

/// The bounds of a pin request; also checked at the door, so that a user hears of it before a commit.
pub fn check_pin(spec: &PinSpec, holders: &[NodeId]) -> Result<(), Refusal> {
    check_name(&spec.name)?;
    if spec.replicas_min == 0
        || spec.replicas_min > spec.replicas_max
        || spec.replicas_max > limits::REPLICAS_MAX
    {
        return Err(out_of_bounds("replicas", "1 <= min <= max <= 64"));
    }
    check_metadata(&spec.metadata)?;
    if holders.len() > limits::ALLOCATIONS_MAX {
        return Err(out_of_bounds("holders", "at most 128"));
    }
    Ok(())
}

/// The bounds of where a claim wants its copies.
pub fn check_constraint(constraint: &Constraint) -> Result<(), Refusal> {
    let Constraint { zones, nodes } = constraint;
    if !zones.iter().all(|zone| !zone.is_empty() && is_plain(zone)) {
        return Err(out_of_bounds("zone", "1 to 64 letters, digits, '.', '_' and '-'"));
    }
    if zones.len() + nodes.len() > limits::CONSTRAINT_LEN_MAX {
        return Err(out_of_bounds("constraint", "at most 64 zones and members"));
    }
    Ok(())
}

/// The bounds of a pin's name and metadata, which hold without a cluster as well.
pub fn check_texts(name: &str, metadata: &BTreeMap<String, String>) -> Result<(), Refusal> {
    check_name(name)?;
    check_metadata(metadata)
}

fn check_name(name: &str) -> Result<(), Refusal> {
    if name.len() > limits::PIN_NAME_LEN_BYTES_MAX {
        return Err(out_of_bounds("pin name", "at most 255 bytes"));
    }
    Ok(())
}

fn check_metadata(metadata: &BTreeMap<String, String>) -> Result<(), Refusal> {
    let long = |text: &String| text.len() > limits::PIN_METADATA_LEN_BYTES_MAX;
    let is_counted = |key: &&String| {
        !marks::is_mark(key) && ![AUTO_KEY, PART_KEY, SPLIT_KEY].contains(&key.as_str())
    };
    if metadata.keys().filter(is_counted).count() > limits::PIN_METADATA_MAX
        || metadata.iter().any(|(key, value)| long(key) || long(value))
    {
        return Err(out_of_bounds("pin metadata", "at most 32 entries of at most 1024 bytes"));
    }
    Ok(())
}
