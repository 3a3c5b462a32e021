//! Tests which pairs `quorate crash` tries, that each of its runs ends, and that its failures can be
//! replayed like any other.

use std::collections::BTreeSet;
use std::process::Command;

use quorate_testing::{NotRun, need, need_programs, require};
use serde_json::Value;

use crate::common::{Workdir, finish};
use crate::gdb::debug;

const NOTES: &str = "what nobody else may read\n";
const IN_PLACE: &str = r#"read -r old <notes; echo "$old, and more" >notes"#;
const BY_RENAME: &str = r#"read -r old <notes; echo "$old, and more" >new && mv new notes"#;

/// A folder with this command in `tool.sh`, and with `notes`.
fn project(script: &str) -> Result<Workdir, NotRun> {
    need("a machine that can simulate", quorate_run::try_check_machine().is_ok())?;
    let folder = Workdir::with("tool.sh", script);
    folder.write("notes", NOTES);
    Ok(folder)
}

/// The lines of JSON of a sweep, of which the last is the summary.
struct Sweep(Vec<Value>);

impl Sweep {
    #[track_caller]
    fn of(folder: &Workdir, flags: &str, check: Option<&str>, exit_code: i32) -> Sweep {
        let jobs = if flags.contains("--jobs") { "" } else { "--jobs 1" };
        let mut command = folder.command(&format!("crash --format json {jobs} {flags}"));
        command.args(check.map(|line| format!("--check={line}"))).args(["--", "sh", "tool.sh"]);
        Sweep(finish(&mut command, "").expect_code(exit_code).json_lines())
    }

    fn grid(&self) -> &[Value] {
        self.0.last().and_then(|summary| summary["grid"].as_array()).expect("there is a grid")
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
        self.0[0]["repro"].as_str().expect("there is a failure")
    }
}

fn replay(folder: &Workdir, args: &str, exit_code: i32) -> Value {
    let run = folder.run(&format!("replay --format json {args}")).expect_code(exit_code);
    run.json_lines().pop().expect("there is a line")
}

#[test]
fn many_siblings_are_sampled_and_the_file_beside_them_is_not() {
    let script =
        "for f in src/a*/*.py pyproject.toml src/notes.txt src/z*/*.py; do echo new >>$f; done";
    let mut counts = Vec::new();
    for last in ['e', 'z'] {
        let folder = require!(project(script));
        folder.write("pyproject.toml", NOTES);
        folder.write("src/notes.txt", NOTES);
        for letter in 'a'..=last {
            folder.write(&format!("src/app/mod{letter}.py"), NOTES);
            folder.write(&format!("src/zone{letter}/main.py"), NOTES);
        }
        let sweep = Sweep::of(&folder, "--faults kill", Some("true"), 0);
        let last = format!("src/zone{last}/main.py");
        for path in ["src/app/moda.py", "pyproject.toml", "src/notes.txt", &last] {
            assert!(sweep.points().contains(&&*format!("write {path}")), "{:?}", sweep.points());
        }
        counts.push(sweep.points().len());
    }
    assert_eq!(counts, [6, 6]);
}

#[test]
fn a_file_that_existed_is_not_lost_among_new_ones() {
    let folder =
        require!(project("for f in a b c d e f notes g h i j k l m; do echo new >>$f; done"));
    let sweep = Sweep::of(&folder, "--faults kill --samples 2", Some("true"), 0);
    assert_eq!(sweep.points(), ["create a", "write a", "write notes", "create m", "write m"]);
}

#[test]
fn only_faults_that_can_matter_are_tried_and_any_number_of_jobs_gives_the_same() {
    let folder = require!(project(&format!("{IN_PLACE}; rm other")));
    folder.write("other", "obsolete");
    let alone = Sweep::of(&folder, "", None, 1);
    assert!(alone.faults_at("write notes").contains("disk-full"));
    assert!(alone.faults_at("remove other").contains("io-error"));
    assert!(!alone.faults_at("remove other").contains("disk-full"));
    assert_eq!(alone.faults_at("after the end"), BTreeSet::from(["power-loss"]));
    assert!(!folder.read("out/campaign.json").contains("checkpoint_differed"));
    let repro = folder.read(alone.repro());
    assert!(!repro.contains(NOTES.trim()), "{repro}");
    let together = Sweep::of(&folder, "--jobs 3", None, 1);
    assert_eq!(together.grid(), alone.grid());
    assert_eq!(folder.read(together.repro()), repro);
    assert_eq!(folder.read("notes"), NOTES);
}

#[test]
fn the_power_can_fail_after_the_end() {
    let check = Some(r#"[ "$QUORATE_STATUS" != 0 ] || grep -q more notes"#);
    let folder = require!(project("echo more >>notes"));
    let sweep = Sweep::of(&folder, "--faults power-loss", check, 1);
    assert_eq!(sweep.0[0]["point"], "after the end");
    assert_eq!(replay(&folder, sweep.repro(), 1)["same_trace"], true);
    folder.write("tool.sh", "echo more >>notes; sync notes");
    Sweep::of(&folder, "--faults power-loss", check, 0);
}

#[test]
fn what_a_command_writes_is_newer_than_the_files_of_the_host() {
    // This one has the real day, on which its file was just written.
    let folder = require!(project("echo made >target; [ target -nt notes ]"));
    let mut command = folder.command("crash --jobs 1 --faults kill -- sh tool.sh");
    finish(command.env_remove("QUORATE_TODAY"), "").expect_code(0);
}

#[test]
fn a_daemon_holds_up_no_run_and_has_no_say_in_the_exit_code() {
    for (save, exit_code) in [(IN_PLACE, 1), (BY_RENAME, 0)] {
        let folder = require!(project(&format!("sleep 9999 & (sleep 1; exit 7) & {save}")));
        Sweep::of(&folder, "--faults kill,ctrl-c", None, exit_code);
    }
}

#[test]
fn a_child_may_clean_up_after_ctrl_c_has_ended_its_parent() {
    for (cleanup, exit_code) in [("sleep 1; echo old >notes; exit 1", 0), ("exit 1", 1)] {
        let folder = require!(project("sh child.sh; true"));
        folder.write(
            "child.sh",
            &format!("trap '{cleanup}' INT; : >notes; : >other; echo new >notes"),
        );
        Sweep::of(&folder, "--faults ctrl-c", Some("test -s notes"), exit_code);
    }
}

#[test]
fn a_command_that_waits_for_space_gets_it_and_one_that_hangs_is_killed() {
    let check = Some("grep -qx new notes");
    let folder = require!(project("until echo new >notes; do sleep 25; done"));
    Sweep::of(&folder, "--faults disk-full", check, 0);
    folder.write("tool.sh", "echo new >notes || sleep 99999");
    assert_eq!(Sweep::of(&folder, "--faults disk-full", check, 1).0[0]["violation"], "CheckFailed");
}

#[test]
fn a_recovery_that_drops_its_journal_too_early_fails_only_if_it_is_interrupted() {
    let folder = require!(project("echo new >journal; echo new >notes; : >journal"));
    let [faulty, sound] = [": >journal; echo $line >notes", "echo $line >notes; : >journal"]
        .map(|redo| format!("if read line <journal; then {redo}; fi; test -s notes"));
    Sweep::of(&folder, "--faults kill", Some(&faulty), 0);
    Sweep::of(&folder, "--faults kill --interrupt-recovery", Some(&sound), 0);
    let sweep = Sweep::of(&folder, "--faults kill --interrupt-recovery", Some(&faulty), 1);
    assert_eq!(replay(&folder, sweep.repro(), 1)["same_trace"], true);
    let shrunk = Sweep(folder.run(&format!("shrink --format json {}", sweep.repro())).json_lines());
    assert_eq!(folder.read(shrunk.repro()).matches("[[schedule.trigger]]").count(), 2);
}

#[test]
fn a_replay_follows_a_point_that_has_moved_and_passes_after_the_fix() {
    let folder = require!(project(&format!("sleep 1; {IN_PLACE}")));
    let sweep = Sweep::of(&folder, "--faults kill", None, 1);
    let repro = sweep.repro();
    assert_eq!(replay(&folder, repro, 1)["same_trace"], true);
    let traced = folder.run(&format!("replay {repro} --strace")).expect_code(1);
    assert!(traced.stdout.contains("O_TRUNC") && traced.stdout.contains("SIGKILL"), "{traced}");

    folder.write("tool.sh", IN_PLACE);
    let variant = &replay(&folder, repro, 1)["search"]["found"]["variant"];
    assert_eq!(replay(&folder, &format!("{repro} --variant {variant}"), 1)["same_violation"], true);

    folder.write("tool.sh", BY_RENAME);
    assert_eq!(replay(&folder, repro, 0)["search"]["runs"], 3);
    folder.write("tool.sh", "true");
    let idle = folder.run(&format!("replay {repro}"));
    assert!(idle.stdout.contains("does not prove a fix"), "{idle}");
    folder.write("tool.sh", "exit 3");
    folder.run(&format!("replay {repro}")).expect_code(2);
}

#[test]
fn an_archive_has_the_files_that_only_the_undisturbed_run_reads() {
    let script = r#"read -r old <notes || exit; echo "$old, and more" >notes; . ./later.sh"#;
    let folder = require!(project(script));
    folder.write("later.sh", "true");
    let sweep = Sweep::of(&folder, "--faults kill", None, 1);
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
        void *save_notes(void *text) {
            FILE *file = fopen("notes", "w");
            fputs(text, file);
            fclose(file);
            return 0;
        }
        int main(void) {
            pthread_t thread;
            pthread_create(&thread, 0, save_notes, "new");
            return pthread_join(thread, 0);
        }"#;
    require!(need_programs(&["cc", "gdb"]));
    let folder = require!(project("exec ./save"));
    folder.write("save.c", SAVE);
    let compile = ["-g", "-pthread", "save.c", "-o", "save"];
    finish(Command::new("cc").current_dir(folder.path()).args(compile), "").expect_code(0);
    let sweep = Sweep::of(&folder, "--faults kill", Some("test -s notes"), 1);
    let (said, lines) = debug(&folder, &format!("{} --gdb", sweep.repro()), &["backtrace"]);
    assert!(said.contains("save_notes") && said.contains("fclose"), "{said}");
    assert_eq!(lines[1]["same_trace"], true);
}

/// The command writes to the file that it is given, and renames that to `notes`.
fn sweep_runtime(folder: &Workdir, command: &str) {
    for (target, exit_code) in [("notes", 1), ("new", 0)] {
        folder.write("tool.sh", &format!("exec {command} {target}"));
        let sweep = Sweep::of(folder, "", None, exit_code);
        assert!(exit_code == 0 || sweep.0[0]["violation"] == "DataLost", "{}", sweep.0[0]);
        assert!(!folder.read("out/campaign.json").contains("checkpoint_differed"));
    }
}

#[test]
#[ignore = "starts Node dozens of times"]
fn node_is_swept_on_its_pool_of_threads() {
    const SAVE: &str = "
        import fs from 'node:fs/promises';
        await fs.writeFile(process.argv[2], (await fs.readFile('notes', 'utf8')).toUpperCase());
        await fs.rename(process.argv[2], 'notes');";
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
                Path notes = Path.of("notes");
                Path written = Files.writeString(Path.of(args[0]), Files.readString(notes).toUpperCase());
                Files.move(written, notes, StandardCopyOption.ATOMIC_MOVE);
            }
        }"#;
    require!(need_programs(&["java", "javac"]));
    let folder = require!(project(""));
    folder.write("Save.java", SAVE);
    finish(Command::new("javac").current_dir(folder.path()).arg("Save.java"), "").expect_code(0);
    sweep_runtime(&folder, "java Save");
}
