//! Tests what `quorate run` and `replay` leave in the folder of a run, and what a report says of it.
#![expect(clippy::disallowed_methods, reason = "the tests read folders")]

use std::fs;
use std::path::{Path, PathBuf};

use insta::assert_snapshot;
use quorate_testing::require;

use crate::common::{Workdir, read};
use crate::run_programs::folder_with;

const ONE_SEED: &str = "run cluster.toml --seed 1 --no-shrink";

/// A node that says the file `word`.
const PARROT: &str = "length = '1s'\nsettle = '0s'\nfails_on = 'BUG'\n[faults]\n\
    [actions.look]\ncommand = 'true'\n\
    [nodes]\nready = 'up'\ncommand = 'echo up; sleep 0.5; cat word; exec sleep 999'";

fn names_in(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).expect("a folder").flatten();
    let mut names = Vec::from_iter(entries.map(|it| it.file_name().to_string_lossy().into_owned()));
    names.sort();
    names
}

/// The folder of the one run that has left any.
fn saved_run(folder: &Workdir) -> PathBuf {
    let entries = fs::read_dir(folder.join("out")).expect("a folder").flatten();
    entries.map(|it| it.path()).find(|it| it.is_dir()).expect("a run is saved")
}

#[test]
fn an_aborted_run_shows_its_last_lines_and_leaves_a_folder_that_replays() {
    let cluster = "[group.db]\ncommand = 'echo no key; sh start.sh'";
    let folder = require!(folder_with(cluster));
    folder.write("start.sh", "true\r\n");
    assert_snapshot!(folder.run(ONE_SEED).expect_refusal(), @"
    $ quorate run cluster.toml --seed 1 --no-shrink
    --- stderr
    error: cluster, seed 1: on db, `sh` runs the script [FOLDER]/start.sh, which ends its lines with a carriage return (CRLF or CR)
      The last lines of db:
      | no key
      The run is saved in out/cluster-1, its output in out/cluster-1/output.log
    help:  save it as UTF-8 without a byte-order mark, with Unix line endings (LF)
    --- exit code 2
    ");
    let log = read(&folder.join("out/cluster-1/output.log"));
    assert!(log.contains("db  no key") && log.contains("the run is aborted"), "{log}");
    let again = folder.run("replay out/cluster-1 --out again").expect_refusal();
    assert!(again.stderr.contains("carriage return"), "{again}");
    assert_eq!(read(&folder.join("again/output.log")), log);
}

#[test]
fn the_summary_lists_a_call_that_is_not_simulated() {
    let cluster = "user = 'root'\nlength = '1ms'\ncheck = '! mknod disk b 8 0'\n[faults]\n\
        [group.db]\nready = 'up'\ncommand = 'echo up; exec sleep 999'";
    let folder = require!(folder_with(cluster));
    let entry = "mknod of a device (mknod on db)";
    let run = folder.run(ONE_SEED).expect_code(0);
    assert!(run.stdout.contains(&format!("{entry} in 1 run")), "{run}");
    let lines = folder.run(&format!("{ONE_SEED} --format json")).expect_code(0).json_lines();
    assert_eq!(lines.last().expect("a summary")["unsimulated_calls"][entry], 1);
}

#[test]
fn a_run_that_a_search_has_chosen_is_saved_as_it_was_aborted() {
    let cluster = "length = '1s'\nsettle = '0s'\ncheck = 'true'\n[faults.crash]\ncount = '0..2'\n\
        down = '1ms'\n[nodes]\nready = 'up'\n\
        command = '[ {start} = 2 ] && no-such-program; [ $? = 127 ] && exit 127; echo up; exec sleep 999'";
    let folder = require!(folder_with(cluster));
    folder.run("run cluster.toml --from 1 --jobs 2").expect_code(2);
    assert!(read(&saved_run(&folder).join("output.log")).contains("the run is aborted"));
}

#[test]
fn a_replay_into_the_folder_of_a_failure_leaves_only_its_own_files() {
    let folder = require!(folder_with(PARROT));
    folder.write("word", "BUG\n");
    folder.run(ONE_SEED).expect_code(1);
    let saved = folder.join("out/cluster-1");
    fs::create_dir(saved.join("others")).expect("it is made");
    fs::copy(saved.join("repro.toml"), saved.join("others/a.toml")).expect("it is copied");
    folder.write("out/cluster-1/notes.txt", "mine");
    let of_failure = names_in(&saved);
    folder.run("replay out/cluster-1 --out out/cluster-1").expect_code(1);
    assert_eq!(names_in(&saved), of_failure);

    folder.write("word", "fine\n");
    folder.run("replay out/cluster-1 --out out/cluster-1");
    let of_pass =
        ["history.jsonl", "index.html", "notes.txt", "output.log", "repro.toml", "trace.jsonl"];
    assert_eq!(names_in(&saved), of_pass);
}

#[test]
fn a_report_counts_and_names_no_operations_that_its_schedule_lacks() {
    let folder = require!(folder_with(PARROT));
    folder.write("word", "BUG\n");
    let said = folder.run(ONE_SEED).expect_code(1).stdout;
    assert!(said.contains("Not shrunk: the run has 1 operator action."), "{said}");
    assert!(!said.contains("history.jsonl"), "{said}");
}

#[test]
fn a_folder_after_the_option_gdb_is_not_taken_for_a_process() {
    let folder = Workdir::with("repro.toml", "");
    let error = |args| folder.run(args).expect_refusal().stderr;
    assert_eq!(error("replay --gdb repro.toml"), error("replay repro.toml --gdb"));
    assert!(error("replay --gdb n0").contains("required arguments"));
}

#[test]
fn an_archive_or_a_repro_file_beyond_its_limit_is_refused_before_it_is_read() {
    let folder = require!(folder_with(PARROT));
    for (size, limit) in [(1 << 30, "256 MiB"), (1 << 40, "64 GiB")] {
        let mut header = tar::Header::new_gnu();
        header.set_path("manifest.json").expect("a name");
        header.set_size(size);
        header.set_cksum();
        fs::write(folder.join("huge.tar"), header.as_bytes()).expect("a file");
        let said = folder.run("replay huge.tar").expect_refusal().stderr;
        assert!(said.contains(limit), "{said}");
    }
    let said = folder.run("replay /dev/zero").expect_refusal().stderr;
    assert!(said.contains("64 MiB"), "{said}");
}

#[test]
fn a_huge_line_or_list_gets_a_short_refusal() {
    let folder = Workdir::with("wide.toml", &format!("a = [{}]", "1,".repeat(2_000_001)));
    let name = "x".repeat(100_000);
    fs::write(folder.join("long.toml"), format!("{name} = [{}]", "1,".repeat(50_000)))
        .expect("a file");
    for (command, expected) in [
        ("sim wide.toml", "2000000 lines and commas"),
        ("sim long.toml", "long.toml:1:1: unknown field 'xxx"),
        ("trace validate /dev/zero", "longer than 32 MiB"),
    ] {
        let said = folder.run(command).expect_refusal().stderr;
        assert!(said.contains(expected) && said.len() < 2_000, "{command}: {said}");
    }
}

#[test]
fn an_archive_is_refused_wherever_it_is_cut() {
    let folder = require!(folder_with(PARROT));
    folder.write("word", "BUG\n");
    folder.run(ONE_SEED).expect_code(1);
    folder.run("pack out/cluster-1 --out a.tar.gz").expect_code(0);
    let compressed = fs::read(folder.join("a.tar.gz")).expect("the archive");
    let mut plain = Vec::new();
    std::io::copy(&mut flate2::read::GzDecoder::new(&compressed[..]), &mut plain).expect("gzip");
    for whole in [compressed, plain] {
        let from_end = [1, 512, 1024, 1536, 100_000].map(|missing| whole.len() - missing);
        for length in [0, 1, 5, 512, 700].into_iter().chain(from_end) {
            fs::write(folder.join("cut.tar"), &whole[..length]).expect("a file");
            let said = folder.run("replay cut.tar").expect_refusal().stderr;
            let why = if length == 0 { "it is empty" } else { "it is cut short" };
            assert!(said.contains(why) && said.contains("quorate pack"), "{length}: {said}");
        }
    }
}
