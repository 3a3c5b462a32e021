//! Locks and elections against a member's real store: guarantees 35 and 36 of `docs/guarantees.md`.

use bytes::Bytes;
use quorate_mvcc::{KeyValue, Revision, WatchRequest};

use super::cluster_harness::{Group, get, value};
use super::leases::{grant, id, revoke};
use quorate_member::recipes::{
    Acquisition, Departure, LockKey, Observation, RecipeError, RecipeStep, leader, led_by,
    proclaim, proclaimed,
};
use quorate_member::{Error, Request, Response, ResponseBody};

fn name() -> Bytes {
    Bytes::from_static(b"name")
}

/// A member, and leases from 1 on that live for long.
fn with_leases(count: i64) -> Group {
    let mut group = Group::led(1);
    group.write((1..=count).map(|number| grant(number, 600)));
    group
}

fn ask(group: &mut Group, request: Request) -> Result<Response, Error> {
    let token = group.ask(0, request);
    group.settle();
    group.answer(token)
}

/// Carries out the requests of an acquisition until it has to wait, or is over.
fn go_on(
    group: &mut Group,
    acquisition: &mut Acquisition,
) -> RecipeStep<Result<LockKey, RecipeError>> {
    loop {
        match acquisition.next() {
            RecipeStep::Ask(request) => acquisition.answered(ask(group, request)),
            step => return step,
        }
    }
}

fn held(group: &mut Group, acquisition: &mut Acquisition) -> LockKey {
    match go_on(group, acquisition) {
        RecipeStep::Done(Ok(place)) => place,
        step => panic!("it does not hold the name: {step:?}"),
    }
}

/// The key for whose deletion the acquisition waits.
fn waits_for(group: &mut Group, acquisition: &mut Acquisition) -> Bytes {
    match go_on(group, acquisition) {
        RecipeStep::Wait(watch) => {
            let now = group.members[0].store().revision();
            assert_eq!((watch.start, watch.no_put), (Some(now.next()), true));
            watch.key
        }
        step => panic!("it does not wait: {step:?}"),
    }
}

fn leave(group: &mut Group, mut departure: Departure) {
    while let RecipeStep::Ask(request) = departure.next() {
        departure.answered(ask(group, request));
    }
    assert_eq!(departure.next(), RecipeStep::Done(Ok(())));
}

fn txn(result: Result<Response, Error>) -> quorate_mvcc::TxnResponse {
    match result.expect("it is answered").body {
        ResponseBody::Txn(answer) => answer,
        other => panic!("{other:?} answers no transaction"),
    }
}

fn leads(group: &mut Group) -> Result<KeyValue, RecipeError> {
    match ask(group, leader(&name())).expect("it is answered").body {
        ResponseBody::Range(answer) => led_by(&answer).cloned(),
        other => panic!("{other:?} answers no range"),
    }
}

#[test]
fn guarantee_35_one_client_holds_the_lock_and_each_other_waits_for_the_one_before_it() {
    let mut group = with_leases(3);
    let [mut first, mut second, mut third] = [1, 2, 3].map(|it| Acquisition::lock(name(), id(it)));
    let place = held(&mut group, &mut first);
    assert_eq!((&place.key[..], place.lease), (&b"name/1"[..], id(1)));
    assert_eq!(waits_for(&mut group, &mut second), place.key);
    assert_eq!(waits_for(&mut group, &mut third), *second.key());
    // The preceding waiter leaves, while the name is still held.
    leave(&mut group, Departure::unlock(second.key().clone()));
    third.woken();
    assert_eq!(waits_for(&mut group, &mut third), place.key);
    leave(&mut group, Departure::unlock(place.key));
    third.woken();
    assert_eq!(&held(&mut group, &mut third).key[..], b"name/3");
}

#[test]
fn a_broken_wait_gives_nobody_the_lock() {
    let mut group = with_leases(2);
    let [mut first, mut second] = [1, 2].map(|it| Acquisition::lock(name(), id(it)));
    let place = held(&mut group, &mut first);
    for _ in 0..3 {
        assert_eq!(waits_for(&mut group, &mut second), place.key);
        second.woken();
    }
}

#[test]
fn a_waiting_client_whose_lease_ended_holds_nothing() {
    let mut group = with_leases(2);
    let [mut first, mut second] = [1, 2].map(|it| Acquisition::lock(name(), id(it)));
    let place = held(&mut group, &mut first);
    waits_for(&mut group, &mut second);
    group.write([revoke(2)]);
    leave(&mut group, Departure::unlock(place.key));
    second.woken();
    let expired = RecipeStep::Done(Err(RecipeError::SessionExpired));
    assert_eq!(go_on(&mut group, &mut second), expired);
    assert_eq!(
        go_on(&mut group, &mut Acquisition::lock(name(), id(2))),
        expired,
        "nor comes in again"
    );
    assert_eq!(RecipeError::SessionExpired.to_string(), "mutex: session is expired");
}

#[test]
fn a_request_of_unknown_outcome_is_repeated_and_happens_once() {
    let mut group = with_leases(1);
    let mut acquisition = Acquisition::lock(name(), id(1));
    let RecipeStep::Ask(enter) = acquisition.next() else { panic!("it asks for its key") };
    let entered = txn(ask(&mut group, enter.clone())).revision;
    acquisition.answered(Err(Error::TimedOut));
    assert_eq!(acquisition.next(), RecipeStep::Ask(enter));
    let place = held(&mut group, &mut acquisition);
    assert_eq!(place.revision, entered);

    // The delete takes effect once more when the same lease holds the name again.
    let mut departure = Departure::unlock(place.key.clone());
    let RecipeStep::Ask(look) = departure.next() else { panic!("it looks for its key") };
    departure.answered(ask(&mut group, look));
    let RecipeStep::Ask(delete) = departure.next() else { panic!("it deletes its key") };
    departure.answered(ask(&mut group, delete.clone()));
    assert_eq!(departure.next(), RecipeStep::Done(Ok(())));
    let again = held(&mut group, &mut Acquisition::lock(name(), id(1)));
    assert!(!txn(ask(&mut group, delete)).succeeded);
    assert_eq!(value(ask(&mut group, get("name/1"))), Some(Bytes::new()));
    assert!(again.revision > place.revision);
}

#[test]
fn guarantee_36_only_the_leader_proclaims() {
    let mut group = with_leases(1);
    assert_eq!(leads(&mut group), Err(RecipeError::NoLeader));
    let place = held(&mut group, &mut Acquisition::campaign(name(), id(1), "one".into()));
    assert_eq!(leads(&mut group).expect("it leads").value, "one");
    let again = held(&mut group, &mut Acquisition::campaign(name(), id(1), "two".into()));
    assert_eq!(again, place, "it is in the row already");
    assert_eq!(leads(&mut group).expect("it leads").value, "two");
    let three = proclaim(&place, "three".into());
    assert_eq!(proclaimed(&txn(ask(&mut group, three.clone()))), Ok(()));
    assert_eq!(leads(&mut group).expect("it leads").value, "three");
    leave(&mut group, Departure::resign(&place));
    assert_eq!(proclaimed(&txn(ask(&mut group, three))), Err(RecipeError::NotLeader));
    assert_eq!(leads(&mut group), Err(RecipeError::NoLeader));
    let texts = [RecipeError::NoLeader, RecipeError::NotLeader].map(|error| error.to_string());
    assert_eq!(texts, ["election: no leader", "election: not leader"]);
}

#[test]
fn an_observer_receives_each_leaders_latest_value_once() {
    let mut group = with_leases(2);
    let mut observation = Observation::of(name());
    let mut hear = |group: &mut Group| {
        observation.woken();
        let RecipeStep::Ask(request) = observation.next() else { panic!("it looks who leads") };
        let word = observation.answered(ask(group, request));
        let RecipeStep::Wait(watch) = observation.next() else { panic!("it waits for more") };
        (word.map(|word| word.value), watch)
    };
    let (word, watch) = hear(&mut group);
    assert_eq!((word, &watch.key[..], watch.no_delete), (None, &b"name/"[..], true));
    let first = held(&mut group, &mut Acquisition::campaign(name(), id(1), "one".into()));
    let mut second = Acquisition::campaign(name(), id(2), "two".into());
    waits_for(&mut group, &mut second);
    let (word, watch) = hear(&mut group);
    assert_eq!(word, Some("one".into()));
    let expected = WatchRequest {
        key: first.key.clone(),
        start: Some(Revision(group.members[0].store().revision().0 + 1)),
        ..WatchRequest::default()
    };
    assert_eq!(watch, expected);
    assert_eq!(hear(&mut group).0, None, "that is no news");
    ask(&mut group, proclaim(&first, "more".into())).expect("it leads");
    assert_eq!(hear(&mut group).0, Some("more".into()));
    // The next leader's value is older than the previous leader's.
    leave(&mut group, Departure::resign(&first));
    assert_eq!(hear(&mut group).0, Some("two".into()));
}

fn lock(lease: i64) -> Acquisition {
    Acquisition::lock(name(), id(lease))
}

/// Does what a member does once it notices that the client of a call has left.
fn abandon(group: &mut Group, call: &Acquisition) {
    if let Some(clean_up) = call.clean_up() {
        leave(group, clean_up);
    }
}

fn pending<T: std::fmt::Debug>(step: RecipeStep<T>) -> Request {
    match step {
        RecipeStep::Ask(request) => request,
        step => panic!("it asks for nothing: {step:?}"),
    }
}

#[test]
fn guarantee_35_an_abandoned_call_spares_the_lock_that_its_client_has_got_since() {
    for repeats_while_waiting in [false, true] {
        let mut group = with_leases(3);
        let first = held(&mut group, &mut lock(1));
        let [mut abandoned, mut repeated] = [lock(2), lock(2)];
        waits_for(&mut group, &mut abandoned);
        if repeats_while_waiting {
            waits_for(&mut group, &mut repeated);
            abandon(&mut group, &abandoned);
        }
        leave(&mut group, Departure::unlock(first.key));
        repeated.woken();
        let place = held(&mut group, &mut repeated);
        abandon(&mut group, &abandoned);
        assert_eq!(waits_for(&mut group, &mut lock(3)), place.key);
    }
}

#[test]
fn guarantee_35_a_holder_keeps_its_lock_wherever_it_abandons_a_second_call() {
    for steps in 0..=2 {
        let mut group = with_leases(2);
        let place = held(&mut group, &mut lock(1));
        let mut again = lock(1);
        for _ in 0..steps {
            again.answered(ask(&mut group, pending(again.next())));
        }
        abandon(&mut group, &again);
        assert_eq!(waits_for(&mut group, &mut lock(2)), place.key, "after {steps} steps");
    }
}

/// Two calls with one lease have waited for a lock, which has just become free.
fn with_two_calls_at_the_front() -> (Group, [Acquisition; 2]) {
    let mut group = with_leases(3);
    let first = held(&mut group, &mut lock(1));
    let mut calls = [lock(2), lock(2)];
    for call in &mut calls {
        waits_for(&mut group, call);
    }
    leave(&mut group, Departure::unlock(first.key));
    (group, calls)
}

#[test]
fn guarantee_35_of_two_calls_that_wait_with_one_lease_either_may_be_abandoned_after_the_other_succeeds()
 {
    for winner in [0, 1] {
        let (mut group, mut calls) = with_two_calls_at_the_front();
        calls[winner].woken();
        let place = held(&mut group, &mut calls[winner]);
        abandon(&mut group, &calls[1 - winner]);
        assert_eq!(waits_for(&mut group, &mut lock(3)), place.key);
    }
}

#[test]
fn guarantee_35_a_late_unlock_spares_the_lock_that_its_client_has_taken_again() {
    let mut group = with_leases(2);
    let mut unlock = Departure::unlock(held(&mut group, &mut lock(1)).key);
    unlock.answered(ask(&mut group, pending(unlock.next())));
    let place = held(&mut group, &mut lock(1));
    ask(&mut group, pending(unlock.next())).expect("it is applied");
    assert_eq!(waits_for(&mut group, &mut lock(2)), place.key);
}

#[test]
fn a_client_that_abandons_all_its_calls_leaves_the_queue() {
    let (mut group, calls) = with_two_calls_at_the_front();
    calls.iter().for_each(|call| abandon(&mut group, call));
    held(&mut group, &mut lock(3));
}

#[test]
fn a_call_enters_anew_if_an_earlier_ones_clean_up_overtakes_it() {
    let mut group = with_leases(2);
    let first = held(&mut group, &mut lock(1));
    let [mut abandoned, mut repeated] = [lock(2), lock(2)];
    waits_for(&mut group, &mut abandoned);
    repeated.answered(ask(&mut group, pending(repeated.next())));
    abandon(&mut group, &abandoned);
    assert_eq!(waits_for(&mut group, &mut repeated), first.key);
}

#[test]
fn guarantee_36_an_abandoned_campaign_neither_deposes_a_leader_nor_changes_its_value() {
    let campaign =
        |lease, value: &'static str| Acquisition::campaign(name(), id(lease), value.into());
    for steps in 0..=2 {
        let mut group = with_leases(2);
        let first = held(&mut group, &mut campaign(1, "first"));
        let mut abandoned = campaign(2, "old");
        if steps == 2 {
            waits_for(&mut group, &mut abandoned);
        } else if steps == 1 {
            waits_for(&mut group, &mut campaign(2, "older"));
            abandoned.answered(ask(&mut group, pending(abandoned.next())));
        }
        leave(&mut group, Departure::resign(&first));
        let place = held(&mut group, &mut campaign(2, "new"));
        if let RecipeStep::Ask(late) = abandoned.next() {
            abandoned.answered(ask(&mut group, late));
        }
        abandon(&mut group, &abandoned);
        let leader = leads(&mut group).expect("it still leads");
        assert_eq!((leader.create_revision, leader.value), (place.revision, "new".into()));
    }
}
