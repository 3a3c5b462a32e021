//! Logs slow requests and long steps. Operators search for etcd's messages, so these lines have them.

mod summary;

use std::sync::Arc;
use std::time::Duration;

use quorate_member::{EntryKind, Member, Request, request_in_entry};
use quorate_raft::LogIndex;
use tokio::time::Instant;
use tonic::metadata::AsciiMetadataValue;
use tracing::field::display;
use tracing::warn;

use self::summary::Summary;
use crate::log_rate::LogRate;

/// The frontend adds the client's address to each call under this name.
pub(crate) const REMOTE_HEADER: &str = "quorate-remote";

const SLOW_REQUEST: &str = "request stats";
const SLOW_WORK: &str = "apply request took too long";

/// The log of requests whose clients have waited long.
#[derive(Debug)]
pub(crate) struct SlowRequests {
    limit: Duration,
    /// As in etcd, a read of keys counts as work on the store, even while it waits for a quorum.
    limit_of_reads: Duration,
    rate: LogRate,
}

/// Logs its request when it is dropped too late. So a request whose client gave up is logged too.
#[derive(Debug)]
pub(crate) struct RequestTimer {
    log: Arc<SlowRequests>,
    begun: Instant,
    request: Summary,
    reads_keys: bool,
    remote: Option<AsciiMetadataValue>,
}

impl SlowRequests {
    pub(crate) fn new(limit: Duration, limit_of_reads: Duration) -> Arc<SlowRequests> {
        Arc::new(SlowRequests { limit, limit_of_reads, rate: LogRate::default() })
    }

    pub(crate) fn time(
        self: &Arc<Self>,
        request: &Request,
        remote: Option<AsciiMetadataValue>,
    ) -> RequestTimer {
        RequestTimer {
            log: Arc::clone(self),
            begun: Instant::now(),
            request: Summary::of(request),
            reads_keys: matches!(request, Request::Range(_) | Request::Txn(_))
                && request.is_read_only(),
            remote,
        }
    }
}

impl Drop for RequestTimer {
    fn drop(&mut self) {
        let took = self.begun.elapsed();
        let of_reads = self.reads_keys.then_some((self.log.limit_of_reads, SLOW_WORK));
        let limits = of_reads.into_iter().chain([(self.log.limit, SLOW_REQUEST)]);
        for (limit, message) in limits.filter(|(limit, _)| took > *limit) {
            let remote = self.remote.as_ref().and_then(|remote| remote.to_str().ok());
            let request = display(&self.request);
            self.log.rate.log(|omitted| {
                warn!(?took, "expected-duration" = ?limit, remote, request, omitted, "{message}");
            });
        }
    }
}

/// The log of steps that have held up the member, and so all of its clients.
#[derive(Debug)]
pub(crate) struct LongSteps {
    limit: Duration,
    rate: LogRate,
}

impl LongSteps {
    pub(crate) fn new(limit: Duration) -> LongSteps {
        LongSteps { limit, rate: LogRate::default() }
    }

    /// Notes a step, before which the member had applied the entries up to `applied`. The largest of
    /// the step's entries is the likeliest cause.
    pub(crate) fn observe(&self, took: Duration, cause: &str, member: &Member, applied: LogIndex) {
        if took <= self.limit {
            return;
        }
        self.rate.log(|omitted| {
            let indexes = applied.next().0..=member.applied().0;
            let entries = member.applied().0.saturating_sub(applied.0);
            // A snapshot stands for entries that the log does not have.
            let in_log = indexes.rev().map_while(|index| member.entry(LogIndex(index)));
            let requests = in_log.filter(|entry| entry.kind != EntryKind::Change);
            let largest = requests.max_by_key(|entry| entry.payload.len());
            let request = largest.and_then(|entry| request_in_entry(&entry.payload));
            let request = request.as_ref().map(Summary::of).map(display);
            let limit = self.limit;
            warn!(?took, "expected-duration" = ?limit, cause, entries, request, omitted, "{SLOW_WORK}");
        });
    }
}
