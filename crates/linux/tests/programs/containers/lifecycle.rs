//! The order of starts, health checks, restart policies and stops.

use libtest_mimic::Trial;

use super::{assert_fails, output_of, run_in};

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![
        services_start_when_their_conditions_hold,
        an_unhealthy_dependency_fails_the_start,
        a_service_has_to_be_healthy_after_a_crash,
        a_service_has_to_be_healthy_at_the_end,
        a_job_runs_only_once_whatever_crashes,
        restart_policies_decide_what_an_exit_means,
        a_service_that_keeps_failing_has_not_recovered,
        a_stop_has_its_hook_its_signal_and_its_grace_period,
        a_failing_post_start_fails_the_start,
        a_server_is_not_taken_for_a_job,
        services_without_a_sign_of_health_are_listed,
        a_slow_disk_does_not_use_up_the_retries,
        replicas_are_machines_of_their_own,
        a_long_sleep_keeps_a_container_up_for_a_longer_run,
    ]
}

const ONE_CRASH: &str = "x-quorate:
  {length: 2s, settle: 1s, recovery_timeout: 20s, faults: {crash: {count: 1, down: 100ms, victims: all}}}";

fn services_start_when_their_conditions_hold() {
    let output = output_of(
        "services:
  api:
    command: echo api
    depends_on: {migrate: {condition: service_completed_successfully}}
  migrate:
    command: sh -c 'sleep 15; echo migrated'
    depends_on: {store: {condition: service_healthy}}
  eager:
    command: echo eager
    depends_on: [store]
  store:
    command: sh -c 'sleep 20; echo store; touch /tmp/up; exec sleep 999'
    healthcheck: {test: 'echo unseen; test -f /tmp/up', interval: 1s, start_period: 30s}",
    );
    assert_eq!(output, ["eager", "store", "migrated", "api"]);
}

fn an_unhealthy_dependency_fails_the_start() {
    for (test, expected) in [
        ("'echo not yet; exit 1'", "| not yet"),
        ("sleep 9", "has timed out"),
        ("[CMD, no-such-program]", "has not started"),
    ] {
        let text = format!(
            "services:
  api: {{command: sleep 999, depends_on: {{store: {{condition: service_healthy}}}}}}
  store: {{command: sleep 999, healthcheck: {{test: {test}, timeout: 1s, retries: 2}}}}"
        );
        assert_fails(&text, &["store is unhealthy after 2 checks", expected]);
    }
}

fn a_service_has_to_be_healthy_after_a_crash() {
    let text = |lock: &str| {
        format!(
            "services:
  store:
    command: sh -c '{lock} /store/lock && touch /status/up; exec sleep 999'
    volumes: [/store]
    tmpfs: /status
    healthcheck: {{test: test -f /status/up}}
{ONE_CRASH}"
        )
    };
    assert_fails(&text("mkdir"), &["after the faults had ended, store has not become healthy"]);
    output_of(&text("mkdir -p"));
}

fn a_service_has_to_be_healthy_at_the_end() {
    assert_fails(
        "services:
  store:
    command: sh -c 'sleep 15; touch /tmp/broken; exec sleep 999'
    healthcheck: {test: test ! -f /tmp/broken}
x-quorate: {length: 1s, recovery_timeout: 8s, faults: {}}",
        &["after the cluster had settled, store has not become healthy"],
    );
}

fn a_job_runs_only_once_whatever_crashes() {
    let output = output_of(&format!(
        "services:
  job: {{command: echo job}}
  worker: {{command: sh -c 'echo worker; exec sleep 999', depends_on: [job]}}
{ONE_CRASH}"
    ));
    assert_eq!(output, ["job", "worker", "worker"]);
}

fn restart_policies_decide_what_an_exit_means() {
    let text = |restart: &str, end: &str| {
        format!(
            "services:
  app:
    command: sh -c 'echo start; mkdir /tmp/start-1 2>&- || mkdir /tmp/start-2 2>&- || exec sleep 999; {end}'
    init: true
    restart: '{restart}'"
        )
    };
    assert_eq!(output_of(&text("on-failure:2", "exit 3")).len(), 3);
    assert_eq!(output_of(&text("on-failure", "exit 0")).len(), 1);
    assert_eq!(output_of(&text("always", "exit 3")).len(), 3);
    assert_fails(&text("no", "exit 3"), &["exit code 3", "no `restart` policy"]);
    assert_fails(&text("on-failure:1", "exit 3"), &["used up the attempts"]);
    assert_fails(&text("always", "kill -SEGV $$$$"), &["SIGSEGV", "That is a crash"]);
    assert_fails(
        "services: {worker: {command: sleep 15}}\nx-quorate: {faults: {}}",
        &["worker has ended with exit code 0", "Nothing starts it again"],
    );
}

fn a_service_that_keeps_failing_has_not_recovered() {
    let text = format!(
        "services:
  app:
    command: sh -c 'mkdir /tmp/lock && exec sleep 999; sleep 3; exit 1'
    restart: always
    healthcheck: {{test: 'true', interval: 1s}}
{}",
        ONE_CRASH.replace("settle: 1s", "settle: 5s")
    );
    assert_fails(&text, &["app has not stayed up", "File exists"]);
    assert_fails(
        "services: {slow: {command: sh -c 'sleep 12; exit 1', restart: always}}\nx-quorate: {faults: {}}",
        &["slow has not stayed up"],
    );
}

fn a_stop_has_its_hook_its_signal_and_its_grace_period() {
    let output = output_of(
        r#"services:
  app:
    command: sh -c 'trap "echo signal; sleep 1; echo in time; sleep 2; echo late" USR1; sleep 999 & wait'
    stop_signal: SIGUSR1
    stop_grace_period: 2s
    post_start: [{command: id -u, user: "7"}]
    pre_stop: [{command: sh -c 'sleep 1; echo $$WORD', environment: {WORD: hook}}]
x-quorate: {length: 1s, settle: 1s, faults: {restart: {count: 1}}, leave_out: stall}"#,
    );
    assert_eq!(output, ["7", "hook", "signal", "in time", "7"]);
}

fn a_failing_post_start_fails_the_start() {
    assert_fails(
        "services:
  app:
    command: sleep 999
    post_start: [{command: 'true'}, {command: sh -c 'echo no schema; exit 3'}]",
        &["`post_start` of app has ended with exit code 3", "no schema"],
    );
}

fn a_server_is_not_taken_for_a_job() {
    assert_fails(
        "services: {web: {command: sh -c 'sleep 999 &', ports: ['80']}}",
        &["web has ended with exit code 0"],
    );
    assert_fails(
        "services:
  worker:
    command: sh -c '! mkdir /tmp/lock || exec sleep 999'
    x-quorate: {faults: {crash: {count: 1, down: 1ms}}}",
        &["worker has ended with exit code 0"],
    );
}

fn services_without_a_sign_of_health_are_listed() {
    let text = "services:
  stuck: {command: sleep 999, ports: ['80']}
  gone: {command: sh -c 'sleep 999 &'}
  checked: {command: sleep 999, healthcheck: {test: 'true'}}";
    let marks = run_in(tempfile::tempdir().unwrap().path(), text).marks;
    let listed =
        Vec::from_iter(marks.keys().filter_map(|it| it.strip_prefix("unchecked-service:")));
    let expected = [
        "gone (exits with 0, and is treated as a job)",
        "stuck (runs, but does not listen on port 80)",
    ];
    assert_eq!(listed, expected);
}

fn a_slow_disk_does_not_use_up_the_retries() {
    let output = output_of(
        "services:
  api: {command: echo api, depends_on: {store: {condition: service_healthy}}}
  store:
    command: sh -c 'dd if=/dev/zero of=/store/a count=99 oflag=sync status=none; touch /up; sleep 999'
    volumes: [/store]
    healthcheck: {test: test -f /up, interval: 1s}
x-quorate: {faults: {}, disk: {sync: 100ms}}",
    );
    assert_eq!(output, ["api"]);
}

fn replicas_are_machines_of_their_own() {
    let mut output = output_of(
        "services:
  web: {command: sh -c 'mkdir /own/once; echo $$HOSTNAME', volumes: [/own], deploy: {replicas: 3}}
  never: {command: 'false', scale: 0}",
    );
    output.dedup();
    assert_eq!(output.len(), 3, "{output:?}");
}

fn a_long_sleep_keeps_a_container_up_for_a_longer_run() {
    let text = |command: &str| {
        format!(
            "services: {{box: {{command: {command}}}}}
x-quorate: {{length: 100ms, settle: 30m, faults: {{}}, leave_out: [stall]}}"
        )
    };
    assert_eq!(output_of(&text("sh -c 'echo up; exec sleep 999'")), ["up", "up"]);
    for command in ["sleep 99", "sh -c 'sleep 700; sleep 1'"] {
        assert_fails(&text(command), &["box has ended with exit code 0"]);
    }
}
