//! What a leader may do by the answers that it has heard.

use quorate_oracle::consensus::quorum::{Group, Members};
use quorate_spec::trace::{Body, Detail, Message, ServerEvent};

use super::{Activity, Change, assert_reports, leading, shadow, voters};
use crate::invariants::Checked;
use crate::invariants::membership::removal_keeps_quorum;
use crate::invariants::reads::read_index_confirmed::{self, ReadsConfirmed};

fn leader() -> Change<'static> {
    let mut made = leading(&shadow(&[&[2], &[2], &[2]]), 0, 2);
    made.before = made.after;
    made
}

/// The leader answers a request that came at `asked_at`, between its rounds 1 and 2. A follower has
/// confirmed `round` in `term`.
fn give_read_index(term: u64, round: u64, lease: u64, asked_at: u64) -> Checked {
    let mut reads = ReadsConfirmed::new(3, lease);
    let heartbeat = Body::Heartbeat { commit: 0 };
    let steps = [
        (2, 2, heartbeat.clone(), Detail::Round(1)),
        (2, 1, Body::Other, Detail::Asks(7)),
        (2, 2, heartbeat, Detail::Round(2)),
        (2, 1, Body::Other, Detail::Asks(7)),
        (term, 2, Body::Other, Detail::Confirms(round)),
        (2, 1, Body::ReadIndex { index: 0 }, Detail::Answers(7)),
    ];
    steps.into_iter().try_for_each(|(term, from, body, detail)| {
        let made = if body == Body::Other {
            let received = Some(ServerEvent::Receive { from, message: Message { term, body } });
            leader().with(Activity {
                received,
                now: asked_at,
                details: (detail, vec![]),
                ..Default::default()
            })
        } else {
            leader().sending(from, term, body, detail)
        };
        reads.check(&made, [&Group::of(made.configuration); 2])
    })
}

#[test]
fn earlier_heartbeats_confirm_a_followers_read_only_within_the_lease() {
    assert_eq!(give_read_index(2, 1, 100, 99), Ok(()));
    assert_reports(give_read_index(2, 1, 100, 101), read_index_confirmed::NAME, "may be stale");
}

#[test]
fn only_answers_to_later_heartbeats_of_this_term_confirm_a_read() {
    let check = |term, round| give_read_index(term, round, 0, 0);
    assert_eq!(check(2, 2), Ok(()));
    assert_reports(check(2, 1), read_index_confirmed::NAME, "only [n0] have confirmed");
    assert_reports(check(1, 2), read_index_confirmed::NAME, "only [n0] have confirmed");
}

#[test]
fn a_live_voter_is_removed_only_if_a_quorum_is_left() {
    let check = |heard: &[usize]| {
        let heard: Members = heard.iter().copied().collect();
        let groups = [voters(&[0, 1, 2]), voters(&[0, 1])].map(|group| Group::of(&group));
        removal_keeps_quorum::check(&leader(), groups, heard, heard)
    };
    assert_eq!(check(&[1, 2]), Ok(()));
    assert_eq!(check(&[1]), Ok(()));
    assert_eq!(check(&[]), Ok(()), "the removed member is missing anyway");
    assert_reports(check(&[2]), removal_keeps_quorum::NAME, "takes the vote from [n2]");
}
