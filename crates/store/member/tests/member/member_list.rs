//! Members have names and URLs, and the leader refuses changes that would cost the quorum.

use quorate_raft::NodeId;

use super::cluster_harness::{Group, SECOND, put};
use quorate_member::{
    Attributes, Config, Error, KnownMember, MembersRequest, Request, ResponseBody, Standing, Timer,
    Version,
};

fn named(config: &mut Config) {
    let id = config.id;
    config.attributes.version = Some(Version::OURS);
    config.attributes.name = format!("member {id}");
    config.attributes.peer_urls = vec![url(id.0)];
    config.attributes.client_urls = vec![format!("http://{id}:2379")];
}

fn url(id: u64) -> String {
    format!("http://{id}:2380")
}

/// All members have published their attributes.
fn settled(size: usize) -> Group {
    let mut group = Group::with(size, named);
    group.campaign(0);
    group.settle();
    look_after(&mut group);
    group
}

fn look_after(group: &mut Group) {
    for _ in 0..4 {
        group.now.0 += 1_000_000_000;
        for index in 0..group.members.len() {
            group.fire(index, Timer::Upkeep);
        }
        group.settle();
        group.beat(0);
    }
}

fn ask(group: &mut Group, at: usize, request: MembersRequest) -> Result<Vec<KnownMember>, Error> {
    let token = group.ask(at, Request::Members(request));
    group.settle();
    group.beat(0);
    match group.answer(token)?.body {
        ResponseBody::Members { members, .. } => Ok(members),
        other => panic!("{other:?} names no members"),
    }
}

fn add(id: u64, is_learner: bool) -> MembersRequest {
    MembersRequest::Add { id: NodeId(id), peer_urls: vec![url(id)], is_learner }
}

fn remove(id: u64) -> MembersRequest {
    MembersRequest::Remove(NodeId(id))
}

#[test]
fn members_publish_their_names_and_agree_on_a_version() {
    let mut group = settled(3);
    for at in 0..3 {
        let members = ask(&mut group, at, MembersRequest::List).expect("there is a leader");
        let names: Vec<_> = members.iter().map(|member| &*member.attributes.name).collect();
        assert_eq!(names, ["member 1", "member 2", "member 3"]);
        assert_eq!(members[2].attributes.peer_urls, [url(3)]);
        assert_eq!(group.members[at].cluster_version(), Some(Version::OURS));
    }
    let entries = group.members[0].view().log.last_index();
    look_after(&mut group);
    assert_eq!(group.members[0].view().log.last_index(), entries, "it was said once");
}

#[test]
fn a_member_is_reached_elsewhere_and_nobody_at_anothers_address() {
    let mut group = settled(3);
    let update = |id, peer_urls| MembersRequest::Update { id: NodeId(id), peer_urls };
    let members = ask(&mut group, 1, update(3, vec![url(33)])).expect("it is free");
    assert_eq!(members[2].attributes.peer_urls, [url(33)]);
    for (request, error) in [
        (update(3, vec![url(1)]), Error::PeerUrlsExist),
        (update(9, vec![url(9)]), Error::MemberNotFound),
        (update(9, vec![url(1)]), Error::MemberNotFound),
        (update(3, vec![]), Error::BadUrls),
        (update(3, vec!["somewhere".to_owned()]), Error::BadUrls),
        (update(3, vec!["http://one:2380/path".to_owned()]), Error::BadUrls),
    ] {
        assert_eq!(ask(&mut group, 1, request.clone()), Err(error), "{request:?}");
    }
    // The member's later announcements do not bring the old URL back.
    look_after(&mut group);
    let members = ask(&mut group, 0, MembersRequest::List).expect("there is a leader");
    assert_eq!(members[2].attributes.peer_urls, [url(33)]);
}

#[test]
fn a_learner_is_promoted_once_it_has_the_leaders_log() {
    let mut group = settled(3);
    group.write((0..40).map(|_| put("a", "1")));
    let members = ask(&mut group, 1, add(4, true)).expect("there is room for one");
    assert!(members[3].is_learner && members[3].attributes.name.is_empty());
    assert_eq!(ask(&mut group, 0, add(5, true)), Err(Error::TooManyLearners));
    assert_eq!(ask(&mut group, 0, add(4, true)), Err(Error::MemberExists));
    let promote = || MembersRequest::Promote(NodeId(4));
    // The new member has not started. The leader's refusal reaches a client of any member.
    for at in 0..3 {
        assert_eq!(ask(&mut group, at, promote()), Err(Error::LearnerNotReady));
    }
    assert_eq!(
        Error::LearnerNotReady.to_string(),
        "etcdserver: can only promote a learner member which is in sync with leader"
    );
    group.join();
    look_after(&mut group);
    let members = ask(&mut group, 2, promote()).expect("it has the log");
    assert!(!members[3].is_learner);
    assert_eq!(members[3].attributes.name, "member 4");
    assert_eq!(ask(&mut group, 2, promote()), Err(Error::NotLearner));
    let unknown = MembersRequest::Promote(NodeId(9));
    assert_eq!(ask(&mut group, 2, unknown), Err(Error::MemberNotFound));
}

#[test]
fn a_change_that_leaves_no_quorum_of_started_members_is_refused() {
    let mut group = settled(2);
    ask(&mut group, 0, add(3, false)).expect("two of three have started");
    assert_eq!(ask(&mut group, 0, add(4, false)), Err(Error::NotEnoughStarted), "two of four");
    assert_eq!(ask(&mut group, 1, remove(2)), Err(Error::NotEnoughStarted), "one of two");
    let members = ask(&mut group, 1, remove(3)).expect("it has never started");
    assert_eq!(members.len(), 2);
    assert_eq!(ask(&mut group, 1, remove(3)), Err(Error::MemberNotFound));
}

/// An election timeout of the leader, in which some members hear nothing, and so say nothing.
fn pass(group: &mut Group, silent: &[NodeId]) {
    group.now.0 += SECOND;
    group.fire(0, Timer::Heartbeat);
    group.settle_without(silent);
    group.fire(0, Timer::Election);
}

/// The answer at one member while another is unreachable.
fn refusal(group: &mut Group, at: usize, request: MembersRequest, silent: NodeId) -> Error {
    let token = group.ask(at, Request::Members(request));
    group.settle_without(&[silent]);
    group.answer(token).expect_err("it is refused")
}

#[test]
fn no_voter_is_added_without_a_quorum_of_the_enlarged_group() {
    let mut group = settled(3);
    pass(&mut group, &[]);
    pass(&mut group, &[NodeId(3)]);
    for at in [0, 1] {
        assert_eq!(refusal(&mut group, at, add(4, false), NodeId(3)), Error::Unhealthy);
    }
    for _ in 0..4 {
        pass(&mut group, &[]);
        assert_eq!(ask(&mut group, 0, add(4, false)), Err(Error::Unhealthy), "it may go again");
    }
    pass(&mut group, &[]);
    ask(&mut group, 0, add(4, false)).expect("all have been there for five seconds");
    // Three of five have started, and the fourth is not missed.
    ask(&mut group, 0, add(5, false)).expect("three of five are there");
    assert_eq!(ask(&mut group, 0, add(6, false)), Err(Error::NotEnoughStarted));
}

#[test]
fn a_learner_is_added_while_a_voter_is_missing() {
    let mut group = settled(3);
    pass(&mut group, &[]);
    pass(&mut group, &[NodeId(3)]);
    let token = group.ask(0, Request::Members(add(4, true)));
    group.settle_without(&[NodeId(3)]);
    group.answer(token).expect("two of three are there");
}

#[test]
fn a_healthy_member_is_removed_only_if_the_others_have_a_quorum() {
    let mut group = settled(3);
    pass(&mut group, &[]);
    pass(&mut group, &[NodeId(3)]);
    assert_eq!(refusal(&mut group, 1, remove(2), NodeId(3)), Error::Unhealthy, "one of two");
    assert_eq!(
        refusal(&mut group, 0, remove(1), NodeId(3)),
        Error::Unhealthy,
        "that is the leader"
    );
    ask(&mut group, 0, remove(3)).expect("who is gone is not missed");
    ask(&mut group, 0, remove(2)).expect("one of one");
}

#[test]
fn a_single_member_grows() {
    let mut group = settled(1);
    group.join();
    ask(&mut group, 0, add(2, false)).expect("or nothing could ever grow");
}

fn standing(group: &Group, at: usize, peer: u64) -> Standing {
    group.members[at].admission().of(NodeId(peer))
}

#[test]
fn a_peer_is_refused_as_removed_only_once_that_is_committed() {
    let mut group = settled(3);
    group.ask(0, Request::Members(remove(3)));
    group.messages.clear();
    group.settle();
    assert!(!group.members[0].view().configuration.contains(NodeId(3)));
    assert_eq!(standing(&group, 0, 3), Standing::Admitted, "it may lead next, and drop the entry");
    assert!(group.members[0].peers().iter().any(|peer| peer.attributes.peer_urls == [url(3)]));

    group.beat(0);
    for at in [0, 1] {
        assert_eq!(standing(&group, at, 3), Standing::Removed);
        assert_eq!(group.members[at].peers().len(), 2);
    }
    group.write([put("the log", "records the commit")]);
    group.power_loss(1);
    assert_eq!(standing(&group, 1, 3), Standing::Removed, "also without a leader");
}

#[test]
fn only_a_member_without_a_leader_admits_a_peer_that_it_does_not_know() {
    let mut group = settled(3);
    assert_eq!([0, 1].map(|at| standing(&group, at, 9)), [Standing::Unknown; 2]);
    group.fire(1, Timer::Election);
    assert_eq!(standing(&group, 1, 9), Standing::Admitted, "it may have missed its addition");
}

#[test]
fn a_follower_confirms_its_own_removal_once_a_peer_refuses_it() {
    let mut group = settled(3);
    let removal = group.ask(2, Request::Members(remove(3)));
    group.settle();
    assert!(!group.members[2].is_removed() && !group.replies.contains_key(&removal));
    assert_eq!(standing(&group, 0, 3), Standing::Removed);

    group.members[2].note_removal();
    group.fire(2, Timer::Upkeep);
    assert!(group.members[2].is_removed());
    let body = group.answer(removal).expect("it has happened").body;
    let ResponseBody::Members { members, .. } = body else { panic!("{body:?}") };
    assert_eq!(Vec::from_iter(members.iter().map(|member| member.id.0)), [1, 2]);
}

#[test]
fn a_founder_that_has_not_started_is_listed_and_keeps_its_url() {
    let mut group = Group::with(3, named);
    let founders = Vec::from_iter((1..=3).map(|id| {
        let (name, peer_urls) = (format!("founder {id}"), vec![url(id)]);
        let attributes = Attributes { name, peer_urls, ..Attributes::default() };
        KnownMember { id: NodeId(id), is_learner: false, attributes }
    }));
    group.members.iter_mut().for_each(|member| member.set_initial_members(founders.clone()));
    group.campaign(0);
    group.settle();
    // The third one publishes nothing, since its timer never fires.
    for index in [0, 1] {
        group.fire(index, Timer::Upkeep);
        group.settle();
    }
    let members = ask(&mut group, 1, MembersRequest::List).expect("there is a leader");
    assert_eq!((&*members[1].attributes.name, &members[2]), ("member 2", &founders[2]));

    let again = MembersRequest::Add { id: NodeId(4), peer_urls: vec![url(3)], is_learner: true };
    let moved = MembersRequest::Update { id: NodeId(2), peer_urls: vec![url(3)] };
    for request in [again, moved] {
        assert_eq!(ask(&mut group, 1, request), Err(Error::PeerUrlsExist));
    }
}
