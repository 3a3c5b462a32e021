//! Histories that are valid by construction.

use std::num::NonZeroU64;

use quorate_checker::{Options, Verdict, Workload, check};
use quorate_history::{Event, EventKind, History, Model, Step};

const WORKLOAD: Workload = Workload {
    model: Model::Register,
    operations: 1_000,
    clients: NonZeroU64::new(10).unwrap(),
    keys: NonZeroU64::new(7).unwrap(),
    unknown_ppm: 50_000,
    values: None,
    leases: false,
    watches: 0,
    seed: 0,
};

fn history(workload: &Workload) -> History {
    let events = workload.events().collect();
    History::new(workload.header(), events).expect("events in their order")
}

fn all(operations: u64) -> impl Iterator<Item = Workload> {
    [Model::Register, Model::Kv, Model::Etcd].into_iter().flat_map(move |model| {
        [None, NonZeroU64::new(5)].into_iter().flat_map(move |values| {
            (0..20).map(move |seed| Workload { model, values, seed, operations, ..WORKLOAD })
        })
    })
}

#[test]
fn generated_histories_are_valid() {
    for workload in all(1_000) {
        let history = history(&workload);
        assert_eq!(history.operations(), 1_000);
        let verdict = check(&history, &Options::default()).verdict;
        assert_eq!(verdict, Verdict::Valid, "{workload:?}");
    }
}

#[test]
fn unknown_outcomes_have_their_share_and_the_seed_decides_all() {
    for workload in all(2_000).filter(|workload| workload.seed == 1) {
        let events: Vec<Event> = workload.events().collect();
        assert_eq!(events, workload.events().collect::<Vec<_>>());
        let other = Workload { seed: 2, ..workload };
        assert_ne!(events, other.events().collect::<Vec<_>>());
        let unknown =
            |event: &&Event| matches!(event.kind, EventKind::Operation { step: Step::Info(_), .. });
        let unknown = events.iter().filter(unknown).count();
        assert!((50..200).contains(&unknown), "{unknown} of 2000, not about 100");
    }
}
