//! Tests which pairs `quorate crash` tries, that each of its runs ends, and that its failures can be
//! replayed like any other.

use std::collections::BTreeSet;
use std::process::Command;

use quorate_testing::{need_programs, require};
use serde_json::Value;

use super::fixture::{Results, project, results};
use crate::common::{Workdir, finish};
use crate::gdb::debug;

const SECRET: &str = "what nobody else may read\n";
const IN_PLACE: &str = r#"read -r old <data; echo "$old, and more" >data"#;
const BY_RENAME: &str = r#"read -r old <data; echo "$old, and more" >new && mv new data"#;

#[track_caller]
fn run_sweep(folder: &Workdir, flags: &str, check: Option<&str>, exit_code: i32) -> Results {
    let check = check.into_iter().flat_map(|line| ["--check", line]);
    results(folder, &Vec::from_iter(flags.split_whitespace().chain(check)), exit_code)
}

impl Results {
    fn grid(&self) -> &[Value] {
        self.summary["grid"].as_array().expect("there is a grid")
    }

    fn points(&self) -> Vec<&str> {
        self.grid().iter().filter_map(|row| row["point"].as_str()).collect()
    }

    fn faults_at(&self, point: &str) -> BTreeSet<&str> {
        let rows = self.grid().iter().filter(|row| row["point"] == point);
        let runs = rows.filter_map(|row| row["runs"].as_array()).flatten();
        runs.filter_map(|run| run["fault"].as_str()).collect()
    }

    fn repro(&self) -> &str {
        self.failures[0]["repro"].as_str().expect("there is a failure")
    }
}

fn replay(folder: &Workdir, args: &str, exit_code: i32) -> Value {
    let run = folder.run(&format!("replay --format json {args}")).expect_code(exit_code);
    run.json_lines().pop().expect("there is a line")
}

#[test]
fn many_siblings_are_sampled_and_the_file_beside_them_is_not() {
    let script =
        "for f in src/a*/*.py pyproject.toml src/data.txt src/z*/*.py; do echo new >>$f; done";
    let mut counts = Vec::new();
    for last in ['e', 'z'] {
        let folder = require!(project(script));
        folder.write("pyproject.toml", SECRET);
        folder.write("src/data.txt", SECRET);
        for letter in 'a'..=last {
            folder.write(&format!("src/app/mod{letter}.py"), SECRET);
            folder.write(&format!("src/zone{letter}/main.py"), SECRET);
        }
        let sweep = run_sweep(&folder, "--faults kill", Some("test -s pyproject.toml"), 0);
        let last = format!("src/zone{last}/main.py");
        for path in ["src/app/moda.py", "pyproject.toml", "src/data.txt", &last] {
            assert!(sweep.points().contains(&&*format!("write {path}")), "{:?}", sweep.points());
        }
        counts.push(sweep.points().len());
    }
    assert_eq!(counts, [6, 6]);
}

#[test]
fn a_file_that_existed_is_not_lost_among_new_ones() {
    let folder =
        require!(project("for f in a b c d e f data g h i j k l m; do echo new >>$f; done"));
    let sweep = run_sweep(&folder, "--faults kill --samples 2", Some("test -s data"), 0);
    assert_eq!(sweep.points(), ["create a", "write a", "write data", "create m", "write m"]);
}

#[test]
fn only_faults_that_can_matter_are_tried_and_any_number_of_jobs_gives_the_same() {
    let folder = require!(project(&format!("{IN_PLACE}; rm other")));
    folder.write("data", SECRET);
    folder.write("other", "obsolete");
    let alone = run_sweep(&folder, "", None, 1);
    assert!(alone.faults_at("write data").contains("disk-full"));
    assert!(alone.faults_at("remove other").contains("io-error"));
    assert!(!alone.faults_at("remove other").contains("disk-full"));
    assert_eq!(alone.faults_at("after the end"), BTreeSet::from(["power-loss"]));
    assert!(!folder.read("out/campaign.json").contains("checkpoint_differed"));
    let repro = folder.read(alone.repro());
    assert!(!repro.contains(SECRET.trim()), "{repro}");
    let together = run_sweep(&folder, "--jobs 3", None, 1);
    assert_eq!(together.grid(), alone.grid());
    assert_eq!(folder.read(together.repro()), repro);
    assert_eq!(folder.read("data"), SECRET);
}

#[test]
fn the_power_can_fail_after_the_end() {
    let check = Some(r#"[ "$QUORATE_STATUS" != 0 ] || grep -q more data"#);
    let folder = require!(project("echo more >>data"));
    let sweep = run_sweep(&folder, "--faults power-loss", check, 1);
    assert_eq!(sweep.failures[0]["point"], "after the end");
    assert_eq!(replay(&folder, sweep.repro(), 1)["same_trace"], true);
    folder.write("save.sh", "echo more >>data; sync data");
    run_sweep(&folder, "--faults power-loss", check, 0);
}

#[test]
fn what_a_command_writes_is_newer_than_the_files_of_the_host() {
    // This one has the real day, on which its file was just written.
    let folder = require!(project("echo made >target; [ target -nt data ]"));
    let mut command = folder.command("crash --jobs 1 --faults kill -- sh save.sh");
    finish(command.env_remove("QUORATE_TODAY"), "").expect_code(0);
}

#[test]
fn a_daemon_holds_up_no_run_and_has_no_say_in_the_exit_code() {
    for (save, exit_code) in [(IN_PLACE, 1), (BY_RENAME, 0)] {
        let folder = require!(project(&format!("sleep 9999 & (sleep 1; exit 7) & {save}")));
        run_sweep(&folder, "--faults kill,ctrl-c", None, exit_code);
    }
}

#[test]
fn a_child_may_clean_up_after_ctrl_c_has_ended_its_parent() {
    for (cleanup, exit_code) in [("sleep 1; echo old >data; exit 1", 0), ("exit 1", 1)] {
        let folder = require!(project("sh child.sh; true"));
        folder
            .write("child.sh", &format!("trap '{cleanup}' INT; : >data; : >other; echo new >data"));
        run_sweep(&folder, "--faults ctrl-c", Some("test -s data"), exit_code);
    }
}

#[test]
fn a_command_that_waits_for_space_gets_it_and_one_that_hangs_is_killed() {
    let check = Some("grep -qx new data");
    let folder = require!(project("until echo new >data; do sleep 25; done"));
    run_sweep(&folder, "--faults disk-full", check, 0);
    folder.write("save.sh", "echo new >data || sleep 99999");
    assert_eq!(
        run_sweep(&folder, "--faults disk-full", check, 1).failures[0]["violation"],
        "CheckFailed"
    );
}

#[test]
fn a_recovery_that_drops_its_journal_too_early_fails_only_if_it_is_interrupted() {
    let folder = require!(project("echo new >journal; echo new >data; : >journal"));
    let [faulty, sound] = [": >journal; echo $line >data", "echo $line >data; : >journal"]
        .map(|redo| format!("if read line <journal; then {redo}; fi; test -s data"));
    run_sweep(&folder, "--faults kill", Some(&faulty), 0);
    run_sweep(&folder, "--faults kill --interrupt-recovery", Some(&sound), 0);
    let sweep = run_sweep(&folder, "--faults kill --interrupt-recovery", Some(&faulty), 1);
    assert_eq!(replay(&folder, sweep.repro(), 1)["same_trace"], true);
    let shrunk = folder.run(&format!("shrink --format json {}", sweep.repro())).json_lines();
    assert_eq!(
        folder.read(shrunk[0]["repro"].as_str().unwrap()).matches("[[schedule.trigger]]").count(),
        2
    );
}

#[test]
fn a_replay_follows_a_point_that_has_moved_and_passes_after_the_fix() {
    let folder = require!(project(&format!("sleep 1; {IN_PLACE}")));
    let sweep = run_sweep(&folder, "--faults kill", None, 1);
    let repro = sweep.repro();
    assert_eq!(replay(&folder, repro, 1)["same_trace"], true);
    let traced = folder.run(&format!("replay {repro} --strace")).expect_code(1);
    assert!(traced.stdout.contains("O_TRUNC") && traced.stdout.contains("SIGKILL"), "{traced}");

    folder.write("save.sh", IN_PLACE);
    let variant = &replay(&folder, repro, 1)["search"]["found"]["variant"];
    assert_eq!(replay(&folder, &format!("{repro} --variant {variant}"), 1)["same_violation"], true);

    folder.write("save.sh", BY_RENAME);
    assert_eq!(replay(&folder, repro, 0)["search"]["runs"], 3);
    folder.write("save.sh", "true");
    let idle = folder.run(&format!("replay {repro}"));
    assert!(idle.stdout.contains("does not prove a fix"), "{idle}");
    folder.write("save.sh", "exit 3");
    folder.run(&format!("replay {repro}")).expect_code(2);
}

#[test]
fn an_archive_has_the_files_that_only_the_undisturbed_run_reads() {
    let script = r#"read -r old <data || exit; echo "$old, and more" >data; . ./later.sh"#;
    let folder = require!(project(script));
    folder.write("later.sh", "true");
    let sweep = run_sweep(&folder, "--faults kill", None, 1);
    let elsewhere = Workdir::new();
    let mut pack = folder.command(&format!("pack {} --out", sweep.repro()));
    finish(pack.arg(elsewhere.join("failure.tar.gz")), "").expect_code(0);
    drop(folder);
    let line = replay(&elsewhere, "failure.tar.gz", 1);
    assert!(line["same_trace"] == true && line["same_violation"] == true, "{line}");
}

#[test]
fn gdb_stops_where_the_fault_strikes_a_thread() {
    const SAVE: &str = r#"
        #include <pthread.h>
        #include <stdio.h>
        void *save_data(void *text) {
            FILE *file = fopen("data", "w");
            fputs(text, file);
            fclose(file);
            return 0;
        }
        int main(void) {
            pthread_t thread;
            pthread_create(&thread, 0, save_data, "new");
            return pthread_join(thread, 0);
        }"#;
    require!(need_programs(&["cc", "gdb"]));
    let folder = require!(project("exec ./save"));
    folder.write("save.c", SAVE);
    let compile = ["-g", "-pthread", "save.c", "-o", "save"];
    finish(Command::new("cc").current_dir(folder.path()).args(compile), "").expect_code(0);
    let sweep = run_sweep(&folder, "--faults kill", Some("test -s data"), 1);
    let (said, lines) = debug(&folder, &format!("{} --gdb", sweep.repro()), &["backtrace"]);
    assert!(said.contains("save_data") && said.contains("fclose"), "{said}");
    assert_eq!(lines[1]["same_trace"], true);
}

/// The command writes to the file that it is given, syncs it, and renames that to `data`.
fn sweep_runtime(folder: &Workdir, command: &str) {
    for (target, exit_code) in [("data", 1), ("new", 0)] {
        folder.write("save.sh", &format!("exec {command} {target}"));
        let sweep = run_sweep(folder, "", None, exit_code);
        assert!(
            exit_code == 0 || sweep.failures[0]["violation"] == "DataLost",
            "{}",
            sweep.failures[0]
        );
        assert!(!folder.read("out/campaign.json").contains("checkpoint_differed"));
    }
}

#[test]
#[ignore = "starts Node dozens of times"]
fn node_is_swept_on_its_pool_of_threads() {
    const SAVE: &str = "
        import fs from 'node:fs/promises';
        await fs.writeFile(process.argv[2], (await fs.readFile('data', 'utf8')).toUpperCase());
        await (await fs.open(process.argv[2])).sync();
        await fs.rename(process.argv[2], 'data');";
    require!(need_programs(&["node"]));
    let folder = require!(project(""));
    folder.write("save.mjs", SAVE);
    sweep_runtime(&folder, "node save.mjs");
}

#[test]
#[ignore = "starts a JVM dozens of times"]
fn a_jvm_is_swept() {
    const SAVE: &str = r#"
        import java.nio.file.*;
        class Save {
            public static void main(String[] args) throws Exception {
                Path data = Path.of("data");
                Path written = Files.writeString(Path.of(args[0]), Files.readString(data).toUpperCase());
                java.nio.channels.FileChannel.open(written).force(true);
                Files.move(written, data, StandardCopyOption.ATOMIC_MOVE);
            }
        }"#;
    require!(need_programs(&["java", "javac"]));
    let folder = require!(project(""));
    folder.write("Save.java", SAVE);
    finish(Command::new("javac").current_dir(folder.path()).arg("Save.java"), "").expect_code(0);
    sweep_runtime(&folder, "java Save");
}

#[test]
fn a_stored_failure_keeps_the_words_of_its_sweep() {
    let folder = require!(project(IN_PLACE));
    let sweep = run_sweep(&folder, "--faults ctrl-c", None, 1);
    assert!(folder.read(sweep.repro()).contains(r#"fault = "ctrl-c""#));
    let shrunk = folder.run(&format!("shrink {}", sweep.repro())).expect_code(1);
    folder.write("save.sh", BY_RENAME);
    let fixed = folder.run(&format!("replay {}", sweep.repro())).expect_code(0);
    assert!(fixed.stdout.contains("was tried at each point"), "{fixed}");
    let text = format!("{shrunk}{fixed}");
    assert!(!text.contains("schedule") && !text.contains("shrinking"), "{text}");
}
