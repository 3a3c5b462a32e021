//! Whether the reasons for a wrong answer are true: the answers that were possible, and why no
//! other was.

use std::collections::BTreeSet;

use quorate_checker::{
    Cause, Options, Reasons, ValidPrefix, Verdict, Violation, check, longest_valid_prefix, reasons,
};
use quorate_history::{
    ClientId, Data, Event, EventKind, History, KvOp, KvResult, Model, Op, OpResult, OperationId,
    Recorder, RegisterOp, RegisterResult, Step, Time, Value,
};
use quorate_testing::size;

use crate::common::Random;

/// Checks the reasons for an invalid history. Returns whether there are any, or none are needed, as
/// for counters.
pub(crate) fn are_true(history: &History, violation: &Violation) -> Result<bool, String> {
    let adds = |event: &Event| {
        let EventKind::Operation { step: Step::Invoke(op), .. } = &event.kind else { return false };
        matches!(op, Op::Register(RegisterOp::Add { .. }))
    };
    if history.events().iter().any(adds) {
        return Ok(true);
    }
    let options = Options::default();
    let found = longest_valid_prefix(history, violation, &options);
    let ValidPrefix { valid_events, .. } = found.ok_or("it is not known where it turns invalid")?;
    let EventKind::Operation { id: wrong, step: Step::Ok(answer), .. } =
        &history.events()[valid_events].kind
    else {
        return Err("no answer makes it invalid".to_owned());
    };
    let Some(reasons) = reasons(history, *wrong, &options) else { return Ok(false) };
    let told = [&reasons.possible[..], &reasons.possible_late].concat();
    let would_be_valid = |value: &Value| {
        let (header, mut events) = history.beginning(valid_events + 1).into_parts();
        let EventKind::Operation { step: Step::Ok(answer), .. } = &mut events[valid_events].kind
        else {
            unreachable!("it was looked at above");
        };
        *answer = match (&answer, value) {
            (OpResult::Kv(_), Value::Data(text)) => {
                KvResult::Get { value: Some(text.clone()) }.into()
            }
            _ => RegisterResult::Read { value: Some(value.clone()) }.into(),
        };
        // An operation that was refused later had no effect before either.
        let (time, later) = (events[valid_events].time, &history.events()[valid_events + 1..]);
        let begun: BTreeSet<OperationId> = events.iter().filter_map(operation).collect();
        for event in later.iter().filter(|event| is_refusal(event)) {
            if let EventKind::Operation { client, id, .. } = event.kind
                && begun.contains(&id)
            {
                let kind = EventKind::Operation { client, id, step: Step::Fail("refused".into()) };
                events.push(Event { time, kind });
            }
        }
        let changed = History::new(header, events).expect("only an answer is another one");
        check(&changed, &options).verdict == Verdict::Valid
    };
    let is_read =
        matches!(answer, OpResult::Kv(_) | OpResult::Register(RegisterResult::Read { .. }));
    if is_read && let Some(value) = told.iter().find(|value| !would_be_valid(value)) {
        return Err(format!("{value} is said to be possible"));
    }
    let mut values = written(history).map(|(.., value)| value).chain([&Value::Null]);
    if is_read
        && reasons.is_all
        && let Some(value) = values.find(|value| !told.contains(value) && would_be_valid(value))
    {
        return Err(format!("{value} is not said to be possible"));
    }
    nobody_else_wrote_it(history, valid_events, answer, &reasons.cause).map(|()| true)
}

const fn operation(event: &Event) -> Option<OperationId> {
    match event.kind {
        EventKind::Operation { id, .. } => Some(id),
        _ => None,
    }
}

/// Whether the event says that its operation changed nothing.
fn is_refusal(event: &Event) -> bool {
    let refused = OpResult::from(RegisterResult::Cas { succeeded: Some(false) });
    match &event.kind {
        EventKind::Operation { step: Step::Fail(_), .. } => true,
        EventKind::Operation { step: Step::Ok(answer), .. } => *answer == refused,
        _ => false,
    }
}

/// The operations that may change a register, each with the index of its invocation.
fn written(history: &History) -> impl Iterator<Item = (usize, OperationId, &Value)> {
    history.events().iter().enumerate().filter_map(|(at, event)| match &event.kind {
        EventKind::Operation { id, step: Step::Invoke(Op::Register(op)), .. } => match op {
            RegisterOp::Write { value, .. } => Some((at, *id, value)),
            RegisterOp::Cas { old, new, .. } if old != new => Some((at, *id, new)),
            _ => None,
        },
        _ => None,
    })
}

/// Checks a cause's claim that a value was not written, or not written again.
fn nobody_else_wrote_it(
    history: &History,
    until: usize,
    answer: &OpResult,
    cause: &Cause,
) -> Result<(), String> {
    let OpResult::Register(RegisterResult::Read { value: Some(read) }) = answer else {
        return Ok(());
    };
    let events = history.events();
    let of = |id: OperationId| move |event: &&Event| matches!(event.kind, EventKind::Operation { id: it, .. } if it == id);
    let invoked = |id| events.iter().find(of(id)).map_or(0, |event| event.time.0);
    let (since, known) = match cause {
        Cause::Unwritten { .. } => (0, Vec::new()),
        Cause::Replaced { by, late, .. } => {
            (by.map_or(0, invoked), late.iter().map(|late| late.write).collect())
        }
        _ => return Ok(()),
    };
    for (at, id, value) in written(history) {
        let end = events.iter().rfind(of(id)).expect("it has an event");
        let is_answered = matches!(&end.kind, EventKind::Operation { step: Step::Ok(_), .. });
        let is_over = is_refusal(end) || is_answered && end.time.0 < since;
        if value == read
            && events[at].time <= events[until].time
            && !is_over
            && !known.contains(&id)
        {
            return Err(format!("operation {id} may have written {read}"));
        }
    }
    Ok(())
}

/// Transactions of three clients on two keys, lists or registers, of which some read what was there
/// earlier.
fn transactions(random: &mut Random, are_lists: bool) -> History {
    let keys = [Data::from("a"), Data::from("b")];
    let mut recorder = Recorder::new(Model::Kv, serde_json::Map::new());
    let mut held = vec![[String::new(), String::new()]];
    let mut open: [Option<(OperationId, KvResult)>; 3] = Default::default();
    for time in 1..=24 {
        let client = random.below(3) as usize;
        if let Some((id, answer)) = open[client].take() {
            match random.percent(90) {
                true => recorder.ok(Time(time), id, answer),
                false => recorder.info(Time(time), id, "nobody knows"),
            }
            continue;
        }
        let (mut ops, mut responses) = (Vec::new(), Vec::new());
        let mut now = held.last().expect("there is a start").clone();
        let seen = if random.percent(15) { random.pick(&held).clone() } else { now.clone() };
        for (at, key) in keys.iter().enumerate() {
            let key = key.clone();
            if random.percent(60) {
                ops.push(KvOp::Get { key });
                responses.push(KvResult::Get { value: Some((&*seen[at]).into()) });
            } else {
                let value = format!("{time} ");
                if are_lists {
                    now[at] += &value;
                    ops.push(KvOp::Append { key, value: value.into() });
                    responses.push(KvResult::Append {});
                } else {
                    now[at].clone_from(&value);
                    ops.push(KvOp::Put { key, value: value.into() });
                    responses.push(KvResult::Put {});
                }
            }
        }
        held.push(now);
        let id = recorder.invoke(Time(time), ClientId(client as u64), KvOp::Txn { ops });
        open[client] = Some((id, KvResult::Txn { responses: Some(responses) }));
    }
    recorder.into_history()
}

#[test]
fn the_named_transactions_contradict_each_other_by_themselves() {
    let (mut random, options) = (Random::new(1), Options::default());
    let mut told_of = 0;
    let rounds = size(400, 4_000);
    for round in 0..rounds {
        let history = transactions(&mut random, round % 2 == 0);
        let Verdict::Invalid(violation) = check(&history, &options).verdict else { continue };
        let found = longest_valid_prefix(&history, &violation, &options).expect("it is small");
        let beginning = history.beginning(found.valid_events + 1);
        let wrong = operation(&beginning.events()[found.valid_events]).expect("an answer");
        let Some(Reasons { cause: Cause::Together(others), .. }) =
            reasons(&history, wrong, &options)
        else {
            panic!("nothing is told of {history:?}");
        };
        let (header, mut events) = beginning.into_parts();
        for event in &mut events {
            if let EventKind::Operation { id, step, .. } = &mut event.kind
                && matches!(step, Step::Ok(_))
                && *id != wrong
                && !others.contains(id)
            {
                *step = Step::Info("not looked at".into());
            }
        }
        let alone = History::new(header, events).expect("only outcomes were changed");
        let verdict = check(&alone, &options).verdict;
        assert!(matches!(verdict, Verdict::Invalid(_)), "{wrong} and {others:?} of {history:?}");
        told_of += 1;
    }
    assert!(told_of > rounds / 8, "only {told_of} were invalid");
}

#[test]
fn a_write_that_the_client_begins_right_after_its_wrong_answer_is_no_possible_value() {
    let mut recorder = Recorder::new(Model::Register, serde_json::Map::new());
    let write = |value: i64| RegisterOp::Write { key: "x".into(), value: value.into() };
    let first = recorder.invoke(Time(1), ClientId(0), write(1));
    recorder.ok(Time(2), first, RegisterResult::Write {});
    let read = recorder.invoke(Time(3), ClientId(0), RegisterOp::Read { key: "x".into() });
    recorder.ok(Time(4), read, RegisterResult::Read { value: Some(Value::Null) });
    let next = recorder.invoke(Time(4), ClientId(0), write(2));
    recorder.ok(Time(5), next, RegisterResult::Write {});
    let reasons =
        reasons(&recorder.into_history(), read, &Options::default()).expect("it is small");
    assert_eq!((reasons.possible, reasons.possible_late), (vec![Value::from(1)], Vec::new()));
}
