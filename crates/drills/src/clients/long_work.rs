//! What a member may read and apply in one step, and who waits for its long work.

use std::collections::BTreeMap;

use quorate_drill::Checked;
use quorate_member::{Input, RequestToken, ResponseBody};
use quorate_oracle::etcd_model::{Kind, Outcome, Part, Route, any_part};

use super::answers::{Call, Size};
use super::step::Step;

/// More than the work of reading or writing one of the drill's keys.
pub(super) const ONE_KEY_WORK: u64 = 4_000;

pub(super) fn check(open: &BTreeMap<RequestToken, Call>, step: &Step<'_>) -> Checked {
    if step.before.is_in_long_write
        && step.after.applied > step.before.applied
        && !step.has_restored()
    {
        let pauses =
            step.after.applied == step.before.applied.next() && !step.after.is_in_long_write;
        step.require(pauses, "no-pause", || {
            "leaves no moment for a snapshot after a long write".to_owned()
        })?;
    }
    if let Some(Input::Request { token, .. }) = step.input
        && !step.has_rot
    {
        let mut behind = step.member.scans().skip_while(|(of, _)| of != token);
        let overtakes = behind.any(|(of, _)| open[&of].was_scan);
        step.require(!overtakes, "scan-overtakes", || {
            "lets a new large read go before older ones".to_owned()
        })?;
    }
    check_unwanted_work(open, step)
}

/// Judges an answer that comes without an entry.
pub(super) fn check_answer(call: &Call, answer: &Outcome, step: &Step<'_>) -> Checked {
    let is_amid_write = step.before.is_in_long_write && step.before.applied == step.after.applied;
    let sees_part = is_amid_write
        && matches!(answer, Ok(ResponseBody::Lease(_)))
        && call.waits_for_long_write(step);
    step.require(!sees_part, "sees-long-write", || {
        format!("answers in the middle of a long write: {call:?}")
    })?;
    let is_counted = step.after.activity.ranges > step.before.activity.ranges;
    step.require(
        is_counted || !matches!(answer, Ok(ResponseBody::Range(_))),
        "read-counters",
        || format!("does not count {call:?}"),
    )?;
    step.require(call.was_scan || Size::of(answer).min <= step.step_limit, "read-at-once", || {
        format!("reads more than its limit of {} in one step for {call:?}", step.step_limit)
    })
}

/// A member reads nothing for the answer to an entry unless a client waits for it there.
fn check_unwanted_work(open: &BTreeMap<RequestToken, Call>, step: &Step<'_>) -> Checked {
    let [entry] = step.applied() else { return Ok(()) };
    let is_only_work = matches!(step.input, Some(Input::Peer(_) | Input::Disk { .. }))
        && step.after.applied == step.after.commit
        && !step.has_restored()
        && open.values().all(|call| {
            call.route == Route::Log && !call.needs_read_index && call.request != entry.request
        });
    let lists = Kind::of(&entry.request) == Kind::Txn
        && any_part(&entry.request, |part| matches!(part, Part::Range(_)));
    let work = step.after.work - step.before.work;
    step.require(!(is_only_work && lists) || work <= 2 * ONE_KEY_WORK, "unwanted-answer", || {
        format!("does {work} units of work for entry {}, whose answer nobody awaits", entry.index)
    })
}
