//! Jepsen's queues, sets, banks, ids and long forks: each check agrees with a search through all
//! orders, or with the workload's definition, on small random histories.

use std::collections::{BTreeMap, BTreeSet};

use quorate_checker::{Options, Verdict, certify, check, longest_valid_prefix, minimize};
use quorate_history::{Certificate, Consistency, History, Remarks, WorkloadKind};
use quorate_testing::size;
use quorate_verifier::{Verifier, verify_at};

use crate::common::Random;

/// An operation, by a process of its own.
#[derive(Clone, Debug)]
struct Call {
    f: &'static str,
    outcome: &'static str,
    invoked: usize,
    completed: usize,
    /// Its argument, or its answer.
    values: Vec<i64>,
}

impl Call {
    fn is_ok(&self) -> bool {
        self.outcome == "ok"
    }

    fn precedes(&self, other: &Self) -> bool {
        self.is_ok() && self.completed < other.invoked
    }
}

/// Calls of these functions with random intervals and outcomes, roughly in order of time, and
/// without values.
fn draw(random: &mut Random, functions: &[&'static str]) -> Vec<Call> {
    let (number, overlap) = (2 + random.below(7) as usize, 1 + random.below(7) as usize);
    let mut times: Vec<usize> = (0..2 * number).collect();
    let call = |_| {
        let mut take = || times.remove(random.below(times.len().min(overlap) as u64) as usize);
        let (one, other) = (take(), take());
        let f = functions[random.below(functions.len() as u64) as usize];
        let outcome = ["fail", "info", "info"].get(random.below(14) as usize).unwrap_or(&"ok");
        Call { f, outcome, invoked: one.min(other), completed: one.max(other), values: Vec::new() }
    };
    (0..number).map(call).collect()
}

fn edn(workload: WorkloadKind, calls: &[Call]) -> String {
    let mut lines = BTreeMap::new();
    for (process, call) in calls.iter().enumerate() {
        for (time, kind) in [(call.invoked, "invoke"), (call.completed, call.outcome)] {
            let value = match (workload, call.f, &call.values[..]) {
                (WorkloadKind::LongFork, _, values) => {
                    let read = |(key, value): (usize, &i64)| {
                        let value = if *value == 1 && kind == "ok" { "1" } else { "nil" };
                        format!("[:r {} {value}]", 10 * values.len() + key)
                    };
                    let mut reads: Vec<String> = values.iter().enumerate().map(read).collect();
                    reads.rotate_left(process % 2);
                    format!("[{}]", reads.concat())
                }
                (_, "transfer", _) => "{:from 0 :to 1 :amount 1}".to_owned(),
                (_, "enqueue" | "add", [value]) => value.to_string(),
                _ if kind != "ok" => "nil".to_owned(),
                (WorkloadKind::Bank | WorkloadKind::BankAllowNegative, _, [a, b]) => {
                    format!("{{0 {a}, 1 {b}}}")
                }
                (_, "read" | "drain", values) => format!("{values:?}"),
                (_, _, values) => values.first().map_or("nil".to_owned(), i64::to_string),
            };
            lines.insert(
                time,
                format!("{{:process {process} :type :{kind} :f :{} :value {value}}}\n", call.f),
            );
        }
    }
    lines.into_values().collect()
}

fn read(workload: WorkloadKind, text: &str) -> History {
    let history =
        History::read_as(text.as_bytes(), None, Some(workload), "a test", &mut Remarks::default());
    history.unwrap_or_else(|error| panic!("{error}:\n{text}"))
}

/// `case` draws a history, and says whether it is valid, or `None` if it is unknown.
fn agrees(
    workload: WorkloadKind,
    cases: usize,
    case: impl Fn(&mut Random) -> (Vec<Call>, Option<bool>),
) {
    let (mut random, mut counts) = (Random::new(1), BTreeMap::new());
    for _ in 0..cases {
        let (calls, expected) = case(&mut random);
        let expected =
            expected.map_or("unknown", |is_valid| if is_valid { "valid" } else { "invalid" });
        let text = edn(workload, &calls);
        let verdict = check(&read(workload, &text), &Options::default()).verdict;
        assert_eq!(verdict.name(), expected, "{workload}: {verdict:?}\n{text}");
        *counts.entry(expected).or_insert(0) += 1;
    }
    assert!(counts["valid"].min(counts["invalid"]) > cases / 20, "{workload}: {counts:?}");
}

fn answered<'c>(calls: &'c [Call], f: &str) -> Vec<&'c Call> {
    calls.iter().filter(|call| call.is_ok() && call.f == f).collect()
}

/// The calls of a queue that sometimes overlooks, reorders or repeats an element.
fn draw_queue(random: &mut Random) -> Vec<Call> {
    let mut calls = draw(random, &["enqueue", "enqueue", "enqueue", "dequeue", "dequeue", "drain"]);
    let mut queue = Vec::new();
    for (number, call) in (0..).zip(&mut calls) {
        if call.f == "enqueue" {
            call.values.push(number);
            queue.extend((call.is_ok() || random.percent(50)).then_some(number));
            continue;
        }
        while !queue.is_empty()
            && random.percent(75)
            && (call.f == "drain" || call.values.is_empty())
        {
            let at = if random.percent(60) { 0 } else { random.below(queue.len() as u64) as usize };
            call.values.push(if random.percent(97) { queue.remove(at) } else { queue[at] });
        }
    }
    calls
}

/// Tries all orders of all steps. A drain takes one element in each step, and at last finds none.
fn queue_has_order(calls: &[Call], is_fifo: bool) -> bool {
    const DONE: usize = usize::MAX;
    let start = calls.iter().map(|call| if call.outcome == "fail" { DONE } else { 0 });
    let (mut open, mut seen) = (vec![(start.collect::<Vec<_>>(), Vec::new())], BTreeSet::new());
    while let Some((steps, queue)) = open.pop() {
        let waiting = || calls.iter().enumerate().filter(|(at, _)| steps[*at] != DONE);
        if waiting().all(|(_, call)| !call.is_ok()) {
            return true;
        }
        for (at, call) in
            waiting().filter(|(_, call)| !waiting().any(|(_, other)| other.precedes(call)))
        {
            let mut go = |step, queue: Vec<i64>| {
                let mut next = (steps.clone(), queue);
                next.0[at] = step;
                open.extend(seen.insert(next.clone()).then_some(next));
            };
            // Without an order, that of a drain's answer means nothing either.
            let wanted = |element: &i64| {
                if is_fifo {
                    call.values.get(steps[at]) == Some(element)
                } else {
                    call.values.contains(element)
                }
            };
            if call.f == "enqueue" {
                go(DONE, [&queue[..], &call.values].concat());
                continue;
            }
            if steps[at] == call.values.len() && queue.is_empty() {
                go(DONE, queue.clone());
            }
            for place in (0..queue.len()).filter(|place| *place == 0 || !is_fifo) {
                if !call.is_ok() || wanted(&queue[place]) {
                    let step = if call.f == "drain" { steps[at] + 1 } else { DONE };
                    go(step, [&queue[..place], &queue[place + 1..]].concat());
                }
            }
        }
    }
    false
}

#[test]
fn a_fifo_queue_is_valid_just_when_some_order_explains_it() {
    agrees(WorkloadKind::FifoQueue, size(1_000, 10_000), |random| {
        let calls = draw_queue(random);
        let is_observed = calls.iter().any(|call| call.is_ok() && call.f != "enqueue");
        let expected = is_observed.then(|| queue_has_order(&calls, true));
        (calls, expected)
    });
}

#[test]
fn an_unordered_queue_is_valid_just_when_some_order_explains_it() {
    agrees(WorkloadKind::Queue, size(1_000, 10_000), |random| {
        let calls = draw_queue(random);
        let expected = queue_has_order(&calls, false);
        (calls, Some(expected))
    });
}

fn draw_set(random: &mut Random) -> Vec<Call> {
    let (mut calls, mut set) = (draw(random, &["add", "read"]), BTreeSet::new());
    for call in &mut calls {
        let element = random.below(6) as i64;
        if call.f == "add" {
            set.insert(element);
            call.values.push(element);
        } else {
            call.values.extend(set.iter().filter(|_| random.percent(80)));
            call.values.extend(random.percent(5).then_some(element));
        }
    }
    calls
}

/// Whether every element of a read may have been added by its end.
fn has_only_added(read: &Call, calls: &[Call]) -> bool {
    let adds =
        calls.iter().filter(|add| add.f == "add" && add.outcome != "fail" && !read.precedes(add));
    read.values.iter().all(|element| adds.clone().any(|add| add.values == [*element]))
}

#[test]
fn set_full_loses_an_element_just_when_no_later_read_finds_it_again() {
    agrees(WorkloadKind::SetFull, 3000, |random| {
        let calls = draw_set(random);
        let reads = answered(&calls, "read");
        let is_lost = |read: &Call, element| {
            let mut later = reads.iter().filter(|later| later.invoked >= read.invoked);
            calls.iter().any(|known| known.precedes(read) && known.values.contains(&element))
                && later.all(|later| !later.values.contains(&element))
        };
        let is_valid = reads.iter().all(|read| {
            has_only_added(read, &calls)
                && BTreeSet::from_iter(&read.values).len() == read.values.len()
                && !(0..6).any(|element| is_lost(read, element))
        });
        let is_stable = reads
            .iter()
            .max_by_key(|read| read.invoked)
            .is_some_and(|last| !last.values.is_empty());
        (calls, (is_stable || !is_valid).then_some(is_valid))
    });
}

#[test]
fn a_final_read_has_all_acknowledged_elements_and_only_added_ones() {
    agrees(WorkloadKind::SetFinal, 3000, |random| {
        let calls = draw_set(random);
        let last = answered(&calls, "read").into_iter().max_by_key(|read| read.completed);
        let expected = last.and_then(|last| {
            let mut missing = answered(&calls, "add");
            missing.retain(|add| !last.values.contains(&add.values[0]));
            let is_valid =
                has_only_added(last, &calls) && !missing.iter().any(|add| add.precedes(last));
            (missing.is_empty() || !is_valid).then_some(is_valid)
        });
        (calls, expected)
    });
}

/// Draws the values of each call by themselves, and expects that each two answers to `functions[0]`
/// fit.
fn agrees_by_pairs(
    workload: WorkloadKind,
    functions: &[&'static str],
    values: fn(&mut Random) -> Vec<i64>,
    fit: impl Fn(&Call, &Call) -> bool,
) {
    agrees(workload, 1000, |random| {
        let mut calls = draw(random, functions);
        calls.iter_mut().for_each(|call| call.values = values(random));
        let answers = answered(&calls, functions[0]);
        let is_valid = answers.iter().all(|one| answers.iter().all(|other| fit(one, other)));
        let expected = (!answers.is_empty()).then_some(is_valid);
        (calls, expected)
    });
}

#[test]
fn a_bank_keeps_its_total_and_has_negative_balances_only_where_allowed() {
    let balances = |random: &mut Random| {
        let first = random.below(10) as i64 - 1;
        vec![first, 8 - first + i64::from(random.percent(10))]
    };
    for (workload, least) in [(WorkloadKind::Bank, 0), (WorkloadKind::BankAllowNegative, -1)] {
        agrees_by_pairs(workload, &["read", "transfer"], balances, |one, other| {
            one.values[0] >= least
                && one.values.iter().sum::<i64>() == other.values.iter().sum::<i64>()
        });
    }
}

#[test]
fn ids_are_unique_just_when_no_two_answers_are_equal() {
    let id = |random: &mut Random| vec![random.below(12) as i64];
    agrees_by_pairs(WorkloadKind::UniqueIds, &["generate"], id, |one, other| {
        one.invoked == other.invoked || one.values != other.values
    });
}

#[test]
fn a_long_fork_is_two_reads_of_a_group_that_each_see_more_than_the_other() {
    let seen =
        |random: &mut Random| (0..3 + random.below(2)).map(|_| random.below(2) as i64).collect();
    let covers =
        |one: &Call, other: &Call| one.values.iter().zip(&other.values).all(|(a, b)| a >= b);
    agrees_by_pairs(WorkloadKind::LongFork, &["read"], seen, |one, other| {
        one.values.len() != other.values.len() || covers(one, other) || covers(other, one)
    });
}

/// Operations one after another, each as `function|argument|answer`.
fn in_sequence(workload: WorkloadKind, operations: &[&str]) -> History {
    let events = |operation: &&str| {
        let parts: Vec<&str> = operation.split('|').collect();
        let (f, asked, answer) = (parts[0], parts[1], parts[parts.len() - 1]);
        format!("{{:type :invoke :f :{f} :value {asked}}} {{:type :ok :f :{f} :value {answer}}}\n")
    };
    read(workload, &operations.iter().map(events).collect::<String>())
}

#[test]
fn verdicts_speak_of_the_workload() {
    use WorkloadKind::{Bank, FifoQueue, LongFork, SetFull};
    let cases: &[(WorkloadKind, &[&str], &str)] = &[
        (
            Bank,
            &["read|nil|{0 3}", "read|nil|{0 4}", "read|nil|{0 4M}"],
            "operation 1 read a total of 3",
        ),
        (Bank, &["read|nil|{0 3 1 nil}"], "a balance of nil in account 1"),
        (Bank, &["read|nil|{0 3}", "read|nil|{0 3 7 0}"], "account 7, which neither"),
        (
            FifoQueue,
            &["enqueue|[:a 1]", "enqueue|[:b 2]", "dequeue|[:b nil]|[:b 2]", "dequeue|[:a nil]"],
            "key :a: operation 4 found the queue empty while it held 1",
        ),
        (FifoQueue, &["enqueue|1", "enqueue|1", "dequeue|nil|1"], "1 is enqueued twice"),
        (
            SetFull,
            &["add|[1 5]", "add|[2 5]", "read|[2 nil]|[2 #{}]"],
            "key 2: the last read of the set, operation 3, lacks the element 5",
        ),
        (LongFork, &["write|[[:w 3 1]]", "write|[[:w 3 1]]"], "key 3 is written twice"),
    ];
    for (workload, operations, expected) in cases {
        let verdict = check(&in_sequence(*workload, operations), &Options::default()).verdict;
        assert!(format!("{verdict:?}").contains(expected), "{verdict:?}, not: {expected}");
    }
}

#[test]
fn nothing_is_proved_of_a_workload_by_the_rules_of_texts() {
    let (options, operations) = (Options::default(), ["add|1", "read|nil|[]", "read|nil|[1]"]);
    let linearizable = in_sequence(WorkloadKind::Set, &operations);
    let verdict = check(&linearizable, &options).verdict;
    let accepts =
        |certificate: &Certificate| Verifier::of(&linearizable).verify(certificate).is_ok();
    let stale_read = certify(&linearizable, &verdict, &options, accepts).expect("a certificate");
    let eventual = in_sequence(WorkloadKind::SetFull, &operations);
    assert_eq!(check(&eventual, &options).verdict, Verdict::Valid);
    assert!(Verifier::of(&eventual).verify(&stale_read).is_err());
    assert!(verify_at(&eventual, Consistency::STRICT_SERIALIZABLE, &stale_read).is_err());

    let ids = in_sequence(
        WorkloadKind::UniqueIds,
        &["generate|nil|1", "generate|nil|2", "generate|nil|1"],
    );
    let verdict = check(&ids, &options).verdict;
    assert_eq!(certify(&ids, &verdict, &options, |_| true), None);
    let Verdict::Invalid(violation) = verdict else { panic!("{verdict:?}") };
    assert_eq!(longest_valid_prefix(&ids, &violation, &options), None);
    assert_eq!(
        minimize(&ids, &violation, &options).operations.iter().map(|id| id.0).collect::<Vec<_>>(),
        [1, 3]
    );
}
