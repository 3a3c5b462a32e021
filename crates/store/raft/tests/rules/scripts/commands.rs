//! The run of one script, and its commands. A command refuses what it does not
//! understand before it does anything; the harness and the invariants panic where the protocol is
//! broken.

use std::collections::BTreeMap;

use super::command_parser::{CommandParser, node, number};
use super::message_selection::link;
use crate::group::{ELECTION_MS, Group};
use crate::script_output::{Narration, Payload};
use quorate_raft::{
    Body, Change, List, LogIndex, MembershipChange, Message, NodeId, Options, RaftEvent, Role,
    Snapshot, Term, TimerKind, Transition,
};
use quorate_raft_drills::harness::{Disk, Node};

/// Payload bytes of a command that does not say how large it is, and of a change.
const ENTRY_BYTES: u32 = 10;

/// The disk of a founder, as a script prepares it.
struct PreparedDisk {
    term: u64,
    vote: Option<NodeId>,
    commit: u64,
    log: Vec<u64>,
}

pub(super) struct Run {
    pub(super) group: Group,
    /// Messages that the network holds back.
    pub(super) delayed: Vec<Message>,
    /// For members that start from now on.
    options: Options,
    options_of: BTreeMap<NodeId, Options>,
    prepared: BTreeMap<NodeId, PreparedDisk>,
}

impl Run {
    pub(super) fn new() -> Run {
        Run {
            group: Group::of_script(),
            delayed: Vec::new(),
            options: Options::default(),
            options_of: BTreeMap::new(),
            prepared: BTreeMap::new(),
        }
    }

    /// The results since the last call, line by line.
    pub(super) fn take_lines(&mut self) -> Vec<String> {
        let lines = std::mem::take(&mut self.narration().lines).into_iter();
        let indent = |follows: bool| if follows { "  " } else { "" };
        lines.map(|line| format!("{}{}", indent(line.follows), line.text)).collect()
    }

    pub(super) fn narration(&mut self) -> &mut Narration {
        self.group.narration.as_mut().expect("a script's group is narrated")
    }

    /// # Errors
    /// If the command is not understood or cannot be carried out.
    ///
    /// # Panics
    /// If the protocol is broken.
    pub(super) fn execute(&mut self, text: &str) -> Result<(), String> {
        let mut words = CommandParser::of(text);
        let quietly = words.take("quietly");
        let outcome = self.carry_out(&mut words);
        if quietly {
            self.narration().keep_outcomes();
        }
        outcome?;
        self.group.check();
        words.end()
    }

    fn carry_out(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let verb = words.word("a command")?;
        match verb {
            "options" => self.set_options(words),
            "prepare" => self.prepare(words),
            "start" => self.start(words),
            "join" => self.join(words),
            "campaign" => self.campaign(words),
            "elect" => self.elect(words),
            "fire" => self.fire(words),
            "propose" => self.propose(words),
            "append" => self.append(words),
            "deliver" => self.deliver(words),
            "drop" => self.drop(words),
            "duplicate" => self.duplicate(words),
            "hold" => self.hold(words),
            "release" => self.release(words),
            "settle" => words.end().and_then(|()| self.run_until_idle()),
            "together" => self.together(words),
            "done" => self.done(words),
            "cut" => self.cut(words),
            "isolate" => self.isolate(words),
            "heal" => self.heal(words),
            "slow" => self.slow(words),
            "prompt" => self.prompt(words),
            "sync" => self.sync(words),
            "crash" => self.crash(words),
            "lose" => self.lose(words),
            "wipe" => self.wipe(words),
            "restart" => self.restart(words),
            "read" => self.read(words),
            "lease-read" => self.lease_read(words),
            "advance" => self.advance(words),
            "change" => self.change(words),
            "leave" => self.leave(words),
            "transfer" => self.transfer(words),
            "inform" => self.inform(words),
            "compact" => self.compact(words),
            "state" => self.state(words),
            "log" => self.log(words),
            "progress" => self.progress(words),
            "network" => self.network(words),
            "timers" => self.timers(words),
            _ => Err(format!("{verb:?} is no command; testdata/README.md lists them")),
        }
    }

    pub(super) fn node(&mut self, id: NodeId) -> Result<&mut Node, String> {
        match self.group.ids().contains(&id) {
            true => Ok(self.group.node_mut(id)),
            false => Err(format!("there is no member n{id}")),
        }
    }

    pub(super) fn must_be_up(&mut self, id: NodeId) -> Result<(), String> {
        self.node(id)?;
        if self.group.is_up(id) { Ok(()) } else { Err(format!("n{id} is down")) }
    }

    pub(super) fn must_lead(&mut self, id: NodeId) -> Result<(), String> {
        self.must_be_up(id)?;
        match self.group.view(id).role {
            Role::Leader => Ok(()),
            _ => Err(format!("n{id} does not lead")),
        }
    }

    /// The member that a command is about.
    fn member(&mut self, words: &mut CommandParser<'_>) -> Result<NodeId, String> {
        let id = words.node()?;
        self.node(id).map(|_| id)
    }

    /// Like `member`, for a member that has to be up.
    fn running(&mut self, words: &mut CommandParser<'_>) -> Result<NodeId, String> {
        let id = words.node()?;
        self.must_be_up(id).map(|()| id)
    }

    pub(super) fn members(&mut self, words: &mut CommandParser<'_>) -> Result<Vec<NodeId>, String> {
        let ids = words.nodes()?;
        ids.iter().try_for_each(|&id| self.node(id).map(|_| ()))?;
        Ok(ids)
    }

    /// `options [nX] [max_entries=N] … [priority=N] [leases]`
    fn set_options(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let of = match words.peek().and_then(|word| node(word).ok()) {
            Some(id) => words.node().map(|_| Some(id))?,
            None => None,
        };
        let mut options = match of.and_then(|id| self.options_of.get(&id)) {
            Some(options) => options.clone(),
            None => self.options.clone(),
        };
        set(&mut options.max_entries_per_message, words.setting("max_entries")?);
        set(&mut options.max_bytes_per_message, words.setting("max_bytes")?);
        set(&mut options.max_inflight_messages, words.setting("inflight_messages")?);
        set(&mut options.max_inflight_bytes, words.setting("inflight_bytes")?);
        set(&mut options.max_uncommitted_bytes, words.setting("uncommitted_bytes")?);
        set(&mut options.priority, words.setting("priority")?);
        options.lease_reads |= words.take("leases");
        words.end()?;
        match of {
            Some(id) => drop(self.options_of.insert(id, options)),
            None => self.options = options,
        }
        Ok(())
    }

    /// `prepare nX log=1,1,2 [term=N] [vote=nX] [commit=N]`: the contents of a founder's disk.
    fn prepare(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = words.node()?;
        let log: String = words.setting("log")?.ok_or("log=1,… is missing")?;
        let log: Vec<u64> =
            log.split(',').map(|term| number(term, "a term")).collect::<Result<_, _>>()?;
        let vote: Option<String> = words.setting("vote")?;
        let prepared = PreparedDisk {
            term: words.setting("term")?.unwrap_or(*log.last().expect("split gives a word")),
            vote: vote.map(|vote| node(&vote)).transpose()?,
            commit: words.setting("commit")?.unwrap_or(1),
            log,
        };
        words.end()?;
        self.prepared.insert(id, prepared);
        Ok(())
    }

    /// `start N`: founders n1 to nN, each from a new disk or from the one prepared for it. Shows
    /// where they begin, as `state` does.
    fn start(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let count: u64 = words.number("how many members found the group")?;
        words.end()?;
        let founding = MembershipChange::found((1..=count).map(NodeId));
        for id in (1..=count).map(NodeId) {
            let prepared = self.prepared.remove(&id);
            let prepared =
                prepared.unwrap_or(PreparedDisk { term: 1, vote: None, commit: 1, log: vec![1] });
            let disk = self.founders_disk(&founding, &prepared);
            self.add(id, disk);
        }
        if let Some(id) = self.prepared.keys().next() {
            return Err(format!("a disk was prepared for n{id}, which is no founder"));
        }
        self.narration().lines.clear();
        self.state(words)
    }

    /// Its log's first entry founds the group. Entries of equal index and term hold the same
    /// command.
    fn founders_disk(&mut self, founding: &MembershipChange, prepared: &PreparedDisk) -> Disk {
        let payloads = &mut self.narration().payloads;
        for (index, &term) in (1..).map(LogIndex).zip(&prepared.log) {
            let payload = match index {
                LogIndex(1) => Payload::Change(founding.clone()),
                _ => Payload::Command(format!("c{index}/{term}")),
            };
            payloads.insert(index, Term(term), payload);
        }
        let mut disk = Disk::of_founder(founding, ENTRY_BYTES);
        prepared.log[1..].iter().for_each(|term| disk.log.push(Term(*term), ENTRY_BYTES));
        disk.hard_state.term = Term(prepared.term);
        disk.hard_state.vote = prepared.vote;
        disk.hard_state.commit = LogIndex(prepared.commit);
        disk
    }

    fn add(&mut self, id: NodeId, disk: Disk) {
        let options = self.options_of.get(&id).unwrap_or(&self.options).clone();
        self.group.prompt.insert(id);
        self.group.join(disk, options);
    }

    /// `join nX`: a member that knows nothing yet.
    fn join(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = words.node()?;
        words.end()?;
        let next = NodeId(self.group.ids().len() as u64 + 1);
        if id != next {
            return Err(format!("n{id} cannot join: the next member is n{next}"));
        }
        self.add(id, Disk::after(&Snapshot::default()));
        Ok(())
    }

    /// A timer fires, unless that would break the driver's contract.
    fn fire_timer(&mut self, id: NodeId, timer: TimerKind) -> Result<(), String> {
        self.must_be_up(id)?;
        let node = self.group.node(id);
        let since = node.timer(timer);
        let since = since.ok_or_else(|| format!("n{id}'s {timer:?} timer does not run"))?;
        let left = (since + ELECTION_MS).saturating_sub(node.clock);
        if timer == TimerKind::Election && node.options.lease_reads && left > 0 {
            return Err(format!(
                "leases rest on it: n{id}'s election timer still has {left} ms to go"
            ));
        }
        self.group.fire(id, timer);
        Ok(())
    }

    /// `campaign nX`: the election timeout of all members that do not lead is over, and nX's jitter
    /// ends first.
    fn campaign(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.running(words)?;
        words.end()?;
        let others: Vec<_> = self.group.ids().into_iter().filter(|&other| other != id).collect();
        for other in others {
            if self.group.is_up(other) && self.group.view(other).role != Role::Leader {
                self.expire_election_timer(other)?;
            }
        }
        self.expire_election_timer(id)?;
        self.fire_timer(id, TimerKind::Jitter)
    }

    /// The election timer fires if it still runs.
    fn expire_election_timer(&mut self, id: NodeId) -> Result<(), String> {
        match self.group.node(id).timer(TimerKind::Election).is_some() {
            true => self.fire_timer(id, TimerKind::Election),
            false => Ok(()),
        }
    }

    /// `elect nX`: it campaigns, and all messages arrive. It must lead then. Shows only where that
    /// leaves the group, as `state` does.
    fn elect(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = words.peek().map(node).ok_or("a member is missing")??;
        self.campaign(words)?;
        self.run_until_idle()?;
        match self.group.view(id).role {
            Role::Leader => self.narration().lines.clear(),
            role => return Err(format!("n{id} was not elected: it is a {role:?}")),
        }
        self.state(words)
    }

    /// `fire election|jitter|heartbeat nX…`
    fn fire(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let timer = match words.word("a timer")? {
            "election" => TimerKind::Election,
            "jitter" => TimerKind::Jitter,
            "heartbeat" => TimerKind::Heartbeat,
            other => return Err(format!("{other:?} is no timer: election, jitter, heartbeat")),
        };
        words.nodes()?.into_iter().try_for_each(|id| self.fire_timer(id, timer))
    }

    /// `propose nX a b:100 …`: one batch; a number after a colon is a size in bytes.
    fn propose(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.running(words)?;
        let (mut names, mut sizes) = (Vec::new(), Vec::new());
        while !words.is_empty() {
            let word = words.word("a command")?;
            let (name, size) = match word.split_once(':') {
                Some((name, size)) => (name, number(size, "a size in bytes")?),
                None => (word, ENTRY_BYTES),
            };
            names.push(name.to_owned());
            sizes.push(size);
        }
        if sizes.is_empty() {
            return Err("nothing is proposed".to_owned());
        }
        let view = self.group.view(id);
        if view.role == Role::Leader {
            // Where they are appended, if they are taken.
            let (term, first) = (view.term, view.log.last_index().next());
            let payloads = &mut self.narration().payloads;
            for (index, name) in (first.0..).map(LogIndex).zip(names) {
                payloads.insert(index, term, Payload::Command(name));
            }
        }
        self.group.propose(id, &sizes);
        Ok(())
    }

    /// `append nX->nY after=N count=N`: an append of entries that nX has. Its core would begin
    /// elsewhere, or send more; but by the rules a leader may send this as well.
    fn append(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let (Some(from), Some(to)) = link(words.word("a link")?)? else {
            return Err("an append has one sender and one receiver".to_owned());
        };
        let previous_index = LogIndex(words.setting("after")?.ok_or("after=N is missing")?);
        let count: usize = words.setting("count")?.ok_or("count=N is missing")?;
        words.end()?;
        self.must_lead(from)?;
        let view = self.group.view(from);
        let entries: List<_> =
            view.log.slice(previous_index.next(), count.max(1), u64::MAX)[..].to_vec().into();
        if entries.len() != count {
            return Err(format!("n{from} has no {count} entries after {previous_index}"));
        }
        let last = LogIndex(previous_index.0 + count as u64);
        let changes = view.membership.changes(previous_index.next(), last);
        let body = Body::Append {
            previous_index,
            previous_term: view.log.term(previous_index).ok_or("that entry is not there")?,
            entries,
            changes: changes.map(|(index, change)| (index, change.clone())).collect(),
            commit: view.commit,
        };
        let message = Message { from, to, term: view.term, body };
        self.group.post(message);
        Ok(())
    }

    // Disks and crashes.

    /// `slow nX …`: from now on their writes wait for `sync`.
    fn slow(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        for id in self.members(words)? {
            self.group.prompt.remove(&id);
        }
        Ok(())
    }

    /// `prompt nX …`: their writes complete, now and from now on.
    fn prompt(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        for id in self.members(words)? {
            self.group.persist(id);
            self.group.prompt.insert(id);
        }
        Ok(())
    }

    /// `sync nX [N]`: the first N writes under way become durable, or those under way now.
    fn sync(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.running(words)?;
        let under_way = self.group.pending_writes(id);
        let count =
            if words.is_empty() { under_way } else { words.number("a number of writes")? };
        words.end()?;
        if count == 0 || count > under_way {
            return Err(format!("n{id} has {under_way} writes under way"));
        }
        for _ in 0..count {
            self.group.write_one(id);
            self.group.complete_one(id);
        }
        Ok(())
    }

    /// `crash nX [keep=N] [torn=M]`: N writes under way still reach the disk, and of the next one
    /// the snapshot and M entries, but not the hard state.
    fn crash(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.running(words)?;
        let keep = words.setting("keep")?.unwrap_or(0);
        let torn: Option<usize> = words.setting("torn")?;
        words.end()?;
        let node = self.group.node(id);
        let (writes, unsent) = (node.writes.len(), node.held.len());
        if keep + usize::from(torn.is_some()) > writes {
            return Err(format!("n{id} has only {writes} writes under way"));
        }
        let part = if torn.is_some() { ", and a part of the next" } else { "" };
        self.group.crash_tearing(id, keep, torn);
        self.group.narrate_outcome(|_| match writes {
            0 => format!("n{id} is down"),
            _ => format!(
                "n{id} is down: {keep} of its {writes} writes reached the disk{part}, {unsent} messages were never sent"
            ),
        });
        Ok(())
    }

    /// A member that is down.
    fn stopped(&mut self, words: &mut CommandParser<'_>) -> Result<NodeId, String> {
        let id = self.member(words)?;
        if self.group.is_up(id) { Err(format!("n{id} is up")) } else { Ok(id) }
    }

    /// `lose nX N|all`: the disk of a member that is down loses its last N entries, or everything
    /// but its term and its vote. Its driver reports that at the next start.
    fn lose(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.stopped(words)?;
        if words.take("all") {
            self.group.node_mut(id).disk.lose_all();
        } else {
            let entries = words.number("a number of entries")?;
            self.group.node_mut(id).disk.lose(entries);
        }
        Ok(())
    }

    /// `wipe nX`: the disk of a member that is down is replaced by a new one, and its driver does
    /// not notice.
    fn wipe(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.stopped(words)?;
        words.end()?;
        self.group.empty(id);
        Ok(())
    }

    /// `restart nX`
    fn restart(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.stopped(words)?;
        words.end()?;
        self.group.restart(id);
        Ok(())
    }

    /// `together nX`: the driver takes the next events of nX together, until `done`.
    fn together(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.running(words)?;
        self.group.gather(id, usize::MAX);
        Ok(())
    }

    /// `done nX`: the driver carries out the effects of all these events.
    fn done(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.running(words)?;
        if !self.group.gathers.contains_key(&id) {
            return Err(format!("n{id} handles nothing together"));
        }
        self.group.drain(id);
        Ok(())
    }

    // Requests.

    /// `read nX`: the next request, r1, r2, …
    fn read(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.running(words)?;
        self.group.read(id, None);
        Ok(())
    }

    /// `lease-read nX`: the same, under its lease if its clock says that it holds.
    fn lease_read(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.running(words)?;
        if self.group.lease(id).is_none() {
            self.group.narrate_outcome(|_| format!("n{id} has no lease, and asks"));
        }
        self.group.read(id, self.group.lease(id));
        Ok(())
    }

    /// `advance nX|all Nms`: time passes on these clocks. No timer fires by itself.
    fn advance(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let only = if words.take("all") { None } else { Some(self.member(words)?) };
        let time = words.word("a time")?;
        let ms: u64 = number(time.strip_suffix("ms").ok_or("times end in ms")?, "a time in ms")?;
        words.end()?;
        match only {
            Some(id) => self.group.node_mut(id).clock += ms,
            None => self.group.advance(ms),
        }
        Ok(())
    }

    /// `change nX add|learner|remove nY … [jointly] [until-left]`
    fn change(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = words.node()?;
        let mut change = MembershipChange::default();
        while !words.is_empty() {
            let one = match words.word("a change")? {
                "add" => Change::AddVoter(words.node()?),
                "learner" => Change::AddLearner(words.node()?),
                "remove" => Change::Remove(words.node()?),
                "jointly" => {
                    let explicit = words.take("until-left");
                    change.transition =
                        if explicit { Transition::JointExplicit } else { Transition::Joint };
                    words.end()?;
                    break;
                }
                other => return Err(format!("{other:?} is no change: add, learner, remove")),
            };
            change.changes.push(one);
        }
        if change.is_leave() {
            return Err("nothing is changed; a joint configuration is left with leave".to_owned());
        }
        self.propose_change(id, change)
    }

    /// `leave nX`: it is to leave the joint configuration.
    fn leave(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = words.node()?;
        words.end()?;
        self.propose_change(id, MembershipChange::leave())
    }

    fn propose_change(&mut self, id: NodeId, change: MembershipChange) -> Result<(), String> {
        self.must_be_up(id)?;
        self.group.event(id, RaftEvent::ProposeChange { change, size: ENTRY_BYTES });
        Ok(())
    }

    /// `transfer nX to nY`
    fn transfer(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.running(words)?;
        words.expect("to")?;
        let to = words.node()?;
        self.group.event(id, RaftEvent::Transfer { to });
        Ok(())
    }

    /// `inform nX unreachable|snapshot-arrived|snapshot-failed nY`: what its transport reports of
    /// nY.
    fn inform(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.running(words)?;
        let what = words.word("what happened")?;
        let to = words.node()?;
        let event = match what {
            "unreachable" => RaftEvent::Unreachable(to),
            "snapshot-arrived" => RaftEvent::SnapshotReport { to, delivered: true },
            "snapshot-failed" => RaftEvent::SnapshotReport { to, delivered: false },
            _ => return Err(format!("{what:?} is nothing that a transport reports")),
        };
        self.group.event(id, event);
        Ok(())
    }

    /// `compact nX snapshot=N [through=N]`: it has a snapshot on disk, and forgets what the log
    /// has up to there, or only up to `through`.
    fn compact(&mut self, words: &mut CommandParser<'_>) -> Result<(), String> {
        let id = self.running(words)?;
        let index: u64 = words.setting("snapshot")?.ok_or("snapshot=N is missing")?;
        let through = words.setting("through")?.unwrap_or(index);
        words.end()?;
        if index <= self.group.view(id).snapshot.index.0 || through > index {
            return Err("a new snapshot is later, and the log is kept from there on".to_owned());
        }
        if index > self.group.node(id).applied {
            return Err(format!("{index} is not applied yet"));
        }
        self.group.compact(id, index, through);
        Ok(())
    }
}

/// Replaces a limit if one was given.
fn set<T>(limit: &mut T, given: Option<T>) {
    if let Some(given) = given {
        *limit = given;
    }
}
