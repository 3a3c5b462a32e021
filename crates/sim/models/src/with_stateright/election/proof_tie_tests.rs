//! Tests that each step of this model is a few steps of the proof.

use quorate_proof::tie::{self, Ballot, Promise, Refusal};
use quorate_spec::atomic::{Entry, Group, Log};
use stateright::Model;

use super::state::{FIRST_TERM, HardState, LogShape, MessageKind, Role, ServerId, State, Term};
use super::{Action, Election};
use crate::proof_tie::search::{MISTAKE_BUDGET, Tied, budget, search};
use crate::proof_tie::spec_cluster::{SpecCluster, SpecServer, ballot};
use crate::proof_tie::{mistakes, requests};

impl Tied for Election {
    type State = State;
    type Key = State;
    type Step = Action;
    type Follower = SpecCluster;

    fn starts(&self) -> Vec<(State, SpecCluster)> {
        let start = |state: State| {
            let cluster = self.two_terms(state.logs).expect("these logs have a history");
            (state, cluster)
        };
        self.init_states().into_iter().map(start).collect()
    }

    fn successors(&self, state: &State) -> Vec<(Action, State)> {
        self.next_steps(state)
    }

    fn key(&self, state: &State) -> State {
        state.clone()
    }

    fn follow(
        &self,
        cluster: &mut SpecCluster,
        before: &State,
        action: Action,
        after: &State,
    ) -> Result<(), Refusal> {
        let id = match action {
            Action::Timeout(id) | Action::Persist(id) | Action::Crash(id) => id,
            Action::Deliver(message) => message.to,
        };
        let now = after.server(id);
        // The model has forgotten the votes of the term before its own.
        let ballot = |hard: HardState| match hard.term {
            FIRST_TERM => second_ballot(after.logs, id),
            Term(term) => ballot(term, hard.vote.map(|vote| vote.0.into())),
        };
        let change = |server: &mut SpecServer| {
            server.ballot = ballot(now.current());
            server.saved = Some(ballot(now.durable));
            server.role = match now.role {
                Role::Follower | Role::Absent => tie::Role::Follower,
                Role::Candidate => tie::Role::Candidate,
                Role::Leader => tie::Role::Leader,
            };
        };
        if matches!(action, Action::Crash(_)) {
            return cluster.restart(id.0.into(), change);
        }
        let votes = [MessageKind::Request, MessageKind::Grant].map(|it| after.network.sent(it));
        let votes = votes.into_iter().flatten();
        let new = votes.filter(|it| !before.network.has(it.kind, it.term, it.from, it.to));
        let sent = new.map(|it| Promise::Vote(it.term.0.into(), usize::from(it.to.0) + 1));
        cluster.show(id.0.into(), &Vec::from_iter(sent), change)
    }
}

impl Election {
    /// The way to the model's first logs: n1 leads term 1, and n0 term 2.
    fn two_terms(&self, logs: LogShape) -> Result<SpecCluster, Refusal> {
        let mut cluster = SpecCluster::new(vec![Group::of((1 << self.servers) - 1)]);
        for (term, leader) in [(1, ServerId(1)), (2, ServerId(0))] {
            let followers = Vec::from_iter(self.server_ids().filter(|id| *id != leader));
            let leader_first = || [leader].into_iter().chain(followers.iter().copied());
            let role = |id, role| if id == leader { role } else { tie::Role::Follower };
            for id in leader_first() {
                cluster.show(id.0.into(), &[], |server| {
                    server.ballot =
                        if term == 1 { ballot(1, Some(1)) } else { second_ballot(logs, id) };
                    server.role = role(id, tie::Role::Candidate);
                })?;
            }
            for id in leader_first() {
                cluster.show(id.0.into(), &[], |server| {
                    server.log = log_after(term, logs, id);
                    server.role = role(id, tie::Role::Leader);
                })?;
            }
            cluster.show(leader.0.into(), &[], |server| server.role = tie::Role::Follower)?;
        }
        Ok(cluster)
    }
}

fn second_ballot(logs: LogShape, id: ServerId) -> Ballot {
    ballot(2, (log_after(1, logs, id).len() == 1).then_some(0))
}

/// Term 2 has only the second entry.
fn log_after(term: u8, logs: LogShape, id: ServerId) -> Log {
    let end = logs.end(id);
    let terms = (1..=end.length).map(|index| if index == 2 { end.last_term.0 } else { 1 });
    let entries = terms.filter(|it| *it <= term).map(|term| Entry { term, brings: 0 });
    entries.fold(Log::default(), Log::and)
}

#[test]
fn each_step_is_one_of_the_proof() {
    for request in requests("election", None) {
        let taken = search(&Election::of(&request), budget());
        let taken = taken.unwrap_or_else(|refusal| panic!("{request:?}: {refusal}"));
        assert!(taken.contains("crash") && taken.contains("vote"), "{request:?}: {taken:?}");
    }
}

#[test]
fn the_proof_lacks_a_step_of_each_mistake() {
    for mistake in mistakes("election") {
        let [_, largest] = requests("election", Some(mistake));
        assert!(search(&Election::of(&largest), MISTAKE_BUDGET).is_err(), "{mistake}");
    }
}
