//! Measures what the clients of a run have felt while faults were injected.
//!
//! The time before the first answer does not count, since nobody waits for a cluster to be founded.
//! Nor does the recovery, whose probes and quiet phases are no workload.

use std::collections::BTreeMap;

use quorate_engine::campaign::{Distribution, Mark, MarkKind, Measure, Measurements};
use quorate_engine::{Nanos, WorldTime};
use quorate_history::{EtcdOp, EventKind, History, Op, Step};

use super::Run;
use crate::nodes::NodeKind;
use crate::schedule::Schedule;

/// Follows whether any member leads.
#[derive(Clone, Debug, Default)]
pub(super) struct Leadership {
    /// A bit for each member that takes itself for the leader.
    leaders: u128,
    /// Since when nobody does, after the first election.
    vacant_since: Option<WorldTime>,
    /// The times without a leader that have ended: when each began, and its length.
    vacancies: Vec<(WorldTime, Nanos)>,
    /// When each election was won.
    elections: Vec<WorldTime>,
}

impl Leadership {
    pub(super) fn note(&mut self, member: usize, leads: bool, now: WorldTime) {
        let own = 1 << (member as u32 % u128::BITS);
        if leads == (self.leaders & own != 0) {
            return;
        }
        self.leaders ^= own;
        if leads {
            self.elections.push(now);
            self.vacancies.extend(self.vacant_since.take().map(|since| (since, now.since(since))));
        } else if self.leaders == 0 {
            self.vacant_since = Some(now);
        }
    }
}

/// A request that was answered.
struct Served<'a> {
    op: &'a EtcdOp,
    invoked: u64,
    answered: u64,
}

pub(crate) fn of(run: &Run, schedule: &Schedule) -> Measurements {
    let end = schedule.phases.heal_at.as_nanos().min(run.lived.as_nanos());
    let served = served(&run.history);
    let mut values: BTreeMap<Measure, Vec<u64>> = BTreeMap::new();
    if let Some(began) = served.first().map(|it| it.answered).filter(|began| *began < end) {
        let mut latencies: BTreeMap<&str, Vec<u64>> = BTreeMap::new();
        for request in served.iter().filter(|it| (began..end).contains(&it.invoked)) {
            let kind = latencies.entry(kind_of(request.op)).or_default();
            kind.push(request.answered - request.invoked);
        }
        values
            .extend(latencies.into_iter().map(|(kind, all)| (Measure::Latency(kind.into()), all)));
        let answers = served.iter().filter(|it| it.answered < end).count() as u128;
        let throughput = (answers - 1) * 1_000_000_000 / u128::from(end - began);
        values.insert(Measure::Throughput, vec![throughput as u64]);
        values.insert(Measure::Outage, Vec::from_iter(longest_outage(&served, end)));
        let Leadership { vacancies, elections, .. } = &run.leadership;
        let vacancies =
            Vec::from_iter(vacancies.iter().filter(|(since, _)| since.as_nanos() < end));
        values.insert(
            Measure::Leaderless,
            vacancies.iter().map(|(_, time)| time.as_nanos()).collect(),
        );
        let last_filled = vacancies.last().map(|(since, time)| *since + *time);
        let later =
            elections.iter().skip(1).filter(|at| at.as_nanos() < end || Some(**at) == last_filled);
        values.insert(Measure::Elections, vec![later.count() as u64]);
    }
    let figures = values.into_iter().filter(|(_, all)| !all.is_empty());
    let marks = run
        .marks
        .iter()
        .filter(|(mark, count)| **count > 0 && Mark::of_key(mark).kind != MarkKind::Pair);
    Measurements {
        figures: figures.map(|(name, all)| (name, Distribution::of(all, schedule.seed))).collect(),
        seeds: marks.map(|(mark, _)| ((*mark).to_owned(), [schedule.seed].into())).collect(),
    }
}

/// The clients' requests in the order of their answers.
fn served(history: &History) -> Vec<Served<'_>> {
    let (mut open, mut served) = (BTreeMap::new(), Vec::new());
    for event in history.events() {
        let EventKind::Operation { client, id, step } = &event.kind else { continue };
        match step {
            // Members send requests of their own for the calls that they serve.
            Step::Invoke(Op::Etcd(op)) if NodeKind::of_client(*client) != NodeKind::Member => {
                open.insert(*id, (op, event.time.0));
            }
            Step::Ok(_) => {
                let request = open.remove(id).filter(|(op, _)| !matches!(op, EtcdOp::Watch(_)));
                let answered = event.time.0;
                served.extend(request.map(|(op, invoked)| Served { op, invoked, answered }));
            }
            _ => {}
        }
    }
    served
}

/// The longest time between two answers that need a leader, if it has begun before `end`.
fn longest_outage(served: &[Served<'_>], end: u64) -> Option<u64> {
    let needs_leader =
        |it: &&Served<'_>| matches!(kind_of(it.op), "put" | "get" | "delete" | "txn");
    let times = Vec::from_iter(served.iter().filter(needs_leader).map(|it| it.answered));
    times.windows(2).filter(|pair| pair[0] < end).map(|pair| pair[1] - pair[0]).max()
}

fn kind_of(op: &EtcdOp) -> &'static str {
    match op {
        EtcdOp::Put(_) => "put",
        EtcdOp::Range(range) if range.serializable => "get-serializable",
        EtcdOp::Range(_) => "get",
        EtcdOp::DeleteRange(_) => "delete",
        EtcdOp::Txn(_) => "txn",
        EtcdOp::Compact { .. } => "compact",
        EtcdOp::LeaseKeepAlive { .. } => "keep-alive",
        EtcdOp::LeaseGrant { .. } | EtcdOp::LeaseRevoke { .. } | EtcdOp::LeaseTimeToLive { .. } => {
            "lease"
        }
        EtcdOp::Lock { .. } => "lock",
        EtcdOp::Unlock { .. } => "unlock",
        EtcdOp::Authenticate { .. } => "login",
        EtcdOp::Alarm { .. } | EtcdOp::Auth(_) | EtcdOp::Watch(_) => "other",
    }
}
