//! The disk that hangs once the faults are over. From format 4 on it follows from the seed, like
//! the [limit on a step's work](super::work_per_step).

use quorate_engine::{NodeId, Stream};

/// The last format in which no disk hangs.
pub(crate) const FORMAT_WITHOUT_HUNG_DISKS: u32 = 3;

/// The share of runs in which a disk hangs, and the share of those in which it is the leader's.
const HUNG_SHARE: u32 = 250_000;
const LEADERS_SHARE: u32 = 750_000;

#[derive(Clone, Copy, Debug)]
pub(crate) struct HungDisk {
    /// Whether it is the leader's disk, if there is a leader.
    pub(crate) prefers_leader: bool,
    /// Whose disk it is otherwise.
    pub(crate) node: NodeId,
    pub(crate) part: DiskPart,
}

/// What hangs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DiskPart {
    BothQueues,
    StoreQueue,
    Reads,
}

impl super::Schedule {
    pub(crate) fn hung_disk(&self) -> Option<HungDisk> {
        use DiskPart::*;
        let mut stream = Stream::new(self.settings_seed(), "generate/hung-disk", 0, 0);
        (self.format > FORMAT_WITHOUT_HUNG_DISKS && stream.chance(HUNG_SHARE)).then(|| HungDisk {
            prefers_leader: stream.chance(LEADERS_SHARE),
            node: NodeId((stream.next_u64() % u64::from(self.cluster.members.max(1))) as u32),
            part: match self.disk_delays() {
                Some(_) => *stream.pick(&[BothQueues, BothQueues, StoreQueue, Reads]),
                None => BothQueues,
            },
        })
    }
}
