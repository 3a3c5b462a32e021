//! When tokens identify a user, and when they become invalid.

use super::{Setup, add_user};
use quorate_auth::{AuthRevision, Error, Request, Response, Tokens};

const TTL: u64 = 300;

/// Asks for a token as a driver does, and hands it to a member's tokens.
fn log_in(setup: &mut Setup, tokens: &mut Tokens, name: &str, now: u64) -> Result<String, Error> {
    let Response::Password { revision, .. } =
        setup.ask(None, Request::Password { name: name.into() })?
    else {
        panic!("it answers with a hash")
    };
    let request = Request::Authenticate { name: name.into(), checked: revision, nonce: "x".into() };
    let Response::Token(token) = setup.ask(None, request)? else { panic!("it answers a token") };
    tokens.learn(token.clone(), name.into(), setup.store.revision(), now);
    Ok(token)
}

#[test]
fn a_token_is_good_for_as_long_as_it_is_shown_now_and_then() {
    let (mut setup, mut tokens) = (Setup::enabled(), Tokens::default());
    let token = log_in(&mut setup, &mut tokens, "alice", 0).expect("she is known");
    assert_eq!(Tokens::made_at(&token), Some(setup.index));
    for now in [200, 499, 798] {
        let identity = tokens.identify(&token, &setup.store, now, TTL);
        assert_eq!(identity, Ok(setup.identity("alice")), "at {now}");
    }
    assert_eq!(tokens.identify(&token, &setup.store, 1_098, TTL), Err(Error::InvalidToken));
    assert_eq!(tokens.identify("x.1", &setup.store, 0, TTL), Err(Error::InvalidToken));
}

#[test]
fn a_token_ends_with_the_password_the_user_and_authentication() {
    let password = || Request::UserChangePassword { name: "alice".into(), password: "new".into() };
    let remove = || Request::UserDelete { name: "alice".into() };
    for requests in [
        vec![password()],
        vec![remove()],
        vec![remove(), add_user("alice")],
        vec![Request::Disable, Request::Enable],
    ] {
        let (mut setup, mut tokens) = (Setup::enabled(), Tokens::default());
        let token = log_in(&mut setup, &mut tokens, "alice", 0).expect("she is known");
        let other = log_in(&mut setup, &mut tokens, "root", 0).expect("he is known");
        let shown = format!("{requests:?}");
        for request in requests {
            setup.does(Some("root"), request);
        }
        let identified = tokens.identify(&token, &setup.store, 0, TTL);
        assert_eq!(identified, Err(Error::InvalidToken), "{shown}");
        let others = tokens.identify(&other, &setup.store, 0, TTL).is_ok();
        assert_eq!(others, !shown.contains("Disable"), "{shown}");
    }
}

#[test]
fn a_password_that_was_changed_while_it_was_checked_lets_nobody_in() {
    let mut setup = Setup::enabled();
    let checked = setup.store.revision();
    let log_in = |name: &str, checked| Request::Authenticate {
        name: name.into(),
        checked,
        nonce: "x".into(),
    };
    setup.does(
        Some("root"),
        Request::UserChangePassword { name: "alice".into(), password: "new".into() },
    );
    assert_eq!(setup.ask(None, log_in("alice", checked)), Err(Error::OldRevision));
    let now = AuthRevision(checked.0 + 1);
    assert!(matches!(setup.ask(None, log_in("alice", now)), Ok(Response::Token(_))));
    assert_eq!(setup.ask(None, log_in("bob", now)), Err(Error::AuthenticationFailed));
    setup.does(Some("root"), Request::UserAdd { name: "cert".into(), password: None });
    let now = setup.store.revision();
    assert_eq!(setup.ask(None, log_in("cert", now)), Err(Error::AuthenticationFailed));
    setup.does(Some("root"), Request::Disable);
    assert_eq!(setup.ask(None, log_in("alice", now)), Err(Error::NotEnabled));
}

#[test]
fn a_vouched_name_that_ends_in_a_number_waits_for_no_entry() {
    assert_eq!(Tokens::made_at(&quorate_auth::vouched("10.0.0.42", None)), None);
}

/// This would take minutes if each login searched the full table.
#[test]
fn a_full_table_drops_the_tokens_that_were_unused_for_longest() {
    let setup = Setup::enabled();
    let mut tokens = Tokens::default();
    let knows = |tokens: &mut Tokens, token: &str, now| {
        tokens.identify(token, &setup.store, now, u64::MAX).is_ok()
    };
    for now in 0..140_000 {
        tokens.learn(now.to_string(), "alice".into(), setup.store.revision(), now);
        if now % 1_000 == 0 {
            assert!(knows(&mut tokens, "0", now), "it is in use");
        }
    }
    assert!(!knows(&mut tokens, "70000", 140_000));
    assert!(knows(&mut tokens, "80000", 140_000));
}
