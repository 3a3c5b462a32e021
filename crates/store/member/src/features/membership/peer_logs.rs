//! Keeps members that have forgotten from outvoting one that knows.
//!
//! A member may have started from an old copy of its directory, or from an empty one, and cannot
//! tell. Until it has caught up, it therefore asks its peers about their logs, and votes for none
//! that lacks:
//!
//! - an entry that a peer knows to be committed. No rightful leader lacks one, so this holds for good.
//! - the last entry of a peer that can stand. A log's commit index lags, so that entry may have been
//!   acknowledged. But the peer may also be unable to win, so this holds only while it answers, and
//!   until it has had a few elections.
//!
//! A quorum that lacks an acknowledged write has a member that has forgotten it, so no other member
//! needs this rule, and it delays no failover of a cluster that has been running.
//!
//! If the peer that knows is away, the others may begin a second history. So a member also compares
//! its log with that of each new leader, and halts if the two cannot both be right.
//!
//! A copy may be so old that it refuses the peer as a stranger. It then still answers, and the peer
//! halts. But a copy from when the member was alone has had no quorum's consent, so it halts itself if
//! the stranger's cluster is at work, unless an operator has forced it to go on alone.

use std::collections::{BTreeMap, BTreeSet};

use quorate_raft::{Body, LogIndex, Message, NodeId, Term};

use crate::action_queue::Actions;
use crate::api::inputs_and_outputs::{HaltReason, Output};
use crate::api::log_comparison::{EntryId, LogAnswer, LogMessage, LogQuestion, Sample};
use crate::codec;
use crate::consensus::log_journal::EntryKind;
use crate::core::Core;
use crate::time::Time;

/// How many of its own election timeouts a peer with a longer log gets, in which it stands at least
/// three times.
const TIMEOUTS_TO_WIN: u64 = 6;
/// An unanswered leader is asked again after this part of an election timeout.
const RETRY_DIVISOR: u64 = 20;
/// How far back a sample is sought. Only elections and changes of the group add other entries.
const MAX_SAMPLE_DISTANCE: usize = 64;

#[derive(Debug, Default)]
pub(crate) struct PeerLogs {
    /// The latest entry that a peer has reported as committed.
    committed: (Term, LogIndex),
    /// The peers that answer, and can stand.
    candidates: BTreeMap<NodeId, Candidate>,
    /// Members that have asked this one. A copy from before they joined does not list them.
    askers: BTreeSet<NodeId>,
    comparison: Option<Comparison>,
}

/// The comparison with the leader, since the member last had none. Members that have forgotten can
/// elect the same leader in the same term again.
#[derive(Debug)]
struct Comparison {
    leader: NodeId,
    term: Term,
    /// `None` once it is answered. It describes the log before this leader has added to it, however
    /// often it is lost.
    question: Option<LogQuestion>,
    asked_at: Time,
}

#[derive(Debug)]
struct Candidate {
    last: (Term, LogIndex),
    /// When it has had its chance.
    deadline: Time,
    /// When the first question since its last answer was sent.
    unanswered_since: Option<Time>,
}

impl PeerLogs {
    /// Asks all peers while the member has no leader, which also tells them what is committed here. It
    /// is called at the start and at each upkeep.
    pub(crate) fn survey(&mut self, core: &mut Core, actions: &mut Actions) {
        self.candidates.retain(|_, candidate| {
            let timeout_ns = core.config.election_timeout_ns;
            candidate.unanswered_since.is_none_or(|since| core.now < since.after(timeout_ns))
        });
        self.update_expectation(core);
        let askers = std::mem::take(&mut self.askers);
        if core.consensus.raft.leader().is_some() {
            return;
        }
        for peer in core.consensus.repair_peers().union(&askers) {
            ask(*peer, question(core), core, actions);
        }
        for candidate in self.candidates.values_mut() {
            candidate.unanswered_since.get_or_insert(core.now);
        }
    }

    /// Tells Raft which log the member waits for.
    pub(crate) fn update_expectation(&mut self, core: &mut Core) {
        if core.state.is_caught_up() {
            self.committed = Default::default();
            self.candidates.clear();
        }
        let in_time = self.candidates.values().filter(|candidate| core.now < candidate.deadline);
        let end = in_time.map(|candidate| candidate.last).fold(self.committed, Ord::max);
        core.consensus.raft.expect_log(end);
    }

    /// Whether Raft may see a message. It may take an unproven commit index out of it.
    pub(crate) fn admits(
        &mut self,
        message: &mut Message,
        core: &Core,
        actions: &mut Actions,
    ) -> bool {
        let raft = &core.consensus.raft;
        if let Some(index) = raft.contradiction(message) {
            actions.halt(HaltReason::Diverged { peer: message.from, index });
            return false;
        }
        let is_of_leader = message.term >= raft.term()
            && matches!(
                message.body,
                Body::Append { .. } | Body::Heartbeat { .. } | Body::Snapshot(_)
            );
        if is_of_leader {
            self.compare_with(message.from, message.term, core, actions);
        }
        if let Body::Heartbeat { commit, .. } | Body::Commit { commit } = &mut message.body
            && !trusts_commit_index(*commit, message.term, core)
        {
            *commit = LogIndex::ZERO;
        }
        // That follower halts when it has this leader's answer.
        !raft.acknowledges_too_much(message)
    }

    fn compare_with(&mut self, leader: NodeId, term: Term, core: &Core, actions: &mut Actions) {
        let is_same = |it: &&Comparison| (it.leader, it.term) == (leader, term);
        let retry_ns = core.config.election_timeout_ns / RETRY_DIVISOR;
        match self.comparison.as_ref().filter(is_same) {
            Some(open) if open.question.is_some() => {
                if core.now < open.asked_at.after(retry_ns) {
                    return;
                }
            }
            Some(_) if core.consensus.raft.leader().is_some() => return,
            _ => {
                let question = Some(question(core));
                self.comparison = Some(Comparison { leader, term, question, asked_at: core.now });
            }
        }
        self.ask_leader(core, actions);
    }

    /// Before a request for a read index, this makes the leader's answer come first.
    pub(crate) fn repeat_question(&mut self, core: &Core, actions: &mut Actions) {
        if self.comparison.as_ref().is_some_and(|open| open.asked_at < core.now) {
            self.ask_leader(core, actions);
        }
    }

    /// Does nothing once it has answered.
    fn ask_leader(&mut self, core: &Core, actions: &mut Actions) {
        if let Some(open) = &mut self.comparison
            && let Some(question) = open.question
            && open.term >= core.consensus.raft.term()
        {
            open.asked_at = core.now;
            ask(open.leader, question, core, actions);
        }
    }

    pub(crate) fn handle(
        &mut self,
        from: NodeId,
        message: LogMessage,
        core: &mut Core,
        actions: &mut Actions,
    ) {
        match message {
            // Only its own leader can stop a member that has one.
            LogMessage::Question(question) if question.has_leader && is_stranger(from, core) => {
                let gives_way = leads_alone(core) && !core.state.past.is_forced();
                if let Some(entry) = missing_entry(question, core).filter(|_| gives_way) {
                    actions.halt(HaltReason::Diverged { peer: from, index: entry.get().1 });
                }
            }
            LogMessage::Question(question) => {
                let answer = LogMessage::Answer(answer(from, question, core));
                actions.output(Output::Send(answer.between(core.config.id, from)));
                self.askers.insert(from);
                self.committed = self.committed.max(question.committed.get());
                self.update_expectation(core);
            }
            LogMessage::Answer(answer) => match contradiction(answer, core) {
                // A member of an abandoned history must not stop the cluster that has replaced it.
                Some(_) if !is_peer(from, core) => {}
                Some(index) => actions.halt(HaltReason::Diverged { peer: from, index }),
                None => self.take_answer(from, answer, core),
            },
        }
    }

    fn take_answer(&mut self, from: NodeId, answer: LogAnswer, core: &mut Core) {
        let raft = &mut core.consensus.raft;
        if raft.leader() == Some(from) && raft.term() == Term(answer.term) {
            self.comparison.iter_mut().for_each(|comparison| comparison.question = None);
            if let Some(entry) = answer.acknowledged {
                raft.note_acknowledged(entry.get());
            }
        }
        self.committed = self.committed.max(answer.committed.get());
        let known = self.candidates.remove(&from);
        if let Some(last) = answer.stands_with {
            let chance_ns = answer.election_timeout_ns.saturating_mul(TIMEOUTS_TO_WIN);
            let deadline = known.map_or(core.now.after(chance_ns), |known| known.deadline);
            self.candidates
                .insert(from, Candidate { last: last.get(), deadline, unanswered_since: None });
        }
        self.update_expectation(core);
    }
}

/// Whether a heartbeat's commit index, which rests on what the member has acknowledged, is about the
/// entries in its log. An old copy may have others in their place, unless it has an entry of the
/// leader's term. Until then appends bring the index. Raft deals with a loss that it can see.
fn trusts_commit_index(commit: LogIndex, term: Term, core: &Core) -> bool {
    let view = core.consensus.raft.view();
    core.state.is_caught_up()
        || view.log.last_term() >= term
        || view.abstains
        || commit > view.log.last_index()
}

fn is_peer(id: NodeId, core: &Core) -> bool {
    core.consensus.raft.leader() == Some(id) || core.consensus.repair_peers().contains(&id)
}

/// A leader answers a member that it has only just removed, like any follower.
fn is_stranger(id: NodeId, core: &Core) -> bool {
    let followers = core.consensus.raft.view().progress;
    !is_peer(id, core) && followers.iter().all(|follower| follower.id != id)
}

fn leads_alone(core: &Core) -> bool {
    core.consensus.leads() && core.consensus.raft.may_stand_at_start()
}

pub(crate) fn question(core: &Core) -> LogQuestion {
    let raft = &core.consensus.raft;
    LogQuestion {
        term: raft.term().0,
        committed: EntryId::new(raft.committed()),
        last: EntryId::new(raft.log().end()),
        sample: core.state.past.samples().next(),
        has_leader: raft.leader().is_some(),
    }
}

fn ask(peer: NodeId, question: LogQuestion, core: &Core, actions: &mut Actions) {
    actions.output(Output::Send(LogMessage::Question(question).between(core.config.id, peer)));
}

fn answer(to: NodeId, question: LogQuestion, core: &Core) -> LogAnswer {
    let raft = &core.consensus.raft;
    let (last_term, last_index) = question.last.get();
    let (agreement, _) = raft.log().last_not_above(last_index, last_term);
    let earlier = (1..=agreement.0).rev().take(MAX_SAMPLE_DISTANCE);
    let compacted = core.state.past.samples().filter(|sample| {
        let (term, index) = sample.entry.get();
        term <= last_term && index <= last_index
    });
    let mut samples = earlier.filter_map(|index| sample_at(LogIndex(index), core)).chain(compacted);
    let follower = raft.view().progress.iter().find(|follower| follower.id == to);
    LogAnswer {
        term: raft.term().0,
        committed: EntryId::new(raft.committed()),
        stands_with: raft.may_stand().then(|| EntryId::new(raft.log().end())),
        election_timeout_ns: core.config.election_timeout_ns,
        sample: samples.next(),
        acknowledged: follower.and_then(|follower| {
            Some(EntryId::new((raft.log().term(follower.matched)?, follower.matched)))
        }),
        lacks: missing_entry(question, core),
    }
}

/// A committed entry of the asker that this member would have to have, and lacks. A leader has all
/// that were committed up to its term, and nobody can have a later term than the only voter.
fn missing_entry(question: LogQuestion, core: &Core) -> Option<EntryId> {
    let raft = &core.consensus.raft;
    if !(core.consensus.leads() && raft.term().0 >= question.term || leads_alone(core)) {
        return None;
    }
    let (term, index) = question.committed.get();
    let own_term = raft.log().term(index).or_else(|| core.state.past.term(index));
    let is_missing = index > raft.log().last_index() || own_term.is_some_and(|own| own != term);
    is_missing.then_some(question.committed).or_else(|| replaced_entry(question.sample, core))
}

/// The entry of a peer's sample, if this member has something else in the same place and term.
fn replaced_entry(sample: Option<Sample>, core: &Core) -> Option<EntryId> {
    let sample = sample?;
    let (term, index) = sample.entry.get();
    let is_no_request = core.consensus.journal.get(index).is_some_and(|own| {
        own.term == term && (own.kind == EntryKind::Change || own.payload.is_empty())
    });
    let mut own = sample_at(index, core).into_iter().chain(core.state.past.samples());
    let is_other_request = own.any(|own| own.entry == sample.entry && own != sample);
    (is_no_request || is_other_request).then_some(sample.entry)
}

/// The entry at which an answer shows that the peer has another history.
fn contradiction(answer: LogAnswer, core: &Core) -> Option<LogIndex> {
    let excluded = Some(answer.committed).filter(|it| core.consensus.raft.excludes(it.get()));
    let entry = answer.lacks.or(excluded).or_else(|| replaced_entry(answer.sample, core));
    entry.map(|entry| entry.get().1)
}

/// The entry at `index`, if the log has it and it is a request.
fn sample_at(index: LogIndex, core: &Core) -> Option<Sample> {
    let entry = core.consensus.journal.get(index).filter(|it| it.kind == EntryKind::Request)?;
    let (header, _) = codec::decode(&entry.payload).ok()?;
    Some(Sample { entry: EntryId::new((entry.term, index)), request: header.id.0 })
}
