//! Tests that no wrapper changes a file of the user's, while its tests still get what it prepares.

use std::process::Command;

use quorate_testing::{NotRun, require};
use serde_json::json;

use super::{project, write_program};
use crate::common::{Workdir, finish};
use crate::test_command::{assert_same_run, first_failure, summary, text};

const SWAP: &str = "mv settings aside && cp for-tests settings";
const RESTORE: &str = "mv aside settings";

/// Its runner passes only with the settings for tests, and without an argument.
fn shop(tools: &[&str]) -> Result<Workdir, NotRun> {
    let folder = project(tools, &[("settings", "mine\n"), ("for-tests", "tests\n")])?;
    write_program(&folder, "ctest", "grep -q tests settings && [ $# = 0 ]");
    write_program(&folder, "eslint", "echo fixed > settings");
    Ok(folder)
}

fn write_scripts(folder: &Workdir, path: &str, scripts: &serde_json::Value) {
    let name = path.replace('/', "-");
    folder
        .write(path, &json!({ "name": name, "version": "1.0.0", "scripts": scripts }).to_string());
}

/// A file that was changed and then restored would have another time, so this shows too that no
/// interruption could have left it changed. The recorder makes a link to the runner, which has that
/// effect too.
fn listing(folder: &Workdir) -> String {
    let line = "find . -name out -prune -o -type f ! -name ctest -printf '%p %s %C@\\n'";
    let mut shell = Command::new("sh");
    finish(shell.args(["-c", &format!("{line} | sort")]).current_dir(folder.path()), "").stdout
}

#[track_caller]
fn assert_untouched(folder: &Workdir, command: &str, exit_code: i32) {
    let before = listing(folder);
    assert!(before.contains("./settings"), "{before}");
    summary(folder, &format!("--seed 1 --no-shrink -- {command}"), exit_code);
    assert_eq!(listing(folder), before, "{command}");
}

#[test]
fn what_npm_does_around_the_tests_happens_only_in_the_simulation() {
    let folder = require!(shop(&["npm"]));
    for scripts in [
        json!({ "pretest": SWAP, "test": "./ctest", "posttest": RESTORE }),
        json!({ "pretest": "cp for-tests settings", "test": format!("./ctest; {RESTORE}; true") }),
        json!({ "pretest": "npm run build", "build": SWAP, "test": "./ctest" }),
        json!({ "test": "npm run build && ./ctest", "prebuild": SWAP, "build": "true" }),
        json!({ "pretest": "npm install", "postinstall": SWAP, "test": "./ctest" }),
    ] {
        write_scripts(&folder, "package.json", &scripts);
        assert_untouched(&folder, "npm test --offline", 0);
    }
}

#[test]
fn a_failure_its_replay_and_its_verification_change_no_file() {
    let folder = require!(shop(&["npm"]));
    let scripts = json!({ "pretest": SWAP, "test": "./ctest wrong", "posttest": RESTORE });
    write_scripts(&folder, "package.json", &scripts);
    let before = listing(&folder);
    let failure = first_failure(&folder, "--no-shrink -- npm test --offline");
    assert_same_run(folder.run(&format!("replay {}", text(&failure, "out"))));
    folder.run(&format!("test --verify {}", text(&failure, "out"))).expect_code(1);
    assert_eq!(listing(&folder), before);
}

#[test]
fn a_package_of_a_workspace_gets_what_an_earlier_one_has_prepared() {
    let folder = require!(shop(&["npm"]));
    folder.write("package.json", r#"{"workspaces": ["a", "b"]}"#);
    let first = json!({ "pretest": format!("cd .. && {SWAP}"), "test": "true" });
    write_scripts(&folder, "a/package.json", &first);
    write_scripts(&folder, "b/package.json", &json!({ "test": "cd .. && ./ctest" }));
    assert_untouched(&folder, "npm test --offline --workspaces", 0);
}

#[test]
#[ignore = "its wrappers are downloads; `.ci/run test-runners` runs it"]
fn yarn_and_pnpm_change_no_file_whatever_shell_their_settings_name() {
    let folder = require!(shop(&["yarn", "pnpm"]));
    folder.write(".yarnrc", "script-shell /bin/sh\n");
    folder.write(".npmrc", "shell-emulator=true\n");
    let scripts = json!({ "pretest": "cp for-tests settings", "test": "./ctest" });
    write_scripts(&folder, "package.json", &scripts);
    assert_untouched(&folder, "yarn test", 0);
    assert_untouched(&folder, "pnpm test", 0);
}

#[test]
fn a_step_of_a_script_or_a_makefile_that_is_no_build_is_simulated() {
    let folder = require!(shop(&["make"]));
    for (before, after) in [
        ("cp for-tests settings", ":"),
        ("echo tests >> settings", ":"),
        ("touch flag; rm -f settings; echo tests > settings", "rm -f flag"),
    ] {
        folder.write("test.sh", &format!("{before}\n./ctest\n{after}\n"));
        folder
            .write("Makefile", &format!("test: ready\n\t./ctest\n\t{after}\nready:\n\t{before}\n"));
        assert_untouched(&folder, "sh -e test.sh", 0);
        assert_untouched(&folder, "make", 0);
    }
    folder.write("Makefile", "NOW := $(shell cp for-tests settings)\ntest:\n\t./ctest\n");
    assert_untouched(&folder, "make", 0);
}

#[test]
fn a_shell_function_of_make_is_judged_again_after_a_build() {
    let folder = require!(shop(&["make"]));
    let makefile = |action: &str| {
        let late = format!("$(shell [ -d built ] && {action})");
        format!("test: build\n\t./ctest {late}\nbuild:\n\tmkdir -p built\n")
    };
    folder.write("Makefile", &makefile("cp for-tests settings"));
    assert_untouched(&folder, "make", 0);

    folder.write("settings", "tests\n");
    folder.write("Makefile", &makefile("echo wrong"));
    let run = folder.run("test --seed 1 --no-shrink -- make").expect_code(1);
    assert!(!run.to_string().contains("simulating all of"), "{run}");
}

#[test]
fn a_linter_that_would_rewrite_a_file_does_not_run() {
    let folder = require!(shop(&["make", "npm"]));
    folder.write("settings", "tests\n");
    folder.write("Makefile", "test:\n\ttrue && ./eslint\n\t./ctest\n");
    write_scripts(&folder, "package.json", &json!({ "pretest": "./eslint", "test": "./ctest" }));
    assert_untouched(&folder, "make", 0);
    assert_untouched(&folder, "npm test --offline", 0);
}

#[test]
fn go_leaves_a_profile_of_coverage_alone() {
    let folder = require!(shop(&["go"]));
    folder.write("go.mod", "module m\ngo 1.19");
    folder.write("m_test.go", "package m\nimport \"testing\"\nfunc TestIt(*testing.T) {}");
    assert_untouched(&folder, "go test -coverprofile=settings", 0);
    assert_untouched(&folder, "go test . -coverprofile settings", 0);
}

#[test]
fn the_tests_see_an_out_folder_of_the_project_even_if_it_has_older_results() {
    let folder =
        require!(project(&[], &[("check.sh", "! ls | grep -qx out || ! ls out | grep -q cart")]));
    let run =
        |code| folder.run("test --from 1 --runs 1 --no-shrink -- sh check.sh").expect_code(code);
    assert!(!run(0).stderr.contains("the results go to"));
    folder.write("out/.gitkeep", "");
    assert!(!run(0).stderr.contains("the results go to"));
    folder.write("out/cart.test.js", "");
    assert!(run(1).stderr.contains("the results go to out/quorate-out"));
    folder.run("test --merge out").expect_code(1);
}
