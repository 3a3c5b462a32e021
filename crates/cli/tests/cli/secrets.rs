//! No file that quorate saves has a secret, and a replay finds the values again. All are made up.

use std::io::Read as _;
use std::path::Path;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use flate2::read::GzDecoder;
use quorate_testing::{need_programs, require};

use crate::common::{Run, Workdir, finish, read};
use crate::prerequisites::need_ptrace;

/// Each secret of these tests has this word in it.
const WORD: &str = "qzxjvk";
const KEY: &str = "qzxjvk-41-\"a b\"&<c>'d\\e/-qzxjvk";
const CAMPAIGN: &str = "--from 1 --runs 4 --junit out/junit.xml";

fn run_with(folder: &Workdir, args: &str, variables: &[(&str, &str)]) -> Run {
    finish(folder.command(args).envs(variables.iter().copied()), "")
}

/// All that the files in a folder say, also in the packed data of pages.
fn saved_text(folder: &Path) -> String {
    let mut all = String::new();
    for entry in folder.read_dir().expect("it is a folder") {
        let path = entry.expect("it can be read").path();
        let text = if path.is_dir() { saved_text(&path) } else { read(&path) };
        for packed in
            text.split(['>', '<', '"']).filter(|it| !path.is_dir() && it.starts_with("H4sI"))
        {
            let bytes = BASE64_STANDARD.decode(packed).expect("it is base64");
            GzDecoder::new(&bytes[..]).read_to_string(&mut all).expect("it is packed text");
        }
        all += &text;
    }
    all
}

#[track_caller]
pub(crate) fn assert_no_secret(folder: &Workdir, run: &Run) {
    let text = format!("{}\n{}\n{}", saved_text(&folder.join("out")), run.stdout, run.stderr);
    let leak = text.lines().find(|line| line.contains(WORD));
    assert!(leak.is_none(), "{leak:?}\n{run}");
}

/// What the replay saves has no secret either.
#[track_caller]
pub(crate) fn assert_replays(folder: &Workdir, failure: &str, variables: &[(&str, &str)]) {
    let run = run_with(folder, &format!("replay {failure} --out out/again"), variables);
    assert!(run.stdout.contains("trace    the same"), "{run}");
    assert_no_secret(folder, &run.expect_code(1));
}

#[track_caller]
fn assert_needs(run: Run, name: &str) {
    let run = run.expect_code(2);
    assert!(run.stderr.contains(&format!("set {name} in the environment")), "{run}");
}

#[test]
fn a_test_that_prints_secrets_leaves_only_their_names() {
    require!(need_ptrace());
    let script = r#". ./.env
        echo "DEBUG=$DEBUG LANG=$LANG $DATABASE_URL"
        printf 'error: %s%0300d%s\n' "$SHOP_TOKEN" 0 "$SHOP_TOKEN" "$MAIL_KEY" 0 "$MAIL_KEY"
        exit 1"#;
    let folder = Workdir::with("check", script);
    folder.write(".env", "MAIL_KEY=qzxjvk-of-a-file-qzxjvk\n");
    let url = "mysql://app:qzxjvk77@db/shop";
    let variables = [("SHOP_TOKEN", KEY), ("DATABASE_URL", url), ("DEBUG", "1"), ("LANG", "C")];
    let run = run_with(&folder, &format!("test {CAMPAIGN} -j 2 -- sh check"), &variables);
    assert_no_secret(&folder, &run.expect_code(1));
    let saved = saved_text(&folder.join("out"));
    for line in
        ["DEBUG=1 LANG=C mysql://app:[secret:DATABASE_URL:part1]@db/shop", "[secret:MAIL_KEY@.env]"]
    {
        assert!(saved.contains(line), "{line}");
    }
    assert_replays(&folder, "out/sh-1", &variables);
    let verified = run_with(&folder, "test --verify out/sh-1 --runs 4", &variables);
    assert!(verified.stdout.contains("still there"), "{verified}");
}

#[test]
fn a_command_refers_to_its_secret_unless_that_is_to_be_stored() {
    require!(need_ptrace());
    let folder = Workdir::with("check", "echo $1; exit ${#1}");
    let variables = [("TOKEN", "qzxjvk-12")];
    let test = |flags: &str| {
        let args = format!("test {CAMPAIGN} {flags} -- sh check qzxjvk-12");
        run_with(&folder, &args, &variables).expect_code(1)
    };
    assert_no_secret(&folder, &test(""));
    assert_replays(&folder, "out/sh-1", &variables);
    assert_needs(folder.run("replay out/sh-1"), "TOKEN");

    let packed = run_with(&folder, "pack out/sh-1 --machine-env --out a.tar.gz", &variables);
    assert!(packed.stderr.contains("--env TOKEN"), "{packed}");
    assert_needs(folder.run("replay a.tar.gz"), "TOKEN");
    run_with(&folder, "pack out/sh-1 --machine-env --env TOKEN --out b.tar.gz", &variables)
        .expect_code(0);
    folder.run("replay b.tar.gz").expect_code(1);

    test("--env TOKEN");
    assert!(folder.run("replay out/sh-1").stdout.contains("trace    the same"));
    assert!(!folder.read("out/sh-1/output.log").contains(WORD));
}

#[test]
fn the_secrets_of_a_wrapper_reach_the_tests_and_are_not_saved() {
    require!(need_ptrace());
    require!(need_programs(&["make"]));
    let makefile =
        "include .env\nexport\nDB_PASSWORD = qzxjvk-2\ntest:\n\t./ctest --key=$(MAIL_KEY)\n";
    let folder = Workdir::with("Makefile", makefile);
    folder.write(".env", "MAIL_KEY=qzxjvk-333\n");
    folder.write("ctest", "#!/bin/sh\n[ $1 = --key=$MAIL_KEY ] && exit ${#DB_PASSWORD}${#1}");
    let executable = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    std::fs::set_permissions(folder.join("ctest"), executable).unwrap();
    let run = folder.run(&format!("test {CAMPAIGN} -- make")).expect_code(1);
    // A status is the rest of 816 by 256.
    assert!(run.stdout.contains("exit code 48"), "{run}");
    assert_no_secret(&folder, &run);
    assert!(saved_text(&folder.join("out/programs")).contains("DB_PASSWORD="));
    let failure = run.stdout.split_whitespace().skip_while(|word| *word != "--verify").nth(1);
    assert_replays(&folder, failure.expect("the report names its folder"), &[]);
}

#[test]
fn a_compose_project_keeps_the_names_of_its_variables_and_secrets() {
    require!(need_ptrace());
    let compose = r#"
services:
  worker:
    command: sh -c 'env | grep -v TENANT; cat /run/secrets/*; echo; echo "BUG $$PASSED_TOKEN"; exec sleep 999'
    env_file: worker.conf
    environment:
      - PASSED_TOKEN
      - URL=redis://:${CACHE}@cache
      - TENANT=${TENANT}
      - ADMIN_PASSWORD=qzxjvk-inline
      - DEBUG=${DEBUG}
    secrets: [of_file, of_variable]
secrets:
  of_file: {file: stored.txt}
  of_variable: {environment: PHRASE}
x-quorate: {fails_on: BUG, length: 1s}
"#;
    let folder = Workdir::with("compose.yaml", compose);
    folder.write(".env", "CACHE=qzxjvk20394857qzxjvk\n");
    folder.write("worker.conf", "API_KEY=\"qzxjvk \\\"1\\\" qzxjvk\"\n");
    folder.write("stored.txt", "qzxjvk in a file\n");
    let needed = [("PASSED_TOKEN", KEY), ("PHRASE", "qzxjvk again"), ("TENANT", "qzxjvk-north")];
    let variables = [&needed[..], &[("DEBUG", "1")]].concat();
    let run = run_with(&folder, &format!("run compose.yaml {CAMPAIGN}"), &variables).expect_code(1);
    assert_no_secret(&folder, &run);
    assert_replays(&folder, "out/compose-1", &needed);
    assert_needs(run_with(&folder, "replay out/compose-1", &needed[1..]), "PASSED_TOKEN");

    std::fs::remove_file(folder.join(".env")).unwrap();
    assert_needs(run_with(&folder, "replay out/compose-1", &needed), "CACHE");
    let with_cache = [&needed[..], &[("CACHE", "qzxjvk20394857qzxjvk")]].concat();
    assert_replays(&folder, "out/compose-1", &with_cache);
}

#[test]
fn a_failure_with_a_secret_is_resumed_as_one_and_can_be_set_aside() {
    require!(need_ptrace());
    let cluster = r#"length = "1s"
settle = "0s"
fails_on = "BUG"
[faults]
[nodes]
ready = "up"
environment = { DB_PASSWORD = "qzxjvk-horse-qzxjvk" }
command = 'echo up; sleep 0.5; echo "BUG: $DB_PASSWORD is refused"; sleep 999'
"#;
    let folder = Workdir::with("cluster.toml", cluster);
    let first =
        folder.run("run cluster.toml --from 1 --runs 6 --max-failures 1 -j 1").expect_code(1);
    assert!(first.stdout.contains("--known-failure 'BUG: * is refused'"), "{first}");
    let resumed = folder.run("run --resume out --max-failures 2 -j 2").expect_code(1);
    assert!(!resumed.stdout.contains("failure 2"), "{resumed}");
    assert_no_secret(&folder, &resumed);
    assert_replays(&folder, "out/cluster-1", &[]);
    let known = "--known-failure=BUG:*[secret:DB_PASSWORD@cluster.toml]*";
    let passed = folder.run(&format!("run cluster.toml --from 1 --runs 2 {known}"));
    assert!(!passed.stdout.contains("failure 1"), "{passed}");
    assert_no_secret(&folder, &passed);
}

#[test]
fn a_sweep_shows_a_file_without_its_secrets() {
    require!(need_ptrace());
    let folder = Workdir::with("settings", "user = ann\ntoken = qzxjvk-1-qzxjvk\n");
    folder.write("save", "text=$(cat settings); echo \"$text\" >settings; echo more >>settings");
    let run = folder.run("crash --junit out/junit.xml -- sh save").expect_code(1);
    assert!(run.stdout.contains(r"user = ann\ntoken = ***************"), "{run}");
    assert_no_secret(&folder, &run);
}
