//! Tests that `/metrics` has everything that dashboards and alerts for etcd query.

use std::collections::BTreeMap;

use quorate_proto::etcdserverpb::{WatchRequest, watch_request::RequestUnion};
use tempfile::TempDir;
use tonic::Code;

use crate::cluster::members;
use crate::support::{PATIENCE, Running, put, refusal, until_ok};
use crate::transport::ask;

/// All metrics in the queries of etcd's dashboard and alerts, in the form in which each is stored.
const ASKED_FOR: &[&str] = &[
    "etcd_disk_backend_commit_duration_seconds_bucket",
    "etcd_disk_wal_fsync_duration_seconds_bucket",
    "etcd_mvcc_db_total_size_in_bytes",
    "etcd_mvcc_db_total_size_in_use_in_bytes",
    "etcd_network_client_grpc_received_bytes_total",
    "etcd_network_client_grpc_sent_bytes_total",
    "etcd_network_peer_received_bytes_total",
    "etcd_network_peer_round_trip_time_seconds_bucket",
    "etcd_network_peer_sent_bytes_total",
    "etcd_network_peer_sent_failures_total",
    "etcd_server_has_leader",
    "etcd_server_leader_changes_seen_total",
    "etcd_server_proposals_applied_total",
    "etcd_server_proposals_committed_total",
    "etcd_server_proposals_failed_total",
    "etcd_server_proposals_pending",
    "etcd_server_quota_backend_bytes",
    "grpc_server_handled_total",
    "grpc_server_handling_seconds_bucket",
    "grpc_server_started_total",
    "process_resident_memory_bytes",
];

/// The value of each metric, by name and labels.
async fn scrape(server: &Running) -> BTreeMap<String, f64> {
    let answer = ask(&server.client_url, "/metrics").await;
    let (_, body) = answer.split_once("\r\n\r\n").expect("it has a body");
    let lines = body.lines().filter(|line| line.contains(' ') && !line.starts_with('#'));
    let values = lines.map(|line| {
        let (name, value) = line.rsplit_once(' ').expect("a name and a value");
        (name.to_owned(), value.parse().expect("a number"))
    });
    values.collect()
}

/// Waits until the series that begin with a text add up to a value.
pub(crate) async fn until_metric(server: &Running, series: &str, value: f64) {
    let begun = tokio::time::Instant::now();
    loop {
        let all = scrape(server).await;
        let values = all.iter().filter(|(name, _)| name.starts_with(series));
        let sum = values.map(|(_, value)| *value).reduce(|sum, value| sum + value);
        if sum == Some(value) {
            return;
        }
        assert!(begun.elapsed() < PATIENCE, "{series} is {sum:?}, not {value}");
        tokio::time::sleep(std::time::Duration::from_millis(20)).await;
    }
}

#[tokio::test]
async fn etcds_dashboard_and_alerts_find_what_they_ask_for() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = Vec::new();
    for options in members(folder.path(), 3) {
        servers.push(Running::start(&options).await);
    }
    for server in &mut servers {
        server.is_ready().await;
    }
    let server = &servers[0];
    let client = server.client();
    until_ok(|| {
        let mut client = client.clone();
        async move { client.put(put("a", "1")).await }
    })
    .await;
    assert_eq!(refusal(client.clone().put(put("", "")).await).0, Code::InvalidArgument);
    let asks =
        WatchRequest { request_union: Some(RequestUnion::ProgressRequest(Default::default())) };
    let asks = tokio_stream::iter([asks]);
    let watching = client.clone().watch.watch(asks).await.expect("it begins");

    let found = scrape(server).await;
    for name in ASKED_FOR {
        let has_it = |found: &&String| found.split('{').next() == Some(name);
        assert!(found.keys().any(|key| has_it(&key)), "{name} is not there");
    }
    let labels = "grpc_method=\"Put\",grpc_service=\"etcdserverpb.KV\",grpc_type=\"unary\"";
    let of = |name: &str, labels: &str| found.get(&format!("{name}{{{labels}}}")).copied();
    assert_eq!(of("grpc_server_handled_total", &format!("grpc_code=\"OK\",{labels}")), Some(1.0));
    let refused = format!("grpc_code=\"InvalidArgument\",{labels}");
    assert_eq!(of("grpc_server_handled_total", &refused), Some(1.0));
    assert!(found["process_resident_memory_bytes"] > 1e6);
    assert!(found["etcd_network_client_grpc_received_bytes_total"] > 100.0);
    let of_peers =
        |name: &str| found.iter().filter(|(key, _)| key.starts_with(name)).collect::<Vec<_>>();
    for name in ["etcd_network_peer_sent_bytes_total", "etcd_network_peer_received_bytes_total"] {
        let values = of_peers(name);
        assert_eq!(values.len(), 2, "{values:?}");
        // Followers may have no messages for each other.
        assert!(values.iter().any(|(_, bytes)| **bytes > 0.0), "{values:?}");
    }

    // The dashboard subtracts handled requests from started ones: these streams are open.
    let labels =
        "grpc_method=\"Watch\",grpc_service=\"etcdserverpb.Watch\",grpc_type=\"bidi_stream\"";
    assert_eq!(of("grpc_server_started_total", labels), Some(1.0));
    let handled = format!("grpc_server_handled_total{{grpc_code=\"Canceled\",{labels}}}");
    assert_eq!(found.get(&handled), Some(&0.0));
    drop(watching);
    until_metric(server, &handled, 1.0).await;
    for server in servers {
        server.stop().await;
    }
}
