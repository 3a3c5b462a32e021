//! Tests `quorate run` as a whole. The supervisor has tests of its own, in `crates/linux`.
#![expect(clippy::disallowed_methods, reason = "the tests read folders and /proc")]

use std::io::{BufRead as _, BufReader};
use std::process::Stdio;
use std::time::Duration;

use insta::assert_snapshot;
use quorate_testing::{NotRun, require};
use rustix::process::{Pid, Signal, kill_process};

use crate::common::{Workdir, read};
use crate::prerequisites::need_ptrace;
use crate::transcript::{outline, refusals};

/// A node that overwrites its file without a sync, and ends if the file is gone when it starts
/// again.
pub(crate) const FORGETFUL: &str = r#"
length = "1s"
settle = "300ms"
[nodes]
command = """
if [ {start} -gt 0 ] && ! [ -s {data}/state ]; then echo 'the state is gone' >&2; exit 1; fi
echo up; while echo state > {data}/state; do sleep 0.2; done"""
ready = "up"
[clients]
count = 1
model = "register"
operations = ["read"]
command = '''while read line; do echo '{"type":"ok","result":{"value":null}}'; done'''
[faults.power_loss]
count = 2
down = "10ms"
[faults.slow_disk]
count = 3
lasts = "10ms"
factor = 2
"#;

/// A folder with this cluster file, unless the machine forbids ptrace.
pub(crate) fn folder_with(cluster: &str) -> Result<Workdir, NotRun> {
    need_ptrace()?;
    Ok(Workdir::with("cluster.toml", cluster))
}

#[test]
fn a_failure_is_shrunk_and_has_a_folder_that_replays_and_stops() {
    let folder = require!(folder_with(FORGETFUL));
    let found = folder.run("run cluster.toml --from 1 --max-failures 1").expect_code(1);
    let said = found.stdout.clone();
    let replay = said.lines().find_map(|line| line.split_once("quorate replay ")).expect(&said).1;
    let failure = folder.join(replay.trim_end_matches("/repro.toml"));
    // Which run fails first depends on the host's shell, and so does the summary of the campaign.
    let name = said.split_once("in scenario cluster, ").and_then(|it| it.1.split_once(", at "));
    let report = outline([found]).replace(replay.trim_end_matches("/repro.toml"), "out/[RUN]");
    let report = report.replace(name.expect(&said).0, "[RUN]");
    assert_snapshot!(report.split_once("\nran  ").expect("it has a summary").0, @"
    $ quorate run cluster.toml --from 1 --max-failures 1
    failure 1: n0 has ended with exit code 1: the state is gone
      expected: a node exits only right after a disk error, with no restart in between (NodeEnded)
      in scenario cluster, [RUN], at [TIME], step [N]
      To set it aside: --known-failure 'exit code 1: the state is gone'

    Shrunk in [SCHEDULE AND STEPS]

    page     out/[RUN]/index.html
    history  out/[RUN]/history.jsonl
    repro    out/[RUN]/repro.toml
    output   out/[RUN]/output.log
    replay   quorate replay out/[RUN]/repro.toml
    commit   [COMMIT] (quorate [VERSION])
    ");
    let repro = read(&failure.join("repro.toml"));
    assert!(repro.contains("power_loss") && !repro.contains("slow_disk"), "{repro}");
    assert!(read(&failure.join("output.log")).contains("n0  the state is gone"));
    assert!(failure.join("index.html").is_file());

    let again = folder.run(&format!("replay {replay} --format json")).expect_code(1);
    assert_eq!(again.json_lines()[0]["same_trace"], true);

    let until = format!("replay {replay} --until 50ms --out stopped --format json");
    let stopped = folder.run(&until).expect_code(0).json_lines().remove(0);
    assert_eq!(stopped["virtual_ns"], 50_000_000);
    assert!(folder.join("stopped/n0/data").is_dir());
    assert!(folder.join(stopped["cores"][0]["core"].as_str().expect("a core")).is_file());
    assert!(folder.run(&until).expect_code(2).stderr.contains("another run"));
}

#[test]
fn each_run_that_fails_like_an_earlier_one_keeps_a_schedule_that_replays() {
    let folder = require!(folder_with(FORGETFUL));
    let args = "run cluster.toml --from 1 --runs 12 --no-shrink --format json";
    let mut lines = folder.run(args).expect_code(1).json_lines();
    lines.retain(|line| line["like"].is_object());
    assert!(!lines.is_empty());
    for line in lines {
        let [out, name] = ["out", "name"].map(|key| line[key].as_str().expect(key));
        let again = folder.run(&format!("replay {out}/others/{name}.toml"));
        assert!(again.expect_code(1).stdout.contains("the state is gone"));
    }
}

/// The node draws a number as it starts, and tells it later.
const DRAWS_AT_START: &str = r#"
fails_on = "never"
length = "200ms"
settle = "0s"
leave_out = ["stall"]
[faults]
[nodes]
ready = "up"
command = '''
number=$(od -An -N4 -tu4 /dev/urandom); echo up; sleep 0.01
echo '{"antithesis_assert":{"assert_type":"sometimes","message":"'${number##* }'","condition":true}}' \
    >>$ANTITHESIS_SDK_LOCAL_OUTPUT; sleep 9999999'''
"#;

#[test]
fn a_program_that_starts_quickly_draws_anew_in_many_runs() {
    let folder = require!(folder_with(DRAWS_AT_START));
    let run = folder.run("run cluster.toml --from 1 --runs 40 --format json").expect_code(0);
    let summary = run.json_lines().remove(0);
    let numbers = summary["reached"].as_object().expect("marks").len();
    assert_eq!(summary["search"]["cluster"]["starts"], numbers, "{summary}");
    assert!(numbers >= 15, "{summary}");
}

#[test]
fn a_run_that_continues_another_does_not_have_the_name_of_its_seed() {
    let folder = require!(folder_with(&format!("check = 'false'{DRAWS_AT_START}")));
    let names = |args: &str| {
        let run = folder.run(&format!("run {args} --format json")).expect_code(1);
        Vec::from_iter(
            run.json_lines().iter().filter_map(|it| it["name"].as_str().map(String::from)),
        )
    };
    let of_campaign = ["cluster-5", "cluster-from-5-run-2"];
    assert_eq!(names("cluster.toml --from 5 --runs 2 --no-shrink"), of_campaign);
    assert_eq!(names("--merge out"), of_campaign);
    assert_eq!(names("cluster.toml --seed 6 --no-shrink"), ["cluster-6"]);
    let replayed = folder.run("replay out/cluster-5/others/cluster-from-5-run-2.toml").stdout;
    assert!(replayed.contains("in scenario cluster, run 2 of the campaign from seed 5, at"));
}

#[test]
fn shards_of_our_own_server_merge_into_the_sum_of_their_runs() {
    let cluster = "length = '500ms'\nsettle = '500ms'\n[nodes]\nready = '^ready'\n\
        command = '{quorate} serve --data-dir {data} --listen-client-urls http://{address}:2379 \
        --advertise-client-urls http://{address}:2379'\n[clients]\nmodel = 'etcd'\ncount = 2\n\
        [faults.power_loss]\ncount = 1\ndown = '10ms'";
    let folder = require!(folder_with(cluster));
    let summary = |args: &str| {
        let run = folder.run(&format!("run {args} --format json")).expect_code(0);
        let summary = run.json_lines().pop().expect("a summary");
        ["seeds", "events", "operations"].map(|name| summary[name].as_u64().expect("a count"))
    };
    let one = summary("cluster.toml --from 1 --runs 2 --shard 1/2 --out a");
    let other = summary("cluster.toml --from 1 --runs 2 --shard 2/2 --out b");
    assert_eq!(other, summary("cluster.toml --seed 2"));
    assert_eq!(summary("--merge a b"), [0, 1, 2].map(|at| one[at] + other[at]));
}

/// Each run declares two marks, and reaches the one that `{seed}` chooses. None reaches the third.
const MARKS: &str = r#"
check = "true"
[faults]
[nodes]
ready = "up"
command = '''
say() { echo '{"antithesis_assert":{"assert_type":"sometimes","message":"'$1'","condition":'$2'}}'; }
{ say even false; say odd false; say never false; } >>$ANTITHESIS_SDK_LOCAL_OUTPUT
say $([ $(({seed} % 2)) = 0 ] && echo even || echo odd) true >>$ANTITHESIS_SDK_LOCAL_OUTPUT
echo up; sleep 999'''
"#;

#[test]
fn the_summary_lists_the_assertions_that_no_shard_has_reached() {
    let folder = require!(folder_with(MARKS));
    let shards = (1..=8).map(|shard| {
        let args = format!("run cluster.toml --from 1 --runs 8 --shard {shard}/8 --out {shard}");
        let summary = folder.run(&format!("{args} --format json")).json_lines().remove(0);
        assert_eq!(summary["unreached"].as_array().map(Vec::len), Some(2), "{summary}");
        shard.to_string()
    });
    let merge = format!("run --merge {}", Vec::from_iter(shards).join(" "));
    let commands = [&merge, "run cluster.toml --from 1 --runs 8"];
    assert_snapshot!(outline(commands.map(|args| folder.run(args).expect_code(0))));
}

#[test]
fn a_campaign_that_ends_early_says_once_how_to_continue() {
    let folder = require!(folder_with(DRAWS_AT_START));
    let run = folder.run("run cluster.toml --from 1 --for 100ms").to_string();
    assert_eq!(run.matches("to continue: ").count(), 1, "{run}");
    let merged = folder.run("run --merge out");
    assert!(merged.stdout.contains("quorate run --resume DIR --for 10m"), "{merged}");
}

#[test]
fn a_pass_that_says_little_is_no_plain_pass() {
    let folder = require!(folder_with(&MARKS.replace("check = \"true\"", "")));
    assert_snapshot!(outline([folder.run("run cluster.toml --seed 1").expect_code(3)]), @"
    $ quorate run cluster.toml --seed 1
    ran          1 run of cluster: [N] steps, [N] determinism checks
                 [TIME] simulated in [TIME] ([TIME] of processor time)
    warning      tested too little: cluster: 1 of 1 run tested too little (floors not reached: nothing
                 was checked in 1); at most 2 % may
    judged       no exception and no error answer was left unjudged
    next         add assertions, clients, `check` or `fails_on`; --verbose prints statistics
                 for the programs' output: quorate replay cluster.toml --seed 1 --out first-run
    undecided in 1 run, starting at seed 1
    --- exit code 3
    ");

    let few = FORGETFUL.replace("exit 1", "true") + "[floors]\noperations = 9999";
    let lost = "fails_on = 'BUG'\n[faults.sync_error]\ncount = 1\n[nodes]\nready = 'up'\ncommand = \
        'echo up; [ {start} = 0 ] && while date >{data}/a && sync {data}/a; do sleep 1; done'";
    let runs = [few.as_str(), lost].map(|cluster| {
        folder.write("cluster.toml", cluster);
        folder.run("run cluster.toml --seed 1")
    });
    assert_snapshot!(outline(runs));
}

#[test]
fn bad_input_is_named_and_ends_with_2() {
    let folder = require!(folder_with(&FORGETFUL.replace("echo up;", "no-such-program || exit;")));
    folder.write("typo.toml", "[nodes]\ncomand = 'x'");
    let commands = ["run typo.toml", "run missing.toml", "replay smoke --seed 1 --until 1s"];
    assert_snapshot!(refusals(&folder, &commands));
    // The message quotes the host's shell.
    let missing = folder.run("run cluster.toml --from 1").expect_refusal();
    assert!(missing.stderr.contains("no-such-program"), "{missing}");
}

/// The living processes whose command line has this word.
pub(crate) fn processes_with(word: &str) -> usize {
    let entries = std::fs::read_dir("/proc").expect("Linux").flatten();
    let lines = entries.filter_map(|entry| std::fs::read(entry.path().join("cmdline")).ok());
    lines.filter(|line| String::from_utf8_lossy(line).contains(word)).count()
}

#[test]
fn no_process_outlives_an_interrupted_or_killed_supervisor() {
    for signal in [Signal::INT, Signal::KILL] {
        let word = format!("marked-{}-{}", std::process::id(), signal.as_raw());
        let cluster = FORGETFUL
            .replace("echo up;", &format!("sleep 1000 & echo up {word};"))
            .replace("exit 1", "true");
        let folder = require!(folder_with(&cluster));
        let mut command = folder.command("run cluster.toml --from 1 --for 5m");
        let mut child =
            command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().expect("it starts");
        let becomes = |condition: &dyn Fn(usize) -> bool| {
            (0..60_000).any(|_| {
                std::thread::sleep(Duration::from_millis(1));
                condition(processes_with(&word))
            })
        };
        let has_run = becomes(&|count| count > 0);
        kill_process(Pid::from_child(&child), signal).expect("it is there");
        BufReader::new(child.stdout.take().expect("it was piped")).lines().for_each(drop);
        child.wait().expect("it ends");
        assert!(has_run && becomes(&|count| count == 0), "{signal:?}");
    }
}

#[test]
fn a_placeholder_can_be_set_for_a_campaign() {
    let cluster = FORGETFUL.replace("echo 'the state is gone'", "echo {last_words}");
    let folder = require!(folder_with(&format!("{cluster}[vary]\nlast_words = ['bye']")));
    let campaign = "run cluster.toml --from 1 --max-failures 1 --no-shrink --set";
    let said = folder.run(&format!("{campaign} last_words=farewell")).expect_code(1).stdout;
    assert!(said.contains("exit code 1: farewell"), "{said}");
    let misspelled = format!("{campaign} words=farewell");
    assert_snapshot!(refusals(&folder, &["run --resume", &misspelled]), @"
    $ quorate run --resume
    --- stderr
    error: cluster.toml: the scenario has changed since out/campaign.json was written
    help:  restore the file, give the campaign's options again, or begin a new campaign
    --- exit code 2

    $ quorate run cluster.toml --from 1 --max-failures 1 --no-shrink --set words=farewell
    --- stderr
    error: there is no placeholder 'words' to set in cluster.toml
    help:  name one of the table [vary]
    --- exit code 2
    ");
}

/// Each seed prints one of twelve lines.
const MODES: &str = r#"
length = "200ms"
time_unit = "10ms"
settle = "0s"
fails_on = "never"
[nodes]
command = "echo up in mode $(({seed} % 12)) now; exec sleep 9999999"
ready = "up"
[faults]
"#;

#[test]
fn a_search_is_resumed_pooled_and_shown() {
    let folder = require!(folder_with(MODES));
    let features = |args: &str| {
        let run = folder.run(&format!("run {args} --format json")).expect_code(0);
        let summary = run.json_lines().pop().expect("a summary");
        summary["search"]["cluster"]["features"].as_u64().expect("a number")
    };
    let learnt = features("cluster.toml --from 1 --runs 24 --out long");
    assert!(features("cluster.toml --from 100 --runs 2 --out alone") < learnt);
    assert!(features("cluster.toml --from 100 --runs 2 --out pooled --pool long") >= learnt);
    assert_eq!(features("--resume long"), learnt);
    assert_eq!(features("--merge long pooled"), features("--resume pooled"));

    folder.run("view long --out page.html").expect_code(0);
    assert!(read(&folder.join("page.html")).contains(&format!("{learnt} features")));
    folder.write("cluster.toml", &MODES.replace("200ms", "300ms"));
    assert_snapshot!(folder.run("run cluster.toml --pool long").expect_refusal(), @"
    $ quorate run cluster.toml --pool long
    --- stderr
    error: long/campaign.json: this campaign has searched none of these clusters
    help:  name one that had the same cluster file and --set
    --- exit code 2
    ");
}

#[test]
fn a_failed_check_is_among_what_has_happened() {
    let cluster = "length = '1ms'\nsettle = '1ms'\ncheck = 'exit 7'\n[faults]\n\
                   [nodes]\ncommand = 'echo up; exec sleep 999'\nready = 'up'\n";
    let folder = require!(folder_with(cluster));
    let said = folder.run("run cluster.toml --seed 1").expect_code(1).stdout;
    let (_, rest) = said.split_once("What happened:\n").expect(&said);
    let (steps, _) = rest.split_once("\npage ").expect(&said);
    assert!(steps.contains("`check` ends with exit code 7"), "{said}");
}

#[test]
fn a_campaign_ends_with_its_first_run_if_a_service_cannot_start() {
    let folder = require!(folder_with(""));
    folder.write("compose.yaml", "services: {app: {command: 'false', restart: always}}");
    let run = folder.run("run compose.yaml --from 1 --runs 4 --jobs 2").expect_code(4);
    assert!(run.stdout.contains("1 failure in 1 run"), "{run}");
    assert!(run.stdout.contains("where the services do not start"), "{run}");
    assert!(!run.stderr.contains("to continue"), "{run}");
    let replay = folder.run("replay out/compose-1").expect_code(4);
    assert!(replay.stdout.contains("trace    the same"), "{replay}");
    let resumed = folder.run("run --resume").expect_code(4);
    assert!(resumed.stdout.contains("4 of 4 runs"), "{resumed}");
    let json = folder.run("run compose.yaml --from 1 --runs 4 --format json").expect_code(4);
    assert!(json.stderr.contains("the services do not start"), "{json}");
}
