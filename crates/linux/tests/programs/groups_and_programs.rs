//! Groups of nodes, and several programs on one machine.

use std::collections::BTreeSet;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{Describe as _, Shrink as _, Subject as _};

use crate::{cluster, output, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        groups_have_their_own_names_and_commands,
        a_group_has_its_own_faults,
        the_nodes_of_a_group_share_their_bugs_and_two_groups_do_not,
        a_fault_kills_one_program_of_a_machine,
        a_server_that_ends_under_a_living_shell_is_named,
        such_a_server_starts_again_if_its_disk_has_failed,
    ]
}

fn groups_have_their_own_names_and_commands() {
    let text = "[faults]\n\
        [group.broker]\ncount = 2\nready = '.'\ncommand = 'echo {name} {id} {db.address}; sleep 999'\n\
        [group.db]\nready = '.'\ncommand = 'sleep 1; getent hosts $(hostname); echo {broker.addresses}; sleep 999'";
    let outcome = run(&cluster(text), 1).unwrap();
    let mut lines =
        Vec::from_iter(output(&outcome).into_iter().map(|it| it.replace("        ", " ")));
    lines[..2].sort();
    assert_eq!(
        lines,
        ["broker0 0 10.0.0.3", "broker1 1 10.0.0.3", "10.0.0.3 db", "10.0.0.1,10.0.0.2"]
    );
}

fn the_nodes_of_a_group_share_their_bugs_and_two_groups_do_not() {
    let signature = |failing: &str| {
        let command = format!("command = '[ {{name}} != {failing} ] && sleep 999'");
        let text = format!("[faults]\n[group.broker]\ncount = 2\n{command}\n[group.db]\n{command}");
        run(&cluster(&text), 1).unwrap().signature().unwrap()
    };
    assert_eq!(signature("broker0").violation, "NodeEnded");
    assert_eq!(signature("broker0"), signature("broker1"));
    assert_ne!(signature("broker0"), signature("db"));
}

fn a_group_has_its_own_faults() {
    let cluster = cluster(
        "[group.broker]\ncount = 2\ncommand = 'a'\nleave_out = ['crash', 'restart']\n\
         [group.db]\ncommand = 'b'\nleave_out = ['partition']\n\
         [group.db.faults.pause]\ncount = 1\nlasts = '1s'",
    );
    let mut kinds = [(); 3].map(|()| BTreeSet::new());
    for plan in (0..200).map(|seed| cluster.schedule(Seed(seed))) {
        for planned in plan.faults() {
            planned
                .fault
                .nodes()
                .iter()
                .for_each(|it| _ = kinds[it.index()].insert(planned.fault.kind()));
        }
        let lines = plan.describe();
        assert!(
            lines.iter().all(|line| !line.contains("restart") && !line.contains("n2")),
            "{lines:?}"
        );
        assert!(lines.iter().any(|line| line.contains(" db")), "{lines:?}");
    }
    assert_eq!(Vec::from_iter(kinds[2].clone()), ["one_way", "pause", "slow_link"]);
    assert!(
        kinds[0].contains("power_loss")
            && kinds[1].contains("partition")
            && !kinds[0].contains("crash")
    );
}

fn a_fault_kills_one_program_of_a_machine() {
    let nodes = "[nodes]\nready = '.'\ncommand = 'echo server {start}; sleep 999'\n\
        [nodes.program.monitor]\ncommand = 'sleep 0.1; echo monitor {start}; sleep 999'\n";
    let action = "[faults]\n[actions.oom]\ncount = 1\nkills = 'monitor'\ndown = '1s'";
    let outcome = run(&cluster(&format!("{nodes}{action}")), 1).unwrap();
    assert_eq!(output(&outcome), ["server 0", "monitor 0", "monitor 1"]);

    let by_default = (0..30).flat_map(|seed| cluster(nodes).schedule(Seed(seed)).describe());
    assert!(
        Vec::from_iter(by_default).iter().any(|line| line.contains("its program 'main' is killed"))
    );
    let failure =
        run(&cluster(&nodes.replace("monitor {start}; sleep 999", "bye")), 1).unwrap().failure;
    assert!(failure.unwrap().message.starts_with("the program 'monitor' of n0 has ended"));
}

/// A register whose server runs beside another program.
fn beside_another(mistake: &str, before: &str, faults: &str) -> quorate_run_core::Cluster {
    cluster(&format!(
        "length = '5s'\nrecovery_timeout = '9s'\n\
         [nodes]\ncommand = '{before} {{quorate}} @register {mistake} & sleep 999 & wait'\n\
         [clients]\ncount = 1\nmodel = 'register'\noperations = ['read', 'write']\n\
         command = '{{quorate}} @register-client {{addresses}}'\n{faults}"
    ))
}

fn a_server_that_ends_under_a_living_shell_is_named() {
    let failure = run(&beside_another("ends", "", "[faults]"), 1).unwrap().failure.unwrap();
    assert_eq!(failure.violation, "NodeEnded");
    assert!(
        failure.headline().ends_with("of n0 has ended with exit code 3: fatal: tired"),
        "{failure}"
    );
    // A crash that comes later does not hide that.
    let crash = "[[triggered]]\nfault = 'crash'\non = 'output:late'";
    let hidden = beside_another("ends", "(sleep 4; echo late) &", crash);
    assert_eq!(run(&hidden, 1).unwrap().failure.unwrap().violation, "NodeEnded");
    // A shell that starts it again keeps the node alive.
    let again = beside_another("ends", "again() { \"$@\" || \"$@\"; }; again", "[faults]");
    assert_eq!(run(&again, 1).unwrap().failure, None);
}

fn such_a_server_starts_again_if_its_disk_has_failed() {
    let full = "[faults.write_error]\ncount = 2";
    let outcome = run(&beside_another("none", "", full), 1).unwrap();
    assert_eq!(outcome.failure, None);
    assert!(outcome.faults["restart"] > 0, "{:?}", outcome.faults);
}
