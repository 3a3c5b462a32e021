//! Prefers the invalid history that a person understands.
//!
//! A store has one revision for all keys, so a write of one key and a read of another can contradict
//! each other. That is a true failure, but looks like none. Mostly the same bug also lets a read
//! return an old value of the very key that was written.

use std::collections::BTreeSet;

use quorate_engine::campaign::Outcome;
use quorate_history::{EtcdOp, EtcdResponse, EventKind, Op, OpResult, Step};

use super::Shrinker;
use crate::run::FailureKind;
use crate::schedule::{Action, Key, Schedule, Value};

const KEY: Key = Key(0);

/// From now on, no candidate is less clear than the best schedule. Then it tries plainer requests.
pub(super) fn prefer_plain_requests(shrinker: &mut Shrinker) {
    if shrinker.failure.kind == FailureKind::History {
        shrinker.prefer(clarity);
        shrinker.attempt_with(only_puts_and_gets_of_one_key);
    }
}

/// Numbers the values from 1 in the order of their writes, so that an old one looks old.
pub(super) fn renumber_values(shrinker: &mut Shrinker) {
    let outcome = shrinker.outcome().filter(|outcome| clarity(outcome) > 0);
    let Some(history) = outcome.and_then(|outcome| outcome.history.as_ref()) else { return };
    let mut written = Vec::new();
    for event in history.events() {
        if let EventKind::Operation { step: Step::Invoke(Op::Etcd(EtcdOp::Put(put))), .. } =
            &event.kind
        {
            // Of the attempts at one write, the last has taken effect.
            written.retain(|value| *value != put.value);
            written.push(put.value.clone());
        }
    }
    shrinker.attempt_with(|schedule| {
        for operation in schedule.clients.iter_mut().flat_map(|client| &mut client.operations) {
            if let Action::Put(_, value) = &mut operation.action
                && let Some(at) = written.iter().position(|it| **it == *value.bytes())
            {
                value.number = at as u32 + 1;
            }
        }
    });
}

/// 1 if the operations that contradict each other are of one key, and 2 if a read among them has
/// found a value too.
fn clarity(outcome: &Outcome) -> u8 {
    let failure = outcome.failure.as_ref().filter(|it| it.kind == FailureKind::History);
    let Some((failure, history)) = failure.zip(outcome.history.as_ref()) else { return 0 };
    let finding = failure.finding(history);
    let mut keys = BTreeSet::new();
    let mut has_value = false;
    for event in history.events() {
        let EventKind::Operation { id, step, .. } = &event.kind else { continue };
        match step {
            _ if !finding.operations.contains(id) => {}
            Step::Invoke(Op::Etcd(EtcdOp::Put(put))) => drop(keys.insert(&put.key)),
            Step::Invoke(Op::Etcd(EtcdOp::Range(range))) => drop(keys.insert(&range.key)),
            Step::Invoke(_) => return 0,
            Step::Ok(OpResult::Etcd(answer)) => {
                has_value |= matches!(&answer.response, EtcdResponse::Range(found)
                    if found.kvs.as_ref().is_some_and(|kvs| !kvs.is_empty()));
            }
            _ => {}
        }
    }
    if keys.len() == 1 { 1 + u8::from(has_value) } else { 0 }
}

fn only_puts_and_gets_of_one_key(schedule: &mut Schedule) {
    let operations = schedule.clients.iter_mut().flat_map(|client| &mut client.operations);
    for (operation, number) in operations.zip(0..) {
        operation.action = match &operation.action {
            Action::Auth(_) => continue,
            action if action.reading() == *action => Action::Get(KEY),
            _ => Action::Put(KEY, Value::short(number)),
        };
    }
}
