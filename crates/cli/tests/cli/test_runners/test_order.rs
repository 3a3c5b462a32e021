//! Tests that depend on their order, in Go, Rust and pytest, each with its sound twin.

use std::process::Command;

use quorate_testing::require;
use serde_json::Value;

use super::{MANIFEST, project};
use crate::common::{Workdir, finish};
use crate::test_command::{assert_same_run, first_failure, text};

const GO: &str = r#"package units
import ("testing"; "time")
var unit, table = "m", 0
func TestOther(t *testing.T) {}
func TestSetter(t *testing.T) { table = 1 }
func TestBrittle(t *testing.T) { if table == 0 { t.Fatal("no table") } }
func TestVictim(t *testing.T) { t.Run("unit", func(t *testing.T) { if unit != "m" { t.Fatal(unit) } }) }
func TestPolluter(t *testing.T) { unit = "ft" }
func TestTidy(t *testing.T) { unit = "ft"; t.Cleanup(func() { unit = "m" }) }
func TestSteps(t *testing.T) {
	step := 0
	t.Run("first", func(t *testing.T) { step = 1 })
	t.Run("second", func(t *testing.T) { if step != 1 { t.Fatal(step) } })
}
func TestImpatient(t *testing.T) {
	answer := make(chan int, 1)
	go func() { answer <- 1 }()
	time.Sleep(5 * time.Millisecond)
	if len(answer) == 0 { t.Fatal("no answer") }
}
"#;

const RUST: &str = r#"
pub static UNIT: std::sync::Mutex<&str> = std::sync::Mutex::new("m");
#[test] fn a_victim() { let unit = *UNIT.lock().unwrap(); assert_eq!(unit, "m") }
#[test] fn other() {}
#[test] fn polluter() { *UNIT.lock().unwrap() = "ft" }
#[test] fn tidy() { let mut unit = UNIT.lock().unwrap(); let old = *unit; *unit = "ft"; *unit = old }
#[test] #[ignore = "it counts its arguments"] fn arguments() { assert_eq!(std::env::args().count(), 2) }
"#;

const PYTHON: &str = r#"
state = {"unit": "m"}
def test_other(): pass
def test_setter(): state["table"] = 1
def test_brittle(): assert "table" in state
def test_victim(): assert state["unit"] == "m"
def test_polluter(): state["unit"] = "ft"
def test_tidy(monkeypatch): monkeypatch.setitem(state, "unit", "ft")
"#;

const DECLARED_ORDERS: [(&str, &str); 3] = [
    (
        "test_marked.py",
        "import pytest\ndone = []\n\
      @pytest.mark.order(after='test_create')\ndef test_read(): assert done\n\
      def test_create(): done.append(1)",
    ),
    (
        "test_dependent.py",
        "import pytest\ndone = []\n\
      @pytest.mark.dependency()\ndef test_create(): done.append(1)\n\
      @pytest.mark.dependency(depends=['test_create'])\ndef test_read(): done.append(2)\n\
      def test_both(): assert done == [1, 2]",
    ),
    (
        "test_numbered.py",
        "done = []\ndef test_01_create(): done.append(1)\ndef test_02_read(): assert done",
    ),
];

/// `.ci/test-runners` installs these plugins.
const PYTEST: &str = "python3 -m pytest -p no:randomly -p no:xdist";

#[track_caller]
fn assert_cause(failure: &Value, test: &str, cause: &str) {
    assert_eq!([text(failure, "test"), text(failure, "verdict")], [test, "flaky"]);
    assert_eq!(failure["causes"], serde_json::json!([{"choice": "test-order", "text": cause}]));
}

#[track_caller]
fn assert_sound(folder: &Workdir, args: &str) {
    folder.run(&format!("test --from 1 --runs 16 --jobs 1 {args}")).expect_code(0);
}

fn output_of(folder: &Workdir, failure: &Value) -> String {
    folder.read(&format!("{}/output.log", text(failure, "out")))
}

#[test]
fn a_victim_in_go_is_named_with_its_polluter() {
    let folder = require!(project(&["go"], &[("go.mod", "module units"), ("a_test.go", GO)]));
    let command = "-- go test -run Other|Victim|Polluter|Steps";
    let failure = first_failure(&folder, command);
    assert_cause(&failure, "TestVictim/unit", "fails after TestPolluter");
    assert!(!output_of(&folder, &failure).contains("RUN   TestOther"));
    assert_same_run(folder.run(&format!("replay {}", text(&failure, "out"))));
    assert_sound(&folder, "-- go test -run Victim|Tidy|Steps");
}

#[test]
#[ignore = "slow; .ci/test-runners runs it"]
fn a_bare_binary_of_go_is_narrowed_whatever_the_cause() {
    let folder = require!(project(&["go"], &[("go.mod", "module units"), ("a_test.go", GO)]));
    let mut build = Command::new("go");
    finish(build.args(["test", "-c", "-o", "units"]).current_dir(folder.path()), "").expect_code(0);
    let brittle = "-- ./units -test.run Other|Setter|Brittle|Steps";
    assert_cause(
        &first_failure(&folder, brittle),
        "TestBrittle",
        "fails unless TestSetter has run before",
    );
    assert_sound(&folder, &format!("--leave-out test-order {brittle}"));

    let failure = first_failure(&folder, "-- ./units -test.run Other|Tidy|Steps|Impatient");
    assert_eq!(failure["causes"][0]["choice"], "stalls", "{failure}");
    assert_eq!(output_of(&folder, &failure).matches("=== RUN").count(), 1);
}

#[test]
#[ignore = "slow; .ci/test-runners runs it"]
fn a_victim_in_rust_is_named_with_its_polluter() {
    let folder = require!(project(&["cargo"], &[("Cargo.toml", MANIFEST), ("lib.rs", RUST)]));
    let cargo = "-- cargo test --lib --target-dir target --";
    let failure = first_failure(&folder, &format!("{cargo} --quiet --test-threads=1"));
    assert_cause(&failure, "a_victim", "fails after or beside polluter");
    assert_same_run(folder.run(&format!("replay {}", text(&failure, "out"))));
    assert_sound(&folder, &format!("{cargo} --skip polluter"));
    assert_sound(&folder, &format!("{cargo} --ignored"));
}

#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn pytest_has_its_victims_and_brittle_tests_named() {
    let folder = require!(project(&["pytest"], &[("t.py", PYTHON)]));
    let failure =
        first_failure(&folder, &format!("-- {PYTEST} t.py --deselect t.py::test_brittle"));
    assert_cause(&failure, "t.py::test_victim", "fails after t.py::test_polluter");
    assert_same_run(folder.run(&format!("replay {}", text(&failure, "out"))));

    folder.write("run.sh", &format!("{PYTEST} t.py -k \"not ($*)\""));
    let failure = first_failure(&folder, "-- sh run.sh polluter");
    assert_cause(&failure, "t.py::test_brittle", "fails unless t.py::test_setter has run before");
    assert_sound(&folder, "-- sh run.sh polluter or brittle");
}

#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn pytest_keeps_declared_orders() {
    let folder = require!(project(&["pytest"], &DECLARED_ORDERS));
    assert_sound(&folder, &format!("-- {PYTEST}"));
}

#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn the_workers_of_xdist_agree_on_the_order_beside_pytest_randomly() {
    let folder = require!(project(&["pytest"], &[("t.py", PYTHON)]));
    let tests = "t.py::test_other t.py::test_victim t.py::test_tidy";
    assert_sound(
        &folder,
        &format!("--env PYTEST_ADDOPTS= --junit all.xml -- pytest -q -n 2 {tests}"),
    );
    assert!(folder.read("all.xml").contains(r#"classname="t" name="test_tidy""#));
}

#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn a_pytest_that_a_test_starts_is_left_alone_and_seeds_stay() {
    let outer = "import random, subprocess, sys, numpy\n\
        random.seed(1); numpy.random.seed(1)\n\
        def test_random(): assert random.random() == random.Random(1).random()\n\
        def test_numpy(): assert numpy.random.rand() == numpy.random.RandomState(1).rand()\n\
        def test_inner(): subprocess.run(['pytest', '-p', 'no:randomly', 't.py'], check=True)";
    let folder = require!(project(&["pytest"], &[("t.py", PYTHON), ("outer.py", outer)]));
    assert_sound(&folder, &format!("-- {PYTEST} outer.py"));
}

/// Otherwise all runs that share a start would draw the same numbers.
#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn pytest_renews_unseeded_generators_at_its_first_test() {
    let tests = "import random, numpy\n\
        data = [random.random() + numpy.random.rand() for _ in range(1000)]\n\
        def states(): return random.getstate(), list(numpy.random.get_state()[1])\n\
        at_import = states()\n\
        def test_renewed(): assert all(now != then for now, then in zip(states(), at_import))";
    let folder = require!(project(&["pytest"], &[("t.py", tests)]));
    folder.run(&format!("test --from 1 --runs 2 -- {PYTEST} t.py")).expect_code(0);
}
