//! A backup outlasts the refusals of a member whose queue is full.

use quorate_member::calls::{self, CallResult};
use quorate_member::{Error, Timer};
use quorate_mvcc::Revision;
use quorate_raft::NodeId;

use super::call_harness::{Client, REQUEST_TIMEOUT_NS, led_with};
use super::cluster_harness::{Group, SECOND, get, put};

/// A client of a follower that has missed a write, and whose queue is full until the group settles.
fn of_busy_follower() -> Client {
    let mut group = led_with(3, |config| config.max_waiting_requests = 2);
    let write = group.ask(0, put("a", "1"));
    group.settle_without(&[NodeId(2)]);
    group.answer(write).expect("two members have it");
    group.ask(1, get("a"));
    group.ask(1, get("a"));
    let mut client = Client::of(group);
    client.member = 1;
    client
}

async fn backup(client: &mut Client) -> CallResult<Revision> {
    calls::backup(client).await.map(|(_, start)| start.history.through())
}

#[test]
fn a_backup_waits_for_room_in_a_full_queue_and_has_all_that_was_acknowledged() {
    let (through, _) = of_busy_follower().call_while(backup, |group, elapsed_ns| {
        if elapsed_ns >= SECOND {
            group.beat(0);
        }
    });
    assert_eq!(through, Ok(Revision(2)));
}

#[test]
fn a_backup_is_refused_if_the_queue_stays_full_for_the_request_timeout() {
    let (through, elapsed_ns) = of_busy_follower().call_while(backup, |_, _| {});
    assert_eq!(through, Err(Error::TooManyRequests.into()));
    assert!((REQUEST_TIMEOUT_NS - SECOND..=REQUEST_TIMEOUT_NS).contains(&elapsed_ns));
}

#[test]
fn a_member_that_loses_its_leader_gives_what_it_has_one_request_timeout_after_the_call() {
    let lose_leader = |group: &mut Group, elapsed_ns| {
        if elapsed_ns == 2 * SECOND {
            group.fire(1, Timer::Election);
        }
    };
    let mut client = of_busy_follower();
    assert_eq!(client.call_while(backup, lose_leader), (Ok(Revision(1)), REQUEST_TIMEOUT_NS));
    client.needs_leader = true;
    assert_eq!(client.call_while(backup, |_, _| {}), (Err(Error::NoLeader.into()), 0));
}
