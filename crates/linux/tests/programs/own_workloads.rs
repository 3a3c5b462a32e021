//! Clients without a model: plain commands, and Antithesis' test templates.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{Describe as _, Subject as _};
use quorate_engine::campaign::{Outcome, shrink_schedule};
use quorate_run_core::Cluster;
use tempfile::TempDir;

use crate::{cluster, output, run, tests};

const NODE: &str = "length = '2s'\n[faults]\n[nodes]\nready = 'up'\n\
    command = 'mkdir {data}/log; echo saved >{data}/log/1; echo up >&2; sleep 999'";
const COMMANDS: [&str; 8] = [
    "first_a",
    "parallel_driver_a",
    "parallel_driver_b",
    "serial_driver_a",
    "singleton_driver_a",
    "anytime_a",
    "eventually_a",
    "finally_a",
];

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        a_command_is_judged_by_its_exit_code,
        the_report_of_a_hang_has_the_error_behind_a_repeated_one,
        clients_can_share_their_files_and_read_those_of_nodes,
        the_commands_of_a_template_keep_their_order,
        each_kind_of_command_can_fail_a_run,
        a_template_waits_for_the_clients_command,
        a_template_does_not_wait_for_a_command_that_only_sleeps,
        a_templates_command_may_take_longer_than_the_recovery,
        a_long_command_gives_the_nodes_no_more_time,
        some_runs_let_a_long_driver_end_before_an_eventually_command,
        the_backups_of_commands_never_run,
        a_bad_template_is_refused,
        nodes_have_to_come_back_after_the_faults,
        shrinking_keeps_the_commands_that_others_count_on,
    ]
}

/// A folder `suite/bank` whose commands print when they begin and end.
fn template(names: &[&str], failing: &str, more: &str) -> (TempDir, Result<Cluster, String>) {
    let folder = TempDir::new().unwrap();
    fs::create_dir_all(folder.path().join("suite/bank")).unwrap();
    for name in names {
        let (path, code) =
            (folder.path().join("suite/bank").join(name), u8::from(*name == failing));
        fs::write(&path, format!("#!/bin/sh\necho +{name}; sleep 0.4; echo -{name}; exit {code}"))
            .unwrap();
        let mode = if name.ends_with(".txt") { 0o644 } else { 0o755 };
        fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    }
    let text = format!("{NODE}\n[clients]\ntemplates = 'suite'\n{more}");
    let cluster = Cluster::from_text(&folder.path().join("cluster.toml"), &text);
    (folder, cluster.map_err(|error| error.to_string()))
}

fn a_command_is_judged_by_its_exit_code() {
    let run =
        |command| run(&cluster(&format!("{NODE}\n[clients]\ncommand = '{command}'")), 1).unwrap();
    let sound = run("read word; test $word = finish");
    assert_eq!((sound.failure, sound.empty), (None, None));
    let failure = run("echo sum is off; exit {id}").failure.unwrap();
    assert_eq!(failure.violation, "CommandFailed");
    assert!(failure.message.starts_with("sum is off\n  the command of c"), "{failure}");
    let retried = run("echo Error: try again; echo sum is off; exit 1").failure.unwrap();
    assert_eq!(retried.headline(), "sum is off");
    let silent = run("echo all is well; sleep 1; exit 1").failure.unwrap();
    assert!(silent.headline().starts_with("the command of c"), "{silent}");
    assert_eq!(run("sleep 999").failure.unwrap().violation, "NoRecovery");
}

fn the_report_of_a_hang_has_the_error_behind_a_repeated_one() {
    let errors = "echo PANIC: no log; for n in $(seq 20); do echo $n FATAL: busy; done; sleep";
    let text = NODE.replace("sleep", errors) + "\n[clients]\ncommand = 'sleep 999'";
    let message = run(&cluster(&text), 1).unwrap().failure.unwrap().message;
    assert!(message.ends_with("errors of n0:\n  | PANIC: no log\n  | 20 FATAL: busy"), "{message}");
}

fn clients_can_share_their_files_and_read_those_of_nodes() {
    let command = "cp -r /quorate/machines/n0 {data}/{name}; sleep 1; cat {data}/*/log/1; \
        ! echo 2>/dev/null >/quorate/machines/n0/log/1";
    for (share, lines) in [(false, 3), (true, 9)] {
        let text = format!("{NODE}\n[clients]\nshare_files = {share}\ncommand = '{command}'");
        let outcome = run(&cluster(&text), 1).unwrap();
        assert_eq!((&outcome.failure, &output(&outcome)[1..]), (&None, &vec!["saved"; lines][..]));
    }
}

fn the_commands_of_a_template_keep_their_order() {
    let (_folder, cluster) = template(&[&COMMANDS[..], &["helper_a"]].concat(), "", "");
    let (cluster, mut reached, mut widest) = (cluster.unwrap(), BTreeSet::new(), 0);
    for seed in 0..14 {
        let outcome = run(&cluster, seed).unwrap();
        assert_eq!((&outcome.failure, outcome.empty), (&None, None));
        let lines = output(&outcome);
        let [_, "+first_a", "-first_a", middle @ .., last, _] = &lines[..] else {
            panic!("{lines:?}")
        };
        let mut running = Vec::new();
        for (sign, name) in middle.iter().map(|line| line.split_at(1)) {
            assert!(name.contains("driver") || name == "anytime_a", "{lines:?}");
            match running.iter().position(|it| *it == name).filter(|_| sign == "-") {
                Some(position) => _ = running.remove(position),
                None => running.push(name),
            }
            let drivers = Vec::from_iter(running.iter().filter(|it| it.contains("driver")));
            assert!(
                drivers.len() < 2 || drivers.iter().all(|it| it.starts_with("par")),
                "{lines:?}"
            );
            widest = widest.max(drivers.len());
        }
        assert!(
            *last == "+eventually_a" || *last == "+finally_a" && running.is_empty(),
            "{lines:?}"
        );
        let drivers = lines.iter().filter(|it| it.starts_with('+') && it.contains("driver"));
        assert!(!lines.contains(&"+singleton_driver_a") || drivers.count() == 1, "{lines:?}");
        reached.extend(outcome.marks.into_keys());
    }
    assert_eq!((reached.len(), widest > 1), (COMMANDS.len(), true));
    assert_eq!(reached, BTreeSet::from_iter(cluster.must_reach()));
}

fn each_kind_of_command_can_fail_a_run() {
    for failing in COMMANDS {
        let beside = if failing.contains("driver") { "anytime_a" } else { "parallel_driver_a" };
        let (_folder, cluster) = template(&[failing, beside], failing, "");
        let failure = run(&cluster.unwrap(), 1).unwrap().failure.unwrap();
        assert!(
            failure.message.contains(&format!("`suite/bank/{failing}` on c0 has ended")),
            "{failure}"
        );
    }
}

fn a_template_waits_for_the_clients_command() {
    let complete =
        r#"echo '{"antithesis_setup":{"status":"complete"}}' >>/run/sdk.jsonl; sleep 999"#;
    for end in [complete, "true"] {
        let command = format!("command = '''sleep 3; echo healthy; {end}'''");
        let (_folder, cluster) = template(&["singleton_driver_a"], "", &command);
        let outcome = run(&cluster.unwrap(), 1).unwrap();
        assert_eq!(
            output(&outcome)[1..],
            ["healthy", "+singleton_driver_a", "-singleton_driver_a"]
        );
        assert_eq!(outcome.failure, None);
    }
}

fn a_template_does_not_wait_for_a_command_that_only_sleeps() {
    for end in ["sleep infinity", "exec sleep 365d", "sleep inf & wait", "tail -f /dev/null"] {
        let command = format!("command = 'sleep 3; echo healthy; {end}'");
        let (_folder, cluster) = template(&["singleton_driver_a"], "", &command);
        let outcome = run(&cluster.unwrap(), 1).unwrap();
        assert_eq!(outcome.failure, None);
        assert_eq!(output(&outcome)[1..3], ["healthy", "+singleton_driver_a"]);
    }
    let waits = "[clients]\ntemplates = '.'\ncommand = 'while sleep 9; do :; done'";
    let failure = run_scripts(&[("anytime_a", "sleep 1")], &format!("{NODE}\n{waits}"), 1).failure;
    assert_eq!(failure.unwrap().violation, "NotReady");
    let complete =
        r#"echo "{\"antithesis_setup\":{\"status\":\"complete\"}}" >>/run/sdk.jsonl; sleep"#;
    let text = format!("{}\n{waits}", NODE.replace("sleep", complete));
    assert_eq!(run_scripts(&[("anytime_a", "sleep 1")], &text, 1).failure, None);
}

/// Runs a cluster file whose own folder has commands with these names and scripts.
fn run_scripts(commands: &[(&str, &str)], text: &str, seed: u64) -> Outcome {
    let folder = TempDir::new().unwrap();
    for (name, script) in commands {
        let path = folder.path().join(name);
        fs::write(&path, format!("#!/bin/sh\n{script}")).unwrap();
        fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
    }
    run(&Cluster::from_text(&folder.path().join("cluster.toml"), text).unwrap(), seed).unwrap()
}

/// A node that outlives all commands, and the template in the cluster file's folder.
fn with_template(settings: &str) -> String {
    format!("{settings}\n{}\n[clients]\ntemplates = '.'", NODE.replace("999", "1d"))
}

fn a_templates_command_may_take_longer_than_the_recovery() {
    for name in COMMANDS {
        let beside = if name.contains("driver") { "anytime_b" } else { "parallel_driver_b" };
        let commands = [(name, "sleep 400; echo done"), (beside, "sleep 1")];
        for settings in ["", "settle = '0s'\ncheck = 'sleep 50'"] {
            let outcome = run_scripts(&commands, &with_template(settings), 1);
            assert_eq!(
                (&outcome.failure, output(&outcome).contains(&"done")),
                (&None, true),
                "{name}"
            );
        }
        let failure = run_scripts(&commands, &with_template("command_timeout = '300s'"), 1).failure;
        let message = failure.unwrap().message;
        assert!(message.contains(name) && message.contains("raise `command_timeout`"), "{message}");
    }
}

fn a_long_command_gives_the_nodes_no_more_time() {
    let kill = "\n[actions.stop]\ncount = 1\nkills = 'main'\ndown = '100s'";
    let outcome =
        run_scripts(&[("singleton_driver_a", "sleep 400")], &(with_template("") + kill), 1);
    let failure = outcome.failure.unwrap();
    assert!(failure.headline().ends_with("an action has not let n0 start"), "{failure}");
}

fn some_runs_let_a_long_driver_end_before_an_eventually_command() {
    let has_ended = |script: &str, seed: u64| {
        let commands = [("singleton_driver_a", script), ("eventually_a", "echo last")];
        let outcome = run_scripts(&commands, &with_template(""), seed);
        assert_eq!((&outcome.failure, output(&outcome).last()), (&None, Some(&"last")));
        output(&outcome).contains(&"done")
    };
    let ended = Vec::from_iter((0..12).filter(|seed| has_ended("sleep 100; echo done", *seed)));
    assert!((1..12).contains(&ended.len()), "{ended:?}");
    assert!(!has_ended("sleep 1d; echo done", ended[0]));
}

fn the_backups_of_commands_never_run() {
    let backups = ["~", ".~2~", ".bak", ".orig", ".sh.save.1"].map(|it| format!("anytime_a{it}"));
    let others = ["anytime_a", "#anytime_a#", ".anytime_a.swp", "anytime_b.v2"];
    let names = Vec::from_iter(backups.iter().map(String::as_str).chain(others));
    let required = template(&names, "", "").1.unwrap().must_reach();
    assert_eq!(required, ["bank/anytime_a succeeds", "bank/anytime_b.v2 succeeds"]);
}

fn a_bad_template_is_refused() {
    let cases: [(&[&str], _, _); 5] = [
        (&["anytime_a", "paralel_driver_a"], "", "paralel_driver_a would never run"),
        (&["README.txt"], "", "suite has no command"),
        (&["anytime_a.txt"], "", "anytime_a.txt is not executable"),
        (&["finally_a"], "", "no command runs while faults are injected"),
        (&["anytime_a"], "model = 'etcd'", "record no history"),
    ];
    for (names, more, why) in cases {
        let error = template(names, "", more).1.unwrap_err();
        assert!(error.contains(why) && error.contains("cluster.toml:7"), "{error}");
    }
}

fn nodes_have_to_come_back_after_the_faults() {
    let failure = |command: &str| {
        let text = format!(
            "length = '1s'\nsettle = '0s'\ncheck = 'test -e /tmp/up1'\n[faults]\n\
             [actions.stop]\ncount = 1\nkills = 'main'\ndown = '40s'\n\
             [nodes]\nready = 'up'\ncommand = '{command}; touch /tmp/up{{start}}; echo up; sleep 999'"
        );
        run(&cluster(&text), 1).unwrap().failure
    };
    assert_eq!(failure("sleep 1"), None);
    let hung = failure("sleep {start}00").unwrap();
    assert!(hung.headline().ends_with("n0 has printed no line that matches `up`"), "{hung}");
}

fn shrinking_keeps_the_commands_that_others_count_on() {
    let names = ["first_a", "parallel_driver_a", "parallel_driver_b", "finally_a"];
    let (_folder, cluster) = template(&names, "finally_a", "");
    let cluster = cluster.unwrap();
    let failure = run(&cluster, 1).unwrap().failure.unwrap();
    let shrunk =
        shrink_schedule(&cluster.schedule(Seed(1)), &failure, cluster.limits().shrink).unwrap();
    let commands = &shrunk.schedule.describe()[1];
    assert!(commands.contains("first_a") && commands.matches("driver").count() == 1, "{commands}");
}
