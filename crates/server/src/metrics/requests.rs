//! Counts requests by method and outcome, and how long their answers took.
//!
//! Only the methods of the services are counted, so that requests for invented ones fill no table.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use tonic::Code;

use super::histogram::Histogram;
use crate::descriptors::services;

/// The number of status codes in gRPC.
const CODES: usize = 17;

/// The counters for each method, by its path.
#[derive(Debug)]
pub(super) struct Requests(BTreeMap<String, Arc<Method>>);

/// The counters for one method.
#[derive(Debug)]
pub(crate) struct Method {
    pub(super) service: String,
    pub(super) name: String,
    /// gRPC's name for its kind: one message on each side, or a stream.
    pub(super) kind: &'static str,
    pub(super) started: AtomicU64,
    by_code: [AtomicU64; CODES],
    pub(super) took: Histogram,
}

impl Default for Requests {
    fn default() -> Requests {
        let services = services().services();
        let methods = services.flat_map(|service| service.methods().collect::<Vec<_>>());
        let rows = methods.map(|method| {
            let kind = match (method.is_client_streaming(), method.is_server_streaming()) {
                (false, false) => "unary",
                (false, true) => "server_stream",
                (true, false) => "client_stream",
                (true, true) => "bidi_stream",
            };
            let service = method.parent_service().full_name().to_owned();
            let row = Method {
                name: method.name().to_owned(),
                kind,
                started: AtomicU64::default(),
                by_code: Default::default(),
                took: Histogram::from(Duration::from_millis(1)),
                service,
            };
            (format!("/{}/{}", row.service, row.name), Arc::new(row))
        });
        Requests(rows.collect())
    }
}

impl Requests {
    pub(super) fn get(&self, path: &str) -> Option<&Arc<Method>> {
        self.0.get(path)
    }

    pub(super) fn all(&self) -> impl Iterator<Item = &Method> {
        self.0.values().map(|method| &**method)
    }
}

impl Method {
    /// Counts a request that has arrived.
    pub(crate) fn started(&self) {
        self.started.fetch_add(1, Relaxed);
    }

    /// Counts a request that was answered completely, and how long that took.
    pub(crate) fn handled(&self, code: Code, took: Duration) {
        self.by_code[code as usize].fetch_add(1, Relaxed);
        self.took.add(took);
    }

    /// Its name within its service.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Whether it belongs to the service of this full name.
    pub(crate) fn is_of(&self, service: &str) -> bool {
        self.service == service
    }

    /// Whether its answer is a stream.
    pub(crate) fn is_stream(&self) -> bool {
        self.kind != "unary"
    }

    /// The outcomes that have occurred, by gRPC's names, and how often.
    pub(super) fn outcomes(&self) -> impl Iterator<Item = (String, u64)> {
        let counts = self.by_code.iter().map(|count| count.load(Relaxed)).enumerate();
        counts.filter(|(_, count)| *count > 0).map(|(code, count)| {
            let name = match Code::from(code as i32) {
                Code::Ok => "OK".to_owned(),
                Code::Cancelled => "Canceled".to_owned(),
                code => format!("{code:?}"),
            };
            (name, count)
        })
    }
}
