//! Guarantee 34: permissions are judged when the entry is applied, nested transactions, `prev_kv`,
//! a lease's keys and watches included; reads on the state that they read.

use bytes::Bytes;
use quorate_auth::{Error as AuthError, Permission, PermissionKind, Request as AuthRequest};
use quorate_mvcc::{
    CompactRequest, Compare, CompareResult, CompareTarget, DeleteRangeRequest, LeaseId,
    LeaseRevokeRequest, PutRequest, RangeRequest, RequestOp, Revision, StreamId, Ttl, TxnRequest,
    WatchNews, WatchRequest,
};
use quorate_raft::{Change, MembershipChange, NodeId};

use super::cluster_harness::{Group, SECOND, get, get_serializable, put, value};
use super::snapshots::{led, write_without};
use quorate_member::{
    Alarm, AlarmKind, AlarmRequest, Error, Input, LeaseRequest, Request, Response, ResponseBody,
    StreamRequest, Timer,
};

fn permission(kind: PermissionKind, key: &'static str, range_end: &'static str) -> AuthRequest {
    let permission = Permission { kind, key: key.into(), range_end: range_end.into() };
    AuthRequest::RoleGrantPermission { name: "role".into(), permission: Some(permission) }
}

fn revoke() -> Request {
    Request::Auth(AuthRequest::UserRevokeRole { name: "alice".into(), role: "role".into() })
}

fn does(group: &mut Group, by: Option<&str>, request: Request) -> Result<Response, Error> {
    let token = group.ask_as(0, by, request);
    group.settle();
    group.answer(token)
}

/// Asks for a token as a driver does.
pub(super) fn log_in(group: &mut Group, name: &str) -> String {
    let mut ask = |request| match does(group, None, Request::Auth(request)) {
        Ok(Response { body: ResponseBody::Auth { response, .. }, .. }) => response,
        other => panic!("{other:?}"),
    };
    let password = ask(AuthRequest::Password { name: name.into() });
    let quorate_auth::Response::Password { hash: Some(_), revision: checked } = password else {
        panic!("{name} has a password: {password:?}");
    };
    let nonce = format!("of-{name}");
    match ask(AuthRequest::Authenticate { name: name.into(), checked, nonce }) {
        quorate_auth::Response::Token(token) => token,
        other => panic!("{other:?}"),
    }
}

/// Turns authentication on, and returns the token of `root`.
pub(super) fn enable_with_root(group: &mut Group) -> String {
    let name = || "root".to_owned();
    let requests = [
        AuthRequest::UserAdd { name: name(), password: Some("#".into()) },
        AuthRequest::UserGrantRole { name: name(), role: name() },
        AuthRequest::Enable,
    ];
    group.write(requests.map(Request::Auth));
    log_in(group, "root")
}

/// A group with authentication, and the tokens of `root` and of `alice`, who may read and write
/// what begins with `a`, read `shared` and write `drop`.
pub(super) fn guarded(size: usize) -> (Group, String, String) {
    let mut group = led(size);
    group.write([put("shared", "1"), put("secret", "1"), put("a", "1")]);
    let add = |name: &str| AuthRequest::UserAdd { name: name.into(), password: Some("#".into()) };
    let grant = |name: &str, role: &str| AuthRequest::UserGrantRole {
        name: name.into(),
        role: role.into(),
    };
    let requests = [
        add("root"),
        add("alice"),
        grant("root", "root"),
        AuthRequest::RoleAdd { name: "role".into() },
        permission(PermissionKind::ReadWrite, "a", "b"),
        permission(PermissionKind::Read, "shared", ""),
        permission(PermissionKind::Write, "drop", ""),
        grant("alice", "role"),
        AuthRequest::Enable,
    ];
    group.write(requests.map(Request::Auth));
    let (root, alice) = (log_in(&mut group, "root"), log_in(&mut group, "alice"));
    (group, root, alice)
}

fn refused(result: Result<Response, Error>) -> Option<AuthError> {
    match result {
        Ok(_) => None,
        Err(Error::Auth(error)) => Some(error),
        Err(other) => panic!("it is refused for another reason: {other}"),
    }
}

#[test]
fn guarantee_34_a_write_is_judged_by_what_is_applied_before_it() {
    let (mut group, root, alice) = guarded(3);
    // Both are on their way before any of them is committed.
    let revoked = group.ask_as(0, Some(&root), revoke());
    let write = group.ask_as(0, Some(&alice), put("a", "2"));
    group.settle();
    group.answer(revoked).expect("root may do that");
    assert_eq!(refused(group.answer(write)), Some(AuthError::OldRevision));
    assert_eq!(
        refused(does(&mut group, Some(&alice), put("a", "2"))),
        Some(AuthError::PermissionDenied)
    );
    let read = does(&mut group, Some(&root), get("a"));
    assert_eq!(value(read).as_deref(), Some(&b"1"[..]));
}

#[test]
fn guarantee_34_a_read_is_judged_on_the_state_that_it_reads() {
    let (mut group, root, alice) = guarded(3);
    let revoked = group.ask_as(0, Some(&root), revoke());
    // It is confirmed only after the other one is committed.
    let read = group.ask_as(0, Some(&alice), get("a"));
    while group.replies.is_empty() {
        group.sync_or_deliver();
    }
    group.settle();
    group.answer(revoked).expect("root may do that");
    let later = does(&mut group, Some(&alice), get("a"));
    assert_eq!(refused(later), Some(AuthError::PermissionDenied));
    // It may have been answered before, but then with what was there.
    if let Ok(response) = group.answer(read) {
        assert_eq!(value(Ok(response)).as_deref(), Some(&b"1"[..]));
    }
}

#[test]
fn guarantee_34_nothing_that_a_request_would_show_or_change_is_overlooked() {
    let (mut group, root, alice) = guarded(1);
    let text = |text: &'static str| Bytes::from_static(text.as_bytes());
    let range =
        |key, end| RangeRequest { key: text(key), range_end: text(end), ..RangeRequest::default() };
    let write = |key, prev_kv| PutRequest { key: text(key), prev_kv, ..PutRequest::default() };
    let delete =
        |key, prev_kv| DeleteRangeRequest { key: text(key), range_end: Bytes::new(), prev_kv };
    let then = |operation| TxnRequest { success: vec![operation], ..TxnRequest::default() };
    let or_else = |operation| TxnRequest { failure: vec![operation], ..TxnRequest::default() };
    let nested = |txn| Request::Txn(then(RequestOp::Txn(or_else(RequestOp::Txn(txn)))));
    let compares = |key| TxnRequest {
        compare: vec![Compare {
            key: text(key),
            range_end: Bytes::new(),
            result: CompareResult::Equal,
            target: CompareTarget::Version(0),
        }],
        ..TxnRequest::default()
    };
    let lease = |id| LeaseId::from_wire(id).expect("it is not 0");
    let attach = |key, id| PutRequest { lease: Some(lease(id)), ..write(key, false) };
    let revoke = |id| {
        Request::Lease(LeaseRequest::Revoke(LeaseRevokeRequest { id: lease(id), grant: None }))
    };
    let ask = |id, keys| Request::Lease(LeaseRequest::TimeToLive { id: lease(id), keys });
    for (key, id) in [("secret", 7), ("a", 8)] {
        let grant = LeaseRequest::Grant { id: Some(lease(id)), ttl: Ttl(60) };
        does(&mut group, Some(&root), Request::Lease(grant)).expect("root may do that");
        does(&mut group, Some(&root), Request::Put(attach(key, id))).expect("and that");
    }
    let corrupt = Alarm { member: NodeId(1), kind: AlarmKind::Corrupt };
    for (is_permitted, request) in [
        (true, Request::Range(range("a", "b"))),
        (false, Request::Range(range("a", "c"))),
        (false, Request::Range(range("shared", "\0"))),
        (true, Request::Range(range("shared", ""))),
        (false, Request::Put(write("shared", false))),
        (true, Request::Put(write("drop", false))),
        (false, Request::Put(write("drop", true))),
        (true, Request::DeleteRange(delete("drop", false))),
        (false, Request::DeleteRange(delete("drop", true))),
        (true, Request::Txn(compares("shared"))),
        (false, Request::Txn(compares("secret"))),
        (false, nested(compares("secret"))),
        (true, nested(then(RequestOp::Put(write("a", true))))),
        (false, nested(then(RequestOp::Put(write("drop", true))))),
        (false, nested(then(RequestOp::Put(write("shared", false))))),
        (false, nested(or_else(RequestOp::Range(range("secret", ""))))),
        (false, nested(or_else(RequestOp::DeleteRange(delete("drop", true))))),
        (true, Request::Put(attach("a", 8))),
        (false, Request::Put(attach("a", 7))),
        (false, nested(then(RequestOp::Put(attach("drop", 7))))),
        (true, Request::Lease(LeaseRequest::KeepAlive(lease(8)))),
        (false, Request::Lease(LeaseRequest::KeepAlive(lease(7)))),
        (true, ask(7, false)),
        (false, ask(7, true)),
        (false, revoke(7)),
        (true, Request::Alarm(AlarmRequest::List(None))),
        (false, Request::Alarm(AlarmRequest::Disarm(corrupt))),
        (false, Request::Compact(CompactRequest { revision: Revision(2) })),
        (false, Request::ChangeMembers(MembershipChange::single(Change::AddLearner(NodeId(9))))),
        (false, Request::TransferLeadership(NodeId(1))),
    ] {
        let expected = (!is_permitted).then_some(AuthError::PermissionDenied);
        let shown = format!("{request:?}");
        let nobody = refused(does(&mut group, None, request.clone()));
        assert_eq!(nobody, Some(AuthError::UserEmpty), "{shown}");
        assert_eq!(refused(does(&mut group, Some(&alice), request.clone())), expected, "{shown}");
        if !matches!(request, Request::ChangeMembers(_)) {
            assert_eq!(refused(does(&mut group, Some(&root), request)), None, "{shown}");
        }
    }
}

#[test]
fn a_login_at_one_member_is_known_at_the_others() {
    let (mut group, ..) = guarded(3);
    let checked = group.members[0].cluster_state().auth().revision();
    let login =
        AuthRequest::Authenticate { name: "alice".into(), checked, nonce: "of-alice-again".into() };
    let asked = group.ask(0, Request::Auth(login));
    while group.replies.is_empty() {
        group.messages.retain(|message| message.to() != NodeId(3));
        assert!(group.sync_or_deliver(), "two of three are enough");
    }
    let ResponseBody::Auth { response: quorate_auth::Response::Token(alice), .. } =
        group.answer(asked).expect("her password was right").body
    else {
        panic!("it answers a token");
    };
    let asked = [put("a", "2"), get_serializable("a")]
        .map(|request| group.ask_as(2, Some(&alice), request));
    group.messages.retain(|message| message.to() != NodeId(3));
    assert!(group.replies.is_empty(), "the third member cannot know her yet");
    group.beat(0);
    for asked in asked {
        group.answer(asked).expect("it does now");
    }
    let strange = does(&mut group, Some("no-token.1"), put("a", "3"));
    assert_eq!(refused(strange), Some(AuthError::InvalidToken));
    group.now.0 += 300_000_000_000;
    let late = does(&mut group, Some(&alice), put("a", "3"));
    assert_eq!(refused(late), Some(AuthError::InvalidToken));
}

/// The token is from another cluster, or from before a restore. etcd's clients log in again only if
/// the error says that their token is invalid.
#[test]
fn a_token_of_an_entry_that_never_comes_is_refused_at_once_or_ignored_without_authentication() {
    let stale = Some("of-elsewhere.999999999999");
    let requests = || [put("a", "2"), get("a"), get_serializable("a")];
    let (mut group, ..) = guarded(3);
    group.beat(0);
    let checked = group.members[0].cluster_state().auth().revision();
    for at in 0..3 {
        for request in requests() {
            let shown = format!("{request:?} at {at}");
            let token = group.ask_as(at, stale, request);
            group.settle();
            assert_eq!(refused(group.answer(token)), Some(AuthError::InvalidToken), "{shown}");
        }
        // Clients send the old token with the login as well.
        let (name, nonce) = ("alice".to_owned(), format!("again-{at}"));
        let password = AuthRequest::Password { name: name.clone() };
        for request in [password, AuthRequest::Authenticate { name, checked, nonce }] {
            let shown = format!("{request:?} at {at}");
            let token = group.ask_as(at, stale, Request::Auth(request));
            group.settle();
            group.answer(token).expect(&shown);
        }
    }
    let mut group = led(3);
    group.beat(0);
    for at in 0..3 {
        for request in requests() {
            let shown = format!("{request:?} at {at}");
            let token = group.ask_as(at, stale, request);
            group.settle();
            group.answer(token).expect(&shown);
        }
    }
}

/// etcd's bug 14571: a restarted member checked permissions differently from its peers.
#[test]
fn guarantee_34_a_member_that_goes_on_from_a_snapshot_judges_as_the_others_do() {
    let (mut group, root, _) = guarded(3);
    does(&mut group, Some(&root), Request::Auth(AuthRequest::Disable)).expect("root may do that");
    write_without(&mut group, 2);
    group.write([Request::Auth(AuthRequest::Enable)]);
    group.beat(0);
    assert_eq!(group.members[2].applied(), group.members[0].applied());
    let recovery = group.power_loss(2);
    assert!(recovery.snapshot.is_some());
    group.beat(0);
    let alice = log_in(&mut group, "alice");
    does(&mut group, Some(&alice), put("a", "from alice")).expect("she may");
    group.beat(0);
    for member in &group.members {
        assert_eq!(member.cluster_state(), group.members[0].cluster_state());
        assert_eq!(member.store().digest(), group.members[0].store().digest());
    }
}

#[test]
fn a_members_own_requests_are_never_refused() {
    let (mut group, ..) = guarded(3);
    let alarm = Alarm { member: NodeId(2), kind: AlarmKind::NoSpace };
    group.members[1].propose_own(&Request::Alarm(AlarmRequest::Activate(alarm)));
    group.beat(0);
    assert!(group.members[0].cluster_state().alarms().is_active(alarm));
}

/// The responses on a stream of the first member, one line each.
fn told(group: &mut Group, stream: StreamId) -> Vec<String> {
    let told = group.told.remove(&(0, stream)).unwrap_or_default().into_iter();
    let line = |response: quorate_mvcc::WatchResponse| match response.news {
        WatchNews::Events { events, .. } => format!("{}: {}", response.watch.0, events.len()),
        news => format!("{}: {news:?}", response.watch.0),
    };
    told.map(line).collect()
}

fn watch(key: &'static str) -> StreamRequest {
    StreamRequest::Create(WatchRequest { key: key.into(), ..WatchRequest::default() })
}

/// A token expires after five minutes without use, and a stream that only listens never uses it.
#[test]
fn a_watch_outlives_its_token_but_not_its_user() {
    let (mut group, _, alice) = guarded(1);
    let stream = StreamId(1);
    let ask = |group: &mut Group, request| group.input(0, Input::Watch { stream, request });
    let as_root = |group: &mut Group, request| {
        let root = log_in(group, "root");
        does(group, Some(&root), Request::Auth(request)).expect("root may do that");
    };
    for request in [StreamRequest::Identify(alice), StreamRequest::Room(1 << 20), watch("a")] {
        ask(&mut group, request);
    }
    group.now.0 += 360_000_000_000;
    as_root(&mut group, AuthRequest::UserAdd { name: "bob".into(), password: Some("#".into()) });
    ask(&mut group, watch("a"));
    as_root(&mut group, AuthRequest::Disable);
    does(&mut group, None, Request::Auth(AuthRequest::Enable)).expect("anybody may do that");
    let root = log_in(&mut group, "root");
    does(&mut group, Some(&root), put("a", "2")).expect("root may do that");
    let expected = ["0: Created", "-1: Canceled(InvalidToken)", "0: 1"];
    assert_eq!(
        (told(&mut group, stream), &group.ended[..]),
        (expected.map(str::to_owned).to_vec(), &[][..])
    );
    as_root(
        &mut group,
        AuthRequest::UserChangePassword { name: "alice".into(), password: "+".into() },
    );
    let ended = (0, stream, Error::Auth(AuthError::InvalidToken));
    assert_eq!(group.ended, [ended], "it is told so once, whatever it watched");
    assert!(group.members[0].watches().is_empty());
}

#[test]
fn the_watches_of_a_certificate_outlast_a_new_password_but_not_the_user() {
    let (mut group, root, _) = guarded(1);
    let stream = StreamId(1);
    let ask = |group: &mut Group, request| group.input(0, Input::Watch { stream, request });
    let certificate = StreamRequest::Identify(quorate_auth::vouched("alice", None));
    for request in [certificate, StreamRequest::Room(1 << 20), watch("a")] {
        ask(&mut group, request);
    }
    let as_root = |group: &mut Group, request| {
        does(group, Some(&root), request).expect("root may do that");
    };
    let change = AuthRequest::UserChangePassword { name: "alice".into(), password: "+".into() };
    as_root(&mut group, Request::Auth(change));
    as_root(&mut group, put("a", "2"));
    ask(&mut group, watch("a"));
    assert_eq!(told(&mut group, stream), ["0: Created", "0: 1", "1: Created"]);
    as_root(&mut group, Request::Auth(AuthRequest::UserDelete { name: "alice".into() }));
    let canceled = ["0: Canceled(NotPermitted)", "1: Canceled(NotPermitted)"];
    assert_eq!(told(&mut group, stream), canceled);
    assert_eq!(group.ended, []);
}

#[test]
fn a_watch_without_a_user_is_refused_and_its_stream_stays_open() {
    let (mut group, _, alice) = guarded(1);
    let stream = StreamId(1);
    for request in [
        watch("a"),
        StreamRequest::Identify("made-up.1".into()),
        watch("a"),
        StreamRequest::Identify(alice),
        watch("a"),
    ] {
        group.input(0, Input::Watch { stream, request });
    }
    let expected = ["-1: Canceled(NoToken)", "-1: Canceled(InvalidToken)", "0: Created"];
    assert_eq!(told(&mut group, stream), expected);
    assert_eq!(group.ended, []);
}

/// The token names an entry that never arrives.
#[test]
fn an_invented_token_delays_only_its_own_request_and_not_for_ever() {
    let (mut group, _, alice) = guarded(1);
    let [made_up, greedy, good] = [1, 2, 3].map(StreamId);
    let ask = |group: &mut Group, stream, request| group.input(0, Input::Watch { stream, request });
    let identify = || StreamRequest::Identify("x.999999999999".into());
    for stream in [made_up, greedy] {
        ask(&mut group, stream, identify());
        ask(&mut group, stream, watch("a"));
    }
    let mut waiting = 0;
    while group.ended.is_empty() {
        ask(&mut group, greedy, StreamRequest::Progress);
        waiting += 1;
    }
    let room = super::cluster_harness::config(0, 1, 1).max_waiting_requests;
    assert!(waiting < room / 10, "one stream takes {waiting} places of {room}");
    assert_eq!(group.ended, [(0, greedy, Error::TooManyRequests)]);
    ask(&mut group, good, StreamRequest::Identify(alice));
    ask(&mut group, good, watch("a"));
    assert_eq!(told(&mut group, good), ["0: Created"]);
    group.ended.clear();
    for _ in 0..7 {
        assert_eq!(group.ended, []);
        group.now.0 += SECOND;
        group.fire(0, Timer::Upkeep);
    }
    assert_eq!(group.ended, [(0, made_up, Error::TimedOut)]);
    for stream in [made_up, greedy] {
        ask(&mut group, stream, StreamRequest::Close);
    }
    // Without authentication a stream needs no user, and does not wait for one.
    ask(&mut group, made_up, identify());
    ask(&mut group, made_up, watch("a"));
    assert_eq!(told(&mut group, made_up), [""; 0]);
    let root = log_in(&mut group, "root");
    does(&mut group, Some(&root), Request::Auth(AuthRequest::Disable)).expect("root may do that");
    ask(&mut group, greedy, identify());
    ask(&mut group, greedy, watch("a"));
    assert_eq!([made_up, greedy].map(|stream| told(&mut group, stream)), [["0: Created"]; 2]);
}

/// A watch ends when its user may no longer read the keys. (In etcd it goes on.)
#[test]
fn guarantee_34_a_watch_ends_with_the_permission_to_read_its_keys() {
    let (mut group, root, alice) = guarded(1);
    let stream = StreamId(1);
    let ask = |group: &mut Group, request| group.input(0, Input::Watch { stream, request });
    ask(&mut group, StreamRequest::Identify(alice));
    ask(&mut group, StreamRequest::Room(1 << 20));
    for key in ["a", "shared", "secret", "drop"] {
        ask(&mut group, watch(key));
    }
    let told = |group: &mut Group| told(group, stream);
    let denied = "-1: Canceled(NotPermitted)";
    assert_eq!(told(&mut group), ["0: Created", "1: Created", denied, denied]);
    for key in ["a", "shared"] {
        does(&mut group, Some(&root), put(key, "2")).expect("root may do that");
    }
    assert_eq!(told(&mut group), ["0: 1", "1: 1"]);
    does(&mut group, Some(&root), revoke()).expect("root may do that");
    does(&mut group, Some(&root), put("a", "3")).expect("root may do that");
    assert_eq!(told(&mut group), ["0: Canceled(NotPermitted)", "1: Canceled(NotPermitted)"]);
}

/// Clients show a token at other members than the one at which they logged in.
#[test]
fn a_stream_waits_until_the_member_knows_its_token() {
    let (mut group, ..) = guarded(3);
    group.beat(0);
    let mut ask = |request| {
        let token = group.ask(0, Request::Auth(request));
        group.settle_without(&[NodeId(3)]);
        match group.answer(token).expect("a quorum is there").body {
            ResponseBody::Auth { response, .. } => response,
            other => panic!("{other:?}"),
        }
    };
    let name = || "alice".to_owned();
    let password = ask(AuthRequest::Password { name: name() });
    let quorate_auth::Response::Password { revision: checked, .. } = password else {
        panic!("{password:?}")
    };
    let nonce = "again".to_owned();
    let token = ask(AuthRequest::Authenticate { name: name(), checked, nonce });
    let quorate_auth::Response::Token(token) = token else { panic!("{token:?}") };
    let stream = StreamId(1);
    let watch = WatchRequest { key: "a".into(), ..WatchRequest::default() };
    for request in [
        StreamRequest::Room(1 << 20),
        StreamRequest::Identify(token),
        StreamRequest::Create(watch),
        StreamRequest::Progress,
    ] {
        group.input(2, Input::Watch { stream, request });
    }
    assert!(!group.told.contains_key(&(2, stream)));
    group.beat(0);
    let told = group.told.remove(&(2, stream)).expect("it is served by now");
    let news: Vec<_> = told.iter().map(|response| &response.news).collect();
    assert_eq!(news, [&WatchNews::Created, &WatchNews::Progress]);
}
