//! Services that fail again and again before any fault.

use libtest_mimic::Trial;
use quorate_testing::{need_programs, require};

use super::{assert_fails, output_of};

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![
        services_that_cannot_start_fail_after_three_starts,
        a_service_may_restart_until_its_dependency_listens,
        a_service_may_restart_until_a_file_is_there,
        a_service_may_get_further_with_each_start,
    ]
}

fn services_that_cannot_start_fail_after_three_starts() {
    let text = "services:
  store: {command: sleep 999, volumes: [/data]}
  app:
    command: sh -c 'echo >/dev/null; date +%N\\ no\\ module; exit 1'
    restart: always
    volumes: ['.:/app']
    scale: 2";
    assert_fails(text, &["cannot start", "no module", "All its 3 starts"]);
}

fn a_service_may_restart_until_its_dependency_listens() {
    require!(need_programs(&["bash", "perl"]));
    let text = "services:
  store:
    command: perl -MSocket -e 'sleep 5; socket S, 2, 1, 0; bind S, sockaddr_in 80, INADDR_ANY; listen S, 1; sleep'
  app: {command: bash -c 'exec 2>&-; true </dev/tcp/store/80 && echo up', restart: on-failure}";
    assert_eq!(output_of(text), ["up"]);
}

fn a_service_may_restart_until_a_file_is_there() {
    let text = "services:
  keys: {command: sh -c 'sleep 5; touch /keys/a', volumes: ['keys:/keys']}
  app: {command: sh -c 'test -e /keys/a && echo up', volumes: ['keys:/keys:ro'], restart: on-failure}
volumes: {keys: {}}";
    assert_eq!(output_of(text), ["up"]);
}

fn a_service_may_get_further_with_each_start() {
    let text = "services:
  app: {command: sh -c 'printf a >>/tmp/steps; grep aaaaa /tmp/steps', restart: on-failure}";
    assert_eq!(output_of(text), ["aaaaa"]);
}
