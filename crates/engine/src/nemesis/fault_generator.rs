//! Draws the faults of a run, and their times.
//!
//! Each fault has a stream of its own, keyed by its kind and its number among its kind.

use super::correlated_faults::FaultPattern;
use super::fault_settings::{
    BitRotSpec, ClockDriftSpec, ClockJumpSpec, DiskErrorSpec, DiskFullSpec, DownSpec, Extent,
    InterceptSpec, MisdirectedSpec, NoiseSpec, OneWayShape, OneWaySpec, PartitionShape,
    PartitionSpec, PauseSpec, SlowDiskSpec, SlowLinkSpec,
};
use super::world_generator::{SeededNemesis, drift, signed};
use super::world_settings::TriggersSpec;
use crate::quantity::{Choices, Within};
use crate::{Fault, FileKind, Nanos, NodeId, Noise, ScheduledFault, Stream, Trigger, WorldTime};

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
        let mut mix = FaultGenerator {
            seeded: self,
            pattern: &self.pattern,
            members_at,
            members: members_at(Nanos::ZERO),
            nodes: (0..servers).map(NodeId).collect(),
            clients: (servers..servers + clients).map(NodeId).collect(),
            intensity: self.intensity(),
            faults: Vec::new(),
        };
        let kinds = &self.nemesis.faults;
        macro_rules! draw {
            ($($kind:ident),+) => {
                $(mix.draw_faults(stringify!($kind), &kinds.$kind, |kind| kind.count, $kind);)+
            };
        }
        draw!(crash, power_loss, pause, partition, one_way, slow_link, noise, clock_jump);
        draw!(clock_drift, slow_disk, write_error, sync_error, disk_full, bit_rot);
        draw!(misdirected_write, misdirected_read, intercept);
        mix.series(&mut self.stream("series", 0, 0));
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

/// Picks one of `chosen`, or one of `all` if nothing is chosen.
fn pick_name(
    chosen: Option<&Choices<String>>,
    all: &[String],
    stream: &mut Stream,
) -> Option<String> {
    let names = chosen.map_or(all, Choices::all);
    (!names.is_empty()).then(|| stream.pick(names).clone())
}

/// Whether a fault may wait for a moment. Destructive faults may not, since they must be spaced
/// out. Nor may faults whose sum at one node or link is bounded.
fn may_wait(fault: &Fault) -> bool {
    match fault {
        Fault::Crash { .. }
        | Fault::PowerLoss { .. }
        | Fault::Pause { .. }
        | Fault::Partition { .. }
        | Fault::OneWay { .. }
        | Fault::WriteError { .. }
        | Fault::SyncError { .. }
        | Fault::DiskFull { .. }
        | Fault::Intercept { .. }
        | Fault::SlowDisk { .. } => true,
        Fault::SlowLink { .. }
        | Fault::Noise { .. }
        | Fault::ClockJump { .. }
        | Fault::ClockDrift { .. }
        | Fault::BitRot { .. }
        | Fault::MisdirectedWrite { .. }
        | Fault::MisdirectedRead { .. } => false,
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

/// Whether a fault may be repeated without breaking a bound. Clocks have bounds.
fn is_repeatable(fault: &Fault) -> bool {
    !matches!(fault, Fault::ClockJump { .. } | Fault::ClockDrift { .. })
}

/// How long a dead process's messages are dropped: long enough for those in flight.
const LAST_MESSAGES_LOSS_TIME: Within<Nanos> =
    Within::new(Nanos::from_millis(1), Nanos::from_millis(100));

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

/// The input of the draws, and the faults drawn so far.
struct FaultGenerator<'a> {
    seeded: &'a SeededNemesis,
    pattern: &'a FaultPattern,
    members_at: &'a dyn Fn(Nanos) -> Vec<NodeId>,
    /// The nodes that belong to the cluster when the present fault begins.
    members: Vec<NodeId>,
    /// All nodes that may ever belong to the cluster.
    nodes: Vec<NodeId>,
    clients: Vec<NodeId>,
    intensity: u64,
    faults: Vec<ScheduledFault>,
}

impl FaultGenerator<'_> {
    fn draw_faults<K>(
        &mut self,
        name: &'static str,
        kind: &Option<K>,
        count: impl Fn(&K) -> Within<u32>,
        one: impl Fn(&K, WorldTime, &mut Stream, &mut FaultGenerator<'_>),
    ) {
        let Some(kind) = kind else { return };
        let mut stream = self.seeded.stream(name, 0, 0);
        let count = u64::from(count(kind).draw(&mut stream));
        if !self.seeded.is_present(&mut stream) {
            return;
        }
        // The count is rounded up, so that a few faults do not become none.
        let count = (count * self.intensity).div_ceil(1_000_000);
        for number in 0..count {
            let mut stream = self.seeded.stream(name, number, 1);
            let at = Within::new(Nanos::ZERO, self.seeded.nemesis.fault_time).draw(&mut stream);
            let at = self
                .pattern
                .time_of_fault(at, &mut self.seeded.stream(&format!("storm-{name}"), number, 0));
            self.members = (self.members_at)(at);
            if self.members.len() < 2 {
                // A fault of a link needs two nodes.
                self.members.clone_from(&self.nodes);
            }
            one(kind, WorldTime::ZERO + at, &mut stream, self);
        }
    }

    /// Adds series of faults, of the kinds that this run has: the second one strikes a member that
    /// has not recovered from the first yet.
    fn series(&mut self, stream: &mut Stream) {
        let possible: Vec<Fault> = self
            .faults
            .iter()
            .map(|planned| planned.fault.clone())
            .filter(|fault| is_repeatable(fault) && fault.nodes().len() == 1)
            .collect();
        for series in self.pattern.series(self.seeded.nemesis.fault_time, stream) {
            let begins = WorldTime::ZERO + series.begins;
            let mut at = begins;
            self.members = (self.members_at)(series.begins);
            if self.members.is_empty() || possible.is_empty() {
                continue;
            }
            let victim = self.any_member(stream);
            let mut repeated: Vec<Fault> =
                (0..series.kinds).map(|_| stream.pick(&possible).clone()).collect();
            repeated.iter_mut().flat_map(Fault::nodes_mut).for_each(|node| *node = victim);
            for _ in 0..series.rounds {
                for fault in &repeated {
                    self.push(at, fault.clone());
                    at = at + fault.duration().unwrap_or(Nanos::ZERO) + series.apart;
                }
                at = at + series.rest;
            }
            let others: Vec<NodeId> =
                self.nodes.iter().copied().filter(|node| *node != victim).collect();
            if series.is_cut_off && !others.is_empty() {
                let groups = vec![vec![victim], others];
                self.push(begins, Fault::Partition { groups, lasts: at.since(begins) });
            }
        }
    }

    fn push(&mut self, at: WorldTime, fault: Fault) {
        self.faults.push(ScheduledFault { at, on: None, fault });
    }

    fn any_member(&self, stream: &mut Stream) -> NodeId {
        let mut one = [*stream.pick(&self.members)];
        self.pattern.prefer_target(&mut one, &self.members, stream);
        one[0]
    }

    /// Two different members.
    fn two_members(&self, stream: &mut Stream) -> (NodeId, NodeId) {
        let shuffled = self.shuffled(stream);
        (shuffled[0], shuffled[1])
    }

    /// Picks a member that an earlier fault keeps down, and the middle of that downtime.
    fn downtime(&self, stream: &mut Stream) -> Option<(NodeId, WorldTime)> {
        let downs: Vec<(NodeId, WorldTime)> = self.faults.iter().flat_map(middle_of_down).collect();
        (!downs.is_empty()).then(|| *stream.pick(&downs))
    }

    fn shuffled(&self, stream: &mut Stream) -> Vec<NodeId> {
        let mut members = self.members.clone();
        for last in (1..members.len()).rev() {
            let other = stream.below(last as u64 + 1) as usize;
            members.swap(last, other);
        }
        self.pattern.prefer_target(&mut members, &self.members, stream);
        members
    }

    fn victims(&self, extent: Extent, stream: &mut Stream) -> Vec<NodeId> {
        let members = self.members.len() as u64;
        let bits = stream.next_u64();
        let between = |min: u64, max: u64| min + bits % (max.max(min) - min + 1);
        let number = match extent {
            Extent::One => 1,
            Extent::Minority => between(1, (members - 1) / 2),
            Extent::Majority => between(members / 2 + 1, (members - 1).max(members / 2 + 1)),
            Extent::All => members,
        };
        let mut victims = self.shuffled(stream);
        victims.truncate(number as usize);
        victims.sort_unstable();
        victims
    }
}

/// The nodes that a fault keeps down, and the time when half of their downtime is over.
fn middle_of_down(planned: &ScheduledFault) -> Vec<(NodeId, WorldTime)> {
    let (nodes, down_for) = match &planned.fault {
        Fault::Crash { node, down_for } => (std::slice::from_ref(node), *down_for),
        Fault::PowerLoss { nodes, down_for } => (&nodes[..], *down_for),
        _ => return Vec::new(),
    };
    let middle = planned.at + Nanos::from_nanos(down_for.as_nanos() / 2);
    nodes.iter().map(|node| (*node, middle)).collect()
}

fn crash(kind: &DownSpec, at: WorldTime, stream: &mut Stream, mix: &mut FaultGenerator<'_>) {
    let victims = mix.victims(*kind.victims.draw(stream), stream);
    let times = kind.times.draw(stream);
    for node in victims {
        let mut at = at;
        for _ in 0..times {
            let down_for = kind.down.draw(stream);
            mix.push(at, Fault::Crash { node, down_for });
            drop_last_messages(kind, at, &[node], stream, mix);
            at = at + down_for + kind.up.draw(stream);
        }
    }
}

fn power_loss(kind: &DownSpec, at: WorldTime, stream: &mut Stream, mix: &mut FaultGenerator<'_>) {
    let nodes = mix.victims(*kind.victims.draw(stream), stream);
    let mut at = at;
    for _ in 0..kind.times.draw(stream) {
        let down_for = kind.down.draw(stream);
        mix.push(at, Fault::PowerLoss { nodes: nodes.clone(), down_for });
        drop_last_messages(kind, at, &nodes, stream, mix);
        at = at + down_for + kind.up.draw(stream);
    }
}

/// Drops the last messages of dying processes to some of the others. A process sends its messages
/// one by one, and a machine loses unsent packets with its power.
fn drop_last_messages(
    kind: &DownSpec,
    at: WorldTime,
    from: &[NodeId],
    stream: &mut Stream,
    mix: &mut FaultGenerator<'_>,
) {
    // Without such losses nothing is drawn, so that the seeds of other scenarios keep their
    // schedules.
    if kind.half_sent.0 == 0 || !stream.chance(kind.half_sent.0) {
        return;
    }
    let mut to = mix.shuffled(stream);
    to.retain(|node| !from.contains(node));
    if !to.is_empty() {
        to.truncate(1 + stream.below(to.len() as u64) as usize);
        let lasts = LAST_MESSAGES_LOSS_TIME.draw(stream);
        mix.push(at, Fault::OneWay { from: from.to_vec(), to, lasts });
    }
}

fn pause(kind: &PauseSpec, at: WorldTime, stream: &mut Stream, mix: &mut FaultGenerator<'_>) {
    for node in mix.victims(*kind.victims.draw(stream), stream) {
        mix.push(at, Fault::Pause { node, lasts: kind.lasts.draw(stream) });
    }
}

fn partition(
    kind: &PartitionSpec,
    at: WorldTime,
    stream: &mut Stream,
    mix: &mut FaultGenerator<'_>,
) {
    if mix.members.len() < 2 {
        return;
    }
    let lasts = kind.lasts.draw(stream);
    let shape = *kind.shapes.draw(stream);
    let with_clients = stream.chance(kind.with_clients.0);
    let shuffled = mix.shuffled(stream);
    let two_groups = |first: usize, second_from: usize| {
        vec![shuffled[..first].to_vec(), shuffled[second_from..].to_vec()]
    };
    let mut groups = match shape {
        PartitionShape::One => two_groups(1, 1),
        PartitionShape::Minority => {
            let max = ((shuffled.len() - 1) / 2).max(1) as u64;
            let size = 1 + stream.below(max) as usize;
            two_groups(size, size)
        }
        PartitionShape::Halves => {
            let size = 1 + stream.below(shuffled.len() as u64 - 1) as usize;
            two_groups(size, size)
        }
        PartitionShape::All => shuffled.iter().map(|member| vec![*member]).collect(),
        PartitionShape::Pair => vec![vec![shuffled[0]], vec![shuffled[1]]],
        PartitionShape::Bridge => {
            // The member between the two groups is in neither group, so it reaches everybody.
            let middle = shuffled.len() / 2;
            two_groups(middle, (middle + 1).min(shuffled.len() - 1))
        }
        PartitionShape::Ring => return ring(at, lasts, &shuffled, mix),
    };
    for client in mix.clients.clone() {
        let side = stream.below(groups.len() as u64) as usize;
        if with_clients {
            groups[side].push(client);
        }
    }
    // Nodes outside the cluster at that time stand on one side as well, unless some of the members
    // reach everybody.
    let divides_all = !matches!(shape, PartitionShape::Pair | PartitionShape::Bridge);
    for stray in mix.nodes.iter().filter(|node| divides_all && !mix.members.contains(node)) {
        let side = stream.below(groups.len() as u64) as usize;
        groups[side].push(*stray);
    }
    groups.iter_mut().for_each(|group| group.sort_unstable());
    mix.push(at, Fault::Partition { groups, lasts });
}

/// Each member is cut off from all others but its two neighbours.
fn ring(at: WorldTime, lasts: Nanos, members: &[NodeId], mix: &mut FaultGenerator<'_>) {
    let number = members.len();
    for (index, member) in members.iter().enumerate() {
        let far = (2..number.saturating_sub(1)).map(|step| members[(index + step) % number]);
        let to: Vec<NodeId> = far.collect();
        if !to.is_empty() {
            mix.push(at, Fault::OneWay { from: vec![*member], to, lasts });
        }
    }
}

fn one_way(kind: &OneWaySpec, at: WorldTime, stream: &mut Stream, mix: &mut FaultGenerator<'_>) {
    if mix.members.len() < 2 {
        return;
    }
    let lasts = kind.lasts.draw(stream);
    let shape = *kind.shapes.draw(stream);
    let shuffled = mix.shuffled(stream);
    let (one, others) = shuffled.split_at(1);
    let (from, to) = match shape {
        OneWayShape::Mute => (one, others),
        OneWayShape::Deaf => (others, one),
        OneWayShape::Pair => (one, &others[..1]),
        OneWayShape::Halves => {
            shuffled.split_at(1 + stream.below(shuffled.len() as u64 - 1) as usize)
        }
    };
    mix.push(at, Fault::OneWay { from: from.to_vec(), to: to.to_vec(), lasts });
}

fn slow_link(
    kind: &SlowLinkSpec,
    at: WorldTime,
    stream: &mut Stream,
    mix: &mut FaultGenerator<'_>,
) {
    if mix.members.len() < 2 {
        return;
    }
    let (mut from, mut to) = mix.two_members(stream);
    let (extra, lasts) = (kind.extra.draw(stream), kind.lasts.draw(stream));
    // Without such links nothing more is drawn, so that the seeds of other scenarios keep their
    // schedules.
    if kind.with_clients.0 > 0 && stream.chance(kind.with_clients.0) && !mix.clients.is_empty() {
        // A client's request comes late, or the answer to it.
        let end = if stream.chance(500_000) { &mut from } else { &mut to };
        *end = *stream.pick(&mix.clients);
    }
    mix.push(at, Fault::SlowLink { from, to, extra, lasts });
}

fn intercept(
    kind: &InterceptSpec,
    at: WorldTime,
    stream: &mut Stream,
    mix: &mut FaultGenerator<'_>,
) {
    let nemesis = &mix.seeded.nemesis;
    let Some(messages) = pick_name(kind.messages.as_ref(), &nemesis.messages, stream) else {
        return;
    };
    let (holds, lasts) = (stream.chance(kind.holds.0), kind.lasts.draw(stream));
    let to = match nemesis.replies.contains(&messages) && !mix.clients.is_empty() {
        true => vec![*stream.pick(&mix.clients)],
        false => mix.victims(*kind.victims.draw(stream), stream),
    };
    mix.push(at, Fault::Intercept { messages, to, holds, lasts });
}

fn noise(kind: &NoiseSpec, at: WorldTime, stream: &mut Stream, mix: &mut FaultGenerator<'_>) {
    let lasts = kind.lasts.draw(stream);
    let noise = Noise {
        loss_ppm: kind.loss.draw(stream).0,
        duplicate_ppm: kind.duplicate.draw(stream).0,
        reorder_ppm: kind.reorder.draw(stream).0,
        replay_ppm: kind.replay.draw(stream).0,
        delay: kind.delay.draw(stream),
    };
    mix.push(at, Fault::Noise { noise, lasts });
}

fn clock_jump(
    kind: &ClockJumpSpec,
    at: WorldTime,
    stream: &mut Stream,
    mix: &mut FaultGenerator<'_>,
) {
    let node = mix.any_member(stream);
    let by = signed(kind.by.draw(stream), stream);
    mix.push(at, Fault::ClockJump { node, by });
}

fn clock_drift(
    kind: &ClockDriftSpec,
    at: WorldTime,
    stream: &mut Stream,
    mix: &mut FaultGenerator<'_>,
) {
    let node = mix.any_member(stream);
    let ppm = drift(kind.drift.draw(stream), stream);
    mix.push(at, Fault::ClockDrift { node, ppm, lasts: kind.lasts.draw(stream) });
}

fn slow_disk(
    kind: &SlowDiskSpec,
    at: WorldTime,
    stream: &mut Stream,
    mix: &mut FaultGenerator<'_>,
) {
    let node = mix.any_member(stream);
    let (factor, lasts) = (kind.factor.draw(stream), kind.lasts.draw(stream));
    mix.push(at, Fault::SlowDisk { node, factor, lasts });
}

fn write_error(
    _: &DiskErrorSpec,
    at: WorldTime,
    stream: &mut Stream,
    mix: &mut FaultGenerator<'_>,
) {
    let node = mix.any_member(stream);
    mix.push(at, Fault::WriteError { node });
}

fn sync_error(_: &DiskErrorSpec, at: WorldTime, stream: &mut Stream, mix: &mut FaultGenerator<'_>) {
    let node = mix.any_member(stream);
    mix.push(at, Fault::SyncError { node });
}

fn disk_full(
    kind: &DiskFullSpec,
    at: WorldTime,
    stream: &mut Stream,
    mix: &mut FaultGenerator<'_>,
) {
    let victims = mix.victims(*kind.victims.draw(stream), stream);
    let lasts = kind.lasts.draw(stream);
    for node in victims {
        mix.push(at, Fault::DiskFull { node, lasts });
    }
}

fn bit_rot(kind: &BitRotSpec, at: WorldTime, stream: &mut Stream, mix: &mut FaultGenerator<'_>) {
    let node = mix.any_member(stream);
    let (files, bits) = (*kind.files.draw(stream), kind.bits.draw(stream));
    let (node, at) = match files {
        // A running member would soon move the end of its log, so the member has to be down.
        FileKind::LogEnd | FileKind::LogSeal => mix.downtime(stream).unwrap_or((node, at)),
        _ => (node, at),
    };
    let bits = if files == FileKind::LogSeal { 1 } else { bits };
    mix.push(at, Fault::BitRot { node, files, bits });
}

/// A misdirected write never strikes the log. A log record that was not written, though the disk
/// said so, looks like one that was never to be written, and a vote may be lost with it.
fn misdirected_write(
    _: &MisdirectedSpec,
    at: WorldTime,
    stream: &mut Stream,
    mix: &mut FaultGenerator<'_>,
) {
    let node = mix.any_member(stream);
    let files = *stream.pick(&[FileKind::Store, FileKind::Store, FileKind::Snapshot]);
    let into = *stream.pick(&[FileKind::Store, FileKind::Snapshot, FileKind::Log]);
    let into = (into != files).then_some(into);
    mix.push(at, Fault::MisdirectedWrite { node, files, into });
}

/// A misdirected read never strikes the log: nothing else checks the bytes that are read from the
/// log.
fn misdirected_read(
    _: &MisdirectedSpec,
    at: WorldTime,
    stream: &mut Stream,
    mix: &mut FaultGenerator<'_>,
) {
    let node = mix.any_member(stream);
    let files = *stream.pick(&[FileKind::Store, FileKind::Store, FileKind::Snapshot]);
    mix.push(at, Fault::MisdirectedRead { node, files });
}
