//! Members compare their stores after a start, and periodically. From some revision on the drill
//! falsifies their hashes in transit. The right alarms have to follow and no others, although a peer
//! is silent, answers are late, an alarm is lost and clients keep writing.

use std::collections::BTreeSet;

use quorate_drill_kit::verdict::{at_most, failed, require};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_member::{Alarm, AlarmKind, AlarmRequest, PeerMessage, Request, StoreMessage, Timer};
use quorate_mvcc::{PutRequest, RequestOp, Revision};
use quorate_raft::NodeId;

use crate::harness::{
    Cluster, Delivery, SECOND, await_agreement, check_outputs, compact, id_of, node_of, put, txn,
};

const STEPS: u32 = 40;
/// The interval of retries. A round of the drill takes as long.
const ROUND: u64 = SECOND / 2;
/// The rounds that a few comparisons may take if all answer. With a silent peer it is ten minutes.
const MAX_ROUNDS: u64 = 50;
const MAX_SILENT_ROUNDS: u64 = 1_200;

struct Comparisons {
    cluster: Cluster,
    /// By how much each member's hashes are wrong from `corrupt_from` on. `None` if it is silent.
    errors: Vec<Option<u64>>,
    corrupt_from: Option<Revision>,
    /// Messages between stores arrive in one of so many rounds.
    latency: u64,
    loses_alarm: bool,
    questions: u64,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let size = drill.pick(&[2, 3, 3, 4, 5]);
    let period = if drill.one_in(3) {
        ROUND * drill.within(20..=30)
    } else {
        drill.magnitude(20 * ROUND..=u64::MAX)
    };
    // A hash of these takes a round for each.
    let slow_records = drill.weighted(&[(4, 0), (1, 80)]);
    let mut comparisons = Comparisons::start(size, period, slow_records, drill)?;
    let has_silent_peer = comparisons.errors.contains(&None);
    let mut may_time_out = has_silent_peer || slow_records > 0;
    while drill.next_step(STEPS) {
        let cluster = &mut comparisons.cluster;
        if drill.one_in(80) {
            cluster.note(drill, || "a client writes and compacts".to_owned());
            let revision = cluster.call(0, put("k", "v")).map_err(failed)?.body.revision();
            cluster.call(0, compact(revision)).map_err(failed)?;
            may_time_out = true;
        }
        comparisons.pass_round(&BTreeSet::new(), drill)?;
    }
    // Twice the comparisons that are due, each with its retries until the answers have come.
    let due = 2 * (1 + u64::from(STEPS) * ROUND / period);
    let rounds =
        if may_time_out { 2 * u64::from(STEPS) } else { due * (2 * comparisons.latency + 1) };
    at_most("requests-for-hashes", comparisons.questions, rounds * (size as u64 - 1))?;
    if has_silent_peer {
        drill.mark("maintenance-drill:comparison-timed-out");
    }
    let limit = if may_time_out { MAX_SILENT_ROUNDS + 200 * slow_records } else { MAX_ROUNDS };
    (0..if may_time_out { 1 } else { 2 })
        .try_for_each(|_| comparisons.expect_alarms(period, limit, drill))
}

impl Comparisons {
    fn start(
        size: usize,
        period: u64,
        slow_records: u64,
        drill: &mut Drill,
    ) -> Result<Comparisons, Breach> {
        let mut cluster = Cluster::with_leader(size, &|config| {
            config.compare_every_ns = period;
            config.read_retry_ns = ROUND;
            config.upkeep_bytes = if slow_records > 0 { 1 } else { 1 << 20 };
        });
        await_agreement(&mut cluster)?;
        cluster.advance(ROUND);
        let keys = (0..slow_records)
            .map(|it| PutRequest { key: it.to_string().into(), ..Default::default() });
        cluster.call(0, txn(keys.map(RequestOp::Put).collect())).map_err(failed)?;
        cluster.network = Box::new(|message| match message {
            PeerMessage::Store { .. } | PeerMessage::Propose { .. } => Delivery::Hold,
            _ => Delivery::Deliver,
        });
        let errors = Vec::from_iter((0..size).map(|node| {
            let error = 1 << drill.below(64);
            (node < 2 || drill.one_in(2)).then(|| drill.pick(&[0, 0, 0, 1, error]))
        }));
        cluster.note(drill, || {
            format!("{size} members compare their stores each {} s", period / SECOND)
        });
        let latency = drill.pick(&[1, 1, 3]);
        Ok(Comparisons {
            cluster,
            errors,
            corrupt_from: None,
            latency,
            loses_alarm: true,
            questions: 0,
        })
    }

    /// Makes the stores differ and a comparison due. In the end a client disarms the alarms.
    fn expect_alarms(&mut self, period: u64, mut limit: u64, drill: &mut Drill) -> Checked {
        let cluster = &mut self.cluster;
        cluster.note(drill, || format!("the hashes are now wrong by {:?}", self.errors));
        let revision = cluster.call(0, put("k", "v")).map_err(failed)?.body.revision();
        self.corrupt_from.get_or_insert(revision);
        if period <= MAX_ROUNDS * ROUND {
            limit += 2 * period / ROUND;
        } else if period < 1 << 60 && drill.one_in(3) {
            cluster.note(drill, || "a period and a half pass".to_owned());
            cluster.jump(period + period / 2);
        } else {
            cluster.note(drill, || "n1 restarts".to_owned());
            cluster.messages.clear();
            cluster.restart(1);
            (0..drill.below(3)).for_each(|_| cluster.jump(0));
            cluster.fire(0, Timer::Heartbeat);
            cluster.settle();
        }
        let expected = self.outvoted();
        while self.alarms() != expected {
            require(limit > 0, "missing-alarm", || {
                "the stores differ, and an alarm does not come".to_owned()
            })?;
            limit -= 1;
            // More records would make a slow hash ever slower.
            if self.cluster.nodes[0].config.upkeep_bytes > 1 && drill.one_in(4) {
                self.cluster.request(0, put("k", "v"));
            }
            self.pass_round(&expected, drill)?;
        }
        (0..4 * self.latency).try_for_each(|_| self.pass_round(&expected, drill))?;
        for member in expected {
            let disarm = AlarmRequest::Disarm(Alarm { member, kind: AlarmKind::Corrupt });
            self.cluster.call(0, Request::Alarm(disarm)).map_err(failed)?;
        }
        Ok(())
    }

    fn pass_round(&mut self, allowed: &BTreeSet<NodeId>, drill: &mut Drill) -> Checked {
        self.cluster.jump(ROUND);
        drill.set_time(self.cluster.now);
        if (self.cluster.now / ROUND).is_multiple_of(self.latency) {
            std::mem::take(&mut self.cluster.messages).into_iter().for_each(|it| self.transmit(it));
            self.cluster.settle();
        }
        require(self.alarms().is_subset(allowed), "false-alarm", || {
            format!("an alarm blames the wrong member\nit names {:?}", self.alarms())
        })?;
        check_outputs(&mut self.cluster)
    }

    fn transmit(&mut self, sent: PeerMessage) {
        let PeerMessage::Store { from, to, ref message } = sent else {
            if !std::mem::take(&mut self.loses_alarm) {
                self.cluster.deliver(sent);
            }
            return;
        };
        self.questions += u64::from(matches!(message, StoreMessage::WantHash { .. }));
        let Some((theirs, own)) = self.errors[node_of(from)].zip(self.errors[node_of(to)]) else {
            return;
        };
        let StoreMessage::Hash { revision, compacted, hash } = *message else {
            return self.cluster.deliver(sent);
        };
        let error =
            if self.corrupt_from.is_some_and(|it| revision >= it) { theirs ^ own } else { 0 };
        // The hashes of other histories must not count.
        let never = Revision(i64::MAX);
        for (revision, compacted, hash) in
            [(revision, compacted, hash ^ error), (never, compacted, 0), (revision, never, 0)]
        {
            let message = StoreMessage::Hash { revision, compacted, hash };
            self.cluster.deliver(PeerMessage::Store { from, to, message });
        }
    }

    fn alarms(&self) -> BTreeSet<NodeId> {
        let alarms = self.cluster.member(0).cluster_state().alarms();
        alarms.list(Some(AlarmKind::Corrupt)).map(|alarm| alarm.member).collect()
    }

    /// The members that differ from a majority. If hashes differ without one, etcd names member 0.
    fn outvoted(&self) -> BTreeSet<NodeId> {
        let size = self.errors.len();
        let votes = |error: &u64| self.errors.iter().flatten().filter(|it| *it == error).count();
        let common = self.errors.iter().flatten().copied().max_by_key(votes).unwrap_or(0);
        let others = (0..size).filter(|node| self.errors[*node].is_some_and(|it| it != common));
        others.map(|node| if votes(&common) > size / 2 { id_of(node) } else { NodeId(0) }).collect()
    }
}
