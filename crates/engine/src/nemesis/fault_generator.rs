//! Draws the faults of a run, and their times.
//!
//! Each fault has a stream of its own, keyed by its kind and its number among its kind.

use super::kinds::mix::{LAST_MESSAGES_LOSS_TIME, Mix, pick_name};
use super::kinds::{FaultKind, may_wait};
use super::world_generator::SeededNemesis;
use super::world_settings::TriggersSpec;
use crate::quantity::Within;
use crate::{Fault, Nanos, NodeId, ScheduledFault, Stream, Trigger, WorldTime};

/// How long before the end of the faults the last crash begins to wait for its moment.
const LAST_DEATH_LEAD: Within<Nanos> =
    Within::new(Nanos::from_millis(20), Nanos::from_millis(1_500));

impl SeededNemesis {
    /// Draws the faults, in the order in which they begin. The first `servers` nodes are servers,
    /// and the next `clients` are clients. `members_at` lists the servers that belong to the
    /// cluster at about a time, in ascending order: faults strike those.
    pub fn faults(
        &self,
        servers: u32,
        clients: u32,
        members_at: &dyn Fn(Nanos) -> Vec<NodeId>,
    ) -> Vec<ScheduledFault> {
        let mut mix = Mix::new(&self.pattern, servers, clients, members_at);
        mix.messages = &self.nemesis.messages;
        mix.replies = &self.nemesis.replies;
        for (kind, count) in self.nemesis.faults.counts() {
            self.draw_kind(kind, count, &mut mix);
        }
        mix.add_series(self.nemesis.fault_time, &mut self.stream("series", 0, 0));
        let mut faults = mix.faults;
        // Later faults of a repeated loop would begin after the fault phase.
        faults.retain(|fault| fault.at < WorldTime::ZERO + self.nemesis.fault_time);
        faults.sort_by_key(|fault| fault.at);
        drop_close_damage(&mut faults);
        let is_present = self.is_present(&mut self.stream("triggers", 0, 0));
        if let Some(triggers) = self.nemesis.triggers.as_ref().filter(|_| is_present) {
            for number in 0..faults.len() {
                let (before, rest) = faults.split_at_mut(number);
                let mut stream = self.stream("triggers", number as u64, 1);
                match before.last().filter(|death| drops_last_messages_of(&rest[0], death)) {
                    Some(death) => rest[0].on.clone_from(&death.on),
                    None if stream.chance(triggers.share.0) && may_wait(&rest[0].fault) => {
                        rest[0].on = self.trigger(triggers, &mut stream);
                    }
                    None => {}
                }
            }
        }
        faults
    }

    fn draw_kind(&self, kind: FaultKind, count: Within<u32>, mix: &mut Mix<'_>) {
        let name = kind.name();
        let mut stream = self.stream(name, 0, 0);
        let count = u64::from(count.draw(&mut stream));
        if !self.is_present(&mut stream) {
            return;
        }
        // The count is rounded up, so that a few faults do not become none.
        let count = (count * self.intensity()).div_ceil(1_000_000);
        for number in 0..count {
            let mut stream = self.stream(name, number, 1);
            let at = Within::new(Nanos::ZERO, self.nemesis.fault_time).draw(&mut stream);
            let at = self
                .pattern
                .time_of_fault(at, &mut self.stream(&format!("storm-{name}"), number, 0));
            mix.aim_at_members_of(at);
            self.nemesis.faults.draw(kind, WorldTime::ZERO + at, &mut stream, mix);
        }
    }

    /// Draws the last faults of some runs: a server dies at a moment shortly before the faults are
    /// over, and some of the others miss its last messages. The faults name n0, which the trigger
    /// replaces by the server that reports the moment.
    ///
    /// A server that returns heals whatever only it could heal, such as an entry that it had sent
    /// to some of the others. So a subject may keep this one down while the others recover.
    pub fn last_death(&self, servers: u32) -> Vec<ScheduledFault> {
        let mut stream = self.stream("last-death", 0, 0);
        let triggers = self.nemesis.triggers.as_ref();
        let Some(triggers) = triggers.filter(|triggers| stream.chance(triggers.last_death.0))
        else {
            return Vec::new();
        };
        let end = self.nemesis.fault_time;
        let at = WorldTime::ZERO + end.saturating_sub(LAST_DEATH_LEAD.draw(&mut stream));
        let on = self.trigger(triggers, &mut stream);
        let node = NodeId(0);
        let mut faults = vec![Fault::Crash { node, down_for: end }];
        let to: Vec<NodeId> = (1..servers).map(NodeId).filter(|_| stream.chance(500_000)).collect();
        if !to.is_empty() {
            let lasts = LAST_MESSAGES_LOSS_TIME.draw(&mut stream);
            faults.push(Fault::OneWay { from: vec![node], to, lasts });
        }
        faults.into_iter().map(|fault| ScheduledFault { at, on: on.clone(), fault }).collect()
    }

    /// `None` if the system has no moments.
    fn trigger(&self, triggers: &TriggersSpec, stream: &mut Stream) -> Option<Trigger> {
        let moment = pick_name(triggers.moments.as_ref(), &self.nemesis.moments, stream)?;
        Some(Trigger { moment, times: triggers.times.draw(stream) })
    }

    /// The factor by which the numbers of faults are scaled, in parts per million.
    fn intensity(&self) -> u64 {
        let Some(swarm) = &self.nemesis.swarm else { return 1_000_000 };
        let mut stream = self.stream("intensity", 0, 0);
        let within = *swarm.intensity.draw(&mut stream);
        u64::from(within.draw(&mut stream).0)
    }
}

/// Whether `fault` drops the last messages of the processes that `death` kills.
fn drops_last_messages_of(fault: &ScheduledFault, death: &ScheduledFault) -> bool {
    let dead = match &death.fault {
        Fault::Crash { node, .. } => std::slice::from_ref(node),
        Fault::PowerLoss { nodes, .. } => nodes,
        _ => return false,
    };
    fault.at == death.at && matches!(&fault.fault, Fault::OneWay { from, .. } if from == dead)
}

/// The shortest planned time between damage to the disks of two members.
const MIN_DAMAGE_INTERVAL: Nanos = Nanos::from_millis(500);

/// Leaves out damage to a disk when the disk of another member was damaged only just before.
/// Whether that member has recovered by then is checked again when the fault is due.
fn drop_close_damage(faults: &mut Vec<ScheduledFault>) {
    let mut last: Option<(WorldTime, NodeId)> = None;
    faults.retain(|planned| {
        let Some(node) = planned.fault.disk().filter(|_| planned.fault.destroys()) else {
            return true;
        };
        let close = last
            .is_some_and(|(at, other)| other != node && planned.at.since(at) < MIN_DAMAGE_INTERVAL);
        if !close {
            last = Some((planned.at, node));
        }
        !close
    });
}
