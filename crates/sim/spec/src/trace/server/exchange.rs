//! The exact contents of a server's messages.
//!
//! A wrong field may do harm only after several more rare events, or may merely waste time. So each
//! field is compared with the one that the server's state gave when it decided on the message. A
//! reply may leave later, once the disk has caught up, so its request leaves a note of what is due.

use std::collections::{BTreeMap, BTreeSet};

use super::{Server, end_at};
use crate::trace::message::{Body, Detail, End, Message};
use crate::trace::{BrokenRule, Group, Role, ServerId, ServerState, diverges};

/// A message that has arrived or left, with the other server.
pub(in crate::trace) type Sent<'a> = (ServerId, &'a Message, Detail);

/// What a server has heard and said since its start.
#[derive(Clone, Debug, Default)]
pub(super) struct Exchange {
    /// The replies that requests have called for, with their receivers and terms.
    due: Vec<(ServerId, u64, Reply)>,
    /// The last indexes of the snapshots that have arrived. Their replies come when they are whole.
    snapshots: BTreeSet<u64>,
    /// The servers that would vote for this one, each with the term.
    pre_votes: BTreeSet<(u64, ServerId)>,
    /// Its log's end when it last stood, and whether a leader had asked it to.
    candidacy: (End, bool),
    /// Its log's ends before it sent a message of its term. Until then messages wait for the disk.
    early_ends: BTreeSet<End>,
    /// Its commit index and its log's length before the event.
    before: (u64, u64),
    /// As a leader: its last round before the event, and its last round so far.
    rounds: (u64, u64),
    /// As a leader: each follower's latest acknowledgement; `None` once it has lost entries. The
    /// highest would be wrong, since a leader forgets that of a follower that leaves and returns.
    acknowledged: BTreeMap<ServerId, Option<u64>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Reply {
    Accepted { matched: u64 },
    Rejected { previous: u64, hint: End },
    Lost { committed: u64 },
    Heartbeat { round: u64 },
    Vote,
    PreVote { campaign: u64, granted: bool },
}

impl Reply {
    fn of(body: &Body, detail: Detail) -> Option<Reply> {
        Some(match (body, detail) {
            (&Body::Accepted { matched }, _) => Reply::Accepted { matched },
            (Body::Vote { .. }, _) => Reply::Vote,
            (_, Detail::Rejected { previous, hint }) => Reply::Rejected { previous, hint },
            (_, Detail::Lost { committed }) => Reply::Lost { committed },
            (_, Detail::Confirms(round)) => Reply::Heartbeat { round },
            (_, Detail::PreVoteReply { campaign, granted }) => Reply::PreVote { campaign, granted },
            _ => return None,
        })
    }

    /// Whether this reply may be given where `due` is called for. A server may refuse any pre-vote,
    /// since it may still hear its leader.
    fn fulfils(self, due: Reply) -> bool {
        match (self, due) {
            (
                Reply::PreVote { campaign, granted: false },
                Reply::PreVote { campaign: asked, .. },
            ) => campaign == asked,
            _ => self == due,
        }
    }
}

impl Server {
    /// Notes what an event calls for, before the server's state follows it.
    pub(in crate::trace) fn expect(
        &mut self,
        id: ServerId,
        received: Option<Sent<'_>>,
        after: &ServerState,
        group: &dyn Group,
    ) -> Result<(), BrokenRule> {
        let early_end = (!self.has_announced(self.state.term)).then(|| self.end());
        let exchange = &mut self.exchange;
        exchange.early_ends.extend(early_end);
        exchange.before = (self.state.commit, self.log.len() as u64);
        if after.term != self.state.term {
            exchange.rounds.1 = 0;
            exchange.acknowledged.clear();
            exchange.early_ends.clear();
        }
        exchange.rounds.0 = exchange.rounds.1;
        if let Some(received) = received {
            self.note_received(received, after);
        }
        let has_voted =
            after.vote.is_some() && (after.term, after.vote) != (self.state.term, self.state.vote);
        let candidate = match received {
            Some((_, Message { body: Body::RequestVote { end }, .. }, _)) => *end,
            _ => self.end(),
        };
        if let Some(lost) = self.lost().filter(|lost| has_voted && candidate < *lost) {
            let did = format!("n{id} votes in term {} for a log that ends {candidate}", after.term);
            return diverges(
                "abstain",
                did,
                format!("to abstain, since it has lost a log that ended {lost}"),
            );
        }
        if !has_voted || after.vote != Some(id) {
            return Ok(());
        }
        let is_asked = received.is_some_and(|(_, message, detail)| {
            detail == Detail::TimeoutNow && message.term + 1 == after.term
        });
        self.exchange.candidacy = (self.end(), is_asked);
        let pre_votes = std::mem::take(&mut self.exchange.pre_votes);
        if is_asked || group.has_quorum(&|it| it == id || pre_votes.contains(&(after.term, it))) {
            return Ok(());
        }
        let did = format!("n{id} stands in term {}", after.term);
        diverges(
            "stand",
            did,
            "to stand with the pre-votes of a quorum, or when its leader asks it to",
        )
    }

    fn note_received(&mut self, (from, message, detail): Sent<'_>, after: &ServerState) {
        let (is_stale, commit) = (message.term < after.term, self.state.commit);
        let reply = match (&message.body, detail) {
            (Body::Append { previous, .. }, _) if is_stale => {
                Reply::Rejected { previous: previous.index, hint: End::default() }
            }
            (Body::Append { previous, terms, .. }, _) if previous.index < commit => {
                // The committed entries agree, so the server may also take those that follow them.
                let matched = previous.index + terms.len() as u64;
                if matched > commit {
                    self.exchange.due.push((from, after.term, Reply::Accepted { matched }));
                }
                Reply::Accepted { matched: commit }
            }
            (Body::Append { previous, terms, .. }, _) => {
                let ends = (0..=previous.index.min(self.log.len() as u64)).rev();
                let mut ends = ends.filter_map(|index| end_at(&self.log, index));
                match ends.find(|end| end.term <= previous.term).unwrap_or_default() {
                    end if end == *previous => {
                        Reply::Accepted { matched: end.index + terms.len() as u64 }
                    }
                    hint => Reply::Rejected { previous: previous.index, hint },
                }
            }
            (Body::RequestVote { .. }, _) => Reply::Vote,
            (_, Detail::Round(round)) => {
                Reply::Heartbeat { round: if is_stale { 0 } else { round } }
            }
            (_, Detail::PreVote(end)) => {
                let is_free = !is_stale && after.role != Role::Leader && Some(end) >= self.lost();
                Reply::PreVote { campaign: message.term + 1, granted: is_free && end >= self.end() }
            }
            _ => return self.exchange.note_other(from, message, detail, is_stale),
        };
        self.exchange.due.push((from, after.term, reply));
    }

    /// Checks the fields of a message. `may_have_lost`: the server's disk was damaged.
    pub(in crate::trace) fn check_fields(
        &mut self,
        id: ServerId,
        (to, Message { term, body }, detail): Sent<'_>,
        may_have_lost: bool,
    ) -> Result<(), BrokenRule> {
        let allowed = match Reply::of(body, detail) {
            Some(reply) => self.check_reply(to, *term, reply, may_have_lost),
            // The message has waited for the disk, and the state has moved on.
            None if *term < self.state.term => Ok(()),
            None => self.check_request(to, body, detail),
        };
        allowed.or_else(|allowed| {
            let fields = match (body, detail) {
                (_, Detail::None) => format!("{body:?}"),
                (Body::Other, _) => format!("{detail:?}"),
                _ => format!("{body:?} with {detail:?}"),
            };
            diverges(
                rule_of_fields(body, detail),
                format!("n{id} told n{to} in term {term} {fields}"),
                allowed,
            )
        })
    }

    /// The error says what is allowed.
    fn check_reply(
        &mut self,
        to: ServerId,
        term: u64,
        reply: Reply,
        may_have_lost: bool,
    ) -> Result<(), String> {
        let Exchange { due, snapshots, .. } = &mut self.exchange;
        let is_for = |it: &(ServerId, u64, Reply)| (it.0, it.1) == (to, term);
        // A refusal must not use up the note of a grant while there is a note of its own.
        let exact = due.iter().rposition(|it| is_for(it) && reply == it.2);
        let fulfilled = || due.iter().rposition(|it| is_for(it) && reply.fulfils(it.2));
        if let Some(position) = exact.or_else(fulfilled) {
            due.remove(position);
            return Ok(());
        }
        let is_allowed = match reply {
            Reply::Accepted { matched } => {
                snapshots.contains(&matched)
                    || !snapshots.is_empty() && matched <= self.state.commit
            }
            Reply::Rejected { previous, hint } => {
                snapshots.contains(&previous) && hint == End::default()
            }
            Reply::Lost { committed } => may_have_lost && committed <= self.state.commit,
            _ => false,
        };
        let last =
            || Vec::from_iter(due.iter().rev().filter(|it| is_for(it)).take(3).map(|it| it.2));
        let allowed = || format!("a reply that a request has called for, of late {:?}", last());
        is_allowed.then_some(()).ok_or_else(allowed)
    }

    /// The error says what is allowed.
    fn check_request(&mut self, to: ServerId, body: &Body, detail: Detail) -> Result<(), String> {
        let require =
            |holds: bool, allowed: &dyn Fn() -> String| holds.then_some(()).ok_or_else(allowed);
        let (own, own_end, matched) = (self.state.commit, self.end(), self.matched(to));
        let Exchange { before: (least, length), candidacy, .. } = self.exchange;
        let is_own = |commit: u64| {
            require((least..=own).contains(&commit), &|| format!("its commit index, {own}"))
        };
        if let Detail::Round(round) = detail {
            let (before, last) = &mut self.exchange.rounds;
            *last = round.max(*last);
            require(round > *before, &|| format!("a round after {before}"))?;
        }
        match (body, detail) {
            (Body::RequestVote { end }, _) => {
                require((*end, detail == Detail::Transfer) == candidacy, &|| {
                    let how = if candidacy.1 { "with" } else { "without" };
                    format!("its log's end {}, {how} a transfer", candidacy.0)
                })
            }
            (_, Detail::PreVote(end)) => {
                let is_own = end == own_end || self.exchange.early_ends.contains(&end);
                require(is_own, &|| format!("its log's end {own_end}"))
            }
            (Body::Append { previous, commit, .. }, _) => {
                let known = self.exchange.acknowledged.get(&to).copied().flatten().unwrap_or(0);
                require(previous.index >= known, &|| format!("entries after the {known} it has"))?;
                is_own(*commit)
            }
            (Body::Commit { commit } | Body::Heartbeat { commit }, _) => {
                require(*commit <= own.min(matched), &|| {
                    format!("up to its commit index {own}, and to the {matched} acknowledged")
                })
            }
            (Body::Snapshot { end }, _) => {
                require(end.index <= own && end_at(&self.log, end.index) == Some(*end), &|| {
                    format!("a snapshot of its own entries, up to {own}")
                })
            }
            (Body::ReadIndex { index }, _) => {
                require(*index <= own, &|| format!("up to its commit index, {own}"))
            }
            (_, Detail::TimeoutNow) => require(matched >= length, &|| {
                format!("to hand over once the successor has {length} entries, and not {matched}")
            }),
            _ => Ok(()),
        }
    }
}

impl Exchange {
    /// Notes a message that calls for no reply at once.
    fn note_other(&mut self, from: ServerId, message: &Message, detail: Detail, is_stale: bool) {
        match (&message.body, detail) {
            (Body::Snapshot { end }, _) => drop(self.snapshots.insert(end.index)),
            (_, Detail::PreVoteReply { campaign, granted: true }) => {
                self.pre_votes.insert((campaign, from));
            }
            _ if is_stale => {}
            (Body::Accepted { matched }, _) => {
                let known = self.acknowledged.entry(from).or_insert(Some(0));
                *known = known.and(Some(*matched));
            }
            // The follower may have left, and have come back with an empty disk.
            (_, Detail::Rejected { .. }) => {
                self.acknowledged.entry(from).and_modify(|known| *known = known.and(Some(0)));
            }
            (_, Detail::Lost { .. }) => drop(self.acknowledged.insert(from, None)),
            _ => {}
        }
    }
}

/// The name of the rule for the fields of such a message.
fn rule_of_fields(body: &Body, detail: Detail) -> &'static str {
    match (body, detail) {
        (Body::RequestVote { .. }, _) => "fields-of-request-vote",
        (Body::Vote { .. }, _) => "fields-of-vote",
        (Body::Append { .. }, _) => "fields-of-append",
        (Body::Accepted { .. }, _) => "fields-of-accepted",
        (Body::Snapshot { .. }, _) => "fields-of-snapshot",
        (Body::Commit { .. }, _) => "fields-of-commit",
        (Body::Heartbeat { .. }, _) => "fields-of-heartbeat",
        (Body::ReadIndex { .. }, _) => "fields-of-read-index",
        (_, Detail::PreVote(_)) => "fields-of-pre-vote",
        (_, Detail::PreVoteReply { .. }) => "fields-of-pre-vote-reply",
        (_, Detail::Transfer | Detail::TimeoutNow) => "fields-of-transfer",
        (_, Detail::Rejected { .. }) => "fields-of-rejected",
        (_, Detail::Lost { .. }) => "fields-of-lost",
        (_, Detail::Round(_) | Detail::Confirms(_)) => "fields-of-round",
        (_, Detail::Asks(_) | Detail::Answers(_)) => "fields-of-read",
        (_, Detail::None) => "fields",
    }
}
