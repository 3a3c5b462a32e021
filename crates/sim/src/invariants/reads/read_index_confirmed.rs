//! ReadsConfirmed: a leader sends a follower a read index only when a quorum has answered
//! heartbeats that were sent after the request arrived (dissertation 6.4).
//!
//! A read that older heartbeats confirm is stale only if another leader has just committed, which
//! is rare. This check also reports the reads that are correct only by luck.

use std::collections::BTreeMap;

use quorate_raft::{ReadId, Term};

use crate::consensus::quorum::{Group, Members};
use crate::invariants::shadow_logs::Change;
use crate::invariants::{Checked, ensure, is_leader};
use crate::nodes::Confirmation;

pub(crate) const NAME: &str = "ReadsConfirmed";
pub(crate) const STATEMENT: &str = "a leader gives a read index only when a quorum has \
    confirmed its leadership since the request arrived";

/// The rounds of heartbeats of each member's last term as a leader.
#[derive(Debug)]
pub(crate) struct ReadsConfirmed(Vec<Rounds>);

#[derive(Clone, Debug, Default)]
struct Rounds {
    term: Term,
    /// The last round that the leader has sent.
    sent: u64,
    /// The last round that each member has answered.
    answered: BTreeMap<usize, u64>,
    /// The ReadIndex requests, each with the last round that was sent before it arrived.
    requests: BTreeMap<(usize, ReadId), u64>,
}

impl ReadsConfirmed {
    pub(crate) fn new(members: usize) -> ReadsConfirmed {
        ReadsConfirmed(vec![Rounds::default(); members])
    }

    /// The members that have answered a leader's latest heartbeats.
    pub(crate) fn live(&self, leader: usize) -> Members {
        let Rounds { sent, answered, .. } = &self.0[leader];
        answered
            .iter()
            .filter(|(_, round)| **round >= (*sent).max(1))
            .map(|(member, _)| *member)
            .collect()
    }

    /// `groups` are those in force at the member before and after the step.
    pub(crate) fn check(&mut self, change: &Change<'_>, groups: [Group; 2]) -> Checked {
        if !is_leader(change.after.role) {
            return Ok(());
        }
        let (leader, term) = (change.member, change.after.term);
        let rounds = &mut self.0[leader];
        if rounds.term != term {
            *rounds = Rounds { term, ..Rounds::default() };
        }
        for &(_, peer, message) in
            change.activity.confirmations.iter().filter(|(of, ..)| *of == term)
        {
            match message {
                Confirmation::Heartbeat(round) => rounds.sent = rounds.sent.max(round),
                Confirmation::HeartbeatReply(round) => {
                    let answered = rounds.answered.entry(peer).or_default();
                    *answered = round.max(*answered);
                }
                // The network may duplicate a request. Its first arrival counts.
                Confirmation::ReadIndex(id) => {
                    rounds.requests.entry((peer, id)).or_insert(rounds.sent);
                }
                Confirmation::ReadIndexReply(id) => {
                    let Some(before) = rounds.requests.get(&(peer, id)) else { continue };
                    let later = rounds.answered.iter().filter(|(_, round)| *round > before);
                    let confirmed =
                        later.map(|(member, _)| *member).collect::<Members>().with(leader);
                    ensure(groups.iter().any(|group| group.has_quorum(confirmed)), NAME, || {
                        format!(
                            "n{leader} gives n{peer} a read index, though only [{confirmed}] have confirmed \
                             its leadership since the request arrived"
                        )
                    })?;
                }
            }
        }
        Ok(())
    }
}
