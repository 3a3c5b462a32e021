//! Guarantee 37: a member that has not caught up since its start serves nobody from its old state.

use quorate_auth::{Error as AuthError, Request as AuthRequest, vouched};
use quorate_member::{Error, LeaseRequest, MembersRequest, Privilege, Request, Timer};
use quorate_mvcc::{LeaseId, Ttl};
use quorate_raft::NodeId;

use crate::auth::{enable_with_root, log_in};
use crate::cluster_harness::{Group, SECOND, get, get_serializable, put};

/// The third member has missed that authentication was enabled, and has started again.
fn unaware_of_auth(group: &mut Group) {
    let name = || "root".to_owned();
    for request in [
        AuthRequest::UserAdd { name: name(), password: Some("#".into()) },
        AuthRequest::UserGrantRole { name: name(), role: name() },
        AuthRequest::Enable,
    ] {
        let token = group.ask(0, Request::Auth(request));
        group.settle_without(&[NodeId(3)]);
        group.answer(token).expect("two of three have it");
    }
    group.power_loss(2);
}

#[test]
fn guarantee_37_a_starting_member_gives_no_backup_and_no_revision() {
    let mut group = Group::led(3);
    group.write([put("secret", "1")]);
    unaware_of_auth(&mut group);
    let member = &mut group.members[2];
    assert_eq!(
        (member.begin_backup(None).err(), member.revision()),
        (Some(Error::NotCaughtUp), None)
    );
    assert_eq!(member.authorize(None, Privilege::Root), Some(Err(Error::NotCaughtUp)));

    group.beat(0);
    let member = &mut group.members[2];
    assert_eq!(member.begin_backup(None).err(), Some(Error::Auth(AuthError::UserEmpty)));
    assert_eq!(member.revision(), Some(member.store().revision()));
}

#[test]
fn guarantee_37_a_new_member_gives_no_empty_backup() {
    let mut group = Group::new(3);
    assert_eq!(group.members[0].begin_backup(None).err(), Some(Error::NotCaughtUp));
}

#[test]
fn guarantee_37_no_request_is_judged_by_the_permissions_before_the_start() {
    let lease = LeaseId::from_wire(7).expect("it is not 0");
    for request in [
        Request::Members(MembersRequest::Remove(NodeId(2))),
        Request::TransferLeadership(NodeId(2)),
        Request::Lease(LeaseRequest::KeepAlive(lease)),
        Request::Hash,
        get_serializable("secret"),
    ] {
        let mut group = Group::led(3);
        let grant = LeaseRequest::Grant { id: Some(lease), ttl: Ttl(60) };
        group.write([Request::Lease(grant), put("secret", "1")]);
        unaware_of_auth(&mut group);
        // The member hears of its leader, and has none of the entries yet.
        group.messages.clear();
        group.fire(0, Timer::Heartbeat);
        let heartbeat = group.messages.pop_back().expect("the last is for the third member");
        group.deliver(heartbeat);
        let token = group.ask(2, request.clone());
        group.beat(0);
        assert_eq!(
            group.answer(token).err(),
            Some(Error::Auth(AuthError::UserEmpty)),
            "{request:?}"
        );
    }
}

#[test]
fn a_member_without_a_quorum_describes_itself_unless_a_login_may_be_needed() {
    let mut group = Group::led(3);
    group.power_loss(2);
    assert_eq!(group.members[2].authorize(None, Privilege::Diagnosis), Some(Ok(())));

    let mut group = Group::led(3);
    unaware_of_auth(&mut group);
    // Its log has the entry, but not that it is committed.
    group.power_loss(1);
    let member = &mut group.members[1];
    assert!(!member.cluster_state().auth().is_enabled());
    assert_eq!(member.authorize(None, Privilege::Diagnosis), Some(Err(Error::NotCaughtUp)));
    let by_certificate = vouched("root", None);
    assert_eq!(member.authorize(Some(&by_certificate), Privilege::Diagnosis), Some(Ok(())));
}

fn read_as(group: &mut Group, member: usize, token: &str) -> Option<Error> {
    let read = group.ask_as(member, Some(token), get("k"));
    group.beat(0);
    group.answer(read).err()
}

#[test]
fn guarantee_37_a_restart_gives_no_token_a_new_life() {
    let mut group = Group::led(3);
    let token = enable_with_root(&mut group);
    assert_eq!(read_as(&mut group, 2, &token), None);
    group.power_loss(2);
    group.beat(0);
    assert_eq!(read_as(&mut group, 2, &token), Some(Error::Auth(AuthError::InvalidToken)));
    let token = log_in(&mut group, "root");
    assert_eq!(read_as(&mut group, 2, &token), None);
}

#[test]
fn guarantee_37_a_member_that_was_cut_off_gives_no_token_a_new_life() {
    let mut group = Group::led(3);
    enable_with_root(&mut group);
    let checked = group.members[0].cluster_state().auth().revision();
    let login = AuthRequest::Authenticate { name: "root".into(), checked, nonce: "n".into() };
    group.ask(0, Request::Auth(login));
    group.settle_without(&[NodeId(3)]);
    let token = format!("n.{}", group.members[0].applied().0);
    assert_eq!(group.members[1].authorize(Some(&token), Privilege::Login), Some(Ok(())));

    group.now.0 += 3_600 * SECOND;
    group.beat(0);
    assert_eq!(read_as(&mut group, 2, &token), Some(Error::Auth(AuthError::InvalidToken)));
    let token = log_in(&mut group, "root");
    assert_eq!(read_as(&mut group, 2, &token), None);
}
