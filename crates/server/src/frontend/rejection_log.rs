//! Logs rejected connections, with a rate limit, so that callers cannot flood the log.

use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use tracing::warn;

/// How many lines may be logged without a pause.
const BURST: u32 = 10;
/// The time between further lines.
const INTERVAL: Duration = Duration::from_secs(1);

/// The log of the refusals for one kind of connections.
#[derive(Debug)]
pub(super) struct RefusalLog {
    endpoint: &'static str,
    rate: Mutex<Rate>,
}

#[derive(Debug)]
struct Rate {
    /// A leaky bucket: each line moves this time forward by `LINE_INTERVAL`.
    paid_until: Instant,
    /// The number of refusals that were not logged since the last line.
    omitted: u64,
}

impl RefusalLog {
    pub(super) fn new(endpoint: &'static str) -> RefusalLog {
        RefusalLog { endpoint, rate: Mutex::new(Rate { paid_until: Instant::now(), omitted: 0 }) }
    }

    pub(super) fn add(&self, from: Option<SocketAddr>, why: &str) {
        let taken = self.rate.lock().unwrap_or_else(PoisonError::into_inner).take(Instant::now());
        let Some(omitted) = taken else { return };
        let from = from.map_or("a Unix socket".to_owned(), |from| from.to_string());
        let omitted = Some(omitted).filter(|omitted| *omitted > 0);
        // Alerts look for etcd's message and fields.
        warn!(
            "remote-addr" = from,
            error = why,
            omitted,
            "rejected connection on {} endpoint",
            self.endpoint
        );
    }
}

impl Rate {
    /// If a line may be written now, the number of those that were omitted before it.
    fn take(&mut self, now: Instant) -> Option<u64> {
        let paid_until = self.paid_until.max(now) + INTERVAL;
        if paid_until > now + BURST * INTERVAL {
            self.omitted += 1;
            return None;
        }
        self.paid_until = paid_until;
        Some(std::mem::take(&mut self.omitted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flood_gets_a_burst_and_then_a_line_for_each_interval_with_the_count_of_the_rest() {
        let start = Instant::now();
        let mut rate = Rate { paid_until: start, omitted: 0 };
        let mut flood = |at| (0..100).filter_map(|_| rate.take(at)).collect::<Vec<u64>>();
        assert_eq!(flood(start), [0; BURST as usize]);
        assert_eq!(flood(start + INTERVAL), [90]);
        assert_eq!(flood(start + 1_000 * INTERVAL).len(), BURST as usize);
    }
}
