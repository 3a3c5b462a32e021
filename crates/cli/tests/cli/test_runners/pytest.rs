//! What pytest's adapter reports. `.ci/test-runners` runs these with the latest pytest too.

use quorate_testing::require;

use super::project;
use crate::test_causes::assert_answer;
use crate::test_command::{first_failure, text};
use crate::test_verdicts::assert_warns;

/// All plugins for retries claim the same marker, so each test names the one that it wants.
const PYTEST: &str =
    "pytest -p no:randomly -p no:xdist -p no:rerunfailures -p no:flaky -p no:pytest-retry";
const DICE: &str = "import os, pytest
MARK
def test_dice():
    assert os.urandom(1)[0] > 100, 'too low'
";

fn with_plugin(name: &str) -> String {
    PYTEST.replace(&format!(" -p no:{name}"), "")
}

#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn no_plugin_hides_a_failed_attempt() {
    let folder = require!(project(&["pytest"], &[]));
    for (plugin, mark) in [
        ("rerunfailures", "@pytest.mark.flaky(reruns=30)"),
        ("flaky", "@pytest.mark.flaky(max_runs=30)"),
        ("pytest-retry", "@pytest.mark.flaky(retries=30)"),
    ] {
        folder.write("t.py", &DICE.replace("MARK", mark));
        let failure =
            first_failure(&folder, &format!("--no-shrink -- {} t.py", with_plugin(plugin)));
        let headline = "t.py::test_dice fails: t.py:4: AssertionError: too low";
        assert!(text(&failure, "message").starts_with(headline), "{plugin}: {failure}");
        assert_eq!(failure["verdict"], "flaky");
    }
}

#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn a_retry_is_no_fix_and_a_failure_has_its_place_without_a_traceback() {
    let folder = require!(project(&["pytest"], &[("t.py", &DICE.replace("MARK", ""))]));
    let command = format!("--no-shrink -- {} --tb=no t.py", with_plugin("rerunfailures"));
    let failure = first_failure(&folder, &command);
    assert!(text(&failure, "message").contains("fails: t.py:4: "), "{failure}");
    folder.write("t.py", &DICE.replace("MARK", "\n@pytest.mark.flaky(reruns=30)"));
    assert_answer(&folder, &failure, "still-there", 1);
}

#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn a_host_that_an_import_asks_for_excuses_no_test() {
    let tests = "import socket
def is_online(host):
    try: return bool(socket.gethostbyname(host))
    except OSError: return False
IS_ONLINE = is_online('probe.invalid')
def test_broken(): assert 1 == 2
def test_online(): assert is_online('database.invalid')
";
    let folder = require!(project(&["pytest"], &[("t.py", tests)]));
    for (test, exit_code) in [("broken", 1), ("online", 2)] {
        let command = format!("test --seed 1 --no-shrink -- {PYTEST} t.py::test_{test}");
        folder.run(&command).expect_code(exit_code);
    }
}

#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn a_subtest_fails_as_its_test_at_its_own_line() {
    let tests = "import os, unittest
class Dice(unittest.TestCase):
    def test_both(self):
        for die in range(2):
            with self.subTest('throw', die=die):
                self.assertGreater(os.urandom(1)[0], 60)
";
    let folder = require!(project(&["pytest"], &[("t.py", tests)]));
    let failure = first_failure(&folder, &format!("--no-shrink -- {PYTEST} t.py"));
    let message = text(&failure, "message");
    assert!(message.starts_with("t.py::Dice::test_both fails: t.py:6: "), "{failure}");
    assert!(!message.contains("in the same run"), "{failure}");
}

#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn exceptions_of_threads_and_tasks_are_named_unless_they_are_meant() {
    let tests = "import asyncio, threading, pytest
def run(work): thread = threading.Thread(target=work); thread.start(); thread.join()
async def lose(): raise KeyError('task')
async def forget(): asyncio.ensure_future(lose()); await asyncio.sleep(0.01)
def test_thread(): run(lambda: {}['thread'])
def test_task(): asyncio.run(forget())
@pytest.mark.filterwarnings('ignore')
def test_meant(): run(lambda: {}['meant'])
@pytest.mark.xfail
def test_expected(): assert False
";
    let folder = require!(project(&["pytest"], &[("t.py", tests)]));
    let without = |name: &str| format!("{PYTEST} --disable-warnings t.py --deselect t.py::{name}");
    assert_warns(&folder, &without("test_task"), "judged", "t.py:5: KeyError: 'thread'");
    assert_warns(&folder, &without("test_thread"), "judged", "t.py:3: KeyError: 'task'");
}
