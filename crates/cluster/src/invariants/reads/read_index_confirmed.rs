//! ReadsConfirmed: a leader serves a read, or sends a follower a read index, only when a quorum has
//! answered heartbeats that were sent after the request arrived (dissertation 6.4). For its own
//! reads, heartbeats within a lease before that count too.
//!
//! A read that older heartbeats confirm is stale only if another leader has just committed, which
//! is rare. This check also reports the reads that are correct only by luck.

use std::collections::BTreeMap;

use quorate_oracle::consensus::quorum::{Group, Members};
use quorate_oracle::etcd_model::Route;
use quorate_raft::Term;
use quorate_spec::trace::{Body, Detail, Event};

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
    /// The followers' requests, each with the number of the next round and the commit index.
    requests: BTreeMap<(u32, u64), (usize, u64)>,
}

impl Rounds {
    fn answered_from(&self, round: usize) -> Members {
        self.answered.iter().filter(|it| *it.1 >= round.max(1)).map(|it| *it.0).collect()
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
            (Some(Event::Receive { message, .. }), _) if message.term != term.0 => {}
            (Some(Event::Receive { from, .. }), Detail::Confirms(round)) => {
                let answered = rounds.answered.entry(*from as usize).or_default();
                *answered = (round as usize).max(*answered);
            }
            // The network may duplicate a request. Its first arrival counts.
            (Some(Event::Receive { from, .. }), Detail::Asks(id)) => {
                let arrival = (rounds.begun.len(), change.before.commit.0);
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
                    let (next, commit) =
                        rounds.requests.get(&(*peer, id)).unwrap_or(&(usize::MAX, 0));
                    let confirmed = rounds.answered_from(*next).with(leader);
                    ensure(
                        is_quorum(confirmed) && index >= *commit,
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
            let confirmed =
                rounds.answered.values().filter(|it| is_quorum(rounds.answered_from(**it)));
            let last = confirmed.max().and_then(|round| rounds.begun.get(*round).copied());
            let alone = is_quorum(Members::default()).then_some(now);
            rounds.confirmed_at = rounds.confirmed_at.max(last).max(alone);
        }
        for call in served {
            let lease =
                if rounds.handed_over_at.is_some_and(|at| at < call.time) { 0 } else { self.lease };
            ensure(
                rounds.confirmed_at.is_some_and(|at| at + lease >= call.time),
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
