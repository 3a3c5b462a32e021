//! Logs rejected connections, with a rate limit, so that callers cannot flood the log.

use std::net::SocketAddr;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;
use tracing::warn;

/// How many lines may be logged without a pause.
const MAX_BURST_LINES: u32 = 10;
/// The time between further lines.
const LINE_INTERVAL: Duration = Duration::from_secs(1);

/// The log of the refusals for one kind of connections.
#[derive(Debug)]
pub(super) struct RejectionLog {
    endpoint: &'static str,
    rate: Mutex<RateLimiter>,
}

#[derive(Debug)]
struct RateLimiter {
    /// A leaky bucket: each line moves this time forward by `LINE_INTERVAL`.
    paid_until: Instant,
    /// The number of refusals that were not logged since the last line.
    omitted: u64,
}

impl RejectionLog {
    pub(super) fn new(endpoint: &'static str) -> RejectionLog {
        RejectionLog {
            endpoint,
            rate: Mutex::new(RateLimiter { paid_until: Instant::now(), omitted: 0 }),
        }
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

impl RateLimiter {
    /// If a line may be written now, the number of those that were omitted before it.
    fn take(&mut self, now: Instant) -> Option<u64> {
        let paid_until = self.paid_until.max(now) + LINE_INTERVAL;
        if paid_until > now + MAX_BURST_LINES * LINE_INTERVAL {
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
        let mut rate = RateLimiter { paid_until: start, omitted: 0 };
        let mut flood = |at| (0..100).filter_map(|_| rate.take(at)).collect::<Vec<u64>>();
        assert_eq!(flood(start), [0; MAX_BURST_LINES as usize]);
        assert_eq!(flood(start + LINE_INTERVAL), [90]);
        assert_eq!(flood(start + 1_000 * LINE_INTERVAL).len(), MAX_BURST_LINES as usize);
    }
}
