//! What the calls decide beyond their requests, where the simulator does not lead them.

use quorate_auth::{Error as AuthError, Request as AuthRequest};
use quorate_member::calls::{
    self, Ailment, CallError, CallResult, Check, MemberList, ReadPermit, Vitals,
};
use quorate_member::{Alarm, AlarmKind, AlarmRequest, Error, Request, Timer};
use quorate_mvcc::{Error as StoreError, Ttl};
use quorate_raft::NodeId;

use super::auth::guarded;
use super::call_harness::{Client, REQUEST_TIMEOUT_NS, led_with};
use super::cluster_harness::{Group, SECOND};
use super::leases::{attach, grant, id};

const NO_LOGIN: CallError = CallError::Refused(Error::Auth(AuthError::UserEmpty));

/// A client of members that have published their URLs, and know that all have started.
fn of_named(size: usize) -> Client {
    let mut group = led_with(size, |config| {
        config.attributes.name = format!("m{}", config.id.0);
        config.attributes.peer_urls = vec![format!("http://m{}:2380", config.id.0)];
    });
    for _ in 0..8 {
        group.now.0 += SECOND;
        (0..size).for_each(|member| group.fire(member, Timer::Upkeep));
        group.beat(0);
    }
    Client::of(group)
}

async fn add(client: &mut Client, id: u64, url: &str) -> CallResult<MemberList> {
    calls::add_member(&mut client.clone(), client, NodeId(id), &[url.to_owned()], false).await
}

fn urls((_, members): MemberList) -> Vec<String> {
    members.into_iter().flat_map(|member| member.attributes.peer_urls).collect()
}

#[test]
fn a_sole_voter_answers_an_addition_once_that_is_durable_and_lists_the_newcomer() {
    let client = of_named(1);
    let sync_late = |group: &mut Group, elapsed_ns| {
        if elapsed_ns >= SECOND {
            group.settle();
        }
    };
    let (added, elapsed_ns) =
        client.call_while(async |it| add(it, 2, "http://m2:2380").await, sync_late);
    assert!((SECOND..2 * SECOND).contains(&elapsed_ns), "{elapsed_ns}");
    assert_eq!(added.clone().map(urls).expect("it is added"), ["http://m1:2380", "http://m2:2380"]);
    assert_eq!(client.group().members[0].members().len(), 1, "nothing is committed");
    assert_eq!(client.call(calls::local_members), added);

    let second = client.call(async |it| add(it, 3, "http://m3:2380").await);
    assert!(second.is_err(), "another member is the newcomer: {second:?}");
}

#[test]
fn with_several_voters_an_addition_is_answered_only_after_its_commit() {
    let client = of_named(3);
    let commit_late = |group: &mut Group, elapsed_ns| match elapsed_ns {
        ..SECOND => group.settle_without(&[NodeId(2), NodeId(3)]),
        _ => group.beat(0),
    };
    let (added, elapsed_ns) =
        client.call_while(async |it| add(it, 4, " HTTP://m4:02380").await, commit_late);
    assert!(elapsed_ns >= SECOND, "{elapsed_ns}");
    assert_eq!(urls(added.clone().expect("it is added"))[3], "http://m4:2380");
    assert_eq!(client.call(calls::members), added);
}

#[test]
fn a_peer_url_is_taken_in_every_spelling_except_for_its_own_member() {
    let client = of_named(3);
    let update = |id, url: &str| {
        client.call(async |it| calls::update_member(it, NodeId(id), &[url.to_owned()]).await)
    };
    let added = client.call(async |it| add(it, 4, "http://M2.:2380").await);
    assert_eq!(added, Err(Error::PeerUrlsExist.into()));
    assert_eq!(update(3, "http://M2.:2380"), Err(Error::PeerUrlsExist.into()));
    assert_eq!(update(3, "http://m3!:2380"), Err(Error::BadUrls.into()));
    assert_eq!(urls(update(2, "http://M2.:2380").expect("it is its own"))[1], "http://M2.:2380");
}

#[test]
fn the_lease_0_is_missing_like_any_other_and_only_a_user_learns_that() {
    let (group, root, _) = guarded(1);
    let mut client = Client::of(group);
    for token in [None, Some(root)] {
        let login = token.as_ref().map(drop).ok_or(NO_LOGIN);
        client.token = token;
        let revision = client.group().members[0].store().revision();
        for lease in [None, Some(id(7))] {
            let revoked = client.call(async |it| calls::revoke_lease(it, lease).await);
            assert_eq!(revoked, login.and(Err(Error::Store(StoreError::LeaseNotFound).into())));
            let ttl = client.call(async |it| calls::time_to_live(it, lease, false).await);
            assert_eq!(
                ttl.map(|(header, lease)| (header.revision, lease)),
                login.map(|()| (revision, None))
            );
        }
        assert_eq!(
            client.call(async |it| calls::admit_renewals(it, &[Some(id(7)), None]).await),
            login
        );
    }
}

#[test]
fn a_lease_has_a_ttl_and_keys_until_it_is_revoked() {
    let mut group = Group::led(1);
    group.write([grant(7, 60), attach("a", 7)]);
    let client = Client::of(group);
    let lease = || {
        let answer = client.call(async |it| calls::time_to_live(it, Some(id(7)), true).await);
        answer.expect("it is answered").1.map(|lease| (lease.granted, lease.keys))
    };
    assert_eq!(lease(), Some((Ttl::from_wire(60), vec!["a".into()])));
    client.call(async |it| calls::revoke_lease(it, Some(id(7))).await).expect("it exists");
    assert_eq!(lease(), None);
}

#[test]
fn renewals_wait_for_a_leader_unless_all_are_of_the_lease_0() {
    let mut group = Group::led(3);
    group.fire(1, Timer::Election);
    let mut client = Client::of(group);
    client.member = 1;
    let admit =
        |ids: &[_]| client.call_while(async |it| calls::admit_renewals(it, ids).await, |_, _| {});
    assert_eq!(admit(&[None]), (Ok(()), 0));
    assert_eq!(admit(&[None, Some(id(7))]), (Err(Error::TimedOut.into()), REQUEST_TIMEOUT_NS));
}

#[test]
fn only_an_administrator_may_change_the_alarm_none() {
    let (group, root, alice) = guarded(1);
    let mut client = Client::of(group);
    client.token = Some(alice);
    assert_eq!(
        client.call(calls::change_no_alarm),
        Err(Error::Auth(AuthError::PermissionDenied).into())
    );
    client.token = Some(root);
    client.call(calls::change_no_alarm).expect("it is answered");
}

#[test]
fn a_long_read_fails_if_users_have_changed_while_authentication_was_on() {
    let (with_users, root, _) = guarded(1);
    let outdated = Err(Error::Auth(AuthError::OldRevision).into());
    for (group, token, verdict) in
        [(with_users, Some(&root[..]), outdated), (Group::led(1), None, Ok(()))]
    {
        let client = Client::of(group);
        let permit = client.call(ReadPermit::take).expect("the member runs");
        assert_eq!(client.call(async |it| permit.check(it).await), Ok(()));
        client.group().ask_as(0, token, Request::Auth(AuthRequest::RoleAdd { name: "new".into() }));
        client.group().settle();
        assert_eq!(client.call(async |it| permit.check(it).await), verdict);
    }
}

fn vitals(client: &Client) -> Vitals {
    Vitals::of(&client.group().members[client.member])
}

/// The verdicts of the four checks, and of `/health` last.
fn verdicts(client: &Client, vitals: &Vitals) -> [Option<Ailment>; 5] {
    let check = |check| client.call(async |it| vitals.check(it, check).await).err();
    [
        check(Check::DataCorruption),
        check(Check::SerializableRead),
        check(Check::LinearizableRead),
        check(Check::NonLearner),
        client.call(async |it| vitals.health(it, |_| false, false).await).err(),
    ]
}

#[test]
fn a_member_that_waits_for_its_first_leader_is_alive_and_not_ready() {
    let client = Client::of(Group::new(3));
    let unread = Some(Ailment::Read(Error::NoLeader.into()));
    let vitals = vitals(&client);
    assert_eq!(verdicts(&client, &vitals), [None, None, unread, None, Some(Ailment::NoLeader)]);
    assert_eq!(client.call(async |it| vitals.health(it, |_| false, true).await), Ok(()));
    assert!(vitals.is_serving());
}

#[test]
fn a_probe_needs_no_login_and_names_a_stalled_disk_before_a_missing_leader() {
    let client = Client::of(guarded(1).0);
    let healthy = vitals(&client);
    assert_eq!(verdicts(&client, &healthy), [None; 5]);
    let learner = Vitals { is_learner: true, ..healthy.clone() };
    assert_eq!(verdicts(&client, &learner), [None, None, None, Some(Ailment::Learner), None]);
    let stalled = Vitals { is_disk_stalled: true, knows_leader: false, ..healthy };
    let disk = Some(Ailment::DiskStalled);
    assert_eq!(verdicts(&client, &stalled), [None, disk, disk, None, disk]);
    assert!(!stalled.is_serving());
}

#[test]
fn each_alarm_spoils_health_unless_it_is_excused_and_only_corruption_readiness() {
    for kind in [AlarmKind::NoSpace, AlarmKind::Corrupt] {
        let mut group = Group::led(1);
        group.write([Request::Alarm(AlarmRequest::Activate(Alarm { member: NodeId(1), kind }))]);
        let client = Client::of(group);
        let (vitals, alarm) = (vitals(&client), Some(Ailment::Alarm(kind)));
        let corruption = alarm.filter(|_| kind == AlarmKind::Corrupt);
        assert_eq!(verdicts(&client, &vitals), [corruption, None, None, None, alarm]);
        assert_eq!(client.call(async |it| vitals.health(it, |it| it == kind, false).await), Ok(()));
    }
}
