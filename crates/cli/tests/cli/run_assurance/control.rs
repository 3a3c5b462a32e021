//! The run with destroyed data, which shows whether a check can fail.

use insta::assert_snapshot;
use quorate_testing::{NotRun, need_programs, require};
use serde_json::Value;

use super::{add_http_scripts, assert_claim, assurance};
use crate::common::Workdir;
use crate::run_programs::folder_with;
use crate::transcript::outline;

const MISSED: &str = "missing: the check noticed nothing";
const RUN: &str = "run cluster.toml --from 1 --runs 1 --format json";

/// `/put/NAME` makes a file, and `/has/NAME` looks for it. It does not start without its folder.
const NOTES: &str = r#"
require "./serve.pl";
$folder = shift; -d $folder or die "there is no $folder";
sub answer {
  my (undef, $verb, $name) = split('/', $_[0]);
  $verb eq "put" ? (open(NOTE, ">", "$folder/$name") ? 201 : 500) : -e "$folder/$name" ? 200 : 404
}
serve()
"#;

const PUT: &str = "bash get notes 80 /put/milk";
const HAS: &str = "[ \"$(bash get notes 80 /has/milk)\" != 404 ]";

fn cluster(settings: &str, clients: &str) -> String {
    format!(
        "length = '1s'\nsettle = '1s'\n{settings}\n[faults]\n[group.notes]\nready = 'up'\n\
         prepare = 'mkdir {{data}}/notes'\ncommand = 'exec perl notes.pl {{data}}/notes'\n\
         [clients]\ncount = 1\n{clients}"
    )
}

fn folder(cluster: &str) -> Result<Workdir, NotRun> {
    need_programs(&["bash", "perl"])?;
    let folder = folder_with(cluster)?;
    add_http_scripts(&folder);
    folder.write("notes.pl", NOTES);
    Ok(folder)
}

fn checked_by(check: &str, settings: &str) -> String {
    cluster(&format!("check = '{check}'\n{settings}"), &format!("command = '{PUT}'"))
}

#[test]
fn a_check_that_cannot_fail_is_undecided_unless_a_setting_says_otherwise() {
    let folder = require!(folder(""));
    let blind = format!("{HAS}; echo checked");
    let runs = [
        (HAS, "", 0),
        (&*blind, "", 3),
        (&*blind, "control = 'warn'", 0),
        (&*blind, "known_failures = ['control']", 0),
        (&*blind, "control = 'skip'", 0),
    ];
    let runs = runs.map(|(check, settings, code)| {
        folder.write("cluster.toml", &checked_by(check, settings));
        folder.run("run cluster.toml --from 1 --runs 1").expect_code(code)
    });
    assert_snapshot!(outline(runs));
}

#[test]
fn the_control_is_no_run_and_survives_shards_merges_and_resuming() {
    let folder = require!(folder(&checked_by("true", "control = 'error'")));
    for (args, runs) in [
        ("cluster.toml --from 1 --runs 4 --shard 1/2 --out a", 2),
        ("cluster.toml --from 1 --runs 4 --shard 2/2 --out b", 2),
        ("--resume a", 2),
        ("--merge a b", 4),
    ] {
        let run = folder.run(&format!("run {args} --format json")).expect_code(3);
        assert_eq!(assurance(&run, "control").len(), 1, "{run}");
        assert_claim(&run, "control", "missing: the check noticed nothing");
        let summary = run.json_lines().pop().unwrap();
        assert_eq!([&summary["seeds"], &summary["failures"]], [runs, 0]);
    }
}

#[test]
fn the_summary_has_the_time_of_the_control_but_a_time_limit_does_not_count_it() {
    let folder = require!(folder(&checked_by(HAS, "")));
    let run = folder.run("run cluster.toml --from 1 --runs 2 --format json").expect_code(0);
    let shown_ns = run.json_lines().pop().unwrap()["wall_ns"].as_u64().unwrap();
    let record: Value = serde_json::from_str(&folder.read("out/campaign.json")).unwrap();
    let counted_ns = record["report"]["wall_ns"].as_u64().unwrap();
    // No machine starts the control's programs within a millisecond.
    assert!(shown_ns > counted_ns + 1_000_000, "{counted_ns} ns are saved after\n{run}");
}

#[test]
fn data_outside_the_disks_leave_the_check_untried() {
    let elsewhere = checked_by("true", "").replace("pl {data}/notes", "pl /tmp");
    let run = require!(folder(&elsewhere)).run(RUN).expect_code(0);
    assert_claim(&run, "control", "caveat: the check is untried: the nodes write nothing");
}

#[test]
fn nodes_that_do_not_start_without_their_data_leave_the_check_untried() {
    let command = "[ ! -e /tmp/ran ] && touch /tmp/ran && exec perl";
    let run = require!(folder(&checked_by(HAS, "").replace("exec perl", command))).run(RUN);
    assert_claim(&run.expect_code(0), "control", "caveat: the check is untried");
}

#[test]
fn nodes_have_the_whole_timeout_for_their_start_without_data() {
    // The client's end and the node's start each fit into the timeout, but not both together.
    let settings = format!("check = '{HAS}'\nstart_timeout = '10s'\nrecovery_timeout = '10s'");
    let slow = cluster(&settings, &format!("command = '{PUT}; read finish; sleep 7'"));
    let run = require!(folder(&slow.replace("exec perl", "sleep 7; exec perl"))).run(RUN);
    let noticed = "shown: with the nodes' data destroyed, a run fails (CheckFailed)";
    assert_claim(&run.expect_code(0), "control", noticed);
}

#[test]
fn each_kind_of_workload_gets_its_chance_to_notice() {
    let folder = require!(folder(""));
    let control = |clients: &str| {
        folder.write("cluster.toml", &cluster("", clients));
        assurance(&folder.run(RUN), "control").concat()
    };
    // It checks once it is told to finish.
    let at_finish = control(&format!("command = '{PUT}; read finish; sleep 1; {HAS}'"));
    assert!(at_finish.ends_with("a run fails (CommandFailed)"), "{at_finish}");
    assert!(control(&format!("command = '{PUT}; read finish'")).starts_with(MISSED));

    // It checks all the time.
    for (name, command) in [("first_put", PUT), ("anytime_look", &format!("sleep 0.2; {HAS}"))] {
        let file = format!("suite/{name}");
        folder.write(&file, &format!("#!/bin/sh\n{command}\n"));
        let mut chmod = std::process::Command::new("chmod");
        assert!(chmod.arg("+x").arg(folder.join(file)).status().unwrap().success());
    }
    let meanwhile = control("templates = 'suite'");
    assert!(meanwhile.ends_with("a run fails (CommandFailed)"), "{meanwhile}");
}

#[test]
fn a_history_notices_the_loss_unless_its_client_answers_from_its_own_memory() {
    let client = |read: &str| {
        format!(
            r#"while read line; do case $line in
                 *write*) value=$(echo "$line" | sed 's/.*"value":\([0-9]*\).*/\1/'); result={{}}
                          bash get notes 80 /put/$value >/dev/null ;;
                 *) {read}; result='{{"value":'${{value:-null}}'}}' ;;
               esac; echo '{{"type":"ok","result":'$result'}}'; done"#
        )
    };
    let clients = "model = 'register'\noperations = ['read', 'write']\nkeys = 1\nthink = '200ms'\ncommand = 'sh client'";
    let folder = require!(folder(&cluster("", clients)));
    folder.write("client", &client(r#"[ "$(bash get notes 80 /has/$value)" != 404 ] || value="#));
    let noticed = "shown: with the nodes' data destroyed, a run fails (linearizability)";
    assert_claim(&folder.run(RUN).expect_code(0), "control", noticed);
    folder.write("client", &client(":"));
    assert_claim(&folder.run(RUN).expect_code(3), "control", MISSED);
}

#[test]
fn services_get_new_volumes_and_their_jobs_run_again() {
    let folder = require!(folder(""));
    let compose = |check: &str| {
        format!(
            "services:
               schema: {{command: mkdir /data/notes, volumes: [data:/data]}}
               notes:
                 command: perl notes.pl /data/notes
                 volumes: [data:/data]
                 depends_on: {{schema: {{condition: service_completed_successfully}}}}\n\
             volumes: {{data: }}\n\
             x-quorate: {{length: 1s, faults: {{}}, check: '{check}', clients: {{count: 1, command: {PUT}}}}}"
        )
    };
    let run = "run compose.yaml --from 1 --runs 1 --format json";
    folder.write("compose.yaml", &compose(&HAS.replace('$', "$$")));
    let noticed = "shown: with the nodes' data destroyed, a run fails (CheckFailed)";
    assert_claim(&folder.run(run).expect_code(0), "control", noticed);
    folder.write("compose.yaml", &compose("true"));
    assert_claim(&folder.run(run).expect_code(3), "control", MISSED);
}
