//! The cost of sending a change to a thousand watchers, and of letting late ones catch up. The
//! times are for all of them, by the processor's clock; the throughput counts deliveries.

use std::hint::black_box;
use std::time::Duration;

use bytes::Bytes;
use cpu_time::ThreadTime;
use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use quorate_mvcc::{
    PutRequest, Revision, Store, StreamId, WatchId, WatchOptions, WatchRequest, Watches,
};
use quorate_vfs::MemDisk;

const WATCHERS: u64 = 1_000;
/// Watchers of other keys: they must not cost anything.
const OTHERS: u64 = 10_000;

fn put(store: &mut Store) {
    let (key, value) = ("/registry/pods/default/one".into(), Bytes::from(vec![7; 256]));
    store.put(&PutRequest { key, value, ..PutRequest::default() }).expect("the put is valid");
}

fn watches(store: &Store, start: Option<Revision>) -> Watches {
    let mut watches = Watches::new(WatchOptions::default(), store);
    for number in 0..WATCHERS + OTHERS {
        let stream = StreamId(number / 10);
        let key = if number < WATCHERS {
            Bytes::from_static(b"/registry/pods/")
        } else {
            Bytes::from(format!("/registry/leases/{number:06}/"))
        };
        let mut range_end = key.to_vec();
        *range_end.last_mut().expect("it is not empty") += 1;
        let request = WatchRequest {
            id: Some(WatchId(number as i64)),
            key,
            range_end: range_end.into(),
            start: start.filter(|_| number < WATCHERS),
            ..WatchRequest::default()
        };
        watches.add_credit(stream, 1 << 40);
        watches.create(stream, request, store);
    }
    while watches.poll().is_some() {}
    watches
}

/// Takes all responses, and returns their number.
fn drain(watches: &mut Watches) -> u64 {
    std::iter::from_fn(|| watches.poll()).map(black_box).count() as u64
}

fn deliver(criterion: &mut Criterion) {
    let disk = MemDisk::new();
    let mut group = criterion.benchmark_group("watch");
    group.throughput(Throughput::Elements(WATCHERS));
    group.bench_function("deliver", |bencher| {
        let mut store = Store::new();
        let mut watches = watches(&store, None);
        bencher.iter_custom(|rounds| {
            let begun = ThreadTime::now();
            for _ in 0..rounds {
                put(&mut store);
                watches.follow(&store, &disk);
                assert_eq!(drain(&mut watches), WATCHERS);
            }
            begun.elapsed()
        });
    });
    group.throughput(Throughput::Elements(WATCHERS * 100));
    group.bench_function("catch_up_100", |bencher| {
        let mut store = Store::new();
        (0..100).for_each(|_| put(&mut store));
        bencher.iter_custom(|rounds| {
            let mut took = Duration::ZERO;
            for _ in 0..rounds {
                let mut watches = watches(&store, Some(Revision(2)));
                let begun = ThreadTime::now();
                while watches.is_behind() {
                    watches.catch_up(&store, &disk);
                }
                assert!(drain(&mut watches) >= WATCHERS);
                took += begun.elapsed();
            }
            took
        });
    });
    group.finish();
}

criterion_group!(benches, deliver);
criterion_main!(benches);
