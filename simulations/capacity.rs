//! Capacity planning: [`parse`] reads the description of a cluster, and [`plan`] says what losing or adding members costs.
//!
//! The product's own placement, repair planner and rebalancing search decide which replica goes where, on a real
//! `ClusterState` whose pins have a size and no content. Only the duration of the transfers is a model.
//! `docs/guides/capacity.md` lists its assumptions.

mod answers;
mod cluster;
mod description;
mod growth;
mod machines;
mod model;
mod placement;
mod repair;
#[cfg(test)]
mod tests;
mod transfer;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use ipfs_kit_core::id::NodeId;
use ipfs_kit_core::limits::MEMBERS_MAX;
use ipfs_kit_core::member::Role;

pub use answers::{Answers, Growth, Loss, Sample, Target};
pub use description::Description;

use crate::input::{self, Mistake};
use cluster::Cluster;
use description::Question;
use machines::Machine;
use model::Model;
use placement::{Batch, Layout};

/// Reads YAML or JSON. What depends on placement, such as pins that don't fit, is left to [`plan`].
pub fn parse(text: &str) -> Result<Description, Mistake> {
    let description: Description = input::parse(text)?;
    check(&description)?;
    Ok(description)
}

/// Answers the description's questions, or the default ones if it has none. Equal descriptions get equal answers.
pub fn plan(description: &Description) -> Result<Answers, Mistake> {
    let (cluster, mut cases) = check(description)?;
    let batches = Batch::all(&description.pins, &cluster)?;
    let pins: u64 = batches.iter().map(|batch| batch.count).sum();
    let per_question = description.sample();
    let placed = placement::affordable_pins(cluster.machines().len()).max(per_question);
    let layout = placement::place(&cluster, &batches, placed)?;
    if cases.is_empty() {
        cases = default_cases(&cluster, &layout);
    }
    let sample = (pins > per_question).then_some(Sample {
        placed_pins: layout.pins.len() as u64,
        pins_per_question: per_question,
    });
    let model = Model { description, cluster, batches, layout, is_sampled: sample.is_some() };
    let (mut losses, mut growth) = (Vec::new(), Vec::new());
    for case in cases {
        match case {
            Case::Lose { target, name, nodes } => {
                losses.push(repair::lose(&model, target, name, &nodes)?);
            }
            Case::Add(machines) => growth.push(growth::add(&model, machines)?),
        }
    }
    let Model { cluster, layout, .. } = model;
    Ok(Answers {
        members: cluster.machines().len() as u64,
        pins,
        content_bytes: description.pins.iter().map(|group| group.count * group.size.0).sum(),
        stored_bytes: layout.used_bytes.values().sum(),
        under_replicated_pins: layout.under_replicated_pins,
        sample,
        losses,
        growth,
        notes: description.notes.iter().map(ToString::to_string).collect(),
    })
}

/// A question whose names are resolved.
enum Case {
    Lose { target: Target, name: String, nodes: BTreeSet<NodeId> },
    Add(Vec<Machine>),
}

/// Returns the members without pins, and the file's own questions.
fn check(description: &Description) -> Result<(Cluster, Vec<Case>), Mistake> {
    description.check_limits()?;
    let machines = machines::expand(&description.members, &[])?;
    if !machines.iter().any(|machine| machine.spec.role == Role::Master) {
        return Err(Mistake::at(0, "there is no master; add a member with `role: master`"));
    }
    let mut cluster = Cluster::default();
    cluster.join(machines)?;
    let cases = description.questions.iter().map(|it| resolve(&cluster, it.line, it));
    let cases = cases.collect::<Result<Vec<Case>, Mistake>>()?;
    Ok((cluster, cases))
}

fn resolve(cluster: &Cluster, line: u64, question: &Question) -> Result<Case, Mistake> {
    let (target, name) = match (&question.lose_member, &question.lose_zone, &question.add) {
        (Some(name), None, None) => (Target::Member, name),
        (None, Some(name), None) => (Target::Zone, name),
        (None, None, Some(groups)) if groups.is_empty() => {
            return Err(Mistake::at(line, "add needs at least one group of members"));
        }
        (None, None, Some(groups)) => {
            return machines::expand(groups, cluster.machines()).map(Case::Add);
        }
        _ => return Err(Mistake::at(line, "a question has one of lose_member, lose_zone and add")),
    };
    let nodes = members_of(cluster, target, &name.0);
    if nodes.is_empty() {
        return Err(Mistake::at(line, format!("there is no {target} named {:?}", name.0)));
    }
    Ok(Case::Lose { target, name: name.0.clone(), nodes })
}

fn members_of(cluster: &Cluster, target: Target, name: &str) -> BTreeSet<NodeId> {
    let is_meant = |machine: &&Machine| match target {
        Target::Member => machine.spec.name == name,
        Target::Zone => !name.is_empty() && machine.spec.zone == name,
    };
    cluster.machines().iter().filter(is_meant).map(|machine| machine.node).collect()
}

/// Losing the member and the zone that hold the most bytes, and adding a worker like that member.
fn default_cases(cluster: &Cluster, layout: &Layout) -> Vec<Case> {
    let lose = |target: Target, name: &str| Case::Lose {
        target,
        name: name.to_owned(),
        nodes: members_of(cluster, target, name),
    };
    let machines = cluster.machines();
    let mut zones: BTreeMap<&str, u64> = BTreeMap::new();
    for machine in machines.iter().filter(|machine| !machine.spec.zone.is_empty()) {
        *zones.entry(machine.spec.zone.as_str()).or_default() += layout.bytes_on(machine.node);
    }
    let zone = zones.into_iter().min_by_key(|(_, bytes)| Reverse(*bytes));
    let member = machines
        .iter()
        .min_by_key(|it| Reverse((layout.bytes_on(it.node), it.spec.role == Role::Worker)));
    let cases = [
        member.map(|member| lose(Target::Member, &member.spec.name)),
        zone.map(|(zone, _)| lose(Target::Zone, zone)),
        member
            .filter(|_| machines.len() < MEMBERS_MAX)
            .map(|member| Case::Add(vec![member.new_worker_like(machines)])),
    ];
    cases.into_iter().flatten().collect()
}
