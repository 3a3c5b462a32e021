//! ReadsConfirmed: a leader serves a read, or sends a follower a read index, only when a quorum has
//! answered heartbeats that were sent after the request arrived (dissertation 6.4). Heartbeats
//! within a lease before that count too.
//!
//! A read that older heartbeats confirm is stale only if another leader has just committed, which
//! is rare. This check also reports the reads that are correct only by luck.

use std::collections::BTreeMap;

use quorate_oracle::consensus::quorum::{Group, Members};
use quorate_oracle::etcd_model::Route;
use quorate_raft::Term;
use quorate_spec::trace::{Body, Detail, ServerEvent};

use crate::invariants::shadow_logs::Change;
use crate::invariants::{Checked, ensure};

pub(crate) const NAME: &str = "ReadsConfirmed";
pub(crate) const STATEMENT: &str = "a leader serves a read or gives a read index only when a \
    quorum has confirmed its leadership since the request arrived, or within its lease";

#[derive(Debug)]
pub(crate) struct ReadsConfirmed {
    /// Those of each member's last term as a leader.
    rounds: Vec<Rounds>,
    /// The length of a lease in nanoseconds; 0 without leases.
    lease: u64,
}

/// All times are those of the leader's clock.
#[derive(Clone, Debug, Default)]
struct Rounds {
    term: Term,
    elected_at: u64,
    /// When the leader first asked a successor to stand, which ends its leases.
    handed_over_at: Option<u64>,
    /// When each round began, by its number.
    begun: Vec<u64>,
    /// The last round that each member has answered.
    answered: BTreeMap<usize, usize>,
    /// When the last round began that a quorum has answered.
    confirmed_at: Option<u64>,
    /// The followers' requests, by their sender and id.
    requests: BTreeMap<(u32, u64), Arrival>,
}

/// The leader's state when a follower's request arrived.
#[derive(Clone, Copy, Debug)]
struct Arrival {
    time: u64,
    next_round: usize,
    commit: u64,
}

impl Arrival {
    /// No round and no lease confirms a request that has not arrived.
    const NEVER: Arrival = Arrival { time: u64::MAX, next_round: usize::MAX, commit: 0 };
}

impl Rounds {
    fn answered_from(&self, round: usize) -> Members {
        self.answered.iter().filter(|it| *it.1 >= round.max(1)).map(|it| *it.0).collect()
    }

    fn update_confirmed_at(&mut self, now: u64, is_quorum: impl Fn(Members) -> bool) {
        let confirmed = self.answered.values().filter(|it| is_quorum(self.answered_from(**it)));
        let last = confirmed.max().and_then(|round| self.begun.get(*round).copied());
        let alone = is_quorum(Members::default()).then_some(now);
        self.confirmed_at = self.confirmed_at.max(last).max(alone);
    }

    /// Whether a lease of this length rules out another leader at that time.
    fn is_leased_at(&self, time: u64, lease: u64) -> bool {
        lease > 0
            && self.handed_over_at.is_none_or(|at| at >= time)
            && self.confirmed_at.is_some_and(|at| at + lease >= time)
    }
}

impl ReadsConfirmed {
    pub(crate) fn new(members: usize, lease: u64) -> ReadsConfirmed {
        ReadsConfirmed { rounds: vec![Rounds::default(); members], lease }
    }

    /// The members that have answered a leader's latest heartbeats.
    pub(crate) fn live(&self, leader: usize) -> Members {
        self.rounds[leader].answered_from(self.rounds[leader].begun.len().saturating_sub(1))
    }

    /// Checks a leader's step. `groups` are those in force before and after it.
    pub(crate) fn check(&mut self, change: &Change<'_>, groups: [&Group; 2]) -> Checked {
        let (leader, term, activity) = (change.member, change.after.term, change.activity);
        let (rounds, now) = (&mut self.rounds[leader], activity.now);
        if rounds.term != term {
            *rounds = Rounds { term, elected_at: now, ..Rounds::default() };
        }
        let is_quorum =
            |others: Members| groups.iter().any(|it| it.has_quorum(others.with(leader)));
        match (&activity.received, activity.details.0) {
            (Some(ServerEvent::Receive { message, .. }), _) if message.term != term.0 => {}
            (Some(ServerEvent::Receive { from, .. }), Detail::Confirms(round)) => {
                let answered = rounds.answered.entry(*from as usize).or_default();
                *answered = (round as usize).max(*answered);
            }
            // The network may duplicate a request. Its first arrival counts.
            (Some(ServerEvent::Receive { from, .. }), Detail::Asks(id)) => {
                let arrival = Arrival {
                    time: now,
                    next_round: rounds.begun.len(),
                    commit: change.before.commit.0,
                };
                rounds.requests.entry((*from, id)).or_insert(arrival);
            }
            _ => {}
        }
        let sent = activity.sent.iter().zip(&activity.details.1);
        for ((peer, message), detail) in sent.filter(|((_, it), _)| it.term == term.0) {
            match (&message.body, *detail) {
                (_, Detail::Round(round)) => rounds.begun.resize(round as usize + 1, now),
                (_, Detail::TimeoutNow) => drop(rounds.handed_over_at.get_or_insert(now)),
                (&Body::ReadIndex { index }, Detail::Answers(id)) => {
                    let Arrival { time, next_round, commit } =
                        *rounds.requests.get(&(*peer, id)).unwrap_or(&Arrival::NEVER);
                    let confirmed = rounds.answered_from(next_round).with(leader);
                    rounds.update_confirmed_at(now, is_quorum);
                    let has_led = is_quorum(confirmed) || rounds.is_leased_at(time, self.lease);
                    ensure(
                        has_led && index >= commit,
                        NAME,
                        "unconfirmed-index",
                        &[&leader, &(*peer as usize), &index, &commit],
                        || {
                            format!(
                                "n{leader} gives n{peer} the read index {index}, which may be \
                                 stale\n  it had committed {commit} when the request arrived, and \
                                 since then only [{confirmed}] have confirmed its leadership"
                            )
                        },
                    )?;
                }
                _ => {}
            }
        }
        let served = activity.replies.iter().filter(|it| it.result.is_ok()).map(|it| &it.call);
        let elected_at = rounds.elected_at;
        let mut served =
            served.filter(|it| it.route == Route::Linearizable && it.time > elected_at).peekable();
        // A round may have been confirmed by a quorum of an earlier group.
        if served.peek().is_some() || change.group != change.group_before {
            rounds.update_confirmed_at(now, is_quorum);
        }
        for call in served {
            ensure(
                rounds.confirmed_at >= Some(call.time)
                    || rounds.is_leased_at(call.time, self.lease),
                NAME,
                "unconfirmed-read",
                &[&leader],
                || {
                    format!(
                        "n{leader} serves a read without a lease, or a quorum's answers since it arrived"
                    )
                },
            )?;
        }
        Ok(())
    }
}
