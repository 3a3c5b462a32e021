//! Tests the health endpoints, in the states in which their responses differ.

use quorate_proto::etcdserverpb::{AlarmRequest, AlarmType};
use tempfile::TempDir;

use crate::cluster::members;
use crate::http_client::{get, request};
use crate::metrics::until_metric;
use crate::support::{Running, alone};

async fn expect(server: &Running, pages: &[(&str, u16, &str)]) {
    for &(path, code, body) in pages {
        let answer = get(&server.client_url, path).await;
        assert_eq!((answer.code, answer.body.as_str()), (code, body), "{path}");
    }
}

const HEALTHY: &str = r#"{"health":"true","reason":""}"#;
const NOT_FOUND: &str = "404 page not found\n";

#[tokio::test]
async fn each_check_has_a_path_and_an_alarm_fails_only_the_checks_that_are_about_it() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let others = "[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\n";
    let pages = [
        ("/livez/serializable_read", 200, "ok\n"),
        ("/readyz/non_learner?verbose=1", 200, "[+]non_learner ok\nok\n"),
        ("/readyz?exclude=data_corruption&verbose", 200, &format!("{others}ok\n")),
        ("/livez/non_learner", 404, NOT_FOUND),
        ("/readyz/", 404, NOT_FOUND),
    ];
    expect(&server, &pages).await;
    let posted = request(&server.client_url, "POST /health", &[], "").await;
    assert_eq!((posted.code, posted.header("allow")), (405, Some("GET")));
    let raft = get(&server.client_url, "/debug/vars").await.json()["raft.status"].take();
    assert_eq!(raft["lead"], format!("{:x}", server.member_id));
    assert_eq!(raft["raftState"], "StateLeader");

    let (member_id, alarm) = (server.member_id, AlarmType::Corrupt as i32);
    let raise = AlarmRequest { action: 1, member_id, alarm };
    server.client().maintenance.alarm(raise).await.expect("it is raised");
    let pages = [
        ("/livez", 200, "ok\n"),
        ("/readyz", 503, &format!("[-]data_corruption failed: alarm activated: CORRUPT\n{others}")),
        ("/health", 503, r#"{"health":"false","reason":"ALARM CORRUPT"}"#),
        ("/health?exclude=CORRUPT", 200, HEALTHY),
    ];
    expect(&server, &pages).await;
    for (series, value) in [
        ("etcd_server_health_success", 1.0),
        ("etcd_server_health_failures", 1.0),
        ("etcd_server_healthcheck{name=\"data_corruption\",type=\"readyz\"}", 0.0),
        ("etcd_server_healthchecks_total{name=\"non_learner\",status=\"success\"", 3.0),
    ] {
        until_metric(&server, series, value).await;
    }
    server.stop().await;
}

#[tokio::test]
async fn a_member_that_waits_for_its_first_leader_is_live_and_not_ready() {
    let folder = TempDir::new().expect("a folder");
    let server = Running::start(&members(folder.path(), 3)[0]).await;
    let pages = [
        ("/livez", 200, "ok\n"),
        ("/health?serializable=true", 200, HEALTHY),
        ("/health", 503, r#"{"health":"false","reason":"RAFT NO LEADER"}"#),
        ("/readyz/linearizable_read", 503, "[-]linearizable_read failed: etcdserver: no leader\n"),
    ];
    expect(&server, &pages).await;
    server.stop().await;
}
