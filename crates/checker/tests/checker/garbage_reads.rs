//! A value that nobody wrote makes a history invalid, even if its limits are too narrow to decide
//! the rest.

use std::num::NonZeroU64;

use quorate_checker::{Options, Verdict, Workload, check};
use quorate_history::{Event, History, Model, Value};

use crate::large_histories::spoil;

#[test]
fn a_value_that_nobody_wrote_is_invalid_where_the_rest_is_undecided() {
    let count = |count| NonZeroU64::new(count).expect("there are some");
    let no_search = Options { steps: 0, ..Options::default() };
    for model in [Model::Register, Model::Kv, Model::Etcd] {
        let mut undecided = 0;
        for seed in 0..60 {
            let workload = Workload {
                model,
                operations: 400,
                clients: count(20),
                keys: count(if model == Model::Etcd { 8 } else { 1 }),
                unknown_ppm: 300_000,
                values: NonZeroU64::new(3),
                leases: false,
                watches: 0,
                seed,
            };
            let verdict = |events: Vec<Event>| {
                let history = History::new(workload.header(), events).expect("it was generated");
                check(&history, &no_search).verdict
            };
            let mut events: Vec<Event> = workload.events().collect();
            undecided += usize::from(matches!(verdict(events.clone()), Verdict::Unknown { .. }));
            assert!(events[600..].iter_mut().any(spoil), "something was read");
            let verdict = verdict(events);
            assert!(matches!(verdict, Verdict::Invalid(_)), "{model}, seed {seed}: {verdict:?}");
        }
        println!("{model}: {undecided} of 60 are undecided without the wrong value");
        // Register histories need no search.
        assert!(undecided > 0 || model == Model::Register, "{model}: every history was decided");
    }
}

/// Sixteen additions, compare-and-sets and writes at one moment, and then a read.
fn counted(read: &str) -> History {
    let mut text =
        r#"{"format":"quorate-history","version":1,"model":"register","source":{}}"#.to_owned();
    for id in 1..=16 {
        let op = match id % 3 {
            0 => format!(r#"{{"f":"add","key":"x","value":{}}}"#, 4 * id),
            1 => format!(r#"{{"f":"write","key":"x","value":{}}}"#, 8 * id),
            _ => format!(r#"{{"f":"cas","key":"x","old":{},"new":{}}}"#, 4 * id, 12 * id),
        };
        text += &format!(
            "\n{{\"time\":10,\"client\":{id},\"id\":{id},\"type\":\"invoke\",\"op\":{op}}}"
        );
    }
    text += r#"
{"time":20,"client":99,"id":99,"type":"invoke","op":{"f":"read","key":"x"}}"#;
    text += &format!(
        "\n{{\"time\":30,\"client\":99,\"id\":99,\"type\":\"ok\",\"result\":{{\"value\":{read}}}}}"
    );
    History::read(text.as_bytes()).expect("a history")
}

#[test]
fn a_counter_is_refuted_only_if_no_additions_lead_to_the_value() {
    let no_search = Options { steps: 0, ..Options::default() };
    let verdict = |history: &History| check(history, &no_search).verdict;
    for read in ["3", "\"text\"", "100000"] {
        let found = verdict(&counted(read));
        assert!(matches!(found, Verdict::Invalid(_)), "{read}: {found:?}");
    }
    for read in ["12", "128", "176", "null"] {
        let found = verdict(&counted(read));
        assert!(!matches!(found, Verdict::Invalid(_)), "{read}: {found:?}");
    }
    let start = counted("3").starting_with(&Value::Integer(3));
    assert!(!matches!(verdict(&start), Verdict::Invalid(_)), "it was there from the beginning");
}
