//! Replays failures of `quorate run` after their programs or their machine have changed.
#![expect(clippy::disallowed_methods, reason = "the tests change files")]

use std::fs;
use std::os::unix::fs::PermissionsExt;

use insta::assert_snapshot;
use quorate_testing::{NotRun, require};
use regex_lite::Regex;
use serde_json::{Value, json};

use crate::common::Workdir;
use crate::run_programs::folder_with;
use crate::transcript::outline;

/// The node cannot bear a crash while it is busy. The file `idle` says when that begins.
const CLUSTER: &str = r#"
length = "1s"
settle = "0s"
fails_on = "BUG"
leave_out = ["stall"]
[nodes]
command = """
[ -e {data}/busy ] && echo BUG
echo up; read seconds <idle; sleep $seconds; mkdir {data}/busy; sleep 0.3; rmdir {data}/busy; sleep 9999"""
ready = "up"
[faults.crash]
count = 1
down = "10ms"
"#;

/// A folder with a failure of that cluster in `out/stored`.
fn with_failure() -> Result<Workdir, NotRun> {
    let folder = folder_with(CLUSTER)?;
    folder.write("idle", "0.4\n");
    let fails =
        |seed: &u64| folder.run(&format!("run cluster.toml --seed {seed} --no-shrink")).code == 1;
    let seed = (1..100).find(fails).expect("a seed fails");
    fs::rename(folder.join(format!("out/cluster-{seed}")), folder.join("out/stored"))
        .expect("it is there");
    Ok(folder)
}

fn replay(folder: &Workdir, options: &str, code: i32) -> Value {
    let run = folder.run(&format!("replay out/stored --format json {options}"));
    run.expect_code(code).json_lines().remove(0)
}

/// Which seed fails first depends on the host's shell, and the length of a search on its speed.
fn without_names(text: &str) -> String {
    let varying = r"seed \d+|\d+ variants?|(?m)it was [0-9a-f]{16}$";
    let text = Regex::new(varying).expect("it is one").replace_all(text, "[…]");
    Regex::new(r"(variant[ -])\d+").expect("it is one").replace_all(&text, "$1[N]").into_owned()
}

#[test]
fn a_failure_whose_moment_has_moved_is_found_again_and_its_variant_replays() {
    let folder = require!(with_failure());
    assert_eq!(replay(&folder, "", 1).get("differs"), None);

    folder.write("idle", "0.75\n");
    let line = replay(&folder, "", 1);
    assert_eq!(line["violation"], Value::Null);
    assert_eq!(line["differs"], json!([{ "kind": "contents", "name": "./idle" }]));
    let number = &line["search"]["found"]["variant"];
    replay(&folder, &format!("--variant {number} --out again"), 1);
    let again = folder.run("replay again --format json").expect_code(1).json_lines().remove(0);
    assert_eq!(again["same_trace"], true);
    assert_eq!(again["name"], format!("cluster-variant-{number}"));

    assert_snapshot!(without_names(&outline([folder.run("replay out/stored")])));
}

#[test]
fn a_failure_that_is_gone_is_no_plain_pass() {
    let folder = require!(with_failure());
    folder.write("idle", "99999\n");
    let commands = ["replay out/stored --no-search", "replay out/stored --search-for 1s"];
    assert_snapshot!(without_names(&outline(commands.map(|it| folder.run(it).expect_code(0)))));
}

#[test]
fn a_replay_names_a_missing_file_a_program_earlier_in_the_path_and_another_kernel() {
    let folder = require!(with_failure());
    fs::create_dir(folder.join("bin")).expect("it is made");
    folder.write("bin/mkdir", "#!/bin/sh\n");
    fs::set_permissions(folder.join("bin/mkdir"), PermissionsExt::from_mode(0o755)).expect("ours");
    let path = format!("{}:/usr/bin:/bin", folder.join("bin").display());
    let shadowed = replay(&folder, &format!("--no-search --path {path}"), 0);
    assert_eq!(shadowed["differs"][0], json!({ "kind": "new_file", "name": "./bin/mkdir" }));

    let kernel = fs::read_to_string("/proc/sys/kernel/osrelease").expect("Linux");
    let repro = folder.read("out/stored/repro.toml").replace(kernel.trim(), "2.6.32");
    folder.write("out/stored/repro.toml", &repro);
    fs::remove_file(folder.join("idle")).expect("it is there");
    let line = folder.run("replay out/stored --no-search --format json").json_lines().remove(0);
    let machine =
        json!({ "kind": "machine", "name": "kernel", "is": kernel.trim(), "was": "2.6.32" });
    assert_eq!(line["differs"], json!([{ "kind": "missing", "name": "./idle" }, machine]));
}

#[test]
fn a_replay_names_the_files_that_its_run_has_only_looked_for() {
    let cluster = "length = '1s'\nfails_on = 'BUG'\n[faults]\n[nodes]\nready = 'up'\n\
                   command = '[ -e old ] && [ ! -e new ] && echo BUG; echo up; sleep 999'";
    let folder = require!(folder_with(cluster));
    folder.write("old", "");
    folder.run("run cluster.toml --seed 1 --no-shrink").expect_code(1);
    fs::rename(folder.join("out/cluster-1"), folder.join("out/stored")).expect("it is there");
    fs::rename(folder.join("old"), folder.join("new")).expect("it is there");
    assert_eq!(
        replay(&folder, "--no-search", 0)["differs"],
        json!([{ "kind": "missing", "name": "./old" }, { "kind": "appeared", "name": "./new" }])
    );
}
