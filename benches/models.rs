//! The cost of searching a model on one thread, up to a number of states. The throughput counts
//! the different states.

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use quorate_models::{Outcome, RunOptions, run};

/// The specification and the shipped core, each in whole rounds and in single messages.
const MODELS: [&str; 4] = ["raft", "messages", "core-raft", "core-messages"];
/// A whole search can take a minute.
const STATE_LIMIT: u64 = 50_000;

fn search(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("models");
    group.sample_size(10);
    for name in MODELS {
        group.throughput(Throughput::Elements(searched_states(name)));
        group.bench_function(name, |bencher| bencher.iter(|| searched_states(name)));
    }
    group.finish();
}

fn searched_states(model: &str) -> u64 {
    let options = RunOptions { state_limit: Some(STATE_LIMIT), ..RunOptions::default() };
    let report = run(model, &options).expect("the model is listed");
    assert_ne!(report.outcome(), Outcome::Violated, "a violation ends the search early");
    report.unique_states
}

criterion_group!(benches, search);
criterion_main!(benches);
