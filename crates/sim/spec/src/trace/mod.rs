//! Checks whether the trace of a run is a behaviour of the protocol.
//!
//! A trace shows each event of each server: the message that arrived, the server's state
//! afterwards, and the messages that it sent. Every event has to be one or a few of the steps of
//! [`messages`](crate::messages), with logs and terms of any length: for instance, a server enters
//! a later term and then handles the message. A server may leave out any step, since messages may
//! be lost. The first event that no step explains is the [`Divergence`].
//!
//! A message promises the state that it depends on: after a crash, a server may have lost only
//! state that none of its messages depended on. The specification does not cover disks that lose
//! durable data: a server with such a disk may start in any state that could be true. After
//! that, any server may take a more up-to-date log of a leader as it enters a new term.

mod message;
mod server;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

pub use message::{Body, Detail, End, Message};
pub use server::{Group, Role, ServerState, Voters};

use server::Server;

/// A server, by number.
pub type ServerId = u32;

/// An event of a server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ServerEvent {
    /// The server started, for the first time or again.
    Start,
    /// It stopped, by itself or not.
    Stop,
    /// Another machine with an empty disk replaced its own.
    Replace,
    /// Its disk lost durable data, which shows when the server starts again.
    Damage,
    /// A message of the protocol arrived.
    Receive {
        /// The sender.
        from: ServerId,
        /// The message.
        message: Message,
    },
    /// Any other event: a timer, a completed write, a client.
    Other,
}

/// Why a trace is not a behaviour of the specification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Divergence {
    /// The server's action.
    pub did: String,
    /// The actions that the specification allows.
    pub allowed: String,
}

impl fmt::Display for Divergence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}; allowed is: {}", self.did, self.allowed)
    }
}

/// A [`Divergence`], and the name of the rule that it breaks. Programs construct and destructure a
/// `Divergence`, so it cannot get another field.
#[doc(hidden)]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokenRule {
    /// The rule's name, by which campaigns tell failures apart.
    pub rule: &'static str,
    /// What the server did, and what the rule allows.
    pub divergence: Divergence,
}

fn diverges<T>(
    rule: &'static str,
    did: String,
    allowed: impl Into<String>,
) -> Result<T, BrokenRule> {
    Err(BrokenRule { rule, divergence: Divergence { did, allowed: allowed.into() } })
}

/// A run up to the latest checked event.
#[derive(Debug, Default)]
pub struct Run {
    servers: Vec<Option<Box<Server>>>,
    damaged: BTreeSet<ServerId>,
    /// The leader of each term, and its log in that term: the terms of its entries.
    leaders: BTreeMap<u64, (ServerId, Vec<u64>)>,
    /// The longest committed log so far.
    committed: Vec<u64>,
}

impl Run {
    /// Checks an event. `after` is the server's state after it, with the group in force then; a
    /// server that does not run has neither. `sent` has the messages that it sent, each with the
    /// receiver.
    ///
    /// # Errors
    /// If the specification does not allow the event. The run then continues as if it did.
    pub fn step(
        &mut self,
        id: ServerId,
        event: &ServerEvent,
        after: Option<(&ServerState, &dyn Group)>,
        sent: &[(ServerId, Message)],
    ) -> Result<(), Divergence> {
        self.step_in_detail(id, event, after, sent, None)
    }

    /// Like [`Run::step`]. With `details`, those of the message that arrived and of each that was
    /// sent, it also checks each field of the messages. All steps of a run need them, or none.
    ///
    /// # Errors
    /// Like [`Run::step`].
    pub fn step_in_detail(
        &mut self,
        id: ServerId,
        event: &ServerEvent,
        after: Option<(&ServerState, &dyn Group)>,
        sent: &[(ServerId, Message)],
        details: Option<(Detail, &[Detail])>,
    ) -> Result<(), Divergence> {
        self.step_by_rules(id, event, after, sent, details).map_err(|broken| broken.divergence)
    }

    /// Like [`Run::step_in_detail`].
    ///
    /// # Errors
    /// The divergence, with the name of its rule.
    #[doc(hidden)]
    pub fn step_by_rules(
        &mut self,
        id: ServerId,
        event: &ServerEvent,
        after: Option<(&ServerState, &dyn Group)>,
        sent: &[(ServerId, Message)],
        details: Option<(Detail, &[Detail])>,
    ) -> Result<(), BrokenRule> {
        if self.servers.len() <= id as usize {
            self.servers.resize_with(id as usize + 1, || None);
        }
        let server = &mut self.servers[id as usize];
        match event {
            ServerEvent::Replace => *server = None,
            ServerEvent::Damage => {
                self.damaged.insert(id);
            }
            ServerEvent::Stop => {
                if let Some(server) = server {
                    server.runs = false;
                }
            }
            ServerEvent::Start | ServerEvent::Receive { .. } | ServerEvent::Other => {
                let Some((after, group)) = after else { return Ok(()) };
                // Most events change nothing, so this saves time.
                let is_quiet = matches!(event, ServerEvent::Other) && sent.is_empty();
                if is_quiet && server.as_ref().is_some_and(|server| server.state == *after) {
                    return Ok(());
                }
                return self.check_event(id, event, (after, group), sent, details);
            }
        }
        Ok(())
    }

    fn check_event(
        &mut self,
        id: ServerId,
        event: &ServerEvent,
        (after, group): (&ServerState, &dyn Group),
        sent: &[(ServerId, Message)],
        details: Option<(Detail, &[Detail])>,
    ) -> Result<(), BrokenRule> {
        let starts = matches!(event, ServerEvent::Start);
        let before = self.servers[id as usize].take().filter(|server| server.runs || starts);
        let mut decision = Ok(());
        let (mut server, result) = match before {
            None => (Box::new(Server::first_seen(after, &self.committed)), Ok(())),
            Some(before) if starts => {
                let (server, result) = before.start(id, after, &self.committed);
                (Box::new(server), if self.damaged.contains(&id) { Ok(()) } else { result })
            }
            Some(mut server) => {
                if let Some((detail, _)) = details {
                    let received = match event {
                        ServerEvent::Receive { from, message } => Some((*from, message, detail)),
                        _ => None,
                    };
                    decision = server.expect(id, received, after, group);
                }
                let repaired = match !self.damaged.is_empty() && server.is_repair(event, after) {
                    true => server.repair(id, after, self.log_ending(after.end)),
                    false => Ok(()),
                };
                let result = repaired.and(server.step(id, event, after, group, &self.committed));
                (server, result)
            }
        };
        let result = result.and_then(|()| self.record(id, &mut server));
        let result = result.and_then(|()| {
            sent.iter().try_for_each(|(to, message)| self.check_sent(id, &server, *to, message))
        });
        let may_have_lost = self.damaged.contains(&id);
        let mut fields = sent.iter().zip(details.map_or(&[][..], |it| it.1));
        let result = result.and(decision).and_then(|()| {
            fields.try_for_each(|((to, message), detail)| {
                server.check_fields(id, (*to, message, *detail), may_have_lost)
            })
        });
        server.promise(sent);
        self.servers[id as usize] = Some(server);
        result
    }

    /// The log that some leader had, or all founders, with this last entry.
    fn log_ending(&self, end: End) -> Option<&[u64]> {
        let log = self.leaders.get(&end.term).map_or(&self.committed, |(_, log)| log);
        (server::end_at(log, end.index) == Some(end)).then(|| &log[..end.index as usize])
    }

    /// Records the server's leadership and its commits, if they do not contradict earlier ones.
    fn record(&mut self, id: ServerId, server: &mut Server) -> Result<(), BrokenRule> {
        if server.state.role == Role::Leader {
            let (leader, log) =
                self.leaders.entry(server.state.term).or_insert_with(|| (id, server.log.clone()));
            if *leader != id {
                let did = format!("n{id} leads in term {}, which n{leader} led", server.state.term);
                return diverges("one-leader", did, "one leader a term");
            }
            log.extend_from_slice(&server.log[log.len().min(server.log.len())..]);
        }
        let commit = server.state.commit as usize;
        if commit <= server.agreed {
            return Ok(());
        }
        if commit > server.log.len() {
            let did = format!("n{id} has {commit} entries committed");
            return diverges(
                "commit-within-log",
                did,
                format!("those of its log, {}", server.log.len()),
            );
        }
        let shared = commit.min(self.committed.len());
        let unchecked = server.agreed.min(shared)..shared;
        if server.log.get(unchecked.clone()) != Some(&self.committed[unchecked]) {
            let did = format!("n{id} has committed something else up to {commit} than others");
            return diverges("one-committed-log", did, "one committed log");
        }
        if commit > shared {
            self.committed.extend_from_slice(&server.log[shared..commit]);
        }
        server.agreed = commit;
        Ok(())
    }

    /// Whether a server may send this message.
    fn check_sent(
        &self,
        id: ServerId,
        server: &Server,
        to: ServerId,
        message: &Message,
    ) -> Result<(), BrokenRule> {
        let Message { term, body } = message;
        let describe = |what: String| format!("n{id} told n{to} in term {term} {what}");
        if *term > server.state.term {
            return diverges(
                "term-of-message",
                describe("something".into()),
                format!("up to term {}", server.state.term),
            );
        }
        // A message that waited for the disk may be of an earlier term. It is true for that term.
        let is_current = *term == server.state.term;
        let leader_log = || match self.leaders.get(term) {
            Some((leader, log)) if *leader == id => Ok(log),
            _ => diverges(
                "leader-only",
                describe("something that only a leader may send".into()),
                "such a message only from that term's leader",
            ),
        };
        match body {
            Body::RequestVote { end } if is_current && server.state.vote != Some(id) => diverges(
                "votes-for-itself",
                describe(format!("that it stands, its log ending {end}")),
                "after a vote for itself",
            ),
            Body::Vote { granted: true } if is_current && server.state.vote != Some(to) => {
                let vote = server::name(server.state.vote);
                diverges(
                    "reports-its-vote",
                    describe("that it votes for it".into()),
                    format!("to report its actual vote, for {vote}"),
                )
            }
            Body::Append { previous, terms, .. } => {
                let log = leader_log()?;
                let from = previous.index as usize;
                let is_there = log.get(from..from + terms.len()) == Some(terms)
                    && server::end_at(log, previous.index) == Some(*previous);
                if is_there {
                    return Ok(());
                }
                let did = describe(format!("of entries of terms {terms:?} after {previous}"));
                diverges("sends-own-entries", did, "to send entries of its own log")
            }
            Body::Commit { commit } | Body::Heartbeat { commit } => {
                leader_log()?;
                if *commit <= self.committed.len() as u64 {
                    return Ok(());
                }
                let did = describe(format!("that {commit} is committed"));
                diverges("announces-commit", did, format!("up to {}", self.committed.len()))
            }
            Body::Accepted { matched } if is_current => {
                let Some((leader, log)) =
                    self.leaders.get(term).filter(|(leader, _)| *leader == to)
                else {
                    return diverges(
                        "acknowledges-to-leader",
                        describe("that it has its entries".into()),
                        "to acknowledge only to the leader",
                    );
                };
                let end = server::end_at(&server.log, *matched);
                let is_synced = *matched <= server.state.durable;
                if end.is_some() && end == server::end_at(log, *matched) && is_synced {
                    return Ok(());
                }
                let did = describe(format!("that it has its entries up to {matched}"));
                let on_disk = server.state.durable;
                diverges(
                    "acknowledges-durable",
                    did,
                    format!("its durable entries, up to {on_disk}, that match those of n{leader}"),
                )
            }
            Body::ReadIndex { index } if is_current => {
                leader_log()?;
                let newest = server::end_at(&server.log, server.state.commit);
                if newest.is_some_and(|end| end.term == *term) {
                    return Ok(());
                }
                let did = describe(format!("the read index {index}"));
                diverges(
                    "read-index",
                    did,
                    "a read index once an entry of its own term is committed",
                )
            }
            _ => Ok(()),
        }
    }
}
