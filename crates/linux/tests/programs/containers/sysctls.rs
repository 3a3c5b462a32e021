//! The `sysctls` of a service, by how they change TCP.

use libtest_mimic::Trial;
use quorate_testing::{need_programs, require};

use super::{compose_in, output_in, output_of};

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![
        sysctls_decide_when_a_silent_peer_is_given_up,
        sysctls_limit_the_backlog_and_the_attempts_to_connect,
        only_their_own_container_shows_sysctls,
        a_wrong_sysctl_is_refused_and_one_that_is_not_simulated_is_named,
    ]
}

/// What `sysctls.py` prints of a wait.
fn measure(wait: &str, of_client: &str, of_server: &str) -> Vec<String> {
    let folder = tempfile::tempdir().expect("there is room");
    std::fs::write(folder.path().join("tcp.py"), include_str!("sysctls.py")).expect("it is ours");
    let text = format!(
        "services:
  server: {{command: /usr/bin/python3 -S tcp.py serve, {of_server}}}
  client: {{command: /usr/bin/python3 -S tcp.py {wait}, depends_on: [server], sysctls: {of_client}}}
x-quorate: {{length: 300s, settle: 1s, faults: {{}}, leave_out: stall}}"
    );
    output_in(folder.path(), &text)
}

fn sysctls_decide_when_a_silent_peer_is_given_up() {
    require!(need_programs(&["/usr/bin/python3"]));
    let server = "x-quorate: {faults: {power_loss: {count: 1, down: 60s}}}";
    let keepalive = "{net.ipv4.tcp_keepalive_time: 30, net.ipv4.tcp_keepalive_intvl: 2,
        net.ipv4.tcp_keepalive_probes: 4}";
    // The kernel waits a second for the socket's own options.
    assert_eq!(measure("keepalive", keepalive, server), ["1 open, timed out after 39 s"]);
    let retries = "[net.ipv4.tcp_retries2=4]";
    assert_eq!(measure("send", retries, server), ["1 open, timed out after 6 s"]);
}

fn sysctls_limit_the_backlog_and_the_attempts_to_connect() {
    require!(need_programs(&["/usr/bin/python3"]));
    let output =
        measure("connect", "[net.ipv4.tcp_syn_retries=2]", "sysctls: [net.core.somaxconn=3]");
    assert_eq!(output, ["4 open, timed out after 7 s"]);
}

fn only_their_own_container_shows_sysctls() {
    let output = output_of(
        "services:
  tuned:
    command: &show cat /proc/sys/net/ipv4/tcp_keepalive_time /proc/sys/net/core/somaxconn
    sysctls: {net.ipv4.tcp_keepalive_time: 45}
  usual: {command: *show, depends_on: [tuned]}",
    );
    assert_eq!(output, ["45", "4096", "7200", "4096"]);
}

fn a_wrong_sysctl_is_refused_and_one_that_is_not_simulated_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let read = |entry: &str| {
        let text = format!("services:\n  app:\n    command: 'true'\n    sysctls:\n      {entry}");
        compose_in(folder.path(), &text)
    };
    for value in ["0", "-1", "soon", "256"] {
        let error = read(&format!("net.ipv4.tcp_keepalive_probes: {value}")).unwrap_err();
        assert!(error.contains("compose.yaml:5:7") && error.contains("from 1 to 255"), "{error}");
    }
    let cluster = read("net.ipv4.ip_forward: 1").unwrap();
    let warning = &cluster.warnings().last().unwrap().what;
    assert_eq!(warning, "the sysctl `net.ipv4.ip_forward` of the service `app` is not simulated");
}
