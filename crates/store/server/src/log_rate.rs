//! Limits the rate of one kind of line in the log, so that clients cannot flood it.

use std::sync::Mutex;
use std::time::Duration;

use tokio::time::Instant;

use crate::mutex::lock;

/// How many lines may be logged without a pause.
const MAX_BURST_LINES: u32 = 10;
/// The time between further lines.
const LINE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Default)]
pub(crate) struct LogRate(Mutex<LeakyBucket>);

#[derive(Debug, Default)]
struct LeakyBucket {
    /// Each line moves this time forward by `LINE_INTERVAL`.
    paid_until: Option<Instant>,
    /// The number of lines that were not logged since the last one.
    omitted: u64,
}

impl LogRate {
    /// Has a line written, unless there were too many. `write` gets the number of those that were
    /// omitted before it, if there are any.
    pub(crate) fn log(&self, write: impl FnOnce(Option<u64>)) {
        let taken = lock(&self.0).take(Instant::now());
        if let Some(omitted) = taken {
            write(Some(omitted).filter(|omitted| *omitted > 0));
        }
    }
}

impl LeakyBucket {
    /// If a line may be written now, the number of those that were omitted before it.
    fn take(&mut self, now: Instant) -> Option<u64> {
        let paid_until = self.paid_until.unwrap_or(now).max(now) + LINE_INTERVAL;
        if paid_until > now + MAX_BURST_LINES * LINE_INTERVAL {
            self.omitted += 1;
            return None;
        }
        self.paid_until = Some(paid_until);
        Some(std::mem::take(&mut self.omitted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_gets_a_burst_and_then_a_line_for_each_interval_with_the_count_of_the_rest() {
        let start = Instant::now();
        let mut rate = LeakyBucket::default();
        let mut flood = |at| (0..100).filter_map(|_| rate.take(at)).collect::<Vec<u64>>();
        assert_eq!(flood(start), [0; MAX_BURST_LINES as usize]);
        assert_eq!(flood(start + LINE_INTERVAL), [90]);
        assert_eq!(flood(start + 1_000 * LINE_INTERVAL).len(), MAX_BURST_LINES as usize);
    }
}
