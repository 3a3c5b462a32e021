//! Members have to find and repair all rot on their disks, before the other copies rot too.
//!
//! The simulated disks say whether any is left. What a member knows only goes into the message.

use std::collections::BTreeMap;

use quorate_engine::{Nanos, NodeId, World, WorldTime};
use quorate_member::Member;
use quorate_oracle::disk_layout::rot_to_repair;
use quorate_oracle::symptom::Symptom;

use super::PhaseResult;
use super::deadline::Deadline;
use super::deadline_extensions::SlowClients;
use super::engine_adapter::Cluster;
use super::member_progress::{members, running};
use crate::check_exceptions::Exception;

/// The time in which a member scrubs one of its store's files twice.
const SCRUB_TIME_PER_FILE: Nanos = Nanos::from_secs(1);
/// The factor by which an unfinished scrub may exceed that time. Each snapshot ends a block of a
/// keys file, and a step of the scrubber may read only one block.
const MAX_SCRUB_FACTOR: u64 = 4;

/// Waits until no member of the group has rot.
pub(super) fn wait(world: &mut World<Cluster>) -> PhaseResult {
    let within = world.system().schedule.phases.live_within;
    let deadline = Deadline::new(world, within, scrub_time(world));
    let (scrubs, mut slow) = (Scrubs::new(world, &deadline), SlowClients::default());
    deadline.wait(world, |world, deadline| {
        slow.wait_for_hash(world, deadline);
        scrubs.wait_for_round(world, deadline);
        unrepaired(world)
    })
}

/// How long members may take to scrub their stores.
pub(super) fn scrub_time(world: &World<Cluster>) -> Nanos {
    let segments = running(world).map(|(_, member)| member.store().segments().len() as u64);
    let is_looked_for = world.system().schedule.damages_disks();
    SCRUB_TIME_PER_FILE * segments.max().filter(|_| is_looked_for).unwrap_or(0)
}

/// The scrubs at the start of a phase. One that was running may already have passed the rot.
pub(super) struct Scrubs {
    rounds: BTreeMap<NodeId, u64>,
    until: WorldTime,
}

impl Scrubs {
    pub(super) fn new(world: &World<Cluster>, deadline: &Deadline) -> Scrubs {
        let rounds = running(world).map(|(node, it)| (node, it.health().scrubs)).collect();
        Scrubs { rounds, until: deadline.end() + scrub_time(world) * MAX_SCRUB_FACTOR }
    }

    /// Gives more time while a member with rot has not finished a whole scrub.
    pub(super) fn wait_for_round(&self, world: &World<Cluster>, deadline: &mut Deadline) {
        let is_searching = |(node, member): (NodeId, &Member)| {
            member.health().scrubs < self.rounds.get(&node).unwrap_or(&0) + 2
                && unrepaired_at(world, node, member).is_some()
        };
        if world.now() < self.until && members(world).any(is_searching) {
            let within = world.system().schedule.phases.live_within;
            deadline.extend(Exception::SlowScrub, world.now() + within);
        }
    }
}

/// Names a byte that has rotted on a member's disk and is not repaired.
pub(super) fn unrepaired(world: &World<Cluster>) -> Option<Symptom> {
    members(world).find_map(|(node, member)| unrepaired_at(world, node, member))
}

fn unrepaired_at(world: &World<Cluster>, node: NodeId, member: &Member) -> Option<Symptom> {
    let (file, byte) = rot_to_repair(member, world.view().disk(node)?).next()?;
    let known = member.damage().next().map(ToString::to_string);
    let case = if known.is_some() { "rot-unrepaired" } else { "rot-unnoticed" };
    let known = known.unwrap_or_else(|| format!("none in {} rounds", member.health().scrubs));
    let text =
        format!("byte {byte} of {file} has rotted at {node}, which knows of this damage: {known}");
    Some(Symptom::new(case, text).about(&[&node, &file]))
}
