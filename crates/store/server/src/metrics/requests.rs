//! Counts calls by method and outcome, and how long their answers took.
//!
//! Only known methods are counted, so that clients cannot grow the table by inventing paths.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use prometheus::Histogram;
use tokio::time::Instant;
use tonic::Code;

use super::exposition::{Exposition, histogram_from};
use crate::proto_descriptors::services;

/// The number of status codes in gRPC.
const STATUS_CODE_COUNT: usize = 17;

/// The versions that clients may name in `client-api-version`. Any other one counts as the first.
const CLIENT_VERSIONS: [&str; 6] = ["unknown", "3.4", "3.5", "3.6", "3.7", "3.8"];

/// etcd's names for the durations of some methods of the Maintenance service, with help texts.
const MAINTENANCE_HISTOGRAMS: [(&str, &str, &str); 4] = [
    ("Snapshot", "etcd_disk_backend_snapshot_duration_seconds", "Seconds that a backup took."),
    ("Defragment", "etcd_disk_backend_defrag_duration_seconds", "Seconds that Defragment took."),
    ("Hash", "etcd_mvcc_hash_duration_seconds", "Seconds that Hash took."),
    ("HashKV", "etcd_mvcc_hash_rev_duration_seconds", "Seconds that HashKV took."),
];

/// The counters for each method, by its path.
#[derive(Debug)]
pub(super) struct Requests(BTreeMap<String, Arc<Method>>);

/// The counters for one method.
#[derive(Debug)]
pub(crate) struct Method {
    service: String,
    name: String,
    takes_stream: bool,
    is_stream: bool,
    started: [AtomicU64; CLIENT_VERSIONS.len()],
    by_code: [AtomicU64; STATUS_CODE_COUNT],
    /// Counts only the messages of streams. For unary calls, the count of calls is used.
    received: AtomicU64,
    sent: AtomicU64,
    took: Histogram,
}

/// A call that is under way. It counts as handled when it is dropped.
pub(crate) struct Call {
    method: Arc<Method>,
    begun: Instant,
    code: Code,
}

impl Call {
    /// Counts a call that has arrived from a client of this version.
    pub(crate) fn begin(method: Arc<Method>, version: Option<&[u8]>) -> Call {
        let known = CLIENT_VERSIONS.iter().position(|known| Some(known.as_bytes()) == version);
        method.started[known.unwrap_or(0)].fetch_add(1, Relaxed);
        Call { method, begun: Instant::now(), code: Code::Cancelled }
    }

    pub(crate) fn method(&self) -> &Method {
        &self.method
    }

    /// Sets the call's status. A call without one was cancelled by its client.
    pub(crate) fn ends_with(&mut self, code: Code) {
        self.code = code;
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        self.method.by_code[self.code as usize].fetch_add(1, Relaxed);
        self.method.took.observe(self.begun.elapsed().as_secs_f64());
    }
}

impl Method {
    /// The method's name within its service.
    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    /// Whether the method belongs to the service with this full name.
    pub(crate) fn is_of(&self, service: &str) -> bool {
        self.service == service
    }

    pub(crate) fn takes_stream(&self) -> bool {
        self.takes_stream
    }

    pub(crate) fn is_stream(&self) -> bool {
        self.is_stream
    }

    /// Counts a message of a client's stream.
    pub(crate) fn received(&self) {
        self.received.fetch_add(1, Relaxed);
    }

    /// Counts messages of a stream to a client.
    pub(crate) fn sent(&self, messages: u64) {
        self.sent.fetch_add(messages, Relaxed);
    }

    fn started(&self) -> u64 {
        sum(&self.started)
    }

    fn succeeded(&self) -> u64 {
        self.by_code[Code::Ok as usize].load(Relaxed)
    }

    fn labels(&self) -> [(&str, &str); 3] {
        let kind = match (self.takes_stream, self.is_stream) {
            (false, false) => "unary",
            (false, true) => "server_stream",
            (true, false) => "client_stream",
            (true, true) => "bidi_stream",
        };
        [("grpc_method", &self.name), ("grpc_service", &self.service), ("grpc_type", kind)]
    }
}

impl Default for Requests {
    fn default() -> Requests {
        let services = services().services();
        let methods = services.flat_map(|service| service.methods().collect::<Vec<_>>());
        let rows = methods.map(|method| {
            let row = Method {
                service: method.parent_service().full_name().to_owned(),
                name: method.name().to_owned(),
                takes_stream: method.is_client_streaming(),
                is_stream: method.is_server_streaming(),
                started: Default::default(),
                by_code: Default::default(),
                received: AtomicU64::default(),
                sent: AtomicU64::default(),
                took: histogram_from(Duration::from_millis(1)),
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

    pub(super) fn render(&self, text: &mut Exposition) {
        self.render_grpc(text);
        self.render_clients(text);
        let of = |path: &str| &self.0[&format!("/etcdserverpb.{path}")];
        for (method, name, help) in MAINTENANCE_HISTOGRAMS {
            text.histogram(name, help).buckets(&[], &of(&format!("Maintenance/{method}")).took);
        }
        let defragment = of("Maintenance/Defragment");
        let is_under_way = sum(&defragment.by_code) < defragment.started();
        let help = "1 while a call of Defragment is under way, else 0.";
        text.gauge("etcd_disk_defrag_inflight", help).value(u8::from(is_under_way));
        let help = "Learners that clients have promoted through this member.";
        text.counter("etcd_server_learner_promote_successes", help)
            .value(of("Cluster/MemberPromote").succeeded());
    }

    /// Each counter is there from the start: dashboards subtract one from another, and a series
    /// that is missing would empty the result.
    fn render_grpc(&self, text: &mut Exposition) {
        let mut by_method = |name, help, count: fn(&Method) -> u64| {
            let mut counter = text.counter(name, help);
            self.0
                .values()
                .for_each(|method| counter.labeled_value(&method.labels(), count(method)));
        };
        by_method("grpc_server_started_total", "Calls that have arrived.", Method::started);
        by_method("grpc_server_msg_received_total", "Messages from clients.", |method| {
            if method.takes_stream { method.received.load(Relaxed) } else { method.started() }
        });
        by_method("grpc_server_msg_sent_total", "Messages to clients.", |method| {
            if method.is_stream { method.sent.load(Relaxed) } else { method.succeeded() }
        });
        let help = "Calls that have ended, by status code.";
        let mut handled = text.counter("grpc_server_handled_total", help);
        for method in self.0.values() {
            let [name, service, kind] = method.labels();
            for (code, count) in (0..).map(Code::from).zip(&method.by_code) {
                let code = code_name(code);
                handled.labeled_value(
                    &[("grpc_code", &code), name, service, kind],
                    count.load(Relaxed),
                );
            }
        }
        let help = "Seconds from the arrival of a call to its end.";
        let mut took = text.histogram("grpc_server_handling_seconds", help);
        for method in self.0.values().filter(|method| method.started() > 0) {
            took.buckets(&method.labels(), &method.took);
        }
    }

    fn render_clients(&self, text: &mut Exposition) {
        let help = "Calls that have arrived, by the version that their clients name.";
        let mut calls = text.counter("etcd_server_client_requests_total", help);
        for (at, version) in CLIENT_VERSIONS.iter().enumerate() {
            for (kind, is_stream) in [("stream", true), ("unary", false)] {
                let methods = self.0.values().filter(|method| method.is_stream == is_stream);
                let labels = [("client_api_version", *version), ("type", kind)];
                calls.labeled_value(&labels, sum(methods.map(|method| &method.started[at])));
            }
        }
    }
}

fn sum<'a>(counts: impl IntoIterator<Item = &'a AtomicU64>) -> u64 {
    counts.into_iter().map(|count| count.load(Relaxed)).sum()
}

/// The name that a code has in Go.
fn code_name(code: Code) -> String {
    match code {
        Code::Ok => "OK".to_owned(),
        Code::Cancelled => "Canceled".to_owned(),
        code => format!("{code:?}"),
    }
}
