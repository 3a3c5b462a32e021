//! Ends that fail no run, and leave a campaign undecided until the user names them.

use quorate_testing::{need_programs, require};

use super::assurance;
use crate::run_programs::folder_with;

#[test]
fn a_service_that_cannot_start_without_its_peer_is_in_doubt() {
    require!(need_programs(&["getent"]));
    let folder = require!(folder_with(""));
    let services = "services:
  app: {command: sleep infinity, init: true}
  proxy:
    init: true
    command: sh -c 'mkdir /first 2>&- || getent hosts app && exec sleep infinity'
x-quorate:
  length: 100ms
  settle: 1s
  faults: {}
  leave_out: stall
  actions: {long: {group: app, down: 2s}, short: {group: proxy, down: 1s}}";
    folder.write("compose.yaml", services);
    let command = "run compose.yaml --from 1 --runs 2 --format json";
    let judged = assurance(&folder.run(command).expect_code(3), "judged").join("\n");
    assert!(judged.contains("--known-failure needs-peer:proxy"), "{judged}");
    folder.run(&format!("{command} --known-failure needs-peer:proxy")).expect_code(0);
}

#[test]
fn a_listener_that_ends_is_in_doubt_until_it_is_set_aside() {
    require!(need_programs(&["perl"]));
    let listen = "use Socket; socket(S, AF_INET, SOCK_STREAM, 0);
        bind(S, sockaddr_in($ARGV[0], INADDR_ANY)); listen(S, 9); sleep $ARGV[1]";
    for seconds in ["$(({seed} % 4 == 0 ? 2 : 999))", "2"] {
        let folder = require!(folder_with(&format!(
            "fails_on = 'panic'\nlength = '3s'\nsettle = '1s'\nleave_out = ['stall']\n[faults]\n[nodes]\n\
             command = 'perl listen.pl 71 {seconds} & exec perl listen.pl 70 999'"
        )));
        folder.write("listen.pl", listen);
        let command = "run cluster.toml --from 1 --runs 8 --format json";
        let judged = assurance(&folder.run(command).expect_code(3), "judged").join("\n");
        assert!(judged.contains("--known-failure ended:perl"), "{judged}");
        folder.run(&format!("{command} --known-failure ended:perl")).expect_code(0);
    }
}
