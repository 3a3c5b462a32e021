//! Explaining a failure grows no faster than its history, and its report does not grow at all.
//!
//! The work is counted in allocated bytes, which do not depend on the machine's load.

use std::cell::Cell;
use std::fmt::Write as _;
use std::num::NonZeroU64;

use quorate_checker::{Options, Verdict, Workload};
use quorate_history::{Event, History, Model};
use quorate_judge::Judge;

use crate::large_histories::spoil;

const SIZES: [u64; 2] = [1_000, 4_000];
/// Four times the operations may take this many times the work. Quadratic work takes sixteen.
const MAX_GROWTH: u64 = 7;
const MAX_REPORT_BYTES: usize = 8_000;

/// It is little enough to be used up at both sizes.
fn judge() -> Judge<'static> {
    Judge::new().steps(20_000).minimize(true).certificate(true)
}

fn assert_linear(name: &str, history_of: impl Fn(u64) -> History) {
    let [small, large] = SIZES.map(|operations| {
        let history = history_of(operations);
        let work = allocation_counter::measure(|| {
            let judged = judge().history(&history).expect("it is a history");
            let report = judged.to_string();
            assert!(matches!(judged.verdict(), quorate_judge::Verdict::Invalid(_)), "{report}");
            assert!(report.len() < MAX_REPORT_BYTES, "{name}: {report}");
        });
        work.bytes_total
    });
    assert!(large <= MAX_GROWTH * small, "{name}: {small} bytes, and then {large}");
}

#[test]
fn a_wrong_read_is_explained_in_linear_work_in_each_model() {
    let count = |count| NonZeroU64::new(count).expect("there are some");
    for (model, keys, values) in [
        (Model::Etcd, 10, None),
        (Model::Register, 1, None),
        (Model::Register, 1, Some(count(5))),
        (Model::Kv, 10, None),
    ] {
        assert_linear(&format!("{model} with {values:?} values"), |operations| {
            let workload = Workload {
                model,
                operations,
                clients: count(5),
                keys: count(keys),
                unknown_ppm: 0,
                values,
                leases: false,
                watches: 0,
                seed: 1,
            };
            let mut events: Vec<Event> = workload.events().collect();
            let late = events.len() * 9 / 10;
            assert!(events[late..].iter_mut().any(spoil), "something was read");
            History::new(workload.header(), events).expect("it is one still")
        });
    }
}

/// The history of one Jepsen client, with each operation's function, argument and answer.
fn jepsen(operations: impl Iterator<Item = (&'static str, String, String)>) -> History {
    let mut text = String::new();
    for (f, asked, answered) in operations {
        for (kind, value) in [("invoke", asked), ("ok", answered)] {
            writeln!(text, "{{:process 0 :type :{kind} :f :{f} :value {value}}}")
                .expect("a text grows");
        }
    }
    let judged = Judge::new().text("history.edn", text.as_bytes()).expect("it is EDN");
    judged.history().expect("an invalid history is kept").clone()
}

#[test]
fn a_counter_that_is_far_too_low_is_explained_in_linear_work() {
    assert_linear("counter", |operations| {
        let additions = (0..operations).map(|at| (1 + at % 5).to_string());
        let read = ("read", "nil".to_owned(), operations.to_string());
        jepsen(additions.map(|it| ("add", it.clone(), it)).chain([read]))
    });
}

#[test]
fn a_long_chain_of_swaps_is_explained_within_the_budget() {
    let swaps = (0..4_000).map(|at| format!("[{at} {}]", at + 1)).map(|it| ("cas", it.clone(), it));
    let [write, read] = [("write", "0", "0"), ("read", "nil", "3")]
        .map(|(f, asked, answered)| (f, asked.to_owned(), answered.to_owned()));
    let history = jepsen([write].into_iter().chain(swaps).chain([read]));
    let violation = match quorate_checker::check(&history, &Options::default()).verdict {
        Verdict::Invalid(violation) => violation,
        other => panic!("{other:?}"),
    };
    // The search asks for the time at even intervals of its work.
    let polls = Cell::new(0);
    let is_over = || polls.replace(polls.get() + 1) > 1_000;
    let options = Options { steps: 20_000, out_of_time: Some(&is_over), ..Options::default() };
    let found = quorate_checker::minimize(&history, &violation, &options);
    assert!(polls.get() < 1_000 && found.operations.len() >= 2, "{} polls", polls.get());
}

#[test]
fn the_element_that_a_large_set_has_lost_is_named() {
    let history_of = |operations: u64| {
        let additions = (0..operations).map(|it| ("add", it.to_string(), it.to_string()));
        let kept = (0..operations).filter(|it| *it != 234).map(|it| format!("{it} "));
        let read = ("read", "nil".to_owned(), format!("#{{{}}}", String::from_iter(kept)));
        jepsen(additions.chain([read]))
    };
    assert_linear("set", history_of);
    let report = Judge::new().history(&history_of(SIZES[1])).unwrap().to_string();
    assert!(report.contains("had added 234 before"), "{report}");
}
