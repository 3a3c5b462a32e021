//! Tests `quorate test` on plain commands: its verdicts, its files, and what a test gets.

use insta::assert_snapshot;
use quick_xml::Reader;
use quick_xml::events::Event;
use quorate_testing::{NotRun, need_programs, require};
use serde_json::Value;

use crate::common::{Run, Workdir, finish};
use crate::prerequisites::need_ptrace;
use crate::transcript::refusals;

/// It fails in every other run, by a random byte.
const COIN: &str = r#"
echo 'TAP version 13'
echo 'ok 1 - steady'
[ "$(od -An -N1 -tu1 /dev/urandom)" -lt 128 ] && echo 'ok 2 - coin <&>' && exit
echo 'not ok 2 - coin <&>'
exit 1
"#;

/// A folder with `test.sh`, if this machine can run it.
pub(crate) fn script(text: &str) -> Result<Workdir, NotRun> {
    need_ptrace()?;
    Ok(Workdir::with("test.sh", text))
}

/// The first failure of `quorate test` with these further arguments.
#[track_caller]
pub(crate) fn first_failure(folder: &Workdir, args: &str) -> Value {
    let run = folder.run(&format!("test --format json --from 1 --runs 1000 {args}"));
    run.expect_code(1).json_lines().remove(0)
}

/// The summary of `quorate test` with these further arguments.
#[track_caller]
pub(crate) fn summary(folder: &Workdir, args: &str, exit_code: i32) -> Value {
    let run = folder.run(&format!("test --format json {args}"));
    run.expect_code(exit_code).json_lines().pop().expect("a summary")
}

pub(crate) fn text<'a>(failure: &'a Value, field: &str) -> &'a str {
    failure[field].as_str().unwrap_or_else(|| panic!("no {field} in {failure}"))
}

#[track_caller]
pub(crate) fn assert_same_run(replay: Run) {
    let replay = replay.expect_code(1);
    assert!(replay.stdout.contains("outcome  the same\ntrace    the same"), "{replay}");
}

#[test]
fn a_test_has_the_callers_folder_and_variables_and_changes_no_file() {
    let checks = r#"set -ex
        [ "$(pwd -P)" = "$(cd "$HOME" && pwd -P)" ]
        [ "$GREETING $1 $(nproc)" = "hello {id} 4" ]
        mkdir ~/.cache
        rm test.sh
        sleep 1000 &"#;
    let folder = require!(script(checks));
    let mut command = folder.command("test --runs 3 --processors 4 -- sh test.sh {id}");
    command.env("HOME", folder.path()).env("GREETING", "hello").env_remove("OMP_NUM_THREADS");
    let run = finish(&mut command, "").expect_code(0);
    assert!(run.stdout.ends_with("passed: no failure in 3 runs\n"), "{run}");
    assert!(folder.join("test.sh").exists() && !folder.join(".cache").exists());
}

#[test]
fn a_repro_has_only_the_values_that_were_asked_for_and_replays_with_others() {
    let folder = require!(script("[ \"$MODE\" != strict ]"));
    let mut command = folder.command("test --seed 1 --env MODE -- sh test.sh");
    finish(command.envs([("MODE", "strict"), ("TOKEN", "hunter2"), ("GONE", "1")]), "")
        .expect_code(1);
    for file in ["repro.toml", "repro-full.toml", "trace.jsonl", "index.html", "../campaign.json"] {
        assert!(!folder.read(&format!("out/sh-1/{file}")).contains("hunter2"), "{file}");
    }
    let others = [("TOKEN", "a value that is quite a bit longer"), ("NEW", "1")];
    assert_same_run(finish(folder.command("replay out/sh-1").envs(others), ""));
}

#[test]
fn a_flaky_test_is_named_with_its_rate_at_any_number_of_jobs_and_can_be_set_aside() {
    let folder = require!(script(COIN));
    let failure = first_failure(&folder, "--jobs 1 -- sh test.sh");
    assert_eq!([text(&failure, "test"), text(&failure, "verdict")], ["coin <&>", "flaky"]);
    let percent =
        100 * failure["failed_runs"].as_u64().unwrap() / failure["runs"].as_u64().unwrap();
    assert!((25..=75).contains(&percent), "{failure}");
    assert_eq!(first_failure(&folder, "--jobs 3 -- sh test.sh"), failure);

    let mut command = folder.command("test --from 1 --runs 20 --known-failure");
    let run = finish(command.args(["coin <&>", "--", "sh", "test.sh"]), "").expect_code(0);
    assert!(run.stdout.contains("known    coin <&> failed in "), "{run}");
}

#[test]
fn a_pass_says_no_new_failure_only_if_a_known_one_has_occurred() {
    let folder = require!(script(COIN));
    let last_line = || {
        let mut command = folder.command("test --from 1 --runs 8 --known-failure");
        let run = finish(command.args(["coin <&>", "--", "sh", "test.sh"]), "").expect_code(0);
        run.stdout.lines().last().unwrap().to_owned()
    };
    let flaky = last_line();
    assert!(flaky.ends_with(": no new failure in 8 runs"), "{flaky}");
    folder.write("test.sh", "echo 'TAP version 13'; echo 'ok 1 - coin <&>'");
    let fixed = last_line();
    assert!(fixed.ends_with(": no failure in 8 runs"), "{fixed}");
}

#[test]
fn a_replay_speaks_of_a_test_and_says_how_to_test_a_fix() {
    let folder = require!(script("exit 3"));
    folder.run("test --seed 1 --no-shrink -- sh test.sh").expect_code(1);
    let replay = folder.run("replay out/sh-1").expect_code(1);
    assert!(replay.stdout.contains("\ntest program sh, seed 1: "), "{replay}");
    assert!(!replay.stdout.contains("expected: "), "{replay}");
    assert!(replay.stderr.contains("does not rebuild the test; to test a fix"), "{replay}");
}

#[test]
fn a_known_failure_hides_no_crash() {
    let folder = require!(script("echo 'TAP version 13'; echo 'not ok 1 - old'; kill -SEGV $$"));
    let failure = first_failure(&folder, "--no-shrink --known-failure old -- sh test.sh");
    assert!(text(&failure, "message").starts_with("sh ends with signal SIGSEGV"), "{failure}");
}

#[test]
fn a_command_that_never_passes_is_not_called_flaky() {
    let folder = require!(script("echo 'two and two are five' >&2; exit 3"));
    let failure = first_failure(&folder, "--no-shrink -- sh test.sh");
    assert_eq!(text(&failure, "message"), "sh ends with exit code 3: two and two are five");
    assert_eq!(text(&failure, "verdict"), "fails-always");
}

#[test]
fn a_command_that_needs_another_host_cannot_run_here() {
    require!(need_programs(&["getent"]));
    let folder = require!(script("getent hosts database.invalid"));
    let run = folder.run("test --seed 1 --no-shrink -- sh test.sh").expect_code(2);
    assert!(run.stdout.contains("sh: cannot run here: it needs a network"), "{run}");
}

#[test]
fn a_command_that_needs_a_call_that_is_not_simulated_cannot_run_here() {
    require!(need_programs(&["unshare"]));
    let folder = require!(script("unshare --uts true"));
    let run = folder.run("test --seed 1 --no-shrink -- sh test.sh").expect_code(2);
    assert!(run.stdout.contains("sh: cannot run here: it makes a call that is not"), "{run}");
    folder.write("test.sh", "unshare --uts true || true");
    folder.run("test --seed 1 -- sh test.sh").expect_code(0);
}

#[test]
fn the_junit_file_has_each_test_and_tells_failures_from_errors() {
    let folder = require!(script(COIN));
    let elements = || {
        let xml = folder.read("reports/all.xml");
        let mut reader = Reader::from_str(&xml);
        let events = std::iter::from_fn(|| {
            Some(reader.read_event().unwrap()).filter(|it| *it != Event::Eof)
        });
        events.filter(|event| matches!(event, Event::Start(_) | Event::Empty(_))).count()
    };
    first_failure(&folder, "--no-shrink --junit reports/all.xml -- sh test.sh");
    let xml = folder.read("reports/all.xml");
    assert!(xml.contains(r#"<testsuites tests="2" failures="1" errors="0""#), "{xml}");
    assert!(xml.contains(r#"<testcase classname="sh" name="steady"/>"#), "{xml}");
    assert!(xml.contains(r#"<failure message="coin &lt;&amp;&gt; fails"#), "{xml}");
    assert_eq!(elements(), 5);

    folder.run("test --junit reports/all.xml -- ./missing").expect_refusal();
    assert!(folder.read("reports/all.xml").contains(r#"<error message="cannot run here"#));
    assert_eq!(elements(), 4);
}

#[test]
fn a_campaign_resumes_with_its_own_command_only() {
    let folder = require!(script(COIN));
    folder.run("test --from 1 --runs 30 --no-shrink -- sh test.sh").expect_code(1);
    folder.run("test --resume out -- sh -e test.sh").expect_refusal();
    let run = folder.run("test --resume out --max-failures 2 -- sh test.sh").expect_code(1);
    assert!(run.stdout.contains("ran      30 runs of sh"), "{run}");
}

#[test]
fn bad_commands_and_options_get_a_remedy() {
    let folder = require!(script("true"));
    let commands = [
        "test -- no-such-runner",
        "test -- test.sh",
        "test -- A=1 true",
        "test --env NO_SUCH_VARIABLE -- true",
        "test --timeout 0s -- true",
        "test --junit test.sh/report.xml -- true",
    ];
    assert_snapshot!(refusals(&folder, &commands));
}

#[test]
fn a_cluster_file_that_is_only_a_test_is_judged_by_its_exit_code() {
    require!(need_ptrace());
    for table in ["nodes", "clients"] {
        for (command, code) in [("true", 0), ("false", 1)] {
            let folder = Workdir::with("test.toml", &format!("[{table}]\ncommand = '{command}'"));
            folder.run("run test.toml --seed 1 --no-shrink").expect_code(code);
        }
    }
}
