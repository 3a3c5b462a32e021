//! etcd's rules for users, roles, and who may change them.

use super::{Setup, add_user, grant, grant_role};
use quorate_auth::{AuthRevision, AuthStore, Error, Identity, PermissionKind, Request, Response};

#[test]
fn authentication_cannot_be_turned_on_without_somebody_who_can_turn_it_off() {
    let mut setup = Setup { store: AuthStore::new(), index: 0 };
    assert_eq!(setup.ask(None, Request::Enable), Err(Error::RootUserMissing));
    setup.does(None, add_user("root"));
    assert_eq!(setup.ask(None, Request::Enable), Err(Error::RootRoleMissing));
    setup.does(None, grant_role("root", "root"));
    setup.does(None, Request::Enable);
    let root = Some("root");
    for request in [
        Request::UserDelete { name: "root".into() },
        Request::UserRevokeRole { name: "root".into(), role: "root".into() },
        Request::RoleDelete { name: "root".into() },
    ] {
        assert_eq!(setup.ask(root, request), Err(Error::InvalidManagement));
    }
    setup.does(root, Request::Disable);
    setup.does(None, Request::UserDelete { name: "root".into() });
}

#[test]
fn only_administrators_change_users_and_roles_or_hear_of_all_of_them() {
    let mut setup = Setup::enabled();
    let before = setup.store.clone();
    for (by, error) in [
        (None, Error::UserEmpty),
        (Some("alice"), Error::PermissionDenied),
        (Some("mallory"), Error::UserNotFound),
    ] {
        for request in [
            Request::Disable,
            add_user("eve"),
            grant_role("alice", "root"),
            grant("a", PermissionKind::ReadWrite, "\0", "\0"),
            Request::UserDelete { name: "alice".into() },
            Request::UserList,
            Request::RoleList,
        ] {
            assert_eq!(setup.ask(by, request), Err(error), "{by:?}");
        }
        let told = setup.ask(by, Request::Status);
        assert!(matches!(told, Ok(Response::Status { enabled: true, .. })), "anybody may know");
    }
    assert_eq!(setup.store, before);
}

#[test]
fn users_see_themselves_and_their_roles_and_nobody_else() {
    let mut setup = Setup::enabled();
    let mut get = |by, name: &str| setup.ask(Some(by), Request::UserGet { name: name.into() });
    assert_eq!(get("alice", "alice"), Ok(Response::User(vec!["a".into()])));
    assert_eq!(get("alice", "root"), Err(Error::PermissionDenied));
    assert_eq!(get("root", "alice"), Ok(Response::User(vec!["a".into()])));
    assert_eq!(get("root", "bob"), Err(Error::UserNotFound));
    let mut get = |by, name: &str| setup.ask(Some(by), Request::RoleGet { name: name.into() });
    let Ok(Response::Role(permissions)) = get("alice", "a") else { panic!("it is hers") };
    assert_eq!(permissions.len(), 2);
    assert_eq!(get("alice", "root"), Err(Error::PermissionDenied));
    assert_eq!(get("root", "root"), Err(Error::RoleNotFound), "it was granted, but never added");
}

#[test]
fn what_is_not_there_cannot_be_changed_and_what_is_there_not_added() {
    let mut setup = Setup::enabled();
    let nobody = || "nobody".to_owned();
    for (request, error) in [
        (add_user(""), Error::UserEmpty),
        (add_user("alice"), Error::UserExists),
        (Request::UserDelete { name: nobody() }, Error::UserNotFound),
        (
            Request::UserChangePassword { name: nobody(), password: String::new() },
            Error::UserNotFound,
        ),
        (grant_role("nobody", "a"), Error::UserNotFound),
        (grant_role("alice", "nobody"), Error::RoleNotFound),
        (Request::UserRevokeRole { name: nobody(), role: "a".into() }, Error::UserNotFound),
        (Request::UserRevokeRole { name: "alice".into(), role: nobody() }, Error::RoleNotGranted),
        (Request::RoleAdd { name: String::new() }, Error::RoleEmpty),
        (Request::RoleAdd { name: "a".into() }, Error::RoleExists),
        (Request::RoleDelete { name: nobody() }, Error::RoleNotFound),
        (
            Request::RoleGrantPermission { name: "a".into(), permission: None },
            Error::PermissionNotGiven,
        ),
        (grant("nobody", PermissionKind::Read, "k", ""), Error::RoleNotFound),
        (grant("a", PermissionKind::Read, "", "b"), Error::InvalidManagement),
        (grant("a", PermissionKind::Read, "b", "a"), Error::InvalidManagement),
        (
            Request::RoleRevokePermission {
                name: "a".into(),
                key: "a".into(),
                range_end: "".into(),
            },
            Error::PermissionNotGranted,
        ),
    ] {
        let before = setup.store.clone();
        let shown = format!("{request:?}");
        assert_eq!(setup.ask(Some("root"), request), Err(error), "{shown}");
        assert_eq!(setup.store, before, "{shown}");
    }
}

#[test]
fn each_change_counts_and_what_changes_nothing_does_not() {
    let mut setup = Setup::enabled();
    let before = setup.store.revision();
    setup.does(Some("root"), grant_role("alice", "a"));
    setup.does(Some("root"), Request::Enable);
    assert_eq!(setup.store.revision(), before);
    setup.does(Some("root"), Request::RoleAdd { name: "b".into() });
    assert_eq!(setup.store.revision(), AuthRevision(before.0 + 1));
}

/// Guarantee 34: permissions are checked when a request is applied, not when it is proposed.
#[test]
fn who_was_identified_before_a_change_is_asked_to_come_again() {
    let mut setup = Setup::enabled();
    let alice = setup.identity("alice");
    assert!(setup.store.access(Some(&alice)).is_ok_and(|access| access.read(b"a", b"").is_ok()));
    setup.does(Some("root"), grant("a", PermissionKind::Read, "z", ""));
    assert_eq!(setup.store.access(Some(&alice)).map(|_| ()), Err(Error::OldRevision));
    let access = |by: Option<&Identity>| setup.store.access(by).map(|access| access.is_unlimited());
    assert_eq!(access(Some(&setup.identity("alice"))), Ok(false));
    assert_eq!(access(Some(&setup.identity("root"))), Ok(true));
    assert_eq!(access(Some(&setup.identity("mallory"))), Err(Error::PermissionDenied));
    assert_eq!(access(None), Err(Error::UserEmpty));
}

/// etcd's bug 14571: a restarted member lost its users' permissions.
#[test]
fn a_store_that_was_written_down_permits_what_it_did_before() {
    let store = Setup::enabled().store;
    let restored = AuthStore::decode(store.encode()).expect("its own message");
    assert_eq!(restored, store);
    let alice = Identity { user: "alice".into(), revision: store.revision() };
    let access = restored.access(Some(&alice)).expect("she is known");
    assert_eq!(access.write(b"a", b"b"), Ok(()));
    assert_eq!(access.write(b"shared", b""), Err(Error::PermissionDenied));
}

#[test]
fn an_administrator_with_another_password_is_asked_to_come_again() {
    let mut setup = Setup::enabled();
    let earlier = setup.identity("root");
    setup.does(Some("root"), add_user("bob"));
    assert_eq!(setup.store.administrate(Some(&earlier)), Ok(()), "that does not concern him");
    let password = "new".to_owned();
    setup.does(Some("root"), Request::UserChangePassword { name: "root".into(), password });
    assert_eq!(setup.store.administrate(Some(&earlier)), Err(Error::OldRevision));
    assert_eq!(setup.store.administrate(Some(&setup.identity("root"))), Ok(()));
}
