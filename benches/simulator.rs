//! The cost of the store's simulator: drawing a schedule, and running one with all its checks. The
//! throughput counts steps, since another version may draw longer schedules from the same seeds.

use std::hint::black_box;
use std::sync::Arc;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use quorate_sim::cluster::{self, RunOptions};
use quorate_sim::scenario::Scenario;
use quorate_sim::schedule::Schedule;
use quorate_sim::{Seed, generate};

/// The program's allocator, so that a run is as fast here as in a campaign.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const SCENARIOS: [&str; 4] = ["smoke", "swarm", "disk-faults", "watches"];
/// The schedules of one scenario differ much, so each iteration has several.
const SEEDS: [Seed; 4] = [Seed(1), Seed(2), Seed(3), Seed(4)];

fn scenario(name: &str) -> Scenario {
    Scenario::find(name).expect("the scenario is shipped")
}

fn draw(criterion: &mut Criterion) {
    let swarm = scenario("swarm");
    let mut group = criterion.benchmark_group("simulator/draw");
    group.throughput(Throughput::Elements(SEEDS.len() as u64));
    group.bench_function("swarm", |bencher| {
        bencher.iter(|| SEEDS.map(|seed| generate(&swarm, black_box(seed))));
    });
    group.finish();
}

fn run(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("simulator/run");
    group.sample_size(10);
    for name in SCENARIOS {
        let scenario = scenario(name);
        let schedules = SEEDS.map(|seed| Arc::new(generate(&scenario, seed)));
        let run_all = || schedules.iter().map(steps_of_run).sum::<u64>();
        group.throughput(Throughput::Elements(run_all()));
        group.bench_function(name, |bencher| bencher.iter(run_all));
    }
    group.finish();
}

fn steps_of_run(schedule: &Arc<Schedule>) -> u64 {
    let outcome = cluster::run(schedule, RunOptions::default()).expect("a seed has drawn it");
    assert!(outcome.failure.is_none(), "a run that fails ends early, and would look fast");
    outcome.events
}

criterion_group!(benches, draw, run);
criterion_main!(benches);
