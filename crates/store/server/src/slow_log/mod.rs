//! Logs slow requests and long steps. Operators search for etcd's messages, so these lines have them.

mod summary;

use std::fmt::Display;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use quorate_member::{EntryKind, Member, Request, request_in_entry};
use quorate_raft::LogIndex;
use tokio::time::Instant;
use tracing::field::display;
use tracing::warn;

use self::summary::Summary;
use crate::log_rate::LogRate;
use crate::metrics::Method;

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

/// Times one call. The front end starts it for every method, and a service may describe the request.
///
/// The call is logged if the last clone is dropped too late. So a call whose client gave up is
/// logged too.
#[derive(Clone, Debug)]
pub(crate) struct RequestTimer(Arc<TimedCall>);

#[derive(Debug)]
struct TimedCall {
    log: Arc<SlowRequests>,
    begun: Instant,
    method: Arc<Method>,
    /// The client's address.
    remote: Bytes,
    request: OnceLock<Summary>,
}

impl SlowRequests {
    pub(crate) fn new(limit: Duration, limit_of_reads: Duration) -> Arc<SlowRequests> {
        Arc::new(SlowRequests { limit, limit_of_reads, rate: LogRate::default() })
    }

    pub(crate) fn time(self: &Arc<Self>, method: Arc<Method>, remote: Bytes) -> RequestTimer {
        RequestTimer(Arc::new(TimedCall {
            log: Arc::clone(self),
            begun: Instant::now(),
            method,
            remote,
            request: OnceLock::new(),
        }))
    }
}

impl RequestTimer {
    /// Has the log name the request's keys and size, and not only its method.
    pub(crate) fn describe(&self, request: &Request) {
        self.0.request.get_or_init(|| Summary::of(request));
    }
}

impl Drop for TimedCall {
    fn drop(&mut self) {
        let took = self.begun.elapsed();
        let summary = self.request.get();
        let reads_keys = summary.is_some_and(|summary| summary.reads_keys);
        let of_reads = reads_keys.then_some((self.log.limit_of_reads, SLOW_WORK));
        let limits = of_reads.into_iter().chain([(self.log.limit, SLOW_REQUEST)]);
        for (limit, message) in limits.filter(|(limit, _)| took > *limit) {
            let remote = str::from_utf8(&self.remote).ok();
            let method = self.method.name();
            let request = display(summary.map_or(&method as &dyn Display, |summary| summary));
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
