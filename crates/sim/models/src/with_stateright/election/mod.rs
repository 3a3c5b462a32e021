//! Leader election of Raft in the abstract (dissertation, chapter 3.4 and 3.6.1).
//!
//! The model has terms and votes that are durable only once a write completes, overlapping writes
//! (a disk completes them in order), answers that wait for their write, crashes that lose
//! everything that is not durable, logs of different length and age, and a network that loses,
//! repeats and reorders messages. It has no log replication (logs never change), no PreVote and no
//! clocks (an election may time out at any time). It uses no code of the core.
//!
//! The space is finite: elections happen in a few terms only, and the number of crashes is limited.

mod describe_steps;
mod frames;
#[cfg(test)]
mod proof_tie_tests;
mod properties;
mod state;
mod step;
#[cfg(test)]
mod tests;

use std::io;
use std::net::SocketAddr;

use stateright::{Model, Property};

use super::search;
use crate::frames::Frames;
use crate::report::{Replay, Report};
use crate::run_options::{Request, RunOptions};
use crate::size_parameter::Parameter;
use state::{FIRST_TERM, LogShape, Message, MessageKind, ServerId, State, Term};

/// Searches the model's space.
pub(crate) fn run(request: &Request, options: &RunOptions) -> Report {
    search::search(request, Election::of(request), options)
}

/// Takes the steps of a counterexample again.
pub(crate) fn replay(request: &Request, steps: &[String]) -> Replay {
    search::replay(&Election::of(request), steps)
}

/// The picture of the steps of a counterexample.
pub(crate) fn frames(request: &Request, steps: &[String], violated: Option<&str>) -> Frames {
    let model = Election::of(request);
    frames::of(&model, &search::follow(&model, steps), violated)
}

/// Serves the Explorer until the process ends.
pub(crate) fn explore(request: &Request, address: SocketAddr) -> io::Result<()> {
    super::serve(Election::of(request), address)
}

/// The model: the size of the space, and the mistake planted in the protocol, if any.
#[derive(Clone, Debug)]
struct Election {
    servers: u8,
    last_term: Term,
    crashes: u8,
    mistake: Mistake,
}

/// A mistake that can be planted in the protocol. The search has to find each, which shows that the
/// properties can fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mistake {
    /// The correct protocol.
    None,
    /// A restart reads back the term, but not the vote.
    ForgetsVote,
    /// A restart resets the term to the first one.
    ForgetsTerm,
    /// A voter grants every candidate of a term.
    VotesTwice,
    /// A vote is answered when it is cast, before its write completes.
    AnswersBeforePersisting,
    /// A candidate asks for votes before its own term and vote are durable.
    AsksBeforePersisting,
    /// A voter does not compare logs.
    SkipsLogCheck,
    /// A voter takes the longer log for the more recent one.
    ComparesLengthOnly,
    /// A voter goes back to the older term of a late request.
    AcceptsOlderTerm,
    /// A candidate counts votes that it was granted in an earlier term.
    CountsOlderVotes,
    /// A candidate counts a repeated vote once more.
    CountsRepeatedVotes,
    /// A candidate takes half of the servers for a majority.
    SmallQuorum,
}

impl Mistake {
    /// The mistakes by their names in the registry.
    const PLANTED: [(&str, Mistake); 11] = [
        ("forgets-vote", Mistake::ForgetsVote),
        ("forgets-term", Mistake::ForgetsTerm),
        ("votes-twice", Mistake::VotesTwice),
        ("answers-before-persisting", Mistake::AnswersBeforePersisting),
        ("asks-before-persisting", Mistake::AsksBeforePersisting),
        ("skips-log-check", Mistake::SkipsLogCheck),
        ("compares-length-only", Mistake::ComparesLengthOnly),
        ("accepts-older-term", Mistake::AcceptsOlderTerm),
        ("counts-older-votes", Mistake::CountsOlderVotes),
        ("counts-repeated-votes", Mistake::CountsRepeatedVotes),
        ("small-quorum", Mistake::SmallQuorum),
    ];
}

/// A step of the model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// The server's election timer fires.
    Timeout(ServerId),
    /// The server's oldest write completes, and the messages that waited for it are sent.
    Persist(ServerId),
    /// The server loses everything that is not durable, and restarts. A longer outage needs no step
    /// of its own: it is the same as a server that no message reaches.
    Crash(ServerId),
    /// A copy of a message reaches its receiver.
    Deliver(Message),
}

impl Election {
    fn of(request: &Request) -> Election {
        let size = |parameter| request.sizes[&parameter];
        let planted = Mistake::PLANTED.iter().find(|(name, _)| request.mistake == Some(*name));
        Election {
            servers: size(Parameter::Servers),
            last_term: Term(FIRST_TERM.0 + size(Parameter::Terms)),
            crashes: size(Parameter::Crashes),
            mistake: planted.map_or(Mistake::None, |(_, mistake)| *mistake),
        }
    }

    fn server_ids(&self) -> impl Iterator<Item = ServerId> + use<> {
        (0..self.servers).map(ServerId)
    }

    /// The terms in which an election may take place.
    fn terms(&self) -> impl Iterator<Item = Term> + use<> {
        (FIRST_TERM.0 + 1..=self.last_term.0).map(Term)
    }

    /// The number of servers in a majority.
    fn quorum(&self) -> u32 {
        quorate_spec::quorum::majority(self.servers.into())
    }
}

impl Model for Election {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        LogShape::ALL.iter().map(|&logs| State::new(self.servers, logs)).collect()
    }

    /// Lists only actions that change the state. Stateright rebuilds paths by index, so each listed
    /// action has to be enabled; a step that changes nothing adds nothing to the space.
    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        let mut push = |action| {
            if self.step(state, action).is_some() {
                actions.push(action);
            }
        };
        for server in self.server_ids() {
            push(Action::Timeout(server));
            push(Action::Persist(server));
            push(Action::Crash(server));
        }
        for kind in MessageKind::ALL {
            for message in state.network.sent(kind) {
                if kind.is_broadcast() {
                    for to in self.server_ids().filter(|&to| to != message.from) {
                        push(Action::Deliver(Message { to, ..message }));
                    }
                } else {
                    push(Action::Deliver(message));
                }
            }
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        self.step(state, action)
    }

    fn format_action(&self, action: &Action) -> String {
        action.to_string()
    }

    fn properties(&self) -> Vec<Property<Election>> {
        let mut all = properties::properties();
        if self.terms().count() > 1 {
            all.extend(properties::of_several_terms());
        }
        all
    }
}
