//! How the parts of a member's disk are delayed, each by itself. From format 8 on this follows from
//! the seed, like the [limit on a step's work](super::work_per_step).

use quorate_engine::quantity::Within;
use quorate_engine::{Nanos, Stream};

/// The last format in which a disk has one queue.
pub(crate) const FORMAT_WITH_ONE_QUEUE: u32 = 7;

/// The share of runs whose driver has one queue and makes no reads, like one written for 0.6.0.
const ONE_QUEUE_SHARE: u32 = 100_000;

const NEVER: Delays = Delays { share: 0, longest: Nanos::ZERO };
/// A few messages pass during such a delay.
const SLOW: Delays = Delays { share: 500_000, longest: Nanos::from_millis(40) };
/// Elections, snapshots and restarts pass during this one.
const HANGS: Delays = Delays { share: 50_000, longest: Nanos::from_secs(3) };
/// The log has far more batches, and clients get nothing done while a quorum's are delayed.
const LOG_HANGS: Delays = Delays { share: 10_000, longest: Nanos::from_millis(400) };
/// Most reads are the scrubbers', so a range seldom meets one that hangs unless many do.
const READS_HANG: Delays = Delays { share: 100_000, longest: Nanos::from_secs(2) };
const SLOW_READS: Delays = Delays { share: 800_000, longest: Nanos::from_millis(20) };

#[derive(Clone, Copy, Debug)]
pub(crate) struct DiskDelays {
    pub(crate) log: Delays,
    pub(crate) store: Delays,
    pub(crate) reads: Delays,
    /// The share of reads that the page cache answers, in parts per million.
    pub(crate) cached_share: u32,
}

/// The share of batches that are delayed while faults strike, in parts per million, and for how
/// long at most.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Delays {
    share: u32,
    longest: Nanos,
}

impl DiskDelays {
    pub(super) fn are_none(self) -> bool {
        [self.log, self.store, self.reads].iter().all(|delays| delays.share == 0)
    }
}

impl Delays {
    pub(crate) fn draw(self, stream: &mut Stream) -> Nanos {
        if !stream.chance(self.share) {
            return Nanos::ZERO;
        }
        let shortest = Nanos::from_nanos(self.longest.as_nanos() / 64);
        Within::new(shortest, self.longest).draw_magnitude(stream)
    }
}

impl super::Schedule {
    /// `None` if members have one queue.
    pub(crate) fn disk_delays(&self) -> Option<DiskDelays> {
        let mut stream = Stream::new(self.settings_seed(), "generate/disk-delays", 0, 0);
        let is_modern = self.format > FORMAT_WITH_ONE_QUEUE && !stream.chance(ONE_QUEUE_SHARE);
        is_modern.then(|| DiskDelays {
            log: *stream.pick(&[NEVER, NEVER, NEVER, LOG_HANGS]),
            store: *stream.pick(&[NEVER, SLOW, HANGS]),
            reads: *stream.pick(&[NEVER, SLOW_READS, READS_HANG]),
            cached_share: *stream.pick(&[0, 500_000, 900_000, 1_000_000]),
        })
    }
}
