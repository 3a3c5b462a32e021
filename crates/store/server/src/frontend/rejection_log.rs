//! Logs rejected connections.

use std::net::SocketAddr;

use tracing::warn;

use crate::log_rate::LogRate;

/// The log of the refusals for one kind of connections.
#[derive(Debug)]
pub(super) struct RejectionLog {
    endpoint: &'static str,
    rate: LogRate,
}

impl RejectionLog {
    pub(super) fn new(endpoint: &'static str) -> RejectionLog {
        RejectionLog { endpoint, rate: LogRate::default() }
    }

    pub(super) fn add(&self, from: Option<SocketAddr>, why: &str) {
        self.rate.log(|omitted| {
            let from = from.map_or("a Unix socket".to_owned(), |from| from.to_string());
            // Alerts look for etcd's message and fields.
            warn!(
                "remote-addr" = from,
                error = why,
                omitted,
                "rejected connection on {} endpoint",
                self.endpoint
            );
        });
    }
}
