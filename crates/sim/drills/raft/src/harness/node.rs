//! One Raft and its driver, which keeps its side of the contract and checks the other side.

use std::collections::{BTreeMap, VecDeque};

use quorate_drill_kit::verdict::{failed, same};
use quorate_drill_kit::{Breach, Checked};
use quorate_raft::{
    AppendOutcome, Body, Effect, EntryRange, IoId, LogIndex, Message, NodeId, Options, Raft,
    RaftEvent, Role, Round, Term, TimerKind,
};

use super::{Disk, PlainLog, Write};

pub const TIMERS: [TimerKind; 3] = [TimerKind::Election, TimerKind::Jitter, TimerKind::Heartbeat];

#[derive(Clone, Debug)]
pub struct Node {
    pub id: NodeId,
    pub options: Options,
    pub disk: Disk,
    /// Its own clock, in milliseconds.
    pub clock: u64,
    /// None while it is down.
    raft: Option<Raft>,
    /// The log after all writes that were handed out.
    pub log: PlainLog,
    /// Writes under way.
    pub writes: VecDeque<Write>,
    /// Writes on the disk that are not reported yet.
    pub completions: VecDeque<IoId>,
    /// The sequence number of the last write on the disk.
    written: u64,
    /// Messages that wait for a write, each with the term of the entry that it acknowledges.
    pub held: Vec<(IoId, Message, Option<Term>)>,
    /// Messages for the network to take.
    pub outbox: Vec<Message>,
    pub applied: u64,
    timers: [Option<u64>; 3],
    /// When each round began.
    pub begun: BTreeMap<Round, u64>,
    pub confirmed: Option<Round>,
    /// No effect waits.
    pub is_drained: bool,
}

impl Node {
    /// A member that is down.
    pub fn new(id: NodeId, options: Options, disk: Disk, clock: u64) -> Node {
        Node {
            id,
            options,
            clock,
            raft: None,
            log: disk.log.clone(),
            disk,
            writes: VecDeque::new(),
            completions: VecDeque::new(),
            written: 0,
            held: Vec::new(),
            outbox: Vec::new(),
            applied: 0,
            timers: [None; 3],
            begun: BTreeMap::new(),
            confirmed: None,
            is_drained: false,
        }
    }

    pub fn start(&mut self) -> Checked {
        assert!(!self.is_up(), "n{} is up", self.id);
        let restored = self.disk.restored(self.id, self.options.clone());
        let raft = self.raft.insert(Raft::new(restored).map_err(failed)?);
        raft.limit_doubt_to_term(self.disk.entry_term);
        self.log = self.disk.log.clone();
        self.applied = self.log.base;
        Ok(())
    }

    /// So many writes still reach the disk, and of the next one the snapshot and `torn` entries.
    pub fn crash(&mut self, survivors: usize, torn: Option<usize>) -> Checked {
        self.writes.iter().take(survivors).try_for_each(|write| self.disk.write(write))?;
        if let Some((write, entries)) = self.writes.get_mut(survivors).zip(torn) {
            write.entries.truncate(entries);
            write.hard_state = None;
            self.disk.write(write)?;
        }
        *self = Node::new(self.id, self.options.clone(), self.disk.clone(), self.clock);
        Ok(())
    }

    pub fn is_up(&self) -> bool {
        self.raft.is_some()
    }

    pub fn raft(&self) -> &Raft {
        self.raft.as_ref().expect("the member is up")
    }

    pub fn leads(&self) -> bool {
        matches!(&self.raft, Some(raft) if raft.role() == Role::Leader)
    }

    /// Whether it abstains, or will once it is up.
    pub fn abstains(&self) -> bool {
        self.raft.as_ref().map_or(self.disk.is_in_doubt(), |raft| raft.view().abstains)
    }

    /// The end of the log that it may have lost, now or once it is up.
    pub fn doubt(&self) -> Option<(Term, LogIndex)> {
        self.raft.as_ref().map_or(self.disk.doubt(), Raft::doubt)
    }

    /// Whether its doubt lets it vote for a log with this end.
    pub fn trusts(&self, end: (Term, LogIndex)) -> bool {
        self.doubt().is_none_or(|lost| end >= lost)
    }

    /// When a timer was set, if it runs.
    pub fn timer(&self, kind: TimerKind) -> Option<u64> {
        self.timers[kind as usize]
    }

    /// The round whose lease of this length holds by its clock.
    pub fn lease(&self, length: u64) -> Option<Round> {
        self.confirmed.filter(|round| self.clock - self.begun[round] < length)
    }

    pub fn handle(&mut self, event: RaftEvent) -> Checked {
        let raft = self.raft.as_mut().expect("the member is up");
        self.is_drained = false;
        match event {
            RaftEvent::Timer(kind) => self.timers[kind as usize] = None,
            RaftEvent::Persisted(id) => self.completions.retain(|it| it.sequence > id.sequence),
            RaftEvent::Compact { snapshot, through } => {
                let is_new = snapshot > raft.view().snapshot.index;
                raft.handle(event);
                let base = raft.log().base().0;
                let asked = self.log.base.max(through.0);
                let is_right = base == asked || (base < asked && !is_new);
                ensure!(is_right, "compaction", "the log is compacted to {base}, not {asked}");
                self.disk.log.compact(snapshot.0);
                self.log.compact(base);
                return self.check_whole_log();
            }
            _ => {}
        }
        raft.handle(event);
        Ok(())
    }

    /// Carries out the next effect.
    pub fn poll(&mut self) -> Result<Option<Effect>, Breach> {
        let Some(raft) = &mut self.raft else { return Ok(None) };
        let Some(effect) = raft.poll() else {
            self.is_drained = true;
            return self.check_nothing_is_left().map(|()| None);
        };
        match effect {
            Effect::Persist { id, ref snapshot, entries, hard_state } => {
                let (first, last) = entries.map_or((1, 0), |it| (it.first.0, it.last.0));
                let meta = |at| raft.log().meta(LogIndex(at)).expect("the log has what is written");
                let changes = raft.membership().changes(LogIndex(first), LogIndex(last));
                let changes = changes.map(|(index, change)| (index, change.clone())).collect();
                let entries = (first..last + 1).map(meta).collect();
                let snapshot = snapshot.clone();
                self.begin_write(Write { id, snapshot, first, entries, changes, hard_state })?;
            }
            Effect::Send { ref message, after } => self.send(message.clone(), after)?,
            Effect::Commit(EntryRange { first, last }) => {
                let is_next = first.0 == self.applied + 1 && first <= last;
                let is_there = first > raft.log().base() && last <= raft.commit();
                ensure!(
                    is_next && is_there,
                    "cannot-apply",
                    "entry {first} is applied out of turn"
                );
                let is_durable =
                    raft.log().term(last).is_some_and(|it| self.disk.log.has(last.0, it));
                ensure!(
                    is_durable,
                    "applied-early",
                    "entry {last} is applied before it is durable"
                );
                self.applied = last.0;
            }
            Effect::Restore(ref snapshot) => {
                let index = snapshot.index.0;
                let is_possible = self.applied < index && index <= self.disk.log.base;
                ensure!(is_possible, "cannot-restore", "snapshot {index} is old or not durable");
                if index == self.disk.log.base {
                    same("restored", &**snapshot, &self.disk.log.snapshot(index))?;
                }
                self.applied = index;
            }
            Effect::SetTimer(kind) => self.timers[kind as usize] = Some(self.clock),
            Effect::RoundBegun(round) => {
                let is_new = self.begun.insert(round, self.clock).is_none();
                ensure!(is_new, "round-repeated", "round {} begins twice", round.number);
            }
            Effect::RoundConfirmed(round) => {
                let is_open = self.begun.contains_key(&round) && self.confirmed <= Some(round);
                ensure!(is_open, "round-not-open", "an old or unknown round is confirmed");
                self.confirmed = Some(round);
            }
            _ => {}
        }
        Ok(Some(effect))
    }

    /// Carries out all effects.
    pub fn drain(&mut self) -> Result<Vec<Effect>, Breach> {
        let mut effects = Vec::new();
        while let Some(effect) = self.poll()? {
            effects.push(effect);
        }
        Ok(effects)
    }

    fn begin_write(&mut self, write: Write) -> Checked {
        let latest = self.writes.back().map_or(self.written, |it| it.id.sequence);
        ensure!(latest < write.id.sequence, "write-out-of-order", "writes are out of order");
        write.change(&mut self.log)?;
        self.writes.push_back(write);
        Ok(())
    }

    /// The oldest write reaches the disk, and the messages that waited for it go out.
    pub fn write_first(&mut self) -> Result<Option<IoId>, Breach> {
        let Some(write) = self.writes.pop_front() else { return Ok(None) };
        self.disk.write(&write)?;
        self.written = write.id.sequence;
        self.completions.push_back(write.id);
        let freed = Vec::from_iter(self.held.extract_if(.., |it| it.0.sequence <= self.written));
        for (_, message, entry_term) in freed {
            self.release(message, entry_term)?;
        }
        Ok(Some(write.id))
    }

    /// Up to so many writes reach the disk. Returns the report that covers all which have.
    pub fn sync(&mut self, writes: usize) -> Result<Option<RaftEvent>, Breach> {
        for _ in 0..writes.min(self.writes.len()) {
            self.write_first()?;
        }
        Ok(self.completions.back().copied().map(RaftEvent::Persisted))
    }

    fn send(&mut self, message: Message, after: Option<IoId>) -> Checked {
        let is_addressed = message.from == self.id && message.to != self.id;
        ensure!(is_addressed, "address", "a message has a wrong sender or receiver");
        let log = self.raft().log();
        let mut entry_term = None;
        match &message.body {
            Body::Append { previous_index, entries, .. } => {
                let mut named = (previous_index.0 + 1..).zip(entries);
                let has_all = named.all(|(at, it)| log.meta(LogIndex(at)) == Some(*it));
                ensure!(
                    has_all,
                    "sends-replaced-entries",
                    "an append has entries that the log lacks"
                );
            }
            Body::AppendReply(AppendOutcome::Accepted { matched }) => {
                entry_term = log.term(*matched);
                let is_own = entry_term <= Some(message.term) || *matched <= log.base();
                ensure!(is_own, "acknowledges-replaced", "replaced entries are acknowledged");
            }
            Body::Heartbeat { round, .. } if self.options.lease_reads => {
                let is_timed =
                    self.begun.contains_key(&Round { term: message.term, number: *round });
                ensure!(is_timed, "round-not-begun", "a heartbeat leaves before its round begins");
            }
            _ => {}
        }
        match after {
            Some(id) if id.sequence > self.written => self.held.push((id, message, entry_term)),
            _ => self.release(message, entry_term)?,
        }
        Ok(())
    }

    /// The disk has the term, the vote and the entries on which a message rests (figure 2).
    fn release(&mut self, message: Message, entry_term: Option<Term>) -> Checked {
        let Disk { log, hard_state, .. } = &self.disk;
        let has_voted_for = |id| hard_state.term > message.term || hard_state.vote == Some(id);
        let is_durable = match &message.body {
            _ if hard_state.term.0 < message.term.0 => false,
            Body::RequestVote { .. } => has_voted_for(message.from),
            Body::RequestVoteReply { granted: true } => has_voted_for(message.to),
            Body::AppendReply(AppendOutcome::Accepted { matched }) => {
                matched.0 <= log.last() && entry_term.is_none_or(|it| log.covers(matched.0, it))
            }
            Body::Snapshot(snapshot) => snapshot.index.0 <= log.base,
            _ => true,
        };
        ensure!(is_durable, "sent-before-durable", "a message rests on what is not durable");
        self.outbox.push(message);
        Ok(())
    }

    /// After the last effect, all that has changed is being written, and all that can be is applied.
    fn check_nothing_is_left(&self) -> Checked {
        let view = self.raft().view();
        let mut hard_state = self.disk.hard_state;
        let mut durable = Some(self.disk.log.last());
        for write in &self.writes {
            hard_state = write.hard_state.unwrap_or(hard_state);
            if write.snapshot.is_some() {
                durable = None;
            } else if !write.entries.is_empty() {
                durable = durable.map(|it| it.min(write.first - 1));
            }
        }
        same("written-vote", (hard_state.term, hard_state.vote), (view.term, view.vote))?;
        same("written-log", self.log.end(), (view.log.last_term(), view.log.last_index()))?;
        same("group", view.configuration, self.log.group())?;
        same("handed-out", view.applying.0, self.applied)?;
        ensure!(hard_state.commit <= view.commit, "written-commit", "too high a commit is written");
        let can_leave = self.held.is_empty() || !self.writes.is_empty();
        ensure!(can_leave, "held-for-ever", "a message waits for a write that was never issued");
        if let Some(durable) = durable.filter(|_| self.completions.is_empty()) {
            same("durable-index", view.durable_index.0, durable)?;
            same("durable-state", view.durable, self.disk.hard_state)?;
            same("applied", self.applied, view.commit.0.min(durable))?;
        }
        Ok(())
    }

    /// The core knows the entries and the changes that were written, and keeps no others.
    fn check_whole_log(&self) -> Checked {
        let log = &self.log;
        let view = self.raft().view();
        for index in log.base + 1..=log.last() {
            same("entry", view.log.meta(LogIndex(index)), Some(log.at(index).meta))?;
        }
        let changes = view.membership.changes(LogIndex::ZERO, LogIndex(u64::MAX));
        let changes = Vec::from_iter(changes.map(|(index, change)| (index, change.clone())));
        same("changes", changes, log.changes(log.base + 1..=log.last()))?;
        same("latest-snapshot", view.snapshot, &log.snapshot(log.base.max(self.disk.log.base)))
    }
}
