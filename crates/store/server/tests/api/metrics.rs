//! Tests that `/metrics` has everything that dashboards and alerts for etcd query, with true
//! values.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::etcdserverpb::{
    LeaseGrantRequest, LeaseKeepAliveRequest, LeaseRevokeRequest, WatchRequest,
    watch_request::RequestUnion,
};
use tempfile::TempDir;
use tonic::Code;

use crate::cluster::members;
use crate::http_client::{get, request};
use crate::support::{Running, TEST_TIMEOUT, alone, put, refusal, until_ok};
use crate::watches::{WatchStream, prefix};

const PAGE: &str = include_str!("../../../../../docs/operating/monitoring.md");

/// All metrics in the queries of etcd's dashboard and alerts, in the form in which each is stored.
const DASHBOARD_METRICS: &[&str] = &[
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
pub(crate) async fn scrape(server: &Running) -> BTreeMap<String, f64> {
    let body = get(&server.client_url, "/metrics").await.body;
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
        assert!(begun.elapsed() < TEST_TIMEOUT, "{series} is {sum:?}, not {value}");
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
    let written = until_ok(|| {
        let mut client = client.clone();
        async move { client.put(put("a", "1")).await }
    })
    .await;
    assert_eq!(refusal(client.clone().put(put("", "")).await).0, Code::InvalidArgument);
    let requests =
        WatchRequest { request_union: Some(RequestUnion::ProgressRequest(Default::default())) };
    let requests = tokio_stream::iter([requests]);
    let watching = client.clone().watch.watch(requests).await.expect("it begins");

    let found = scrape(server).await;
    for name in DASHBOARD_METRICS {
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

    // Each member applies the put, and notices when another one is gone.
    let puts = written.header.expect("it has one").revision - 1;
    for server in &servers {
        until_metric(server, "etcd_mvcc_put_total", puts as f64).await;
        until_metric(server, "etcd_network_known_peers", 3.0).await;
        until_metric(server, "etcd_cluster_version{cluster_version=\"3.6\"}", 1.0).await;
    }
    until_metric(&servers[0], "etcd_network_active_peers", 2.0).await;
    servers.pop().expect("there are three").stop().await;
    until_metric(&servers[0], "etcd_network_active_peers", 1.0).await;
    for server in servers {
        server.stop().await;
    }
}

#[tokio::test]
async fn the_metrics_of_the_store_count_what_clients_have_done() {
    let folder = TempDir::new().expect("a folder");
    let mut options = alone(folder.path());
    options.snapshot_count = 5;
    let mut server = Running::start(&options).await;
    server.is_ready().await;
    let mut client = server.client();
    let mut watching = WatchStream::open(&mut client, &[]).await;
    for _ in 0..2 {
        watching.create(prefix("a", "c")).await;
        assert!(watching.try_receive().await.expect("it is open").created);
    }
    for key in ["a", "a", "b", "c"] {
        client.put(put(key, "value")).await.expect("it is written");
    }
    assert_eq!(refusal(client.put(put("", "refused")).await).0, Code::InvalidArgument);
    // The comparison fails, so b is deleted, and d is written and read.
    let txn = r#"{"compare":[{"key":"YQ==","version":7}],
        "success":[{"request_put":{"key":"eA=="}},{"request_put":{"key":"eQ=="}}],
        "failure":[{"request_delete_range":{"key":"Yg=="}},{"request_txn":{"success":[
            {"request_put":{"key":"ZA=="}},{"request_range":{"key":"ZA=="}}]}}]}"#;
    assert_eq!(request(&server.client_url, "POST /v3/kv/txn", &[], txn).await.code, 200);
    client.range(crate::support::get("a")).await.expect("it is read");
    for (id, ttl) in [(1, 1), (2, 600), (3, 600)] {
        client.lease.lease_grant(LeaseGrantRequest { id, ttl }).await.expect("it is granted");
    }
    client
        .lease
        .lease_revoke(LeaseRevokeRequest { id: 2, ..Default::default() })
        .await
        .expect("it is revoked");
    let renewals = tokio_stream::iter([2, 3, 3].map(|id| LeaseKeepAliveRequest { id }));
    let mut renewed =
        client.lease.lease_keep_alive(renewals).await.expect("it begins").into_inner();
    while renewed.message().await.expect("it ends well").is_some() {}
    until_metric(&server, "etcd_debugging_mvcc_events_total", 8.0).await;
    client.compact(3).await.expect("it is compacted");

    for (series, value) in [
        ("etcd_mvcc_put_total", 5.0),
        ("etcd_debugging_mvcc_total_put_size_in_bytes", 25.0),
        ("etcd_mvcc_delete_total", 1.0),
        ("etcd_mvcc_txn_total", 1.0),
        ("etcd_mvcc_range_total", 2.0),
        ("etcd_debugging_mvcc_keys_total", 3.0),
        ("etcd_debugging_mvcc_current_revision", 6.0),
        ("etcd_debugging_mvcc_compact_revision", 3.0),
        ("etcd_debugging_mvcc_watch_stream_total", 1.0),
        ("etcd_debugging_mvcc_watcher_total", 2.0),
        ("etcd_debugging_mvcc_slow_watcher_total", 0.0),
        ("etcd_debugging_lease_granted_total", 3.0),
        ("etcd_debugging_lease_renewed_total", 2.0),
        ("etcd_debugging_server_lease_expired_total", 1.0),
        ("etcd_debugging_lease_revoked_total", 2.0),
        ("quorate_leases", 1.0),
        ("grpc_server_msg_received_total{grpc_method=\"LeaseKeepAlive\"", 3.0),
        ("grpc_server_msg_sent_total{grpc_method=\"LeaseKeepAlive\"", 3.0),
        ("grpc_server_msg_sent_total{grpc_method=\"Put\"", 4.0),
        (&format!("etcd_server_id{{server_id=\"{:x}\"}}", server.member_id), 1.0),
    ] {
        until_metric(&server, series, value).await;
    }
    let found = scrape(&server).await;
    assert!(found["quorate_snapshots_taken_total"] >= 1.0);
    assert!(
        found["etcd_snap_fsync_duration_seconds_count"] >= found["quorate_snapshots_taken_total"]
    );
    assert!(found["etcd_disk_wal_write_bytes_total"] > 25.0);
    assert!(found["process_open_fds"] < found["process_max_fds"]);
    let now = std::time::UNIX_EPOCH.elapsed().expect("it is later").as_secs_f64();
    assert!((-2.0..86_400.0).contains(&(now - found["process_start_time_seconds"])));
    drop(watching);
    until_metric(&server, "etcd_debugging_mvcc_watch_stream_total", 0.0).await;
    server.stop().await;
}

#[tokio::test]
async fn the_manual_lists_each_metric_with_its_type_and_its_help() {
    let folder = TempDir::new().expect("a folder");
    let mut servers = Vec::new();
    for options in members(folder.path(), 2) {
        servers.push(Running::start(&options).await);
    }
    // A metric appears with its first series, which may need a peer, a call or a probe.
    let server = &servers[0];
    until_ok(|| async { server.client().put(put("a", "1")).await }).await;
    get(&server.client_url, "/readyz").await;
    until_metric(server, "etcd_cluster_version", 1.0).await;
    let text = get(&server.client_url, "/metrics").await.body;
    for server in servers {
        server.stop().await;
    }
    let comments =
        |kind| text.lines().filter_map(move |line| line.strip_prefix(kind)?.split_once(' '));
    let served: BTreeSet<String> = comments("# HELP ")
        .zip(comments("# TYPE "))
        .map(|((name, help), (_, kind))| format!("{name}\t{kind}\t{help}"))
        .collect();
    assert_eq!(served.len(), comments("# TYPE ").count(), "a metric is there twice");
    let rows = include_str!("../../../../../docs/metrics.tsv").lines().skip(1);
    let listed: BTreeSet<String> = rows.map(str::to_owned).collect();
    let differing: Vec<_> = served.symmetric_difference(&listed).collect();
    assert!(differing.is_empty(), "only on the page, or only in /metrics: {differing:#?}");

    // The alerts query only metrics that exist.
    let words = PAGE.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_');
    for word in words.filter(|word| {
        ["etcd_", "quorate_", "process_"]
            .iter()
            .any(|start| word.len() > start.len() && word.starts_with(start))
    }) {
        let name = word.trim_end_matches("_bucket");
        assert!(comments("# TYPE ").any(|(served, _)| served == name), "{word}");
    }
}
