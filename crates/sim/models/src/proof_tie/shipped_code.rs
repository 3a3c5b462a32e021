//! The models of `quorate-raft`.

use quorate_proof::tie::{Log, Promise, Refusal, Shipped, Tie};
use quorate_raft::{AppendOutcome, Body, Message, Raft};

use super::requests;
use super::search::{TiedModel, budget, follow_path, search, search_afresh};
use crate::raft_implementation::member_events::{MemberEvent, ReportsEvents};
use crate::raft_implementation::per_message_model::Core;
use crate::raft_implementation::per_round_model::Rounds;

impl<M: ReportsEvents> TiedModel for M {
    type Follower = Box<Tie>;

    fn follower(&self) -> Box<Tie> {
        let members = self.members();
        let founders = shipped(&members[0]).group().expect("a founder knows its group");
        Box::new(Tie::new(members.len() + 1, founders, Shipped::FOUNDING))
    }

    fn follow(
        &self,
        tie: &mut Box<Tie>,
        before: &M::State,
        step: M::Step,
        _: &M::State,
    ) -> Result<(), Refusal> {
        self.member_events(before, step).iter().try_for_each(
            |MemberEvent { after, sent, is_crash }| {
                let member = shipped(after);
                if *is_crash {
                    tie.restart(&member.observation(), &member, false)?;
                }
                let sent = Vec::from_iter(sent.iter().filter_map(promise));
                tie.follow(&member.observation(), &member, &sent)
            },
        )
    }
}

fn shipped(raft: &Raft) -> Shipped<'_> {
    Shipped { raft, number: |id| id.0 as usize }
}

fn promise(Message { from, to, term, body }: &Message) -> Option<Promise> {
    Some(match body {
        Body::RequestVote { .. } => Promise::Vote(term.0, from.0 as usize),
        Body::RequestVoteReply { granted: true } => Promise::Vote(term.0, to.0 as usize),
        Body::AppendReply(AppendOutcome::Accepted { matched }) => {
            Promise::Acknowledgement(term.0, matched.0)
        }
        Body::TimeoutNow => Promise::Handover(term.0),
        Body::ReadIndexReply { .. } => Promise::ReadIndex(term.0),
        _ => return None,
    })
}

#[test]
fn each_round_is_steps_of_the_proof() {
    let models = ["core-raft", "core-joint", "core-growth", "core-rivals", "core-learners"];
    for request in models.into_iter().flat_map(|name| requests(name, None)) {
        // A round has about ten events.
        let taken = search(&Rounds::of(&request), budget() / 4);
        let taken = taken.unwrap_or_else(|refusal| panic!("{request:?}: {refusal}"));
        assert!(taken.contains("learn"), "{request:?}: {taken:?}");
    }
}

/// The models of liveness begin with such rounds.
#[test]
fn a_lost_election_is_steps_of_the_proof() {
    let [request, _] = requests("core-raft", None);
    let path = ["n0 stands, and its requests for votes are lost", "n1 is elected by itself and n2"];
    follow_path(&Rounds::of(&request).with_lost_elections(), &path)
        .unwrap_or_else(|refusal| panic!("{refusal}"));
}

#[test]
fn each_event_is_steps_of_the_proof() {
    for request in ["core-messages", "core-handover"].into_iter().flat_map(|it| requests(it, None))
    {
        let taken = search_afresh(|| Core::of(&request), budget());
        let taken = taken.unwrap_or_else(|refusal| panic!("{request:?}: {refusal}"));
        assert!(taken.contains("win"), "{request:?}: {taken:?}");
    }
}
