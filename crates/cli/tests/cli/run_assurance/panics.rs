//! Panics fail a run, and the exceptions of other languages are named.

use std::process::Command;

use insta::assert_snapshot;
use quorate_testing::{need_programs, require};

use super::{assert_claim, assurance};
use crate::common::finish;
use crate::run_programs::folder_with;
use crate::transcript::outline;

const RUN: &str = "run cluster.toml --from 1 --runs 1 --no-shrink";

/// Its flusher panics if a write fails, or at the record that the second argument names. With `exit`
/// the process then ends too.
const JOURNAL: &str = r#"
use std::{env, fs, thread, time::Duration};
fn main() {
    let words: Vec<String> = env::args().collect();
    let last: u32 = words[2].parse().unwrap();
    println!("up");
    let flusher = thread::spawn(move || for record in 1.. {
        thread::sleep(Duration::from_millis(50));
        fs::write("/quorate/data/journal", "record").expect("cannot flush");
        assert!(record != last, "record {} has no checksum", record);
    });
    let _ = flusher.join();
    while words[1] != "exit" {
        thread::sleep(Duration::from_secs(60));
    }
    std::process::exit(7);
}"#;

fn cluster(command: &str, faults: &str) -> String {
    format!(
        "length = '1s'\nsettle = '4s'\ncheck = 'true'\ncontrol = 'skip'\nleave_out = ['stall']\n\
         [nodes]\nready = 'up'\ncommand = '''{command}'''\n[faults]\n{faults}"
    )
}

#[test]
fn a_panic_fails_the_run_unless_it_is_known_or_follows_a_disk_error() {
    require!(need_programs(&["rustc"]));
    let folder = require!(folder_with(&cluster("exec ./journal live 4", "")));
    folder.write("journal.rs", JOURNAL);
    finish(
        Command::new("rustc").arg(folder.join("journal.rs")).arg("--out-dir").arg(folder.path()),
        "",
    )
    .expect_code(0);

    let failed = folder.run(RUN).expect_code(1);
    for part in ["journal.rs:10:9: record 4 has no checksum\n", "(Panicked)"] {
        assert!(failed.stdout.contains(part), "{failed}");
    }
    let replayed = folder.run("replay out/cluster-1").expect_code(1);
    assert!(replayed.stdout.contains("outcome  the same"), "{replayed}");
    let known = format!("{RUN} --known-failure *has*no*checksum");
    folder.run(&known).expect_code(0);

    // The end of the process has the last word, so one name sets the bug aside.
    folder.write("cluster.toml", &cluster("exec ./journal exit 12", ""));
    let failed = folder.run(RUN).expect_code(1);
    assert!(failed.stdout.contains("(NodeEnded)"), "{failed}");
    folder.run(&format!("{RUN} --known-failure NodeEnded")).expect_code(0);

    let json = format!("{RUN} --format json");
    let disk_error = "[faults.write_error]\ncount = 1";
    folder.write("cluster.toml", &cluster("exec ./journal exit 0", disk_error));
    let ended = folder.run(&json).expect_code(0);
    assert!(ended.stdout.contains(r#""halt":1"#), "{ended}");
    assert_claim(&ended, "judged", "shown");
    folder.write("cluster.toml", &cluster("exec ./journal live 0", disk_error));
    let outlived = assurance(&folder.run(&json).expect_code(0), "judged").concat();
    assert!(
        outlived.starts_with("caveat") && outlived.contains("after a disk error"),
        "{outlived}"
    );
}

#[test]
fn a_panic_counts_in_each_form_and_in_the_last_moment() {
    let folder = require!(folder_with(&cluster("echo up; cat printed; sleep 999", "")));
    for printed in [
        "thread 'tokio-runtime-worker' panicked at 'no quorum', src/vote.rs:3:1\n",
        "panicked at src/vote.rs:3:1:\nno quorum\n",
        "  12:00:01 ERROR panic: thread 'vote' panicked at src/vote.rs:3:1:\nno quorum\n",
        "The application panicked (crashed).\nMessage:  no quorum\n",
    ] {
        folder.write("printed", printed);
        let failed = folder.run(RUN).expect_code(1);
        assert!(failed.stdout.lines().next().unwrap().contains("no quorum"), "{failed}");
    }
    let late = cluster("echo up; sleep 999", "").replace("'true'", "'cat printed'");
    folder.write("cluster.toml", &late);
    folder.run(RUN).expect_code(1);
    folder.write("printed", "0 tasks panicked at all\n");
    folder.run(RUN).expect_code(0);
}

#[test]
fn the_exceptions_of_other_languages_are_named_and_can_be_set_aside() {
    let folder = require!(folder_with(&cluster("echo up; cat printed; sleep 999", "")));
    let traceback = "Traceback (most recent call last):\n  File \"a.py\", line 3, in f\n";
    let printed = format!(
        "{traceback}KeyError: 3\n\nDuring handling of the above exception, another exception \
         occurred:\n\n{traceback}Overdrawn: account 17\n\
         2030/01/01 00:00:01 http: panic serving 10.0.1.1:4: nil map\ngoroutine 9 [running]:\n\
         Exception in thread \"flush\" a.Late: by 3 s\n\tat A.b(A.java:1)\n\
         TypeError: log is null\n    at flush (/a/log.js:7:5)\n\
         ERROR a request has failed\n"
    );
    folder.write("printed", &printed);
    let run = "run cluster.toml --from 1 --runs 2";
    let verbose = folder.run(&format!("{run} --verbose --format json")).expect_code(0);
    assert_snapshot!(assurance(&verbose, "judged").concat().replace("; ", "\n"));
    let known = "--known-failure Overdrawn* --known-failure *nil*map";
    assert_snapshot!(outline([folder.run(&format!("{run} {known}")).expect_code(0)]));
}

#[test]
fn a_restart_policy_excuses_only_the_panic_of_a_start() {
    let folder = require!(folder_with(""));
    folder.write("printed", "thread 'main' panicked at src/main.rs:9:5:\nno database\n");
    let run = |first_life: &str| {
        let script = format!(
            "[ -e /tmp/ran ] || {{ : >/tmp/ran; {first_life}; cat printed; exit 101; }}\n\
             echo up; exec sleep 999"
        );
        folder.write("app", &script);
        folder.write(
            "compose.yaml",
            "services: {app: {command: sh app, restart: always, volumes: [/tmp], x-quorate: {ready: up}}}\n\
             x-quorate: {length: 2s, faults: {}}",
        );
        folder.run("run compose.yaml --from 1 --runs 1 --no-shrink --format json")
    };
    assert_claim(&run("true").expect_code(0), "judged", "caveat");
    assert_eq!(run("echo up; sleep 1").expect_code(1).json_lines()[0]["violation"], "Panicked");
}

#[test]
fn a_pass_warns_of_services_that_were_restarted_or_show_no_health() {
    let folder = require!(folder_with(""));
    folder.write("app", "[ -e /tmp/ran ] || { : >/tmp/ran; exit 3; }; echo up; exec sleep 999");
    folder.write(
        "compose.yaml",
        "services:\n  app: {command: sh app, restart: always, volumes: [/tmp], x-quorate: {ready: up}}\n  \
         mailer: {command: sleep 999}\n\
         x-quorate: {length: 2s, faults: {}}",
    );
    let run = folder.run("run compose.yaml --from 1 --runs 1 --format json").expect_code(0);
    assert_eq!(
        assurance(&run, "judged"),
        [
            "caveat: ended by itself, and was restarted: app (exit code 3) in 1 run",
            "caveat: may not work, since it has no health check: mailer (runs) in 1 run",
        ]
    );
}

#[test]
fn a_crash_of_a_nodes_child_fails_the_run_although_the_node_goes_on() {
    let command = "echo up; sh -c 'kill -SEGV $$'; exec sleep infinity";
    let folder = require!(folder_with(&cluster(command, "")));
    let run = folder.run(&format!("{RUN} --format json")).expect_code(1);
    assert_eq!(run.json_lines()[0]["violation"], "ChildCrashed", "{run}");
    folder.run(&format!("{RUN} --known-failure SIGSEGV")).expect_code(0);
}

#[test]
fn the_clocks_start_today_unless_the_file_has_a_year_and_a_saved_run_keeps_its_date() {
    let cluster = cluster("echo up; date -u +'on %F'; exec sleep infinity", "");
    let folder = require!(folder_with(&format!("fails_on = '^on '\n{cluster}")));
    let run = folder.run(&format!("{RUN} --today 2041-03-04")).expect_code(1);
    assert!(run.stdout.contains("on 2041-03-04"), "{run}");
    let replay = folder.run("replay out/cluster-1").expect_code(1);
    assert!(replay.stdout.contains("on 2041-03-04"), "{replay}");
    folder.run("run --resume out --today 2041-03-05").expect_refusal();
    folder.write("cluster.toml", &format!("year = 2052\n{}", folder.read("cluster.toml")));
    let run = folder.run(RUN).expect_code(1);
    // A machine's clock may be a little behind.
    assert!(run.stdout.contains("on 205"), "{run}");
}
