//! Tests that a sweep passes only what it has tried, and blames only what a fault has done.

use std::process::Command;

use insta::assert_snapshot;
use quorate_testing::{need_programs, require};

use super::fixture::{ATOMIC, IN_PLACE, UNJUDGED, crash, crash_command, project, results};
use crate::common::{Run, Workdir, finish};
use crate::transcript::{refusals, transcript};

#[test]
fn a_write_in_place_fails_and_leaves_the_real_file_alone() {
    let folder = require!(project(IN_PLACE));
    let found = results(&folder, &["--faults", "kill", "--check", "test -s data"], 1);
    assert_eq!(found.summary["verdict"], "failed");
    assert_eq!(found.failures[0]["fault"], "kill");
    assert_eq!(found.failures[0]["point"], "write data");
    assert_eq!(folder.read("data"), "old\n");
}

#[test]
fn an_atomic_save_passes_at_all_points() {
    let summary = results(&require!(project(ATOMIC)), &[], 0).summary;
    assert_eq!(summary["verdict"], "passed");
    assert_eq!(summary["tried_points"], summary["points"]);
}

#[test]
fn a_pass_says_what_it_has_left_out() {
    let folder = require!(project("set -e; for i in 1 2 3 4 5 6 7 8; do echo $i; done > new"));
    let run = crash(&folder, &["--samples", "2", "--disk-states", "3", "--file-system", "xfs"]);
    let run = run.expect_code(0);
    for part in [
        " of 9 file operations were sampled, since many are alike (--samples 2)",
        "up to 3 states of xfs",
        "\npassed: no failure, ",
    ] {
        assert!(run.stdout.contains(part), "{part}\n{run}");
    }
}

#[test]
fn a_command_that_changes_no_file_does_not_pass() {
    let folder = require!(project("cat data"));
    assert_snapshot!(crash(&folder, &["--for", "1h", "--junit", "r.xml"]).expect_code(3));
    assert!(folder.read("r.xml").contains("<error message=\"the command changes no file"));
}

#[test]
fn a_sweep_that_was_cut_short_passes_only_once_it_is_resumed() {
    let folder = require!(project(ATOMIC));
    for limit in ["--runs=2", "--for=1ns"] {
        let summary = results(&folder, &["--faults", "kill", limit], 3).summary;
        assert_eq!(summary["verdict"], "undecided");
        assert_eq!(summary["complete"], false);
        assert_ne!(summary["tried_points"], summary["points"]);
    }
    folder.write("save.sh", IN_PLACE);
    let changed = crash(&folder, &["--resume", "--faults", "kill"]).expect_refusal();
    assert!(changed.stderr.contains("had other options or points"), "{changed}");

    folder.write("save.sh", ATOMIC);
    crash(&folder, &["--resume", "--faults", "kill", "--check", "true"]).expect_refusal();
    let summary = results(&folder, &["--resume", "--faults", "kill", "--for", "1h"], 0).summary;
    assert_eq!(summary["tried_points"], summary["points"]);
}

#[test]
fn what_fails_without_a_fault_is_a_usage_error() {
    let folder = require!(project(IN_PLACE));
    let runs = [
        crash_command(&folder, &[], &["no-such-program"]),
        crash_command(&folder, &[], &["echo new > data"]),
        crash_command(&folder, &[], &["sh", "-c", "echo new > data; echo no luck >&2; exit 7"]),
        crash_command(&folder, &[], &["sh", "-c", "echo 'Overwrite?'; read answer"]),
        crash_command(&folder, &["--timeout", "1s"], &["sleep", "5"]),
        crash(&folder, &["--check", "grep -q never data"]),
        crash(&folder, &["--read", "grep never data"]),
    ];
    assert_snapshot!(transcript(runs.map(Run::expect_refusal)));
    assert!(!folder.join("out").exists());
}

#[test]
fn a_command_that_needs_the_network_is_told_so() {
    require!(need_programs(&["getent"]));
    let folder = require!(project("getent hosts packages.invalid > data"));
    let run = crash(&folder, &[]).expect_refusal();
    assert!(run.stderr.contains("packages.invalid") && run.stderr.contains("offline"), "{run}");
}

#[test]
fn bad_flags_are_refused() {
    let commands = [
        "crash",
        "crash --faults powerloss -- true",
        "crash --file-system zfs -- true",
        "crash --disk-states 0 -- true",
        "crash --check= -- true",
        "crash --read= -- true",
        "crash --read ls --check ls -- true",
        "crash --resume -- true",
    ];
    assert_snapshot!(refusals(&Workdir::new(), &commands));
}

#[test]
fn each_fault_is_a_case_for_junit_however_it_is_spelt() {
    let folder = require!(project("trap '' INT; echo new > data"));
    let flags = ["--faults", "crash,ctrl-c,disk_full", "--check", "test -s data", "--junit=r.xml"];
    crash(&folder, &flags).expect_code(1);
    let xml = folder.read("r.xml");
    for part in ["failures=\"2\" errors=\"0\"", "\"kill\">", "\"disk-full\">", "it had no effect"] {
        assert!(xml.contains(part), "{part}\n{xml}");
    }
}

#[test]
fn a_known_failure_is_counted_and_rules_nothing_out() {
    let folder = require!(project(IN_PLACE));
    let flags = ["--faults", "kill", "--check", "test -s data"];
    let found = results(&folder, &flags, 1);
    let known = ["--known-failure", found.failures[0]["violation"].as_str().unwrap()];
    let run = crash(&folder, &[&flags[..], &known].concat()).expect_code(0);
    assert!(run.stdout.contains("passed: only known failures"), "{run}");
}

#[test]
fn a_command_that_changes_a_file_and_exits_with_1_can_fail_but_not_pass() {
    for (script, exit_code) in [(IN_PLACE, 1), (ATOMIC, 3)] {
        let folder = require!(project(&format!("{script}; exit 1")));
        let found = results(&folder, &["--faults", "kill", "--check", "test -s data"], exit_code);
        assert!(found.summary["gap"].as_str().unwrap().contains("exits with 1"), "{found:?}");
    }
}

#[test]
fn a_sweep_that_seeds_has_ended_resumes_to_its_end() {
    for limit in ["--runs=1", "--runs=2"] {
        let folder = require!(project(ATOMIC));
        let run = crash(&folder, &["--faults", "kill", limit]).expect_code(3);
        assert!(run.stdout.contains("to continue: quorate crash --resume"), "{run}");
        results(&folder, &["--faults", "kill", "--resume"], 0);
    }
}

#[test]
fn each_run_and_each_junit_case_names_its_own_fault() {
    let folder = require!(project(IN_PLACE));
    let flags =
        ["--faults=kill,io-error", "--check=test -s data", "--junit=r.xml", "--format=json"];
    let lines = crash(&folder, &flags).expect_code(1).json_lines();
    assert_eq!(lines[1]["fault"], "io-error");
    assert!(lines[1]["like"].is_object(), "{lines:?}");
    for (line, fault) in lines.iter().zip(["a kill", "an I/O error"]) {
        let message = format!("{fault} leaves data empty, and the check fails");
        assert_eq!(line["message"], message);
        assert!(folder.read("r.xml").contains(&format!("message=\"{message}")));
    }
}

#[test]
fn a_refusal_after_a_fault_prevents_a_pass_and_hides_no_failure() {
    // The simulator refuses to start a script with the line endings of Windows.
    let folder = require!(project(&format!("mkdir new || ./refused; {IN_PLACE}")));
    folder.write("refused", "#!/bin/sh\r\n");
    finish(Command::new("chmod").arg("+x").arg(folder.join("refused")), "").expect_code(0);
    let flags = ["--faults", "io-error", "--check", "test -s data"];
    let faulty = results(&folder, &flags, 1);
    folder.write("save.sh", &format!("mkdir new || ./refused; {ATOMIC}"));
    for summary in [&faulty.summary, &results(&folder, &flags, 3).summary] {
        assert!(summary["gap"].as_str().unwrap().contains("carriage return"), "{summary}");
        assert_eq!(summary["complete"], false);
    }
    let replay = folder.run(&format!("replay {}", faulty.failures[0]["repro"].as_str().unwrap()));
    assert!(replay.stdout.contains("does not prove a fix"), "{replay}");
}

#[test]
fn a_mode_a_link_or_a_folder_that_a_kill_takes_for_good_is_a_failure() {
    let save = "mode=$(stat -c %a data); cp data t; chmod 600 t; echo new >> t";
    let relink = "to=$(readlink now) || exit 0";
    for (script, name) in [
        (format!("{save}; mv t data; chmod $mode data"), Some("wrong-mode")),
        (format!("{save}; chmod $mode t; mv t data"), None),
        (format!("{relink}; rm now; ln -s ./$to now"), Some("lost-link")),
        (format!("{relink}; ln -sf ./$to next; mv -T next now"), None),
        (
            "[ $(readlink now) = data ] || exit 0; ln -sfn half now; ln -sfn whole now".to_owned(),
            Some("wrong-link"),
        ),
        (
            "v=$(readlink now); [ $v != half ] || exit 0; ln -sfn half now; ln -sfn ${v}1 now"
                .to_owned(),
            Some("wrong-link"),
        ),
        ("ln -sfn half now; ln -sfn $(date +%s) now".to_owned(), None),
        ("[ -d .spool ] || exit 0; rmdir .spool; mkdir .spool".to_owned(), Some("lost-folder")),
        ("rmdir .spool; mkdir -p .spool".to_owned(), None),
        ("[ -e .key ] || { : > .key; chmod 600 .key; }".to_owned(), Some("wrong-mode")),
        (": >> .key; chmod 600 .key".to_owned(), None),
    ] {
        let folder = require!(project(&script));
        std::fs::create_dir(folder.join(".spool")).unwrap();
        std::os::unix::fs::symlink("data", folder.join("now")).unwrap();
        let found = results(&folder, &["--faults", "kill"], name.is_some().into());
        let first = found.failures.first().and_then(|it| it["report"]["known_failure"].as_str());
        assert_eq!(first, name, "{script}");
        if name.is_some_and(|it| it.starts_with("wrong-")) {
            assert!(found.failures[0]["message"].as_str().unwrap().contains(" instead of "));
        }
    }
}

#[test]
fn a_step_that_a_second_run_never_makes_up_for_is_no_pass() {
    let once = |step: &str| format!("set -e; [ ! -d begun ] || exit 0; mkdir begun; {step}");
    let save = "cp data t; echo new >> t; sync t";
    let late_mode = format!("set -e; mode=$(stat -c %a data); {save}; chmod 600 t; mv t data");
    let relink = "set -e; to=$(readlink now) || exit 0; rm now; ln -s ./$to now";
    for (script, fault, exit_code, name) in [
        (once("ln -s data new"), "kill", 1, Some("lost-link")),
        (once("mkdir spool"), "kill", 1, Some("lost-folder")),
        (once("ln -s data new"), "power-loss", 3, None),
        (once("ln -s data .new"), "kill", 3, None),
        (once("ln data copy"), "kill", 3, None),
        (once("rm data"), "kill", 3, None),
        ("mkdir -p begun; rm -f data".to_owned(), "kill,power-loss", 0, None),
        (once("chmod 600 data"), "kill", 3, None),
        (once("ln -sfn begun now"), "kill", 3, None),
        ("mkdir -p begun; ln -sfn data new".to_owned(), "kill,power-loss", 0, None),
        ("mkdir -p begun; ln -s data $(date +%s.%N)".to_owned(), "kill,power-loss", 0, None),
        ("d=$(mktemp -d d.XXXXXX); chmod 755 $d; ln -sfn data new".to_owned(), "kill", 0, None),
        ("mkdir app && ln -s ../data app/link".to_owned(), "kill", 3, None),
        (format!("{late_mode}; chmod $mode data"), "power-loss", 1, Some("wrong-mode")),
        (format!("{late_mode}; sync .; chmod $mode data"), "io-error", 1, Some("wrong-mode")),
        (format!("{late_mode}; chmod $mode data || true"), "io-error", 0, None),
        (relink.to_owned(), "power-loss", 1, Some("lost-link")),
        (relink.to_owned(), "io-error", 1, Some("lost-link")),
        (format!("mkdir begun || exit; {relink}"), "kill", 3, None),
        (format!("echo new >> data; {}", relink.replace("now", "logs")), "kill", 3, None),
    ] {
        let folder = require!(project(&script));
        for link in ["now", "logs"] {
            std::os::unix::fs::symlink("data", folder.join(link)).unwrap();
        }
        let run = crash(&folder, &["--faults", fault, "--format", "json"]);
        let first = &run.json_lines()[0]["report"];
        assert_eq!(first["known_failure"].as_str(), name, "{script}\n{run}");
        run.expect_code(exit_code);
    }
}

#[test]
fn text_that_a_second_run_loses_counts_at_the_end_of_a_large_file() {
    let recover = "[ ! -e mark ] || { head -n -1 data > t; mv t data; }";
    let folder = require!(project(&format!(
        "{recover}; : > mark; cp data t; echo new >> t; mv t data; rm mark"
    )));
    let flags = ["--faults", "kill", "--samples", "1"];
    let first_line = "x".repeat(1 << 20);
    folder.write("data", &format!("{first_line}\n{}\n", "y".repeat(1 << 18)));
    let found = results(&folder, &flags, 1);
    let message = found.failures[0]["message"].as_str().unwrap();
    assert!(message.contains("a second run leaves data"), "{message}");

    // A recovery that drops so little may only be making an index anew.
    folder.write("data", &format!("{}\nlast\n", &first_line[..100]));
    assert_eq!(results(&folder, &flags, 3).summary["unjudged_files"][0], "data");
}

#[test]
fn a_check_is_repeated_on_the_same_files_at_a_later_time() {
    let folder = require!(project("touch data; echo begun; sync .; sleep 9; sync .; touch data"));
    let check = "grep -q old data && [ $(($(date +%s) - $(stat -c %Y data))) -lt 5 ]";
    results(
        &folder,
        &["--faults", "kill", "--after-output", "--samples", "20", "--check", check],
        1,
    );
}

#[test]
fn the_file_is_blamed_whose_restoration_makes_the_check_pass() {
    let folder = require!(project("exec 3> index; echo new > data; echo entry >&3"));
    let check = "cat index 2>/dev/null; test -s data || { echo see index; exit 1; }";
    let found = results(&folder, &["--faults", "kill", "--check", check], 1);
    assert_eq!(found.failures[0]["message"], "a kill leaves data empty, and the check fails");
}

#[test]
fn a_check_is_not_repeated_on_the_same_files_unless_their_times_differ() {
    let folder = require!(project("echo new >> data; sync data data data data data data"));
    let check = "dd if=/dev/zero of=/dev/null bs=1 count=2000 2>/dev/null; grep -q old data";
    let found = results(&folder, &["--faults", "kill", "--samples", "20", "--check", check], 0);
    let steps = found.summary["events"].as_u64().unwrap();
    assert!(found.runs().count() > 6 && steps < 4 * 4_000, "{steps}");

    let folder = require!(project("touch other; sync .; touch data; sync .; touch other; sync ."));
    folder.write("other", "");
    let check = "grep -q old data && [ -f other ] && ! [ data -nt other ]";
    results(&folder, &["--faults", "kill", "--samples", "20", "--check", check], 1);
}

#[test]
fn a_check_is_repeated_if_only_a_date_a_hard_link_or_another_mount_differs() {
    for (harm, repair, check) in [
        ("touch -d @0 data", "touch data", "[ $(stat -c %Y data) != 0 ]"),
        ("ln -f data other", "cp data t; mv t other", "[ $(stat -c %h data) = 1 ]"),
        ("mkdir /dev/shm/lock", "rmdir /dev/shm/lock", "[ ! -e /dev/shm/lock ]"),
    ] {
        let folder = require!(project(&format!(
            "cp data other; touch data other; sync .; {harm}; sync .; {repair}"
        )));
        let check = format!("grep -q old data && {check}");
        results(&folder, &["--faults", "kill", "--samples", "20", "--check", &check], 1);
    }
}

#[test]
fn a_tool_for_root_runs_as_root_if_its_caller_is() {
    let folder = require!(project("chown 7 data && echo new >> data"));
    let is_root = Command::new("id").arg("-u").output().unwrap().stdout == b"0\n";
    crash(&folder, &["--faults", "kill", UNJUDGED]).expect_code(if is_root { 0 } else { 2 });
    let folder = require!(project("echo new >> data && chown 7 data"));
    crash(&folder, &["--faults", "kill", UNJUDGED]).expect_code(if is_root { 0 } else { 3 });
    // Only root can write to a copy that a kill has left without its mode.
    let folder = require!(project("umask 777 && cat data > copy && chmod 644 copy"));
    crash(&folder, &["--faults", "kill"]).expect_code(if is_root { 0 } else { 1 });
}
