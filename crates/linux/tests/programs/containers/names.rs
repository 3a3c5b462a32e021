//! Names and networks, as programs see them through the C library.

use libtest_mimic::Trial;

use quorate_engine::campaign::MarkKind;

use super::{assert_fails, output_of, run_in};
use crate::simulated_linux::script;
use crate::{cluster, entries, output, run};

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![
        an_alias_is_found_only_on_a_shared_network,
        a_container_has_the_network_files_of_docker,
        a_domain_name_is_known_only_in_its_container,
        a_container_without_a_network_has_only_the_loopback_interface,
        a_name_resolves_only_while_its_container_runs,
        only_the_waits_of_compose_hide_a_name,
        a_start_that_misses_a_name_is_repeated,
        the_name_of_a_group_stands_for_its_running_nodes,
        a_group_can_mock_a_dotted_host,
        unknown_hosts_are_listed_up_to_a_limit,
    ]
}

fn own_program() -> String {
    std::env::current_exe().unwrap().display().to_string()
}

fn an_alias_is_found_only_on_a_shared_network() {
    let program = own_program();
    let text = |networks: &str| {
        format!(
            "services:
  mock:
    command: ['{program}', '@listener', '70', '999', tcp]
    healthcheck: {{test: 'grep \":0046 00000000:0000 0A\" /proc/net/tcp', interval: 1s}}
    networks: {{private: {{aliases: [Payments.shop.test], ipv4_address: 192.168.7.40}}}}
  worker:
    command: ['{program}', '@probe', calls-payments]
    depends_on: {{mock: {{condition: service_healthy}}}}
    networks: [{networks}]
networks: {{front: {{}}, private: {{ipam: {{config: [{{subnet: 192.168.7.32/27}}]}}}}}}"
        )
    };
    assert_eq!(output_of(&text("front, private")), ["192.168.7.34 to 192.168.7.40:70"]);
    assert_fails(&text("front"), &["on worker asked for payments.shop.test"]);
}

fn a_container_has_the_network_files_of_docker() {
    let output = output_of(
        "services:
  store:
    command: sh -c 'uname -n; tail -n 3 /etc/hosts; head -n 1 /etc/resolv.conf; echo $$(ls /sys/class/net)'
    hostname: first.shop.test
    extra_hosts: ['mail:172.18.0.9']
    networks: [back, front]
networks: {back: {}, front: {}}",
    );
    let expected = [
        "first.shop.test",
        "172.18.0.9\tmail",
        "172.18.0.2\tfirst.shop.test first",
        "172.19.0.2\tfirst.shop.test first",
        "nameserver 127.0.0.11",
        "eth0 eth1 lo",
    ];
    assert_eq!(output, expected);
}

fn a_domain_name_is_known_only_in_its_container() {
    let output = output_of(
        "services:
  store:
    command: sh -c 'uname -n; cat /proc/sys/kernel/domainname; tail -n 1 /etc/hosts; exec sleep 999'
    hostname: first
    domainname: shop.test
  peer: {command: getent hosts first first.shop.test, depends_on: [store], entrypoint: [sh, -c, '! $$0 $$@']}",
    );
    let output = Vec::from_iter(output.iter().map(|line| line.replace("      ", " ")));
    assert_eq!(
        output,
        ["first", "shop.test", "172.18.0.3\tfirst.shop.test first", "172.18.0.3 first"]
    );
}

fn a_container_without_a_network_has_only_the_loopback_interface() {
    let output = output_of(
        "services:
  alone:
    command: sh -c 'ls /sys/class/net; getent hosts alone store $$HOSTNAME; echo $$?; exec sleep 999'
    network_mode: none
  store: {command: sleep 999}
x-quorate: {length: 100ms, faults: {}, check: getent hosts alone || echo unknown}",
    );
    assert_eq!(output, ["lo", "2", "unknown"]);
}

fn a_name_resolves_only_while_its_container_runs() {
    let text = |fault: &str, on_failure: &str| {
        format!(
            "services:
  store: {{command: sleep 999, x-quorate: {{faults: {{{fault}: {{count: 1, lasts: 9s}}}}}}}}
  worker:
    command: sh -c 'while sleep 2; do getent hosts store >/dev/null && echo up || {on_failure}; done'
x-quorate: {{length: 20s, settle: 3s, faults: {{}}, leave_out: stall}}"
        )
    };
    assert_fails(&text("crash", "exit 7"), &["worker has ended with exit code 7"]);
    output_of(&text("pause", "exit 7"));

    let outcome = run_in(tempfile::tempdir().unwrap().path(), &text("crash", "echo down"));
    assert_eq!(outcome.failure, None);
    let mut answers = output(&outcome);
    answers.dedup();
    assert_eq!(answers, ["up", "down", "up"]);
    assert!(entries(&outcome, MarkKind::UnknownHost).is_empty());
}

fn only_the_waits_of_compose_hide_a_name() {
    let output = output_of(
        "services:
  job: {command: sleep 5}
  soon: {command: sleep 999, depends_on: [job]}
  late: {command: sleep 999, depends_on: {job: {condition: service_completed_successfully}}}
  later: {command: sleep 999, depends_on: [late]}
  proxy:
    command: sh -c 'ask() { echo $$(getent hosts job soon late later | tr -d 0-9.); }; ask; sleep 8; ask'",
    );
    assert_eq!(output, ["job soon", "soon late later"]);
}

fn a_start_that_misses_a_name_is_repeated() {
    let text = |host: &str| {
        format!(
            "services:
  api: {{command: sleep 999, init: true}}
  proxy:
    init: true
    command: sh -c 'mkdir /first 2>&- || getent hosts {host} && exec sleep 999'
x-quorate:
  length: 100ms
  settle: 1s
  faults: {{}}
  leave_out: stall
  actions: {{long: {{group: api, down: 2s}}, short: {{group: proxy, down: 1s}}}}"
        )
    };
    let outcome = run_in(tempfile::tempdir().unwrap().path(), &text("api"));
    assert_eq!(outcome.failure, None);
    let findings: quorate_run_core::ClusterFindings = outcome.findings();
    assert_eq!(Vec::from_iter(findings.restarted_services.keys()), ["proxy (exit code 2)"]);
    assert_fails(&text("misspelt"), &["no `restart` policy"]);
    let limited = text("api").replace("  proxy:\n", "  proxy:\n    restart: on-failure:1\n");
    assert_fails(&limited, &["used up the attempts"]);
}

fn the_name_of_a_group_stands_for_its_running_nodes() {
    let text = "length = '100ms'\nsettle = '0s'\nleave_out = ['stall']
        check = 'echo $(getent hosts api | sort)'
        [group.api]\ncount = 2\ncommand = 'echo up; exec sleep 999'\nready = 'up'
        [group.web]\ncommand = 'echo up; sleep 1; echo $(getent hosts api api0); sleep 999'\nready = 'up'
        [actions.stop]\nnodes = [0]\ndown = '2s'\n[faults]";
    let outcome = run(&cluster(text), 1).unwrap();
    let mut answers = output(&outcome);
    answers.retain(|line| *line != "up");
    assert_eq!(answers, ["10.0.0.2 api 10.0.0.1 api0", "10.0.0.1 api 10.0.0.2 api"]);
}

fn a_group_can_mock_a_dotted_host() {
    let text = "length = '1ms'\nsettle = '0s'\n\
        check = '{quorate} @probe calls-payments; echo {payments.shop.test.each:{name}.} {a.b.name}'\n\
        [group.'payments.shop.test']\ncommand = '{quorate} @listener 70 999 tcp'\n[faults]";
    let outcome = run(&cluster(text), 1).unwrap();
    assert_eq!(
        output(&outcome)[..2],
        ["10.0.0.1 to 10.0.0.1:70", "payments.shop.test. {a.b.name}"]
    );
    assert!(entries(&outcome, MarkKind::UnknownHost).is_empty());
}

fn unknown_hosts_are_listed_up_to_a_limit() {
    let outcome = run(&script("! getent hosts n0 $(seq -f host%g.test 70)"), 1).unwrap();
    assert_eq!(outcome.failure, None);
    let hosts = entries(&outcome, MarkKind::UnknownHost);
    assert_eq!((hosts.len(), hosts[0]), (64, "host1.test (getent on n0)"));
}
