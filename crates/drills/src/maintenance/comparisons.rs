//! Members compare their stores after a start, and the leader does so periodically. The drill
//! answers for the leader's peers: rightly or wrongly, late or never. Times count in ticks of upkeep.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use quorate_drill::{Breach, Checked};
use quorate_member::{Alarm, AlarmKind, AlarmRequest, PeerMessage, Request, StoreMessage, Timer};
use quorate_mvcc::Revision;
use quorate_raft::NodeId;

use crate::member_checks::{await_agreement, check_outputs, sent_messages};
use crate::member_harness::{Cluster, Delivery, MILLISECOND, id_of, node_of, put};
use quorate_drill::Drill;
use quorate_drill::verdict::{breach, same};

const STEPS: u32 = 3;
const TICK: u64 = 100 * MILLISECOND;
/// The leader waits for a silent peer for about so many retries, and so many times as long as its
/// own hash took.
const RETRIES: RangeInclusive<u64> = 45..=75;
const OWN_HASHES: RangeInclusive<u64> = 2..=6;

struct Comparisons {
    cluster: Cluster,
    period: u64,
    retry: u64,
    /// The ticks that the leader takes for its own hash, if it takes one for each record.
    own_ticks: u64,
    /// The ticks until the next comparison.
    due_in: u64,
    alarmed: BTreeSet<NodeId>,
}

/// When a peer answers, and by how much its hash differs from the leader's.
#[derive(Clone, Copy, Debug)]
struct Answer {
    after: u64,
    difference: u64,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let mut comparisons = Comparisons::start(drill);
    comparisons.check_first_comparison(drill)?;
    let cluster = &mut comparisons.cluster;
    cluster.nodes[0].held_timers.push(Timer::Compaction);
    for _ in 1..comparisons.own_ticks {
        same("refusal", cluster.call(0, put("k", "v")).err(), None)?;
    }
    cluster.network = Box::new(|message| match message {
        PeerMessage::Store { .. } => Delivery::Drop,
        _ => Delivery::Deliver,
    });
    while drill.next_step(STEPS) {
        if let Some(member) = drill.any(comparisons.alarmed.clone()).filter(|_| drill.one_in(2)) {
            drill.note(|| format!("a client disarms the alarm of {member:?}"));
            let request = AlarmRequest::Disarm(Alarm { member, kind: AlarmKind::Corrupt });
            let answer = comparisons.cluster.call(0, Request::Alarm(request));
            same("refusal", answer.err(), None)?;
            comparisons.alarmed.remove(&member);
        }
        comparisons.compare(drill)?;
    }
    Ok(())
}

impl Comparisons {
    fn start(drill: &mut Drill) -> Comparisons {
        let period = drill.within(12..=30);
        let retry = drill.pick(&[1, 1, 2]);
        let own_ticks = drill.pick(&[1, 3, 25]);
        drill.note(|| format!("period: {period} ticks, retries: {retry}, own hash: {own_ticks}"));
        let mut cluster = Cluster::stopped(drill.pick(&[2, 3, 3, 4, 5]), &|config| {
            config.compare_every_ns = period * TICK;
            config.read_retry_ns = retry * TICK;
            config.election_timeout_ns = 100 * TICK;
            config.upkeep_bytes = 1;
        });
        cluster.intervals.upkeep = TICK;
        cluster.intervals.heartbeat = 30 * TICK;
        cluster.start_all();
        Comparisons { cluster, period, retry, own_ticks, due_in: 0, alarmed: BTreeSet::new() }
    }

    /// A member that starts asks all others once it has caught up. That begins their period anew.
    fn check_first_comparison(&mut self, drill: &mut Drill) -> Checked {
        self.cluster.advance(TICK);
        self.cluster.records.clear();
        self.cluster.restart(1);
        for _ in 0..drill.within(0..=2) {
            same("asked-without-leader", self.pass_tick(1)?, Vec::new())?;
        }
        self.cluster.fire(0, Timer::Heartbeat);
        await_agreement(&mut self.cluster)?;
        let others = self.cluster.running().into_iter().filter(|node| *node != 1);
        same("asked-after-start", self.pass_tick(1)?, others.collect())?;
        self.due_in = self.period - 1;
        same("asked-again-after-start", self.pass_tick(1)?, Vec::new())
    }

    fn compare(&mut self, drill: &mut Drill) -> Checked {
        let peers = Vec::from_iter(1..self.cluster.nodes.len());
        for _ in 1..self.due_in {
            same("asked-before-period", self.pass_tick(0)?, Vec::new())?;
        }
        same("asked-after-period", &self.pass_tick(0)?, &peers)?;
        let answers = BTreeMap::from_iter(peers.iter().filter_map(|peer| {
            let after = drill.pick(&[0, 0, 1, 5, 30]);
            let difference = drill.pick(&[0, 0, 0, 1, 1, 2]);
            (!drill.one_in(8)).then_some((*peer, Answer { after, difference }))
        }));
        drill.note(|| format!("the leader compares with {peers:?}, which answer {answers:?}"));
        let took = self.answer_until_end(&answers)?;
        let known = self.alarmed.len();
        self.alarmed.extend(outvoted(&answers, peers.len() + 1));
        same("alarms-of-corruption", &self.alarms(), &self.alarmed)?;
        if answers.len() < peers.len() {
            drill.mark("maintenance-drill:comparison-timed-out");
        }
        // An alarm may be lost, so another comparison follows it at once.
        let is_repeated = self.alarmed.len() > known;
        self.due_in = if is_repeated { 0 } else { self.period.saturating_sub(took) };
        Ok(())
    }

    /// Returns the ticks that the comparison takes.
    fn answer_until_end(&mut self, answers: &BTreeMap<usize, Answer>) -> Result<u64, Breach> {
        let mut awaited = Vec::from_iter(1..self.cluster.nodes.len());
        let min_wait = RETRIES.start() * self.retry + OWN_HASHES.start() * self.own_ticks;
        let max_wait = RETRIES.end() * self.retry + OWN_HASHES.end() * self.own_ticks;
        for tick in 0..max_wait {
            same("alarms-during-comparison", &self.alarms(), &self.alarmed)?;
            for (peer, answer) in answers.iter().filter(|(_, answer)| answer.after == tick) {
                self.answer(*peer, answer.difference);
                awaited.retain(|other| other != peer);
            }
            if awaited.is_empty() {
                (tick..self.own_ticks).for_each(|_| self.cluster.fire(0, Timer::Compaction));
                self.cluster.settle();
                return Ok(tick);
            }
            let asked = self.pass_tick(0)?;
            let is_due = (tick + 1).is_multiple_of(self.retry);
            if is_due && asked.is_empty() && tick >= min_wait {
                return Ok(tick + 1);
            }
            same("asked-again", &asked[..], if is_due { &awaited } else { &[] })?;
        }
        let message = format!("the leader still waits for {awaited:?} after {max_wait} ticks");
        Err(breach("endless-comparison", message))
    }

    /// Sends a peer's hash, and then two of other histories, which must not count.
    fn answer(&mut self, peer: usize, difference: u64) {
        let reader = self.cluster.member(peer).store().reader(&self.cluster.nodes[peer].disk);
        let right = reader.hash_kv(None).expect("an undamaged store has a hash");
        for (later, compactions, difference) in [(0, 0, difference), (1, 0, 3), (0, 1, 3)] {
            let message = StoreMessage::Hash {
                revision: Revision(right.hash_revision.0 + later),
                compacted: Revision(right.compact_revision.0 + compactions),
                hash: right.hash ^ difference,
            };
            self.cluster.deliver(PeerMessage::Store { from: id_of(peer), to: id_of(0), message });
        }
    }

    /// Returns the members that are asked for their hash. Only the initiator may ask.
    fn pass_tick(&mut self, initiator: usize) -> Result<Vec<usize>, Breach> {
        self.cluster.advance(TICK);
        let mut asked = Vec::new();
        for (_, message) in sent_messages(&self.cluster) {
            if let PeerMessage::Store { from, to, message: StoreMessage::WantHash { .. } } = message
            {
                same("initiator-of-comparison", node_of(*from), initiator)?;
                asked.push(node_of(*to));
            }
        }
        check_outputs(&mut self.cluster)?;
        Ok(asked)
    }

    fn alarms(&self) -> BTreeSet<NodeId> {
        let alarms = self.cluster.member(0).cluster_state().alarms();
        alarms.list(Some(AlarmKind::Corrupt)).map(|alarm| alarm.member).collect()
    }
}

/// The members that differ from a majority. If hashes differ without one, etcd names member 0.
fn outvoted(answers: &BTreeMap<usize, Answer>, size: usize) -> Vec<NodeId> {
    let mut by_hash = [vec![id_of(0)], Vec::new(), Vec::new()];
    for (peer, answer) in answers {
        by_hash[answer.difference as usize].push(id_of(*peer));
    }
    by_hash.sort_by_key(Vec::len);
    let [smaller @ .., largest] = by_hash;
    let others = smaller.concat();
    if others.is_empty() || largest.len() > size / 2 { others } else { vec![NodeId(0)] }
}
