//! One server, and the steps that it may take in one event.

mod exchange;

use std::collections::{BTreeMap, BTreeSet};

use self::exchange::Exchange;
use super::message::{Body, End, Message};
use super::{BrokenRule, ServerEvent, ServerId, diverges};
use crate::quorum::{Tally, is_quorum};

/// The role of a server in its term. During PreVote a server counts as a follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Answers requests.
    Follower,
    /// Asks for votes.
    Candidate,
    /// Replicates its log.
    Leader,
}

/// A group of servers.
pub trait Group {
    /// Whether the servers for which `agrees` is true are a quorum.
    fn has_quorum(&self, agrees: &dyn Fn(ServerId) -> bool) -> bool;
}

/// The voters of a group. A quorum is a majority of them, and in a joint group also one of the old
/// voters.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Voters {
    /// The voters, in a joint group the new ones.
    pub voters: Vec<ServerId>,
    /// In a joint group, the old voters; otherwise none.
    pub outgoing: Vec<ServerId>,
}

impl Group for Voters {
    fn has_quorum(&self, agrees: &dyn Fn(ServerId) -> bool) -> bool {
        let tally = |voters: &[ServerId]| Tally::of(voters.iter().copied(), agrees);
        is_quorum(tally(&self.voters), tally(&self.outgoing))
    }
}

/// The state of a server after an event, as a trace shows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServerState {
    /// Its term.
    pub term: u64,
    /// The server that it voted for in that term.
    pub vote: Option<ServerId>,
    /// Its role in that term.
    pub role: Role,
    /// The end of its log.
    pub end: End,
    /// The last index that is on its disk.
    pub durable: u64,
    /// Its commit index.
    pub commit: u64,
}

/// The specification's record of a server.
#[derive(Clone, Debug)]
pub(super) struct Server {
    pub(super) runs: bool,
    pub(super) state: ServerState,
    /// The terms of its entries.
    pub(super) log: Vec<u64>,
    /// The number of its entries that were compared with the committed log.
    pub(super) agreed: usize,
    /// Its earlier logs since its disk last had the whole log. After a crash, it may have one of
    /// them, or a prefix.
    former_logs: Vec<Vec<u64>>,
    /// Its logs before that. Damage to its disk may bring one of them back, or a prefix.
    older_logs: Vec<Vec<u64>>,
    /// The servers that voted for it in this term.
    votes: BTreeSet<ServerId>,
    /// As a leader, the index up to which each follower has acknowledged its log in this term.
    matched: BTreeMap<ServerId, u64>,
    /// As a follower, the index up to which its log equals that of this term's leader.
    same: u64,
    /// The highest commit index that it received from that leader.
    heard: u64,
    /// By term, the index up to which it has acknowledged the leader's log. It survives crashes,
    /// because a crash may take the server back into an earlier term: the server loses a term that
    /// is not yet on its disk, such as one in which it only began to stand for election.
    accepted: BTreeMap<u64, u64>,
    /// The snapshots that a leader has sent it, by their last entries. One may replace its log at
    /// any time.
    offered: BTreeSet<End>,
    /// The last index of a snapshot that has replaced the log and may not be on the disk yet. Until
    /// the server acknowledges it, or has written later entries, a crash may bring its former log
    /// back.
    replacing: u64,
    /// The state that its messages have promised: a term, the vote in it, and the end of its
    /// entries.
    promised: (u64, Option<ServerId>, End),
    /// The last acknowledged entry, if its disk had lost that at its start.
    loss: Option<End>,
    exchange: Exchange,
}

/// The entry at an index, if there is one; index 0 stands before all.
pub(super) fn end_at(log: &[u64], index: u64) -> Option<End> {
    let term = match index {
        0 => 0,
        _ => *log.get(index as usize - 1)?,
    };
    Some(End { term, index })
}

/// The candidate of a vote, as text.
pub(super) fn name(vote: Option<ServerId>) -> String {
    vote.map_or_else(|| "nobody".to_owned(), |vote| format!("n{vote}"))
}

fn end_of(log: &[u64]) -> End {
    End { term: log.last().copied().unwrap_or_default(), index: log.len() as u64 }
}

fn has(log: &[u64], end: End) -> bool {
    end_at(log, end.index) == Some(end)
}

impl Server {
    /// A server at its first event. The check trusts its log: the entries are committed, or all
    /// founders have them.
    pub(super) fn first_seen(state: &ServerState, committed: &[u64]) -> Server {
        let ServerState { end, .. } = *state;
        let mut log = committed[..committed.len().min(end.index as usize)].to_vec();
        log.resize(end.index as usize, end.term);
        // The committed log of the others may differ from this server's.
        log.iter_mut().for_each(|term| *term = (*term).min(end.term));
        if let Some(last) = log.last_mut() {
            *last = end.term;
        }
        Server {
            runs: true,
            promised: (state.term, state.vote, End::default()),
            state: *state,
            log,
            agreed: 0,
            former_logs: Vec::new(),
            older_logs: Vec::new(),
            votes: BTreeSet::new(),
            matched: BTreeMap::new(),
            same: 0,
            heard: 0,
            accepted: BTreeMap::new(),
            offered: BTreeSet::new(),
            replacing: 0,
            loss: None,
            exchange: Exchange::default(),
        }
    }

    /// Checks the state with which the server restarts from its disk.
    pub(super) fn start(
        self,
        id: ServerId,
        after: &ServerState,
        committed: &[u64],
    ) -> (Server, Result<(), BrokenRule>) {
        let (term, vote, end) = self.promised;
        let may_be_kept = |log: &&Vec<u64>| has(log, after.end);
        let logs = [&self.log].into_iter().chain(&self.former_logs);
        let kept =
            logs.clone().filter(may_be_kept).find(|log| has(&log[..after.end.index as usize], end));
        let result = if after.term < term
            || after.term == term && vote.is_some() && after.vote != vote
        {
            let voted = name(after.vote);
            let did = format!("n{id} starts in term {} with a vote for {voted}", after.term);
            diverges(
                "keeps-ballot",
                did,
                format!("to keep the term and vote that it announced in term {term}"),
            )
        } else if kept.is_none() {
            let did = format!("n{id} starts with a log that ends {}", after.end);
            diverges(
                "keeps-acknowledged",
                did,
                format!("an earlier log of its own with all that it acknowledged, ending {end}"),
            )
        } else {
            Ok(())
        };
        let fresh = Server::first_seen(after, committed);
        let loss = kept.is_none().then_some(end);
        let log = kept.or_else(|| logs.chain(&self.older_logs).find(may_be_kept));
        let log = log.map_or(fresh.log, |log| log[..after.end.index as usize].to_vec());
        let mut older_logs = self.older_logs;
        older_logs.extend(self.former_logs);
        older_logs.push(self.log);
        // After a loss, older entries may stand where it has acknowledged the leader's.
        let accepted = if loss.is_none() { self.accepted } else { BTreeMap::new() };
        (Server { log, accepted, older_logs, promised: self.promised, loss, ..fresh }, result)
    }

    /// The last lost entry that a quorum may count on. A leader of a later term has all that are
    /// committed.
    pub(super) fn lost(&self) -> Option<End> {
        self.loss.filter(|lost| self.state.commit < lost.index && self.end().term <= lost.term)
    }

    pub(super) fn matched(&self, follower: ServerId) -> u64 {
        self.matched.get(&follower).copied().unwrap_or(0)
    }

    pub(super) fn has_announced(&self, term: u64) -> bool {
        self.promised.0 >= term
    }

    /// Checks one event of a running server.
    pub(super) fn step(
        &mut self,
        id: ServerId,
        event: &ServerEvent,
        after: &ServerState,
        group: &dyn Group,
        committed: &[u64],
    ) -> Result<(), BrokenRule> {
        let received = match event {
            ServerEvent::Receive { from, message } => Some((*from, message)),
            _ => None,
        };
        let result = self
            .enter(id, received, after)
            .and_then(|()| self.vote(id, received, after))
            .and_then(|()| self.append(id, received, after, committed))
            .and_then(|()| self.lead(id, received, after, group))
            .and_then(|()| self.commit(id, received, after, group));
        self.state = *after;
        result
    }

    /// Whether the server has changed both its term and its log, and no leader has caused that.
    pub(super) fn is_repair(&self, event: &ServerEvent, after: &ServerState) -> bool {
        matches!(event, ServerEvent::Other)
            && after.role == Role::Follower
            && after.term > self.state.term
            && after.end != self.end()
            && after.commit == self.state.commit
    }

    /// Follows a repair. `log` is the leader's log that ends like the server's new one, if any does.
    pub(super) fn repair(
        &mut self,
        id: ServerId,
        after: &ServerState,
        log: Option<&[u64]>,
    ) -> Result<(), BrokenRule> {
        let (end, commit) = (self.end(), self.state.commit as usize);
        let is_allowed = |log: &&[u64]| {
            after.end > end
                && after.end.term < after.term
                && log.get(..commit) == self.log.get(..commit)
        };
        let Some(log) = log.filter(is_allowed) else {
            let did =
                format!("n{id} enters term {} with a log that ends {}", after.term, after.end);
            let allowed =
                format!("Repair, to an earlier leader's log beyond {end} with its commits");
            return diverges("repair", did, allowed);
        };
        let common = log.iter().zip(&self.log).take_while(|(one, other)| one == other).count();
        self.keep_first(common);
        self.log.extend_from_slice(&log[common..]);
        self.begin_term(after.term, None);
        Ok(())
    }

    /// Enters a term: as a candidate if the server is given, and otherwise as a follower.
    fn begin_term(&mut self, term: u64, candidate: Option<ServerId>) {
        self.votes = candidate.into_iter().collect();
        (self.same, self.heard) = (0, 0);
        self.matched.clear();
        self.state.term = term;
        self.state.vote = candidate;
        self.state.role = if candidate.is_some() { Role::Candidate } else { Role::Follower };
    }

    /// Checks a change of the term: to that of the message, or to the next one, to stand for
    /// election.
    fn enter(
        &mut self,
        id: ServerId,
        received: Option<(ServerId, &Message)>,
        after: &ServerState,
    ) -> Result<(), BrokenRule> {
        let before = self.state.term;
        if after.term == before {
            return Ok(());
        }
        let heard = received.map_or(before, |(_, message)| message.term).max(before);
        let stands = after.vote == Some(id) && after.role != Role::Follower;
        let is_allowed = after.term > before
            && (after.term == heard
                || stands && after.term == heard + 1
                || stands && after.term == before + 1);
        self.begin_term(after.term, stands.then_some(id));
        if is_allowed {
            return Ok(());
        }
        let did = format!("n{id} went from term {before} to {}", after.term);
        diverges("term", did, format!("Stand in term {}, or to hear of term {heard}", before + 1))
    }

    fn vote(
        &mut self,
        id: ServerId,
        received: Option<(ServerId, &Message)>,
        after: &ServerState,
    ) -> Result<(), BrokenRule> {
        if after.vote == self.state.vote {
            return Ok(());
        }
        let end = self.end();
        if let (Some((from, Message { term, body: Body::RequestVote { end: asked } })), None) =
            (received, self.state.vote)
            && (*term, after.vote) == (after.term, Some(from))
            && *asked >= end
        {
            return Ok(());
        }
        let did = format!("n{id} votes for {} in term {}", name(after.vote), after.term);
        let allowed = match self.state.vote {
            Some(vote) => format!("its one vote, for n{vote}"),
            None => format!("Vote, for a candidate whose log ends {end} or later"),
        };
        diverges("vote", did, allowed)
    }

    pub(super) fn end(&self) -> End {
        end_of(&self.log)
    }

    fn append(
        &mut self,
        id: ServerId,
        received: Option<(ServerId, &Message)>,
        after: &ServerState,
        committed: &[u64],
    ) -> Result<(), BrokenRule> {
        if after.role == Role::Leader {
            let is_longer = after.end.index > self.log.len() as u64;
            let appended = after.end.index.saturating_sub(self.log.len() as u64) as usize;
            self.log.extend(std::iter::repeat_n(after.term, appended));
            if self.end() == after.end {
                return Ok(());
            }
            let did = format!(
                "n{id}, which leads in term {}, has a log that ends {}",
                after.term, after.end
            );
            let end = self.end();
            let what = if is_longer { "Propose, of its own term" } else { "to keep its log" };
            return diverges("propose", did, format!("{what}: an end {end}"));
        }
        let current = received.filter(|(_, message)| message.term == after.term);
        match current.map(|(_, message)| &message.body) {
            Some(Body::Append { previous, terms, .. }) if has(&self.log, *previous) => {
                let from = previous.index as usize;
                let held = &self.log[from..];
                let same = terms.iter().zip(held).take_while(|(sent, held)| sent == held).count();
                let last = if same < terms.len() { terms.last() } else { self.log.last() };
                let length = if same < terms.len() { from + terms.len() } else { self.log.len() };
                let end = End { term: last.copied().unwrap_or_default(), index: length as u64 };
                if end == after.end {
                    if same < terms.len() {
                        self.keep_first(from + same);
                        self.log.extend_from_slice(&terms[same..]);
                    }
                    self.same = self.same.max((from + terms.len()) as u64);
                    return Ok(());
                }
            }
            Some(Body::Snapshot { end }) => {
                self.offered.insert(*end);
                if has(&self.log, *end) {
                    self.same = self.same.max(end.index);
                }
            }
            _ => {}
        }
        if self.end() == after.end {
            return Ok(());
        }
        // A snapshot replaces the log once all of it has arrived.
        let snapshot = committed.get(..after.end.index as usize);
        if let Some(log) = snapshot.filter(|log| end_of(log) == after.end)
            && self.offered.contains(&after.end)
        {
            let common = log.iter().zip(&self.log).take_while(|(one, other)| one == other).count();
            self.keep_first(common);
            self.log.extend_from_slice(&log[common..]);
            self.replacing = after.end.index;
            // A snapshot has only committed entries, whichever server leads by now.
            self.same = self.same.max(after.end.index);
            self.heard = self.heard.max(after.end.index);
            return Ok(());
        }
        let did = format!("n{id} has a log that ends {}", after.end);
        let end = self.end();
        diverges("accept", did, format!("Accept, or to keep its log, which ended {end}"))
    }

    /// Truncates its log. The disk may still have the old entries.
    fn keep_first(&mut self, entries: usize) {
        if entries < self.log.len() {
            self.former_logs.push(self.log.clone());
            self.log.truncate(entries);
            self.agreed = self.agreed.min(entries);
            self.promised.2 = self.promised.2.min(self.end());
        }
    }

    fn lead(
        &mut self,
        id: ServerId,
        received: Option<(ServerId, &Message)>,
        after: &ServerState,
        group: &dyn Group,
    ) -> Result<(), BrokenRule> {
        if let Some((from, Message { term, body })) = received
            && *term == after.term
        {
            match body {
                Body::Vote { granted: true } => {
                    self.votes.insert(from);
                }
                Body::Accepted { matched } => {
                    let known = self.matched.entry(from).or_default();
                    *known = (*known).max(*matched);
                }
                _ => {}
            }
        }
        if after.role != Role::Leader || self.state.role == Role::Leader {
            return Ok(());
        }
        self.votes.insert(id);
        if self.state.role == Role::Candidate
            && group.has_quorum(&|voter| self.votes.contains(&voter))
        {
            return Ok(());
        }
        let did = format!("n{id} leads in term {} with the votes of {:?}", after.term, self.votes);
        diverges("win", did, "Win, with those of a quorum")
    }

    fn commit(
        &mut self,
        id: ServerId,
        received: Option<(ServerId, &Message)>,
        after: &ServerState,
        group: &dyn Group,
    ) -> Result<(), BrokenRule> {
        if let Some((_, Message { term, body })) = received
            && *term == after.term
        {
            match body {
                Body::Append { commit, .. }
                | Body::Commit { commit }
                | Body::Heartbeat { commit } => {
                    self.heard = self.heard.max(*commit);
                }
                Body::Snapshot { end } => self.heard = self.heard.max(end.index),
                _ => {}
            }
        }
        let (before, commit) = (self.state.commit, after.commit);
        if commit == before {
            return Ok(());
        }
        let did = || format!("n{id} went from commit {before} to {commit}");
        // A leader that commits its own removal steps down.
        if after.role == Role::Leader || self.state.role == Role::Leader {
            let holds = |voter: ServerId| match self.matched.get(&voter) {
                _ if voter == id => after.durable >= commit,
                matched => matched.is_some_and(|matched| *matched >= commit),
            };
            let of_own_term = end_at(&self.log, commit).is_some_and(|end| end.term == after.term);
            if commit > before && of_own_term && group.has_quorum(&holds) {
                return Ok(());
            }
            let allowed = "Commit, up to an entry of its own term that a quorum has on its disks";
            return diverges("commit", did(), allowed);
        }
        let accepted = self.accepted.get(&after.term).copied().unwrap_or_default();
        let known = self.heard.min(self.same.max(accepted));
        // A snapshot has only committed entries, whichever server leads once all of it has arrived.
        // If the log has them by then, it stays.
        let is_offered = end_at(&self.log, commit).is_some_and(|end| self.offered.contains(&end));
        if commit > before && (commit <= known || is_offered) {
            return Ok(());
        }
        diverges("learn", did(), format!("Learn, up to {known}"))
    }

    /// Records the state that these messages promise, which the server must not lose.
    pub(super) fn promise(&mut self, sent: &[(ServerId, Message)]) {
        for (_, Message { term, body }) in sent {
            if *term > self.promised.0 {
                self.promised.0 = *term;
                self.promised.1 = None;
            }
            if *term == self.state.term && *term == self.promised.0 {
                match body {
                    Body::RequestVote { .. } | Body::Vote { granted: true } => {
                        self.promised.1 = self.state.vote;
                    }
                    _ => {}
                }
            }
            // An acknowledgement that has waited for the disk may be of an earlier term.
            if let Body::Accepted { matched } = body {
                let furthest = self.accepted.entry(*term).or_default();
                *furthest = (*furthest).max(self.state.durable.min(*matched));
            }
            if let (Body::Accepted { matched }, true) = (body, *term == self.state.term) {
                if *matched >= self.replacing {
                    self.replacing = 0;
                }
                let accepted = end_at(&self.log, *matched).unwrap_or_default();
                self.promised.2 = self.promised.2.max(accepted);
            }
        }
        if self.state.durable >= self.log.len() as u64 && self.state.durable > self.replacing {
            self.former_logs.clear();
        }
    }
}
