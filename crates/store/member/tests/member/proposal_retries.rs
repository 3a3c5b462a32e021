//! A write that a change of leaders has lost is proposed again, and takes effect once.

use quorate_member::Request;
use quorate_mvcc::Revision;
use quorate_raft::NodeId;

use crate::cluster_harness::{Group, put};

fn revisions(group: &Group) -> Vec<Revision> {
    group.members.iter().map(|member| member.store().revision()).collect()
}

#[test]
fn a_write_that_never_reached_the_old_leader_goes_to_the_new_one() {
    let mut group = Group::led(3);
    let write = group.ask(1, put("k", "v"));
    group.settle_without(&[NodeId(1)]);
    group.campaign(2);
    group.settle();
    group.beat(2);
    group.answer(write).expect("it is answered without a time-out");
    assert_eq!(revisions(&group), [Revision(2); 3]);
}

#[test]
fn a_write_that_the_new_leader_commits_for_the_old_one_is_not_repeated() {
    let mut group = Group::led(3);
    let write = group.ask(1, put("k", "v"));
    let forwarded = group.messages.pop_back().expect("it is on its way");
    group.deliver(forwarded);
    // The followers get the entry, and the leader hears of nothing any more.
    group.settle_without(&[NodeId(1)]);
    group.campaign(2);
    group.settle();
    group.beat(2);
    group.answer(write).expect("it is committed");
    assert_eq!(revisions(&group), [Revision(2); 3]);
}

#[test]
fn writes_during_a_transfer_wait_for_the_successor() {
    let mut group = Group::led(3);
    let transfer = group.ask(0, Request::TransferLeadership(NodeId(3)));
    let writes = [group.ask(0, put("at", "the leader")), group.ask(1, put("at", "a follower"))];
    group.settle();
    group.beat(2);
    for request in writes.into_iter().chain([transfer]) {
        group.answer(request).expect("nothing is refused");
    }
    assert_eq!(revisions(&group), [Revision(3); 3]);
}
