//! The mix of operations and the other parameters that all clients of a run draw from the seed.
//!
//! Each run leaves out random kinds of operations, and weighs the others differently: a bug that
//! one kind triggers is often hidden by another (Groce and others, 'Swarm testing', 2012).

use std::time::Duration;

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use crate::settings::{Feature, Workload};
use crate::workload_keys::Keys;

pub(crate) type Rng = ChaCha8Rng;

/// One of the independent streams of random numbers that a seed gives.
pub(crate) fn rng(seed: u64, stream: u64) -> Rng {
    let mut rng = Rng::seed_from_u64(seed);
    rng.set_stream(stream);
    rng
}

/// Picks a value uniformly.
pub(crate) fn choose<T: Copy>(rng: &mut Rng, values: &[T]) -> T {
    values[rng.random_range(0..values.len())]
}

/// Draws a time between zero and twice the mean.
pub(crate) fn around(rng: &mut Rng, mean: Duration) -> Duration {
    mean.saturating_mul(rng.random_range(0..=200)) / 100
}

/// A kind of request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestKind {
    Put,
    /// A put that keeps the key's value or lease.
    PutKeeping,
    Delete,
    DeleteRange,
    Get,
    /// A range with any options.
    List,
    /// A list in pages, all at the revision of the first.
    ListInPages,
    SerializableRead,
    /// A read of an old, a compacted or a future revision.
    ReadAtRevision,
    /// Creates, updates or deletes a key if it is as the client last saw it, as Kubernetes does.
    Guarded,
    /// A transaction that puts several keys.
    PutMany,
    ReadOnlyTxn,
    /// Any comparisons and operations, nested transactions among them.
    AnyTxn,
    Grant,
    PutWithLease,
    KeepAlive,
    TimeToLive,
    Revoke,
    Compact,
    Defragment,
}

impl RequestKind {
    /// Whether this kind never creates a revision, nor proposes anything that the checker has to
    /// order.
    pub(crate) const fn only_reads(self) -> bool {
        matches!(
            self,
            Self::Get
                | Self::List
                | Self::ListInPages
                | Self::SerializableRead
                | Self::ReadAtRevision
                | Self::ReadOnlyTxn
                | Self::KeepAlive
                | Self::TimeToLive
        )
    }
}

/// Each kind with its base weight, and the features that it needs.
const KINDS: [(RequestKind, u32, &[Feature]); 20] = [
    (RequestKind::Put, 200, &[]),
    (RequestKind::Get, 100, &[]),
    (RequestKind::PutKeeping, 15, &[]),
    (RequestKind::Delete, 80, &[]),
    (RequestKind::DeleteRange, 15, &[]),
    (RequestKind::List, 60, &[]),
    (RequestKind::ListInPages, 10, &[Feature::OldRevisions]),
    (RequestKind::SerializableRead, 40, &[Feature::SerializableReads]),
    (RequestKind::ReadAtRevision, 40, &[Feature::OldRevisions]),
    (RequestKind::Guarded, 150, &[Feature::Transactions]),
    (RequestKind::PutMany, 40, &[Feature::Transactions]),
    (RequestKind::ReadOnlyTxn, 20, &[Feature::Transactions]),
    (RequestKind::AnyTxn, 50, &[Feature::Transactions]),
    (RequestKind::Grant, 10, &[Feature::Leases]),
    (RequestKind::PutWithLease, 50, &[Feature::Leases]),
    (RequestKind::KeepAlive, 20, &[Feature::Leases, Feature::KeepAlive]),
    (RequestKind::TimeToLive, 10, &[Feature::Leases, Feature::TimeToLive]),
    (RequestKind::Revoke, 5, &[Feature::Leases]),
    (RequestKind::Compact, 10, &[Feature::Compaction]),
    (RequestKind::Defragment, 1, &[Feature::Defragmentation]),
];

/// The minimum base weights of which a run draws one if the clients have the store to themselves. A
/// simulated run has only a few hundred requests, and its faults would hardly ever meet a rare kind.
const MIN_UNSHARED_WEIGHTS: [u32; 3] = [10, 50, 200];

/// Half of those runs also replace the percentage of padded values, and their limit. A write can
/// only tear, or fail half way, if it spans sectors. And a few hundred requests have to be large to
/// fill a store's buffers, messages and files.
const UNSHARED_PADDINGS: [Option<(u32, usize)>; 6] =
    [None, None, None, Some((100, 2_000)), Some((100, 2_000)), Some((70, 40_000))];

/// Each feature, and the percentage of runs that have it.
const FEATURES: [(Feature, u32); 11] = [
    (Feature::SerializableReads, 70),
    (Feature::OldRevisions, 70),
    (Feature::Transactions, 85),
    (Feature::Leases, 55),
    (Feature::KeepAlive, 75),
    (Feature::TimeToLive, 50),
    (Feature::Watches, 75),
    (Feature::WatchesFromNow, 80),
    (Feature::ProgressRequests, 50),
    (Feature::Compaction, 65),
    (Feature::Defragmentation, 35),
];

/// The parameters of a run.
#[derive(Debug)]
pub(crate) struct OperationMix {
    features: Vec<Feature>,
    without: Vec<Feature>,
    /// The kinds that the run has, with their weights.
    pub(crate) weights: Vec<(RequestKind, u32)>,
    pub(crate) keys: Keys,
    /// The percentage of values that are padded, with up to `max_padding_bytes`.
    pub(crate) padded_percent: u32,
    pub(crate) max_padding_bytes: usize,
    /// The usual limit on how far compactions, old reads and watches go back.
    pub(crate) max_revisions_back: u64,
    /// The percentage of clients that stay with one member, whatever happens.
    pub(crate) sticky_percent: u32,
    /// The percentage of requests before which a client that is not sticky picks a member anew.
    pub(crate) move_percent: u32,
    pub(crate) think: Duration,
    /// The chance per request, in thousandths, of a burst without think time, and of a pause.
    pub(crate) bursts_permille: u32,
    pub(crate) pauses_permille: u32,
    /// A period, and the time at its end during which no client writes.
    quiet: Option<(Duration, Duration)>,
    /// The percentage of streams of watches whose reader stalls.
    pub(crate) slow_percent: u32,
    /// The mean time between two actions of a watcher.
    pub(crate) watcher_think: Duration,
    /// Whether clients go on writing after an error, so that writes also meet a member that has
    /// only just started.
    pub(crate) writes_in_outages: bool,
    holds_leases: bool,
}

impl OperationMix {
    /// Draws the parameters. The draws do not depend on `workload.without`, so leaving a feature
    /// out changes nothing else.
    pub(crate) fn draw(workload: &Workload) -> Self {
        let rng = &mut rng(workload.seed, 0);
        let features = FEATURES.into_iter().filter(|(_, percent)| rng.random_ratio(*percent, 100));
        let mut features: Vec<_> = features.map(|(feature, _)| feature).collect();
        features.extend(&workload.with);
        features.retain(|feature| !workload.without.contains(feature));
        let min_weight = choose(rng, &MIN_UNSHARED_WEIGHTS) * u32::from(workload.prefix.is_empty());
        let weights = KINDS.into_iter().filter_map(|(kind, weight, needs)| {
            let factor = choose(rng, &[0, 1, 2, 4, 4, 8, 16]);
            // Every run writes and reads, and a feature that was drawn is used.
            let is_needed = matches!(
                kind,
                RequestKind::Put
                    | RequestKind::Get
                    | RequestKind::PutWithLease
                    | RequestKind::Compact
                    | RequestKind::Defragment
            );
            let weight = weight.max(min_weight) * factor.max(u32::from(is_needed));
            let is_there = weight > 0 && needs.iter().all(|need| features.contains(need));
            is_there.then_some((kind, weight))
        });
        let weights = weights.collect();
        let keys = choose(rng, &[2, 3, 5, 5, 8, 8, 16, 40]);
        let period = Duration::from_millis(rng.random_range(1_000..6_000));
        let quiet = (period, period * rng.random_range(10..50) / 100);
        let mut mix = Self {
            features,
            without: workload.without.clone(),
            weights,
            keys: Keys::new(&workload.prefix, workload.keys.unwrap_or(keys)),
            padded_percent: choose(rng, &[0, 0, 2, 2, 10, 50]),
            max_padding_bytes: choose(rng, &[1_000, 8_000, 40_000]),
            max_revisions_back: choose(rng, &[3, 10, 40, 200]),
            sticky_percent: choose(rng, &[0, 50, 100, 100]),
            move_percent: choose(rng, &[0, 2, 20, 100]),
            think: workload.think,
            bursts_permille: choose(rng, &[0, 5, 30]),
            pauses_permille: choose(rng, &[0, 0, 5]),
            quiet: rng.random_ratio(1, 3).then_some(quiet),
            slow_percent: choose(rng, &[0, 0, 30, 70]),
            watcher_think: Duration::from_millis(choose(rng, &[100, 400, 2_000])),
            writes_in_outages: false,
            holds_leases: false,
        };
        if workload.prefix.is_empty() {
            mix.draw_for_unshared_store(rng);
        }
        mix
    }

    /// Adds what only a short run under faults needs, and a store that others use should be spared.
    fn draw_for_unshared_store(&mut self, rng: &mut Rng) {
        if let Some(padding) = choose(rng, &UNSHARED_PADDINGS) {
            (self.padded_percent, self.max_padding_bytes) = padding;
        }
        self.writes_in_outages = rng.random_ratio(1, 3);
        self.holds_leases = rng.random_ratio(3, 4);
    }

    /// Whether each client keeps a lease throughout. Those have no keys, so they hide no other bug,
    /// and do not depend on the features that the run has drawn.
    pub(crate) fn has_lease_holders(&self) -> bool {
        self.holds_leases && self.allows(Feature::Leases) && self.allows(Feature::KeepAlive)
    }

    pub(crate) fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }

    /// Whether the user has not left a feature out, whatever the run has drawn.
    pub(crate) fn allows(&self, feature: Feature) -> bool {
        !self.without.contains(&feature)
    }

    /// Whether writes pause at this time since the start, so that faults also meet an idle store.
    pub(crate) fn is_quiet(&self, elapsed: Duration) -> bool {
        self.quiet.is_some_and(|(period, part)| {
            elapsed.as_nanos() % period.as_nanos() >= (period - part).as_nanos()
        })
    }
}
