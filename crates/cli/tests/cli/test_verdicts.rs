//! Tests that `quorate test` passes only what it has tested, and blames only what is to blame.

use quorate_testing::{need_programs, require};
use serde_json::Value;

use crate::common::{Workdir, finish};
use crate::test_causes::assert_answer;
use crate::test_command::{first_failure, script, summary, text};

const TWO_TESTS: &str = "echo 'TAP version 13'; echo 'ok 1 - a'; echo 'ok 2 - b'";
/// Only a simulated machine has this folder.
const IS_SIMULATED: &str = "[ -d /quorate/data ]";

#[test]
fn a_pass_says_how_many_tests_ran_and_which_rate_it_rules_out() {
    let folder = require!(script(TWO_TESTS));
    let run = folder.run("test --from 1 --runs 10 -- sh test.sh").expect_code(0);
    assert!(run.stdout.contains("work     2 tests ran\n"), "{run}");
    assert!(run.stdout.contains("excludes a failure in 25.9 % or more"), "{run}");
    let summary = summary(&folder, "--from 1 --runs 10 -- sh test.sh", 0);
    assert_eq!(summary["verdict"], "passed");
    assert_eq!(summary["tests"], 2);
    assert!(summary["varied"].as_array().unwrap().contains(&"random".into()), "{summary}");
    let chance_of_passing = (1.0 - summary["excluded_rate"].as_f64().unwrap()).powi(10);
    assert!((chance_of_passing - 0.05).abs() < 1e-9, "{summary}");
}

#[test]
fn only_what_has_had_an_effect_is_listed_as_varied() {
    let folder = require!(script(TWO_TESTS));
    let varied = || summary(&folder, "--from 1 --runs 30 -- sh test.sh", 0)["varied"].clone();
    let idle = varied();
    folder.write("test.sh", "nproc; sleep 0.01");
    let busy = varied();
    for choice in ["processors", "late-timers", "stalls", "thread-order"] {
        let lists = |varied: &Value| varied.as_array().unwrap().contains(&choice.into());
        assert!(lists(&busy) && !lists(&idle), "{choice}: {busy} {idle}");
    }
}

#[test]
fn a_test_that_a_script_runs_again_has_failed() {
    let attempt = "[ $(od -An -N1 -tu1 /dev/urandom) -lt 128 ]";
    let retrying = format!("until {attempt}; do echo 'not ok 1 - coin'; done; echo 'ok 1 - coin'");
    let folder = require!(script(&retrying));
    let failure = first_failure(&folder, "--no-shrink -- sh test.sh");
    assert_eq!([text(&failure, "test"), text(&failure, "verdict")], ["coin", "flaky"]);
    assert!(text(&failure, "message").contains("has succeeded all the same"), "{failure}");
    assert_answer(&folder, &failure, "still-there", 1);

    folder.write("test.sh", "echo '== 1 passed, 1 rerun in 0.02s =='");
    let unnamed = first_failure(&folder, "--no-shrink -- sh test.sh");
    assert!(text(&unnamed, "message").starts_with("sh has retried a test"), "{unnamed}");
}

/// The command passes with one warning, which has these words.
#[track_caller]
pub(crate) fn assert_warns(folder: &Workdir, command: &str, condition: &str, words: &str) {
    let passed = summary(folder, &format!("--from 1 --runs 2 -- {command}"), 0);
    let assurance = passed["assurance"].as_array().expect("a list");
    let warnings = Vec::from_iter(assurance.iter().filter(|it| it["standing"] != "shown"));
    let [warning] = warnings[..] else { panic!("{assurance:?}") };
    assert!(
        warning["condition"] == condition && text(warning, "text").contains(words),
        "{warning}"
    );
}

#[test]
fn a_failure_that_is_only_printed_gets_a_warning() {
    let folder = require!(script("echo 'not ok 1 - inner'; echo 'ok 2 - outer'"));
    assert_warns(&folder, "sh test.sh", "judged", "its output calls inner failed");
    let run = folder.run("test --seed 1 --junit all.xml -- sh test.sh").expect_code(0);
    assert!(run.stdout.ends_with("passed (with 1 warning): no failure in 1 run\n"), "{run}");
    assert!(folder.read("all.xml").contains("<skipped message=\"in 1 of 1 run, the command"));
}

#[test]
fn a_framework_without_its_adapter_gets_a_warning() {
    let folder = require!(script("echo '  3 passing (4ms)'"));
    assert_warns(&folder, "sh test.sh", "work", "no adapter has attached to Mocha");
}

#[test]
fn an_uncaught_exception_of_a_thread_is_counted_and_named() {
    require!(need_programs(&["/usr/bin/python3"]));
    let folder = require!(script(""));
    let source =
        "import threading\ndef work():\n    {}['seat']\nthreading.Thread(target=work).start()";
    folder.write("a.py", source);
    let words = "in 2 of 2 runs, a panic or an uncaught exception has failed no test: \
        a.py:3: KeyError: 'seat'";
    assert_warns(&folder, "/usr/bin/python3 -I a.py", "judged", words);
}

#[test]
fn a_handful_of_runs_in_the_default_time_is_undecided() {
    let folder = require!(script(TWO_TESTS));
    for (runs, verdict, exit_code) in [(3, "undecided", 3), (10, "passed", 0)] {
        summary(&folder, &format!("--from 1 --runs {runs} --out {verdict} -- sh test.sh"), 0);
        // The record now says that these runs have taken the whole minute.
        let path = format!("{verdict}/campaign.json");
        let mut record: Value = serde_json::from_str(&folder.read(&path)).unwrap();
        record["report"]["wall_ns"] = 61_000_000_000_u64.into();
        record["report"]["ended"] = "time-limit".into();
        folder.write(&path, &record.to_string());
        assert_eq!(summary(&folder, &format!("--merge {verdict}"), exit_code)["verdict"], verdict);
    }
}

#[test]
fn tests_that_are_all_skipped_do_not_pass() {
    require!(need_programs(&["node"]));
    let folder = require!(script(""));
    folder.write("a.js", "require('node:test')('later', {skip: true}, () => {})");
    let summary = summary(&folder, "--seed 1 -- node a.js", 3);
    assert_eq!(summary["tests"], 0);
    assert!(summary["excluded_rate"].is_null(), "{summary}");
}

#[test]
fn a_refusal_excuses_only_the_test_that_fails_by_it() {
    require!(need_programs(&["/usr/bin/python3"]));
    let folder = require!(script(""));
    let source = "import ctypes, os, socket, unittest
def host(): socket.gethostbyname('database.invalid')
def call():
    if ctypes.CDLL(None, use_errno=True).unshare(0x04000000):
        raise OSError(os.strerror(ctypes.get_errno()))
class Tests(unittest.TestCase):
    def test_asks(self):
        self.assertRaises(OSError, host)
        self.assertRaises(OSError, call)
    def test_broken(self): self.assertEqual(1, 2)
    def test_host(self): host()
    def test_call(self): call()
";
    folder.write("a.py", source);
    for (test, verdict, exit_code) in [
        ("broken", "always fails: in", 1),
        ("host", "cannot run here: it needs a network", 2),
        ("call", "cannot run here: it makes a call", 2),
    ] {
        let unittest = format!("/usr/bin/python3 -m unittest a -k asks -k {test}");
        let run = folder.run(&format!("test --seed 1 --no-shrink -- {unittest}"));
        let run = run.expect_code(exit_code);
        assert!(run.stdout.contains(verdict) && run.stdout.contains("database.invalid"), "{run}");
    }
}

#[test]
fn a_test_that_fails_only_here_is_not_blamed_after_a_native_run() {
    let folder = require!(script(&format!("echo ran >> log; ! {IS_SIMULATED}")));
    let blind = folder.run("test --seed 1 --no-shrink -- sh test.sh").expect_code(1);
    assert!(blind.stdout.contains("add --native") && !folder.join("log").exists(), "{blind}");
    let run = folder.run("test --seed 1 --no-shrink --native -- sh test.sh").expect_code(2);
    assert!(run.stdout.contains("cannot run here: it passes natively"), "{run}");
    assert_eq!(folder.read("log"), "ran\n");
    let refused = summary(&folder, "--seed 1 --no-shrink --native -- sh test.sh", 2);
    assert_eq!(refused["verdict"], "cannot-run");

    let broken = folder.run("test --seed 1 --no-shrink --native -- false").expect_code(1);
    assert!(broken.stdout.contains("always fails") && !broken.stdout.contains("add --native"));
}

#[test]
fn a_test_that_fails_natively_does_not_pass_unless_it_is_set_aside() {
    let text = format!("{TWO_TESTS}; {IS_SIMULATED} && exit; echo 'not ok 3 - c'; exit 1");
    let folder = require!(script(&text));
    let failed = summary(&folder, "--seed 1 --native --junit all.xml -- sh test.sh", 1);
    assert_eq!(failed["verdict"], "fails-natively");
    assert_eq!(failed["native"]["failed_tests"][0], "c");
    assert!(folder.read("all.xml").contains("<failure message=\"c failed on this machine"));
    summary(&folder, "--seed 1 --native --known-failure c -- sh test.sh", 0);
}

#[test]
fn a_known_assertion_is_set_aside_natively_and_in_junit() {
    let fail = r"printf -- '--- FAIL: %s (0.00s)\n    a_test.go:7: wrong\n'";
    let folder = require!(script(&format!("{fail} \"$@\"; echo FAIL; exit 1")));
    for (tests, exit_code) in [(&["TestA"][..], 0), (&["TestA", "TestB"][..], 1)] {
        let mut command = folder.command("test --seed 1 --no-shrink --native --junit all.xml");
        command.args(["--known-failure", "TestA @ a_test.go:7", "--", "sh", "test.sh"]).args(tests);
        finish(&mut command, "").expect_code(exit_code);
        assert_eq!(folder.read("all.xml").matches("<failure").count(), tests.len() - 1);
    }
}

#[test]
fn a_crash_that_a_pipe_hides_gets_a_warning() {
    let folder = require!(script("sh -c 'kill -SEGV $$' | cat"));
    assert_warns(&folder, "sh test.sh", "judged", "`sh` (signal SIGSEGV) in 2 runs");
}

#[test]
fn only_a_port_that_never_accepts_gets_a_warning() {
    require!(need_programs(&["perl"]));
    let folder = require!(script(""));
    let source = "use IO::Socket::INET;
        IO::Socket::INET->new('127.0.0.1:5001'); IO::Socket::INET->new('127.0.0.1:5002');
        $server = IO::Socket::INET->new(LocalPort => 5001, Listen => 1);
        IO::Socket::INET->new('127.0.0.1:5001') or die";
    folder.write("a.pl", source);
    let words = "port 5002 of the caller's own machine in 2 runs";
    assert_warns(&folder, "perl a.pl", "judged", words);
}

#[test]
fn an_error_gets_a_warning_if_only_some_runs_print_it() {
    let toss = "$(od -An -N1 -tu1 /dev/urandom)";
    let always = format!("echo ERROR no seat {toss}");
    let folder = require!(script(&always));
    let run = "test --from 1 --runs 12 -- sh test.sh";
    let plain = folder.run(run).expect_code(0);
    assert!(!plain.stdout.contains("warning"), "{plain}");
    folder.write("test.sh", &format!("{always}; [ {toss} -lt 128 ] || echo Assertion failed: sum"));
    let warned = folder.run(run).expect_code(0);
    assert!(warned.stdout.contains("the tests have printed: Assertion failed: sum"), "{warned}");
}

#[test]
fn a_go_test_fails_although_its_main_function_drops_the_result() {
    require!(need_programs(&["go"]));
    let folder = require!(script(""));
    folder.write("go.mod", "module seats\ngo 1.22\n");
    let source = "package seats\nimport (\"os\"; \"testing\")
        func TestMain(m *testing.M) { m.Run(); os.Exit(0) }
        func TestSeat(t *testing.T) { t.Fatal(\"taken\") }";
    folder.write("seats_test.go", source);
    assert_eq!(text(&first_failure(&folder, "--no-shrink -- go test ."), "test"), "TestSeat");
}

#[test]
fn a_test_gets_a_warning_if_it_skips_itself_in_only_some_runs() {
    let skip = "[ $(od -An -N1 -tu1 /dev/urandom) -lt 128 ] || printf ' # SKIP'";
    let tests =
        format!("echo 'ok 1 - never # SKIP'; echo 'ok 2 - a'; echo \"ok 3 - coin$({skip})\"");
    let folder = require!(script(&tests));
    let run = folder.run("test --from 1 --runs 12 -- sh test.sh").expect_code(0);
    assert!(run.stdout.contains("skipped what others have passed: coin\n"), "{run}");
}

#[test]
fn an_error_of_only_some_runs_is_a_failure_that_can_be_set_aside() {
    let toss = "[ $(od -An -N1 -tu1 /dev/urandom) -lt 128 ] ||";
    let usual = "printf 'Exception in thread \"a\" a.Meant: x\\n\\tat a.B.run(B.java:7)\\n'";
    for (error, words) in [
        (&*usual.replace("Meant", "Late").replace(":7", ":9"), "B.java:9: a.Late: x"),
        ("sh -c 'kill -SEGV $$' | cat", "crash of `sh` (signal SIGSEGV)"),
        ("echo 'not ok 1 - inner'", "the output calls inner failed"),
    ] {
        let folder = require!(script(&format!("{usual}; {toss} {error}")));
        let failure = first_failure(&folder, "--no-shrink -- sh test.sh");
        assert_eq!(
            [text(&failure, "violation"), text(&failure, "verdict")],
            ["StrayError", "flaky"]
        );
        assert!(text(&failure, "message").contains(words), "{failure}");
        assert_answer(&folder, &failure, "still-there", 1);
        let mut command = folder.command("test --from 1 --runs 12 --known-failure");
        let run = finish(command.args([words, "--", "sh", "test.sh"]), "").expect_code(0);
        assert!(run.stdout.contains("in 12 of 12 runs, a panic"), "{run}");
    }
}

#[test]
fn a_usual_error_that_a_later_run_lacks_leaves_the_campaign_undecided() {
    let mostly = "[ $(od -An -N1 -tu1 /dev/urandom) -lt 3 ] || echo 'not ok 1 - inner'";
    let folder = require!(script(mostly));
    let run = folder.run("test --from 1 --runs 400 --no-shrink -- sh test.sh").expect_code(3);
    assert!(run.stdout.contains("undecided: the first runs all had an error"), "{run}");
}
