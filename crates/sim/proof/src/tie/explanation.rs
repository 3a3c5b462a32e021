//! Proposes the steps of the proof that take one server to its observed state.

use super::values::{EMPTY, Values};
use super::{End, Group, Log, Observation, Promise, Refusal, Role, Servers, Tie};
use crate::evaluation::Element;
use crate::formula::Sort;

type Followed = Result<(), Refusal>;

pub(super) struct Explanation<'a> {
    tie: &'a mut Tie,
    seen: &'a Observation,
    log: &'a dyn Log,
    server: usize,
    /// The observed term, as the proof counts.
    term: Element,
    /// The term in which this event has taken a read index.
    has_asked_in: Option<Element>,
}

impl<'a> Explanation<'a> {
    pub(super) fn new(tie: &'a mut Tie, seen: &'a Observation, log: &'a dyn Log) -> Self {
        let mut explanation =
            Explanation { tie, seen, log, server: seen.server, term: 0, has_asked_in: None };
        explanation.term = explanation.term_of(seen.ballot.term);
        explanation.tie.execution.values.include_term(explanation.term);
        explanation
    }

    /// One event may be many steps, as when a sole voter stands, wins, appends and commits.
    pub(super) fn event(&mut self, sent: &[Promise]) -> Followed {
        self.end_doubt();
        if self.is("leader") {
            self.lead(sent)?;
        }
        let leaves_leader = self.is("loyal") && !self.seen.is_loyal;
        if leaves_leader && self.seen.may_time_out {
            self.take("time_out", &[])?;
        }
        self.repair()?;
        self.enter_and_vote()?;
        if leaves_leader && self.is("loyal") {
            return Err(self.refuse("time_out", "is free to vote before its election timeout"));
        }
        self.save_ballot()?;
        if self.seen.role == Role::Leader && self.is("candidate") {
            self.win()?;
            self.lead(sent)?;
        }
        if self.seen.role == Role::Follower {
            if self.is("leader") || self.is("candidate") {
                self.take("resign", &[])?;
            }
            self.follow_leader()?;
        }
        self.save_log()?;
        sent.iter().try_for_each(|promise| self.send(*promise))?;
        self.end_doubt();
        self.compare()
    }

    /// A write that was under way may have survived. Any other log on the disk is damage.
    pub(super) fn restart(&mut self, may_have_damaged: bool) -> Followed {
        let log = self.observed_log()?;
        // A sole voter stands as it starts, so its term in memory may be a later one.
        let saved = self.term_of(self.seen.saved.term);
        if self.tie.execution.get("queued", &[self.server, saved, log]) == 1 {
            self.take("persist", &[saved, log])?;
        }
        self.save_ballot()?;
        self.crash(log)?;
        if self.get("log") != log {
            if !may_have_damaged {
                return Err(self.differs("log", Sort::Log, log));
            }
            let no_doubt = End { term: self.seen.saved.term, index: 0 };
            let doubt = self.seen.doubt.unwrap_or(no_doubt);
            let length = self.length_of(doubt.index);
            let bound = self.tie.execution.values.bound(length);
            self.take("damage", &[log, bound, self.term_of(doubt.term)])?;
            self.crash(log)?;
        }
        // The proof lacks the start of a sole voter, which does not wait for its election timeout.
        let alone = Group { voters: 1 << self.server, outgoing: 0 };
        if self.is("loyal") && !self.seen.is_loyal && self.values().group(log) != alone {
            return Err(self.differs("loyal", Sort::Bool, 0));
        }
        self.event(&[])
    }

    fn crash(&mut self, log: Element) -> Followed {
        let kept = self.values().common_prefix(log, self.get("disk"));
        let commit = self.values().first(kept, self.length_of(self.seen.commit));
        self.take("crash", &[commit, self.latest_commit(self.get("saved_term"))])
    }

    /// A follower that gets another log in a new term, and not from its leader, has repaired it.
    fn repair(&mut self) -> Followed {
        let is_new_term = self.term != self.get("term");
        if !is_new_term || self.seen.role != Role::Follower || self.seen.is_loyal {
            return Ok(());
        }
        let log = self.observed_log()?;
        let sent = self.tie.hints.sent.get(&self.term);
        if log == self.get("log") || sent.is_some_and(|sent| self.values().is_prefix(log, *sent)) {
            return Ok(());
        }
        self.tie.hints.entered.insert((self.term, self.server), log);
        self.take("repair", &[self.term, log])
    }

    fn enter_and_vote(&mut self) -> Followed {
        let Explanation { server, term, .. } = *self;
        let earlier = term.saturating_sub(1);
        let vote = self.seen.ballot.vote;
        if term != self.get("term") {
            self.tie.hints.entered.insert((term, server), self.get("log"));
            match vote == Some(server) {
                true => self.take("stand", &[term, earlier])?,
                false => self.take("enter", &[term])?,
            }
        }
        let Some(candidate) = vote.filter(|_| self.vote() != vote) else { return Ok(()) };
        let log = self.tie.hints.entered.get(&(term, candidate)).copied();
        self.take("vote", &[candidate, log.unwrap_or(EMPTY), earlier])
    }

    /// A vote on the disk counts as sent, so that no crash may lose it.
    fn save_ballot(&mut self) -> Followed {
        let term = self.term_of(self.seen.saved.term);
        if term > self.get("saved_term") {
            let log = self.tie.hints.entered.get(&(term, self.server)).copied();
            self.take("persist", &[term, log.unwrap_or(EMPTY)])?;
        }
        match self.seen.saved.vote {
            Some(vote) if !self.has_voted(term, self.server, vote) => {
                self.take("send_vote", &[term, vote])
            }
            _ => Ok(()),
        }
    }

    fn save_log(&mut self) -> Followed {
        if self.get("saved_term") != self.term {
            return Ok(());
        }
        self.persist(self.values().first(self.get("log"), self.length_of(self.seen.saved_index)))
    }

    fn persist(&mut self, log: Element) -> Followed {
        if self.values().is_prefix(log, self.get("disk")) {
            return Ok(());
        }
        self.take("persist", &[self.get("saved_term"), log])
    }

    fn win(&mut self) -> Followed {
        let voters = self.servers_where(|voter| self.has_voted(self.term, voter, self.server));
        let voters = self.tie.execution.values.set(voters);
        self.take("win", &[voters])?;
        self.tie.hints.sent.insert(self.term, self.get("log"));
        Ok(())
    }

    /// A commit may come before a change of the group in the same event, or after it.
    fn lead(&mut self, sent: &[Promise]) -> Followed {
        let term = self.get("term");
        loop {
            let log = self.get("log");
            let index = self.tie.founding.index + self.values().length(log) as u64 + 1;
            if self.log.term(index).map(|term| self.term_of(term)) != Some(term) {
                break;
            }
            let change = self.log.change(index);
            if change.is_some() {
                self.commit_what_is_possible();
            }
            let longer = self.tie.execution.values.append(log, term, change);
            match change {
                Some(_) => self.take("reconfigure", &[longer, self.values().latest_change(log)])?,
                None => self.take("propose", &[longer])?,
            }
            self.tie.hints.sent.insert(term, longer);
        }
        if term == self.term {
            self.advance(self.length_of(self.seen.commit))?;
        }
        let own_term = self.tie.founding.term + term as u64;
        if sent.contains(&Promise::ReadIndex(own_term)) {
            self.take("ask", &[])?;
            self.has_asked_in = Some(term);
        }
        if sent.contains(&Promise::Handover(own_term)) {
            self.take("urge", &[])?;
        }
        Ok(())
    }

    fn commit_what_is_possible(&mut self) {
        let known = self.values().length(self.get("commit"));
        let highest = self.length_of(self.seen.commit).min(self.values().length(self.get("log")));
        (known + 1..=highest).rev().any(|length| self.advance(length).is_ok());
    }

    fn advance(&mut self, length: usize) -> Followed {
        let term = self.get("term");
        let commit = self.values().first(self.get("log"), length);
        if commit == self.get("commit") {
            return Ok(());
        }
        self.save_log()?;
        if self.values().term(commit) == term && self.values().is_prefix(commit, self.get("disk")) {
            self.acknowledge(term, commit)?;
        }
        let holders = self.servers_where(|server| self.has_acknowledged(term, server, commit));
        let holders = self.tie.execution.values.set(holders);
        self.take("advance", &[commit, holders])?;
        self.tie.hints.committed.insert(term, commit);
        Ok(())
    }

    /// A follower matches all that it has in common with its leader, whatever the message had.
    fn follow_leader(&mut self) -> Followed {
        let log = self.observed_log()?;
        let commit = self.values().first(log, self.length_of(self.seen.commit));
        let source = self.latest_commit(self.term);
        if log != self.get("log") {
            match commit == log {
                true => self.take("install", &[log, source])?,
                false => self.take("accept", &[log])?,
            }
        }
        let Some(sent) = self.tie.hints.sent.get(&self.term) else { return Ok(()) };
        self.take("accept", &[self.values().common_prefix(self.get("log"), *sent)])?;
        if commit == self.get("commit") {
            return Ok(());
        }
        // A snapshot of entries that the log has already moves only the commit index.
        let learned = self.take("learn", &[commit, source, commit]);
        learned.or_else(|refusal| self.take("install", &[commit, source]).or(Err(refusal)))
    }

    fn send(&mut self, promise: Promise) -> Followed {
        match promise {
            Promise::Vote(term, candidate) => {
                let term = self.term_of(term);
                if self.has_voted(term, self.server, candidate) {
                    return Ok(());
                }
                self.take("send_vote", &[term, candidate])?;
                // The step has found the term on the disk, but the observation lacks the vote there.
                match term == self.get("saved_term") {
                    true => Err(self.refuse("send_vote", "sends a vote that is not on its disk")),
                    false => Ok(()),
                }
            }
            Promise::Acknowledgement(term, index) => {
                let term = self.term_of(term);
                let sent = self.tie.hints.sent.get(&term).copied().unwrap_or(EMPTY);
                let log = self.values().first(sent, self.length_of(index));
                if self.values().length(log) < self.length_of(index) {
                    return Err(self.refuse("acknowledge", "acknowledges more than was sent"));
                }
                // After a later term or a snapshot, the observation no longer shows these entries.
                // If they are not on the disk after all, a crash shows that.
                let is_hidden = term < self.term || self.log.term(index).is_none();
                if term == self.get("saved_term") && is_hidden {
                    self.persist(log)?;
                }
                self.acknowledge(term, log)
            }
            Promise::ReadIndex(term) => match self.has_asked_in == Some(self.term_of(term)) {
                true => Ok(()),
                false => Err(self.refuse("ask", "gives out a read index, and does not lead")),
            },
            Promise::Handover(term) => match self.tie.execution.get("urged", &[self.term_of(term)])
            {
                1 => Ok(()),
                _ => Err(self.refuse("urge", "asks a successor to stand, and does not lead")),
            },
        }
    }

    fn acknowledge(&mut self, term: Element, log: Element) -> Followed {
        if log != EMPTY && !self.has_acknowledged(term, self.server, log) {
            self.take("acknowledge", &[term, log])?;
            self.tie.hints.acknowledged.insert((term, self.server), log);
        }
        Ok(())
    }

    /// If the proof does not allow that yet, the server has to vote as one in doubt meanwhile.
    fn end_doubt(&mut self) {
        if self.seen.doubt.is_none() && self.get("doubt") != EMPTY {
            let written = self.values().common_prefix(self.get("commit"), self.get("disk"));
            self.take("end_doubt", &[written]).ok();
        }
    }

    /// The proof's state has to be the observed one now.
    fn compare(&self) -> Followed {
        let seen = self.seen;
        let log = self.observed_log()?;
        let commit = self.length_of(seen.commit);
        for (symbol, sort, observed) in [
            ("term", Sort::Term, self.term),
            ("saved_term", Sort::Term, self.term_of(seen.saved.term)),
            ("candidate", Sort::Bool, (seen.role == Role::Candidate).into()),
            ("leader", Sort::Bool, (seen.role == Role::Leader).into()),
            ("log", Sort::Log, log),
            ("commit", Sort::Log, self.values().first(log, commit)),
        ] {
            if self.get(symbol) != observed {
                return Err(self.differs(symbol, sort, observed));
            }
        }
        if commit > self.values().length(log) {
            return Err(self.refuse("commit", "has a commit index beyond its log"));
        }
        if self.vote() != seen.ballot.vote {
            return Err(self.refuse("chose", "has forgotten its vote"));
        }
        if self.log.group().is_some_and(|group| group != self.values().group(log)) {
            return Err(self.refuse("voters", "goes by another group than the latest in its log"));
        }
        Ok(())
    }

    /// The leader's log that the server has. Only its new entries need a comparison.
    fn observed_log(&self) -> Result<Element, Refusal> {
        let values = self.values();
        let End { term, index } = self.seen.end;
        let is_observed = |log: &Element| {
            let kept = values.length(values.common_prefix(*log, self.get("log")));
            (kept + 1..=values.length(*log)).all(|length| {
                let term = self.log.term(self.tie.founding.index + length as u64);
                term.is_none_or(|term| self.term_of(term) == values.term_at(*log, length))
            })
        };
        values.find(self.term_of(term), self.length_of(index)).filter(is_observed).ok_or_else(
            || {
                let did = format!("has a log up to {index} of term {term} that no leader has made");
                self.refuse("log", &did)
            },
        )
    }

    fn vote(&self) -> Option<usize> {
        let chose = |it: &usize| self.tie.execution.get("chose", &[self.term, self.server, *it]);
        (0..self.values().sizes().servers).find(|candidate| chose(candidate) == 1)
    }

    fn has_voted(&self, term: Element, voter: usize, candidate: usize) -> bool {
        self.tie.execution.get("voted", &[term, voter, candidate]) == 1
    }

    fn has_acknowledged(&self, term: Element, server: usize, log: Element) -> bool {
        let longest = self.tie.hints.acknowledged.get(&(term, server));
        longest.is_some_and(|longest| self.values().is_prefix(log, *longest))
    }

    fn latest_commit(&self, term: Element) -> Element {
        self.tie.hints.committed.range(..=term).next_back().map_or(EMPTY, |(_, commit)| *commit)
    }

    fn servers_where(&self, which: impl Fn(usize) -> bool) -> Servers {
        (0..self.values().sizes().servers).filter(|it| which(*it)).map(|it| 1 << it).sum()
    }

    fn term_of(&self, term: u64) -> Element {
        term.saturating_sub(self.tie.founding.term) as Element
    }

    fn length_of(&self, index: u64) -> usize {
        index.saturating_sub(self.tie.founding.index) as usize
    }

    fn values(&self) -> &Values {
        &self.tie.execution.values
    }

    /// The value of a symbol for this server.
    fn get(&self, symbol: &str) -> Element {
        self.tie.execution.get(symbol, &[self.server])
    }

    fn is(&self, symbol: &str) -> bool {
        self.get(symbol) == 1
    }

    /// Takes a step of this server.
    fn take(&mut self, step: &str, others: &[Element]) -> Followed {
        self.tie.take(step, &[&[self.server], others].concat())
    }

    fn differs(&self, symbol: &'static str, sort: Sort, observed: Element) -> Refusal {
        let [observed, proved] = [observed, self.get(symbol)].map(|it| self.tie.name(sort, it));
        self.refuse(symbol, &format!("has {symbol} = {observed}, where the proof has {proved}"))
    }

    fn refuse(&self, rule: &'static str, did: &str) -> Refusal {
        Refusal { rule, reason: format!("n{} {did}", self.server) }
    }
}
