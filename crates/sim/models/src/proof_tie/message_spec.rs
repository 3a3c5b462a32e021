//! The specification with messages, of which each step is an event of one server.

use quorate_proof::tie::{self, Promise, Refusal};
use quorate_spec::messages::{MessageStep, Messages, Role, State};

use super::search::{MISTAKE_BUDGET, TiedModel, budget, follow_path, search};
use super::spec_cluster::{SpecCluster, SpecServer, ballot};
use super::{mistakes, requests};
use crate::message_spec::model;

const MODELS: [&str; 2] = ["messages", "handover"];

impl TiedModel for Messages {
    type Follower = SpecCluster;

    fn follower(&self) -> SpecCluster {
        SpecCluster::new(self.groups().to_vec())
    }

    fn follow(
        &self,
        cluster: &mut SpecCluster,
        _: &State,
        step: MessageStep,
        after: &State,
    ) -> Result<(), Refusal> {
        let server = usize::from(match step {
            MessageStep::Stand { server, .. }
            | MessageStep::Win { server, .. }
            | MessageStep::Crash { server } => server,
            MessageStep::Vote { voter, .. } => voter,
            MessageStep::Propose { leader }
            | MessageStep::Change { leader, .. }
            | MessageStep::Sync { leader }
            | MessageStep::Commit { leader, .. }
            | MessageStep::Ask { leader, .. } => leader,
            MessageStep::Accept { follower, .. }
            | MessageStep::Learn { follower, .. }
            | MessageStep::Confirm { follower } => follower,
        });
        let now = after.servers[server];
        let change = |server: &mut SpecServer| {
            server.ballot = ballot(now.term, usize::from(now.vote).checked_sub(1));
            server.role = match now.role {
                Role::Follower => tie::Role::Follower,
                Role::Candidate => tie::Role::Candidate,
                Role::Leader => tie::Role::Leader,
            };
            server.log = now.log;
            server.unsynced = now.log.len() - usize::from(now.synced);
            server.commit = now.commit.into();
        };
        match step {
            MessageStep::Crash { .. } => cluster.restart(server, change),
            MessageStep::Ask { .. } => cluster.tie.ask(server + 1),
            MessageStep::Confirm { .. } => {
                cluster.show(server, &[], change)?;
                cluster.tie.confirm(server + 1)
            }
            MessageStep::Accept { term, length, .. } => {
                let acknowledgement = Promise::Acknowledgement(term.into(), length.into());
                cluster.show(server, &[acknowledgement], change)
            }
            _ => cluster.show(server, &[], change),
        }
    }
}

#[test]
fn each_step_is_one_of_the_proof() {
    for request in MODELS.into_iter().flat_map(|name| requests(name, None)) {
        let taken = search(&model(&request), budget());
        let taken = taken.unwrap_or_else(|refusal| panic!("{request:?}: {refusal}"));
        assert!(taken.contains("accept"), "{request:?}: {taken:?}");
    }
}

#[test]
fn the_proof_has_the_steps_of_a_candidate_outside_its_group() {
    let [request, _] = requests("handover", None);
    let path = ["n1 asks for votes in term 1", "n0 votes for n1 in term 1", "n1 leads in term 1"];
    follow_path(&model(&request), &path).unwrap_or_else(|refusal| panic!("{refusal}"));
}

#[test]
fn the_proof_lacks_a_step_of_each_mistake() {
    for (name, mistake) in MODELS.into_iter().flat_map(|it| mistakes(it).map(move |m| (it, m))) {
        let [_, largest] = requests(name, Some(mistake));
        assert!(search(&model(&largest), MISTAKE_BUDGET).is_err(), "{name} {mistake}");
    }
}
