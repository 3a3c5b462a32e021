//! How the parts of a member's disk are delayed, each by itself.

use quorate_engine::quantity::{Ppm, Within};
use quorate_engine::{Nanos, Stream};
use serde::{Deserialize, Serialize};

use super::{MAX_DELAY, MIN_TIMEOUT};

/// The delays of each member's disk while faults strike. By default there are none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct DiskDelays {
    /// Those of the log's queue.
    #[serde(skip_serializing_if = "super::is_default")]
    pub log: Delays,
    /// Those of the store's queue.
    #[serde(skip_serializing_if = "super::is_default")]
    pub store: Delays,
    /// Those of the reads that the page cache does not answer.
    #[serde(skip_serializing_if = "super::is_default")]
    pub reads: Delays,
    /// The share of reads that the page cache answers, in parts per million.
    #[serde(rename = "cached_ppm")]
    pub cached_share: u32,
}

/// The delays of one part of a disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Delays {
    /// The share of batches that are delayed, in parts per million.
    #[serde(rename = "share_ppm")]
    pub share: u32,
    /// The longest delay.
    #[serde(rename = "longest_ns")]
    pub longest: Nanos,
}

impl Default for DiskDelays {
    fn default() -> DiskDelays {
        let none = Delays::default();
        DiskDelays { log: none, store: none, reads: none, cached_share: Ppm::ALL.0 }
    }
}

impl Default for Delays {
    fn default() -> Delays {
        Delays { share: 0, longest: Nanos::ZERO }
    }
}

impl DiskDelays {
    pub(super) fn check(self) -> Result<(), String> {
        let parts = [("log", self.log), ("store", self.store), ("reads", self.reads)];
        for (part, Delays { share, longest }) in parts {
            check_share(&format!("{part}.share_ppm"), share)?;
            if share > 0 && !(MIN_TIMEOUT..=MAX_DELAY).contains(&longest) {
                return Err(format!(
                    "disk_delays.{part}.longest_ns of {longest} is impossible: give {MIN_TIMEOUT} \
                     to {MAX_DELAY}"
                ));
            }
        }
        check_share("cached_ppm", self.cached_share)
    }
}

fn check_share(name: &str, share: u32) -> Result<(), String> {
    if share > Ppm::ALL.0 {
        return Err(format!("disk_delays.{name} of {share} is no share: give at most 1000000"));
    }
    Ok(())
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
