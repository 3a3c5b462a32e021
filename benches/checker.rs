//! The cost of judging a valid history that is in memory. The throughput counts its operations.

use std::num::NonZeroU64;

use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use quorate_checker::{Options, Verdict, Workload, check};
use quorate_history::{History, Model};

/// Each operation whose outcome is unknown may take effect at any later time, which the search
/// has to allow for.
const REGISTERS: Workload = Workload {
    model: Model::Register,
    operations: 10_000,
    clients: NonZeroU64::new(20).expect("it is not zero"),
    keys: NonZeroU64::new(10).expect("it is not zero"),
    unknown_ppm: 50_000,
    values: None,
    leases: false,
    watches: 0,
    seed: 1,
};
const ETCD: Workload = Workload { model: Model::Etcd, ..REGISTERS };
const WORKLOADS: [(&str, Workload); 3] = [
    ("register", REGISTERS),
    ("etcd", ETCD),
    ("etcd_with_leases_and_watches", Workload { leases: true, watches: 5, ..ETCD }),
];

fn judge(criterion: &mut Criterion) {
    let mut group = criterion.benchmark_group("checker");
    group.sample_size(20);
    for (name, workload) in WORKLOADS {
        let history = History::new(workload.header(), workload.events().collect())
            .expect("a generated history is well formed");
        group.throughput(Throughput::Elements(workload.operations));
        group.bench_function(name, |bencher| {
            bencher
                .iter(|| assert_eq!(check(&history, &Options::default()).verdict, Verdict::Valid));
        });
    }
    group.finish();
}

criterion_group!(benches, judge);
criterion_main!(benches);
