//! What is under way to a follower stays within the limits, until the follower is heard again.

use quorate_engine::Cause;
use quorate_raft::{EntryMeta, Log};

use super::*;
use crate::invariants::raft::inflight_limits::{NAME, WithinLimits};
use crate::nodes::SentAppend;
use crate::schedule::LimitsPlan;

const NOTHING_HEARD: Cause = Cause::Timer(quorate_engine::TimerId(1));

fn limits() -> LimitsPlan {
    LimitsPlan {
        entries_per_message: 2,
        bytes_per_message: 100,
        inflight_messages: 2,
        inflight_bytes: 150,
        uncommitted_bytes: 200,
    }
}

/// A step in which n0 leads on, and sends n1 messages of so many entries and bytes.
fn sends(shadow: &ShadowCluster, messages: &[(usize, u64)]) -> Change<'static> {
    let mut made = leading(shadow, 0, 1);
    (made.before.role, made.before.term) = (made.after.role, made.after.term);
    let sent_appends =
        messages.iter().map(|&(entries, bytes)| SentAppend { to: 1, entries, bytes });
    made.with(Activity { sent_appends: sent_appends.collect(), ..Activity::default() })
}

#[test]
fn a_leader_sends_no_more_than_the_limits_allow_before_it_hears_its_follower_again() {
    let (shadow, log) = (shadow(&[&[1], &[1], &[1]]), Log::new());
    let sent = |messages: &[(usize, u64)]| {
        let mut check = WithinLimits::new(3, limits());
        check.check(NOTHING_HEARD, &sends(&shadow, messages), &log)
    };
    assert_eq!(sent(&[(2, 100), (1, 500)]), Ok(()), "one entry may be as large as it is");
    assert_reports(sent(&[(3, 30)]), NAME, "3 entries of 30 bytes in one message");
    assert_reports(sent(&[(2, 101)]), NAME, "2 entries of 101 bytes in one message");
    assert_reports(sent(&[(1, 1), (1, 1), (1, 1)]), NAME, "2 messages of 2 bytes are not answered");
    assert_reports(sent(&[(1, 150), (1, 1)]), NAME, "1 messages of 150 bytes are not answered");

    let mut check = WithinLimits::new(3, limits());
    let mut step = |cause| check.check(cause, &sends(&shadow, &[(1, 1), (1, 1)]), &log);
    assert_eq!(step(NOTHING_HEARD), Ok(()));
    assert_eq!(step(Cause::Message { from: NodeId(1), number: 0 }), Ok(()));
    assert_reports(step(Cause::Message { from: NodeId(2), number: 0 }), NAME, "not answered");
}

#[test]
fn a_leader_takes_no_proposal_while_too_many_bytes_wait() {
    let shadow = shadow(&[&[1], &[1], &[1]]);
    let appends = |sizes: &[u32]| {
        let mut log = Log::new();
        log.extend(sizes.iter().map(|&size| EntryMeta { term: Term(1), size }));
        let mut made = sends(&shadow, &[]);
        made.first_changed = Some(log.last_index());
        WithinLimits::new(3, limits()).check(NOTHING_HEARD, &made, &log)
    };
    assert_eq!(appends(&[100, 100]), Ok(()));
    assert_eq!(appends(&[500]), Ok(()), "nothing else waits");
    assert_eq!(appends(&[500, 0]), Ok(()), "it takes no room");
    assert_reports(appends(&[100, 101]), NAME, "201 bytes wait to be committed");
}
