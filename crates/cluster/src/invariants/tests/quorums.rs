//! What a leader may do by the answers that it has heard.

use quorate_oracle::consensus::quorum::{Group, Members};
use quorate_spec::trace::{Body, Detail, Event, Message};

use super::{Activity, Change, assert_reports, leading, shadow, voters};
use crate::invariants::membership::removal_keeps_quorum;
use crate::invariants::reads::read_index_confirmed::{self, ReadsConfirmed};

fn leader() -> Change<'static> {
    let mut made = leading(&shadow(&[&[2], &[2], &[2]]), 0, 2);
    made.before = made.after;
    made
}

#[test]
fn only_answers_to_later_heartbeats_of_this_term_confirm_a_read() {
    let check = |term, round| {
        let (mut reads, heartbeat) = (ReadsConfirmed::new(3, 0), Body::Heartbeat { commit: 0 });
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
                let received = Some(Event::Receive { from, message: Message { term, body } });
                leader().with(Activity {
                    received,
                    details: (detail, vec![]),
                    ..Default::default()
                })
            } else {
                leader().sending(from, term, body, detail)
            };
            reads.check(&made, [&Group::of(made.configuration); 2])
        })
    };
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
