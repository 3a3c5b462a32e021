//! The specification with atomic steps, of which each is the events of several servers.

use quorate_proof::tie::{Promise, Refusal, Role};
use quorate_spec::atomic::{Atomic, AtomicStep, Servers, State};

use super::search::{MISTAKE_BUDGET, TiedModel, budget, follow_path, search};
use super::spec_cluster::{SpecCluster, ballot};
use super::{mistakes, requests};
use crate::atomic_spec::model;

const MODELS: [&str; 4] = ["raft", "joint", "growth", "rivals"];

impl TiedModel for Atomic {
    type Follower = SpecCluster;

    fn follower(&self) -> SpecCluster {
        SpecCluster::new(self.groups().to_vec())
    }

    fn follow(
        &self,
        cluster: &mut SpecCluster,
        before: &State,
        step: AtomicStep,
        after: &State,
    ) -> Result<(), Refusal> {
        let mut sent = Vec::new();
        let mut commit = None;
        let server = match step {
            AtomicStep::Elect { server, term, voters, .. } => {
                elect(cluster, before, server.into(), term, voters)?;
                server
            }
            AtomicStep::Propose { leader } | AtomicStep::Change { leader, .. } => leader,
            AtomicStep::Replicate { leader, follower }
            | AtomicStep::Overwrite { leader, follower }
            | AtomicStep::Acknowledge { leader, follower } => {
                let [leader, taken] = [leader, follower].map(|it| after.servers[usize::from(it)]);
                let matched = leader.log.common(taken.log) as u64;
                sent.push(Promise::Acknowledgement(leader.term.into(), matched));
                follower
            }
            AtomicStep::Commit { leader, length } | AtomicStep::Leave { leader, length } => {
                commit = Some(length.into());
                leader
            }
        };
        let now = after.servers[usize::from(server)];
        cluster.show(server.into(), &sent, |server| {
            if server.ballot.term != u64::from(now.term) {
                server.ballot = ballot(now.term, None);
            }
            server.role = if now.leads { Role::Leader } else { Role::Follower };
            server.log = now.log;
            server.commit = commit.unwrap_or(server.commit);
            server.group = Some(now.group);
        })
    }
}

/// A leader of this specification knows the commits of earlier terms, so the candidate learns them.
fn elect(
    cluster: &mut SpecCluster,
    state: &State,
    candidate: usize,
    term: u8,
    voters: Servers,
) -> Result<(), Refusal> {
    let common = state.servers[candidate].log.common(state.committed);
    let known = state.committed_in[..common].partition_point(|committed_in| *committed_in < term);
    let known_since = state.committed_in[..known].last().copied().unwrap_or(0);
    cluster.show(candidate, &[], |server| {
        if server.ballot.term < known_since.into() {
            server.ballot = ballot(known_since, None);
        }
        server.role = Role::Follower;
        server.commit = server.commit.max(known);
    })?;
    let others = (0..state.servers.len()).filter(|it| *it != candidate && voters >> it & 1 == 1);
    [candidate].into_iter().chain(others).try_for_each(|voter| {
        cluster.show(voter, &[], |server| {
            server.ballot = ballot(term, Some(candidate));
            server.role = if voter == candidate { Role::Candidate } else { Role::Follower };
        })
    })
}

#[test]
fn each_step_is_one_of_the_proof() {
    for request in MODELS.into_iter().flat_map(|name| requests(name, None)) {
        let taken = search(&model(&request), budget());
        let taken = taken.unwrap_or_else(|refusal| panic!("{request:?}: {refusal}"));
        assert!(taken.contains("advance"), "{request:?}: {taken:?}");
    }
}

#[test]
fn the_proof_has_the_steps_of_a_leader_outside_its_group() {
    let [request, _] = requests("joint", None);
    let path = [
        "n3 is elected in term 1 by n0 n1 n3",
        "n3 appends an entry",
        "n0 takes an entry from n3",
        "n1 takes an entry from n3",
        "n3 commits its first 1",
    ];
    follow_path(&model(&request), &path).unwrap_or_else(|refusal| panic!("{refusal}"));
}

#[test]
fn the_proof_lacks_a_step_of_each_mistake() {
    for (name, mistake) in MODELS.into_iter().flat_map(|it| mistakes(it).map(move |m| (it, m))) {
        let [_, largest] = requests(name, Some(mistake));
        assert!(search(&model(&largest), MISTAKE_BUDGET).is_err(), "{name} {mistake}");
    }
}
