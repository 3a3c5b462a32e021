//! Measures the time of a check, without parsing. `cargo bench -p quorate-checker -- NAME` runs one
//! case.

use std::hint::black_box;
use std::num::NonZeroU64;
use std::time::Duration;

use criterion::{
    BenchmarkId, Criterion, SamplingMode, Throughput, criterion_group, criterion_main,
};
use quorate_checker::{Options, Verdict, Workload, check};
use quorate_history::{History, Model};

fn count(count: u64) -> NonZeroU64 {
    NonZeroU64::new(count).expect("there is at least one")
}

/// 100 clients, 5 % of unknown outcomes, every write with a value of its own.
fn busy(model: Model, operations: u64, keys: u64) -> Workload {
    Workload {
        model,
        operations,
        clients: count(100),
        keys: count(keys),
        unknown_ppm: 50_000,
        values: None,
        leases: false,
        watches: 0,
        seed: 1,
    }
}

fn workloads() -> Vec<(&'static str, Workload)> {
    let busy_kv = busy(Model::Kv, 5_000, 10);
    let busy_register = busy(Model::Register, 1_000, 1);
    vec![
        ("etcd", busy(Model::Etcd, 10_000, 10)),
        ("etcd", busy(Model::Etcd, 1_000_000, 10)),
        ("register", busy(Model::Register, 1_000_000, 10)),
        (
            "register of 5 values",
            Workload { clients: count(20), values: Some(count(5)), ..busy_register },
        ),
        ("kv", Workload { clients: count(10), unknown_ppm: 0, ..busy_kv }),
        ("kv of 50 clients", Workload { clients: count(50), unknown_ppm: 0, ..busy_kv }),
        ("kv with unknown outcomes", Workload { operations: 100_000, keys: count(100), ..busy_kv }),
    ]
}

fn verdicts(criterion: &mut Criterion) {
    for (name, workload) in workloads() {
        let mut group = criterion.benchmark_group(name);
        group.throughput(Throughput::Elements(workload.operations));
        group.sample_size(10).sampling_mode(SamplingMode::Flat);
        group.warm_up_time(Duration::from_millis(500)).measurement_time(Duration::from_secs(1));
        let mut history = None;
        group.bench_function(BenchmarkId::from_parameter(workload.operations), |bencher| {
            let history = history.get_or_insert_with(|| {
                History::new(workload.header(), workload.events().collect())
                    .expect("it was generated")
            });
            bencher.iter(|| {
                let report = check(black_box(history), &Options::default());
                assert_eq!(report.verdict, Verdict::Valid);
            });
        });
        group.finish();
    }
}

criterion_group!(benches, verdicts);
criterion_main!(benches);
