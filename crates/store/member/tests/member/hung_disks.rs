//! A member whose disk hangs harms nobody, and disks that are merely slow cause few elections.

use bytes::Bytes;
use quorate_member::{
    DiskQueue, Error, LeaseRequest, PeerMessage, Request, RequestToken, Retention, Time, Timer,
};
use quorate_mvcc::PutRequest;
use quorate_raft::{Body, Change, MembershipChange, NodeId, Role};

use super::cluster_harness::{Group, SECOND, put};
use super::leases::{grant, id};

const TICK: u64 = SECOND / 10;
const NEVER: u64 = u64::MAX;

/// A group whose disks take time. Messages take none.
struct Timed {
    group: Group,
    /// When each member's batch completes.
    due: Vec<Option<u64>>,
    batches: u64,
}

impl Timed {
    fn new(group: Group) -> Timed {
        Timed { due: vec![None; group.members.len()], group, batches: 0 }
    }

    /// Lets time pass. `latency` gets a member and the number of a batch.
    fn pass(&mut self, time: u64, latency: impl Fn(usize, u64) -> u64) {
        for _ in 0..time / TICK {
            self.settle(&latency);
            self.group.now = Time(self.group.now.0 + TICK);
            for index in 0..self.due.len() {
                let leads = self.group.members[index].view().role == Role::Leader;
                if leads && self.group.now.0.is_multiple_of(SECOND) {
                    self.group.fire(index, Timer::Election);
                }
                for timer in [Timer::Heartbeat, Timer::Upkeep, Timer::Housekeeping] {
                    self.group.fire(index, timer);
                }
            }
        }
        self.settle(&latency);
    }

    fn settle(&mut self, latency: &impl Fn(usize, u64) -> u64) {
        let now = self.group.now.0;
        loop {
            while let Some(message) = self.group.messages.pop_front() {
                self.group.deliver(message);
            }
            for (index, due) in self.due.iter_mut().enumerate() {
                if due.is_none() && !self.group.batches[index].is_empty() {
                    self.batches += 1;
                    *due = Some(now.saturating_add(latency(index, self.batches)));
                }
            }
            let is_done = |due: &Option<u64>| due.is_some_and(|due| due <= now);
            let Some(index) = self.due.iter().position(is_done) else { return };
            self.due[index] = None;
            self.group.sync(index);
        }
    }

    fn renew(&mut self, at: usize) -> RequestToken {
        self.group.ask(at, Request::Lease(LeaseRequest::KeepAlive(id(1))))
    }

    fn leader(&self) -> Option<NodeId> {
        self.group.members[1].view().leader
    }

    /// The elections in ten minutes with a write each second.
    fn elections(mut self, latency: impl Fn(usize, u64) -> u64) -> u64 {
        let term = |timed: &Timed| timed.group.members[1].view().term.0;
        let before = term(&self);
        for _ in 0..600 {
            self.group.ask(1, put("key", "value"));
            self.pass(SECOND, &latency);
        }
        term(&self) - before
    }
}

fn only(slow: usize, takes: u64) -> impl Fn(usize, u64) -> u64 {
    move |member, _| if member == slow { takes } else { 0 }
}

/// A number below `range` that looks random.
fn scatter(batch: u64, range: u64) -> u64 {
    (batch.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) % range
}

#[test]
fn a_leader_whose_disk_hangs_hands_over_and_its_lease_holders_lose_nothing() {
    let mut timed = Timed::new(Group::led(3));
    timed.group.write([grant(1, 2)]);
    timed.pass(SECOND, only(0, 0));
    timed.group.ask(1, put("key", "value"));
    timed.pass(TICK, only(0, NEVER));
    let first = timed.renew(1);
    timed.pass(18 * TICK, only(0, NEVER));
    assert_eq!(timed.leader(), Some(NodeId(1)), "it waits for two election timeouts");
    assert!(!timed.group.members[0].is_disk_stalled());

    timed.pass(SECOND, only(0, NEVER));
    assert!(timed.group.members[0].is_disk_stalled());
    assert!(timed.leader().is_some_and(|leader| leader != NodeId(1)));
    timed.group.answer(first).expect("the lease has outlived its deadline at the old leader");
    for _ in 0..20 {
        let renewal = timed.renew(2);
        timed.pass(SECOND, only(0, NEVER));
        timed.group.answer(renewal).expect("the new leader renews");
    }

    timed.due[0] = Some(0);
    timed.pass(SECOND, only(0, 0));
    let [old, other, _] = &timed.group.members[..] else { unreachable!() };
    assert!(!old.is_disk_stalled());
    assert_eq!(old.applied(), other.applied());
}

#[test]
fn a_leader_hands_over_once_the_followers_disks_have_recovered() {
    let mut timed = Timed::new(Group::led(3));
    timed.group.ask(1, put("key", "value"));
    timed.pass(29 * SECOND, |member, _| if member == 0 { NEVER } else { 30 * SECOND });
    assert_eq!(timed.leader(), Some(NodeId(1)));
    timed.pass(2 * SECOND, only(0, NEVER));
    assert!(timed.leader().is_some_and(|leader| leader != NodeId(1)));
}

#[test]
fn a_leader_whose_disk_is_merely_slow_stays() {
    assert_eq!(Timed::new(Group::led(3)).elections(only(0, 15 * TICK)), 0);
}

#[test]
fn disks_that_are_all_slow_cause_no_election() {
    for least in [SECOND, 3 * SECOND, 20 * SECOND] {
        let latency = |_, batch| least + least / 100 * scatter(batch, 80);
        assert_eq!(Timed::new(Group::led(3)).elections(latency), 0, "{least} ns");
    }
}

#[test]
fn disks_that_all_stall_now_and_then_cause_at_most_one_election_each() {
    let latency = |_, batch| if scatter(batch, 10) == 0 { 3 * SECOND } else { 0 };
    let elections = Timed::new(Group::led(3)).elections(latency);
    assert!(elections <= 3, "{elections}");
}

#[test]
fn a_pause_of_the_leader_is_no_stall_of_its_disk() {
    let mut timed = Timed::new(Group::led(3));
    timed.group.ask(0, put("key", "value"));
    timed.pass(TICK, only(0, NEVER));
    timed.group.now.0 += 3_600 * SECOND;
    timed.pass(2 * TICK, only(0, NEVER));
    assert!(!timed.group.members[0].is_disk_stalled());
}

#[test]
fn a_follower_whose_disk_hangs_is_no_successor_and_no_part_of_a_healthy_quorum() {
    for hung in [1, 2] {
        let mut timed = Timed::new(Group::led(3));
        timed.group.ask(0, put("key", "value"));
        timed.pass(10 * SECOND, only(hung, NEVER));
        let healthy = NodeId(4 - hung as u64);
        assert_eq!(timed.group.members[0].successor(), Some(healthy));
        let change = MembershipChange::single(Change::Remove(healthy));
        let removal = timed.group.ask(0, Request::ChangeMembers(change));
        assert_eq!(timed.group.answer(removal), Err(Error::Unhealthy));
    }
}

#[test]
fn a_follower_whose_disk_hangs_holds_a_bounded_amount_of_entries() {
    const LIMIT: u64 = 100_000;
    let mut group = Group::with(3, |config| config.max_unwritten_bytes = LIMIT);
    group.campaign(0);
    group.settle();
    let mut timed = Timed::new(group);
    let value = Bytes::from(vec![b'v'; 2_000]);
    for _ in 0..300 {
        let put = PutRequest { key: "key".into(), value: value.clone(), ..PutRequest::default() };
        timed.group.ask(0, Request::Put(put));
        timed.pass(TICK, only(2, NEVER));
    }
    let held = timed.group.members[2].unwritten_bytes();
    assert!((LIMIT..2 * LIMIT).contains(&held), "{held}");
    timed.due[2] = Some(0);
    timed.pass(5 * SECOND, only(2, 0));
    assert_eq!(timed.group.members[2].applied(), timed.group.members[0].applied());
}

#[test]
fn the_oldest_answer_is_lost_when_too_many_wait_for_a_hung_disk() {
    const MAX_HELD_MESSAGES: usize = 1 << 16;
    let mut group = Group::led(2);
    let [older, newer] = ["older", "newer"].map(|value| {
        group.ask(0, put("key", value));
        group.sync(0);
        group.messages.pop_front().expect("the leader sends the entry")
    });
    group.deliver(older);
    for _ in 0..MAX_HELD_MESSAGES {
        group.deliver(newer.clone());
    }
    assert!(group.messages.is_empty(), "nothing is durable yet");

    group.sync(1);
    assert!(group.messages.is_empty(), "only the older entry is durable");
    group.sync(1);
    assert_eq!(group.messages.len(), MAX_HELD_MESSAGES);
}

/// Whom the leader asks to take over next, while these members' disks hang. That message is lost.
fn failed_handover(group: &mut Group, hung: &[usize]) -> NodeId {
    for _ in 0..100 {
        group.now.0 += TICK;
        group.fire(0, Timer::Heartbeat);
        while let Some(message) = group.messages.pop_front() {
            let to = message.to().0 as usize - 1;
            if !matches!(&message, PeerMessage::Raft { message, .. } if message.body == Body::TimeoutNow)
            {
                group.deliver(message);
            }
            while !hung.contains(&to) && group.sync_queue(to, DiskQueue::Log) {}
        }
        if let Some(successor) = group.members[0].view().transfer {
            group.fire(0, Timer::Election);
            if group.members[0].view().transfer.is_none() {
                return successor;
            }
        }
    }
    panic!("the leader does not hand over");
}

#[test]
fn a_leader_never_hands_over_to_a_follower_that_has_written_no_more_than_itself() {
    let mut group = Group::led(3);
    group.ask(0, put("key", "value"));
    assert_eq!([(); 2].map(|()| failed_handover(&mut group, &[0, 2])), [NodeId(2); 2]);
}

#[test]
fn in_each_stall_a_leader_tries_its_best_successor_first() {
    let mut group = Group::led(3);
    for _ in 0..2 {
        group.ask(0, put("key", "value"));
        assert_eq!(Some(failed_handover(&mut group, &[0])), group.members[0].successor());
        group.settle();
    }
}

#[test]
fn a_full_queue_of_the_store_is_stalled_eight_timeouts_after_its_last_batch() {
    let mut group = Group::with(1, |config| {
        config.store.flush_bytes = 1;
        config.max_unwritten_bytes = 4_000;
    });
    group.settle();
    for bytes in [10, 5_000] {
        let value = vec![b'v'; bytes].into();
        group.ask(0, Request::Put(PutRequest { key: "key".into(), value, ..Default::default() }));
        while group.sync_queue(0, DiskQueue::Log) {}
    }
    assert!(!is_stalled_after(&mut group, 7));
    assert!(group.sync_queue(0, DiskQueue::Store));
    assert!(!is_stalled_after(&mut group, 7));
    assert!(is_stalled_after(&mut group, 1));
}

/// Whether the first member's disk counts as stalled after so many seconds in which it does nothing.
pub(super) fn is_stalled_after(group: &mut Group, seconds: u64) -> bool {
    for _ in 0..seconds {
        group.now.0 += SECOND;
        group.fire(0, Timer::Heartbeat);
    }
    group.members[0].is_disk_stalled()
}

/// It may find no successor, and its followers apply the compaction.
#[test]
fn a_leader_whose_disk_is_stalled_still_proposes_a_compaction() {
    let mut group = Group::with(3, |config| config.retention = Some(Retention::Time(5 * SECOND)));
    group.campaign(0);
    group.settle();
    group.write([put("key", "old"), put("key", "new")]);
    let mut timed = Timed::new(group);
    timed.group.ask(0, put("key", "unwritten"));
    timed.pass(4 * SECOND, |_, _| NEVER);
    let last_request = |timed: &Timed| {
        let leader = &timed.group.members[0];
        assert!(leader.is_disk_stalled());
        leader.entry(leader.view().log.last_index()).and_then(|entry| entry.request())
    };
    assert!(!matches!(last_request(&timed), Some(Request::Compact(_))));
    timed.pass(2 * SECOND, |_, _| NEVER);
    assert!(matches!(last_request(&timed), Some(Request::Compact(_))));
}
