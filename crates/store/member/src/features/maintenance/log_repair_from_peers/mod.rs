//! Repairs the log entry by entry, when damage has left no log that a quorum would elect.
//!
//! A member's log ends at its first damage, and usually a leader sends the rest again. If all logs are
//! damaged, nobody can become that leader. But a member in doubt still has the intact entries behind
//! its holes, and its peers may have those in the holes.
//!
//! So at each election timeout that it spends without a leader, such a member asks its peers for the
//! entries that it lacks. A peer that is asked does the same, since it may be the only one whose
//! snapshot covers a hole. Once the entries make a log that a quorum would elect, the member takes
//! that log, and an ordinary election follows.
//!
//! Taking a log begins a new term. That deposes no leader, since only peers without one answer.

mod loose_entries;

use std::collections::{BTreeMap, BTreeSet};

use prost::Message as _;
use quorate_raft::{
    Body, Configuration, EntryMeta, LogIndex, Message, NodeId, Raft, RaftEvent, Term,
};
use quorate_wal::Salvaged;

use self::loose_entries::{LooseEntries, Position, is_wanted};
use crate::action_queue::{Action, Actions};
use crate::api::inputs_and_outputs::Output;
use crate::api::log_comparison::EntryId;
use crate::api::lost_entries::{FoundEntries, LooseEntry, RepairMessage, WantedEntries};
use crate::api::members::KnownMember;
use crate::codec::conf_change;
use crate::consensus::log_journal::EntryKind;
use crate::core::Core;

#[derive(Debug, Default)]
pub(crate) struct LogRepairFromPeers {
    /// From this member's damaged segments, from its log, and from its peers.
    entries: LooseEntries,
    /// The peers that have asked this member for entries or its vote since it last asked them.
    askers: BTreeSet<NodeId>,
    round: Option<Round>,
    /// How often the member has taken a repaired log.
    pub(crate) repairs: u64,
}

/// The questions of one election timeout.
#[derive(Debug)]
struct Round {
    /// The member's term. A later one shows that somebody stands, or has repaired its log.
    term: Term,
    /// The members that the loose entries add. The log may end before it has any of today's.
    joiners: Vec<KnownMember>,
    /// For each peer whose last answer had no new entries, the least log that it would vote for.
    voters: BTreeMap<NodeId, Position>,
}

impl LogRepairFromPeers {
    pub(crate) fn add_salvaged(&mut self, salvaged: Vec<Salvaged>) {
        self.entries.extend(salvaged.into_iter().map(loose_entries::of_salvaged));
    }

    /// The further members to which the driver has to connect.
    pub(crate) fn joiners(&self) -> &[KnownMember] {
        self.round.as_ref().map_or(&[], |round| &round.joiners)
    }

    /// A member that has started over may know no peer but a candidate that it has to refuse.
    pub(crate) fn note_candidate(&mut self, message: &Message, core: &Core) {
        if matches!(message.body, Body::PreVote { .. }) && core.consensus.raft.doubt().is_some() {
            self.askers.insert(message.from);
        }
    }

    /// Whether a round should begin at the election timeout that is about to be handled. An ordinary
    /// election gets the first timeout without a leader.
    pub(crate) fn is_due(&self, core: &Core) -> bool {
        let raft = &core.consensus.raft;
        is_leaderless(raft) && (raft.doubt().is_some() || !self.askers.is_empty())
    }

    /// Asks the peers that the member knows, and all that it has any other hint of.
    pub(crate) fn begin_round(
        &mut self,
        known: &[KnownMember],
        core: &Core,
        actions: &mut Actions,
    ) {
        let raft = &core.consensus.raft;
        self.entries.extend(entries_of_log(raft.commit(), core));
        let mut peers = std::mem::take(&mut self.askers);
        peers.extend(known.iter().map(|member| member.id));
        if raft.membership().current().is_empty() {
            peers.extend(core.config.founders.iter().flatten());
        }
        let mut joiners = Vec::new();
        for entry in self.entries.iter().filter(|entry| entry.is_change) {
            let changes = conf_change::decode(&entry.payload).into_iter().flat_map(|it| it.changes);
            peers.extend(changes.map(|change| change.member()));
            joiners.extend(conf_change::context(&entry.payload).joining);
        }
        peers.remove(&core.config.id);
        self.round = Some(Round { term: raft.term(), joiners, voters: BTreeMap::new() });
        self.ask(peers, core, actions);
        // The entries may remove all other voters.
        self.repair_if_possible(core, actions);
    }

    /// Frees the entries once they are of no more use.
    pub(crate) fn run_periodic_tasks(&mut self, core: &Core) {
        let raft = &core.consensus.raft;
        if raft.leader().is_some() {
            self.round = None;
            self.askers.clear();
            if raft.doubt().is_none() {
                self.entries = LooseEntries::default();
            }
        }
    }

    pub(crate) fn handle(
        &mut self,
        from: NodeId,
        message: RepairMessage,
        core: &Core,
        actions: &mut Actions,
    ) {
        if !is_leaderless(&core.consensus.raft) {
            return;
        }
        match message {
            RepairMessage::Wanted(wanted) => {
                self.askers.insert(from);
                let found = RepairMessage::Found(self.find(&wanted, core));
                actions.output(Output::Send(found.between(core.config.id, from)));
            }
            RepairMessage::Found(found) => self.take_answer(from, found, core, actions),
        }
    }

    fn ask(&self, peers: impl IntoIterator<Item = NodeId>, core: &Core, actions: &mut Actions) {
        let commit = core.consensus.raft.commit().0;
        let wanted = RepairMessage::Wanted(WantedEntries { commit, known: self.entries.runs() });
        for peer in peers {
            actions.output(Output::Send(wanted.between(core.config.id, peer)));
        }
    }

    fn find(&self, wanted: &WantedEntries, core: &Core) -> FoundEntries {
        let all = entries_of_log(LogIndex(wanted.commit), core).chain(self.entries.iter().cloned());
        let mut room = core.config.raft.max_bytes_per_message;
        let mut entries = Vec::new();
        for entry in all.filter(|entry| is_wanted(entry, wanted)) {
            let bytes = entry.encoded_len() as u64;
            if bytes > room && !entries.is_empty() {
                break;
            }
            room = room.saturating_sub(bytes);
            entries.push(entry);
        }
        FoundEntries { least_log: EntryId::new(least_log(&core.consensus.raft)), entries }
    }

    fn take_answer(
        &mut self,
        from: NodeId,
        found: FoundEntries,
        core: &Core,
        actions: &mut Actions,
    ) {
        let Some(round) = &mut self.round else { return };
        // Only news leads to the next question, so that a repeated answer does not double them.
        if self.entries.extend(found.entries) {
            return self.ask([from], core, actions);
        }
        round.voters.insert(from, found.least_log.get());
        self.repair_if_possible(core, actions);
    }

    fn repair_if_possible(&mut self, core: &Core, actions: &mut Actions) {
        let raft = &core.consensus.raft;
        let Some(round) = self.round.as_ref().filter(|it| it.term == raft.term()) else { return };
        let would_win = |end: Position, group: &Configuration| {
            let grants = |voter| round.voters.get(&voter).is_some_and(|least| *least <= end);
            end > raft.log().end()
                && end >= least_log(raft)
                && group.is_voter(raft.id())
                && group.has_quorum(|voter| voter == raft.id() || grants(voter))
        };
        let (_, group) = raft.membership().at(raft.commit());
        let Some(log) = self.entries.best_log(raft.committed(), group, would_win) else { return };
        actions.push(repair_with(&log));
        self.round = None;
        self.repairs += 1;
    }
}

fn is_leaderless(raft: &Raft) -> bool {
    raft.leader().is_none() && raft.view().leader_silent
}

/// The end of the least log that the member votes for.
fn least_log(raft: &Raft) -> Position {
    raft.log().end().max(raft.least_electable_log())
}

/// The entries of the member's log after an index.
fn entries_of_log(after: LogIndex, core: &Core) -> impl Iterator<Item = LooseEntry> {
    let log = core.consensus.raft.log();
    (after.max(log.base()).0..log.last_index().0).map(LogIndex).map(move |previous| {
        let entry = core.consensus.journal.get(previous.next()).expect("Raft's log has it");
        LooseEntry {
            id: EntryId::new((entry.term, previous.next())),
            previous_term: log.term(previous).map(|term| term.0),
            is_change: entry.kind == EntryKind::Change,
            payload: entry.payload.clone(),
        }
    })
}

/// The action by which the member takes these entries, which follow its committed ones.
fn repair_with(log: &[&LooseEntry]) -> Action {
    let entries =
        log.iter().map(|it| EntryMeta { term: it.id.get().0, size: it.payload.len() as u32 });
    let changes = log.iter().filter(|entry| entry.is_change).map(|entry| {
        (entry.id.get().1, conf_change::decode(&entry.payload).expect("it has changed the group"))
    });
    let event = RaftEvent::Repair { entries: entries.collect(), changes: changes.collect() };
    Action::Repair(event, log.iter().map(|entry| entry.payload.clone()).collect())
}
