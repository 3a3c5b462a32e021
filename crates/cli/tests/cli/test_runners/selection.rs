//! `--changed` and `--failed`, and the parts of a large suite.

use std::process::Command;

use quorate_testing::require;
use serde_json::{Value, json};

use super::{MANIFEST, project};
use crate::common::{Workdir, finish};
use crate::test_command::{assert_same_run, first_failure, summary, text};

const GO_MODULE: (&str, &str) = ("go.mod", "module example.com/shop\ngo 1.22");
const GO_TESTS: &str = r#"package shop

import (
	"math/rand"
	"testing"
)

var currency = "EUR"

func price() int {
	return 1
}

func TestPrice(t *testing.T) {
	_ = `
func TestQuoted(t *testing.T) {`
	_ = price()
}

func TestCurrency(t *testing.T) {
	t.Run("default", func(t *testing.T) {
		if currency != "EUR" {
			t.Fatal("wrong currency")
		}
	})
}

func TestBroken(t *testing.T) {
	t.Error("broken")
}

func TestDollars(t *testing.T) {
	currency = "USD"
}

func TestLottery(t *testing.T) {
	if rand.Intn(2) == 0 {
		t.Fatal("lost")
	}
}
"#;

fn git(folder: &Workdir, words: &str) {
    let mut git = Command::new("git");
    git.current_dir(folder.path()).args(["-c", "user.name=a", "-c", "user.email=a@example.com"]);
    finish(git.env("GIT_CONFIG_GLOBAL", "/dev/null").args(words.split(' ')), "").expect_code(0);
}

/// Commits all files to the branch `base`, and goes on in another.
fn begin_change(folder: &Workdir) {
    folder.write(".gitignore", "out\ntarget\n");
    for words in ["init -q -b base", "add .", "commit -q -m first", "checkout -q -b change"] {
        git(folder, words);
    }
}

fn edit(folder: &Workdir, file: &str, old: &str, new: &str) {
    let text = folder.read(file);
    assert!(text.contains(old), "{file} lacks {old}");
    folder.write(file, &text.replacen(old, new, 1));
}

fn chosen(folder: &Workdir, args: &str) -> Value {
    summary(folder, &format!("--from 1 --runs 1 {args}"), 0)["chosen"].take()
}

fn report(classname: &str, name: &str, element: &str) -> String {
    let case =
        format!(r#"<testcase classname="{classname}" name="{name}"><{element}/></testcase>"#);
    format!("<testsuites><testsuite>{case}</testsuite></testsuites>")
}

#[test]
fn a_change_has_the_tests_whose_code_or_helpers_differ_from_the_merge_base() {
    let folder = require!(project(&["go", "git"], &[GO_MODULE, ("shop_test.go", GO_TESTS)]));
    begin_change(&folder);
    git(&folder, "checkout -q base");
    edit(&folder, "shop_test.go", "\"broken\"", "\"later\"");
    git(&folder, "commit -q -a -m later");
    git(&folder, "checkout -q change");
    edit(&folder, "shop_test.go", "\tt.Error", "\t// A comment.\n\tt.Error");
    let args = "--changed base --junit out/all.xml -- go test ./...";
    let none = folder.run(&format!("test {args}")).expect_code(0);
    assert_eq!(none.stdout, "nothing to test: the change since base touches no test\n");
    assert!(folder.read("out/all.xml").contains("<skipped "));

    edit(&folder, "shop_test.go", "return 1", "return 2");
    git(&folder, "commit -q -a -m helper");
    folder.write("new_test.go", "package shop\nimport \"testing\"\nfunc TestNew(t *testing.T) {}");
    assert_eq!(chosen(&folder, args), json!(["TestNew", "TestPrice"]));
    let case = r#"<testcase classname="example.com/shop" name="TestNew"/>"#;
    assert!(folder.read("out/all.xml").contains(case));

    let filtered = folder.run("test --changed base -- go test -run Lottery").expect_code(0);
    assert!(filtered.stdout.contains("does not run: TestPrice in shop_test.go"), "{filtered}");
    let unknown = folder.run("test --changed nowhere -- go test").expect_refusal();
    assert!(unknown.stderr.contains("git knows no commit nowhere"), "{unknown}");
}

#[test]
fn a_change_is_seen_after_a_label_and_through_the_other_files_of_a_package() {
    let tests = "package shop\nimport \"testing\"\nfunc TestLabel(t *testing.T) {\nouter:\n\
        \tfor {\n\t\tbreak outer\n\t}\n\tt.Log(1)\n}\nfunc TestSame(t *testing.T) {}\n";
    let files = [
        GO_MODULE,
        ("label_test.go", tests),
        ("a_test.go", "package shop\nimport \"testing\"\nfunc TestFar(t *testing.T) { fill() }"),
        ("b_test.go", "package shop\nfunc fill() { _ = cart{} }"),
        ("c_test.go", "package shop\ntype (\n\tcart struct {\n\t\tsize int\n\t}\n)"),
    ];
    let folder = require!(project(&["go", "git"], &files));
    begin_change(&folder);
    edit(&folder, "label_test.go", "Log(1)", "Log(2)");
    edit(&folder, "c_test.go", "size int", "size uint");
    assert_eq!(chosen(&folder, "--changed base -- go test"), json!(["TestFar", "TestLabel"]));
}

#[test]
fn a_changed_test_in_another_language_runs_the_whole_command() {
    let files = [("cart_test.sh", "exit 0"), ("notes.txt", "old")];
    let folder = require!(project(&["git"], &files));
    begin_change(&folder);
    let args = "--from 1 --runs 1 --no-shrink --changed base -- sh cart_test.sh";
    folder.write("notes.txt", "new");
    assert_eq!(summary(&folder, args, 0)["verdict"], "nothing-to-test");
    folder.write("cart_test.sh", "echo broken; exit 1");
    assert_eq!(summary(&folder, args, 1)["verdict"], "failed");
}

#[test]
fn a_baseline_excuses_an_old_flake_but_no_test_that_never_passes() {
    let folder = require!(project(&["go", "git"], &[GO_MODULE, ("shop_test.go", GO_TESTS)]));
    begin_change(&folder);
    edit(&folder, "shop_test.go", "Intn(2)", "Intn(3)");
    let old = first_failure(&folder, "--changed base --no-shrink --junit main.xml -- go test");
    assert_eq!(text(&old, "test"), "TestLottery");
    let args = "--from 1 --runs 12 --changed base --baseline main.xml -- go test";
    assert!(summary(&folder, args, 0)["known_failures"]["TestLottery"].as_u64() > Some(0));
    edit(&folder, "shop_test.go", "Intn(3)", "Intn(1)");
    assert!(text(&summary(&folder, args, 3), "gap").contains("has never passed"));
    edit(&folder, "shop_test.go", "Intn(1)", "Intn(3)");
    edit(&folder, "shop_test.go", "\"lost\"", "\"no luck\"");
    summary(&folder, &format!("--no-shrink {args}"), 1);
}

#[test]
#[expect(clippy::disallowed_methods, reason = "a test makes its input")]
fn a_failed_test_gets_its_polluter_although_other_tests_fail_too() {
    let folder = require!(project(&["go"], &[GO_MODULE, ("shop_test.go", GO_TESTS)]));
    let xml = report("example.com/shop", "TestCurrency/default", "flakyFailure");
    let utf16 = format!("\u{feff}<?xml version=\"1.0\" encoding=\"UTF-16\"?>{xml}");
    std::fs::create_dir_all(folder.join("reports/go")).unwrap();
    let bytes = Vec::from_iter(utf16.encode_utf16().flat_map(u16::to_le_bytes));
    std::fs::write(folder.join("reports/go/all.xml"), bytes).unwrap();
    folder.write("reports/pom.xml", "<project/>");
    let failure = first_failure(&folder, "--failed reports --junit own.xml -- go test ./...");
    assert!(!folder.read("own.xml").contains(r#"name="TestPrice""#));
    assert_eq!(text(&failure, "test"), "TestCurrency/default");
    let cause = json!([{"choice": "test-order", "text": "fails after TestDollars"}]);
    assert_eq!(failure["causes"], cause, "{failure}");
    assert_same_run(folder.run(&format!("replay {}", text(&failure, "out"))));

    for (xml, complaint) in [
        (report("example.com/other", "TestCurrency", "error"), "runs none of the failed tests"),
        (report("example.com/shop", "TestCurrency", "skipped"), "no test has failed in bad.xml"),
        ("<testsuite><testcase>".to_owned(), "bad.xml is damaged: it ends within <testcase>"),
        ("FAIL".to_owned(), "bad.xml is no JUnit file"),
    ] {
        folder.write("bad.xml", &xml);
        let refusal = folder.run("test --failed bad.xml -- go test").expect_refusal();
        assert!(refusal.stderr.contains(complaint), "{refusal}");
    }
    folder.run("test --failed bad.xml --junit bad.xml -- go test").expect_refusal();
    assert_eq!(folder.read("bad.xml"), "FAIL");
}

#[test]
fn a_chosen_test_that_needs_an_earlier_one_is_not_called_broken() {
    let folder = require!(project(&["go"], &[GO_MODULE]));
    let tests = "package shop\nimport \"testing\"\nvar open bool\n\
        func TestOpen(t *testing.T) { open = true }\n\
        func TestSell(t *testing.T) { if !open { t.Fatal(\"closed\") } }";
    folder.write("shop_test.go", tests);
    folder.write("red.xml", &report("shop", "TestSell", "failure"));
    let failure = first_failure(&folder, "--failed red.xml --no-shrink -- go test");
    assert_eq!(failure["verdict"], "flaky");
}

#[test]
fn in_rust_a_change_of_the_product_touches_no_test() {
    let library = "pub fn seats() -> u8 {\n    1\n}\n#[cfg(test)]\nmod tests {\n    #[test]\n    \
        fn counts() {\n        super::seats();\n    }\n    #[test]\n    fn quotes() {\n        \
        let _ = ('\"', r#\"\"\nfn other() {\"#);\n        let _ = 7;\n    }\n}\n";
    let folder =
        require!(project(&["cargo", "git"], &[("Cargo.toml", MANIFEST), ("lib.rs", library)]));
    begin_change(&folder);
    edit(&folder, "lib.rs", "    1\n", "    2\n");
    edit(&folder, "lib.rs", "        let _ = 7;\n", "");
    let args = "--changed base -- cargo test --target-dir target";
    assert_eq!(chosen(&folder, args), json!(["tests::quotes"]));
}

#[test]
fn a_large_suite_counts_its_first_runs_and_gives_most_others_to_tests_that_wait() {
    let quiet = (0..200).map(|number| format!("func TestQuiet{number}(t *testing.T) {{}}\n"));
    let tests = format!(
        "package shop\nimport (\"testing\"; \"time\")\n{}\
         func TestWaits(t *testing.T) {{ time.Sleep(time.Second) }}",
        String::from_iter(quiet)
    );
    let folder = require!(project(&["go"], &[GO_MODULE, ("shop_test.go", &tests)]));
    let one = summary(&folder, "--from 1 --runs 1 -- go test", 0);
    assert_eq!(one["tests"], 201);
    let [single, several] = [1, 3].map(|jobs| {
        folder.run(&format!("test --from 1 --runs 12 --jobs {jobs} -- go test")).expect_code(0)
    });
    for claim in ["that use clocks, threads or sockets", "runs: those that had all tests"] {
        assert!(single.stdout.contains(claim), "{single}");
    }
    assert!(single.stdout.lines().skip(1).eq(several.stdout.lines().skip(1)), "{single}{several}");
}

#[test]
fn a_flaky_test_keeps_its_harness_although_test_main_drops_the_result() {
    let tests = "package shop\nimport (\"math/rand\"; \"os\"; \"testing\")\n\
        func TestMain(m *testing.M) { m.Run(); os.Exit(0) }\n\
        func TestDice(t *testing.T) { if rand.Intn(4) > 0 { t.Fatal(\"lost\") } }";
    let folder = require!(project(&["go"], &[GO_MODULE, ("shop_test.go", tests)]));
    let failure = first_failure(&folder, "--no-shrink -- go test");
    assert!(folder.read(text(&failure, "repro")).contains("harness"), "{failure}");
}

const PYTHON_TESTS: &str = r#"import pytest

CART = []


@pytest.fixture
def price():
    return 1


class TestCart:
    @pytest.mark.parametrize(
        "item", ["a.b", "c d"]
    )
    def test_empty(self, item):
        assert not CART

    def test_price(self, price):
        pass


def test_add():
    CART.append("tea")
"#;

#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn pytest_has_its_changed_and_its_failed_tests_chosen() {
    let folder = require!(project(&["pytest", "git"], &[("test_cart.py", PYTHON_TESTS)]));
    begin_change(&folder);
    edit(&folder, "test_cart.py", "return 1", "return 2");
    let args = "--changed base --junit out/all.xml -- pytest";
    assert_eq!(chosen(&folder, args), json!(["test_cart.py::TestCart::test_price"]));
    let case = r#"<testcase classname="test_cart.TestCart" name="test_price"/>"#;
    assert!(folder.read("out/all.xml").contains(case));

    folder.write("red.xml", &report("test_cart.TestCart", "test_empty[a.b]", "failure"));
    let run = folder.run("test --from 1 --failed red.xml -- pytest").expect_code(1);
    assert!(run.stdout.contains("test_order: fails after test_cart.py::test_add"), "{run}");
    assert!(run.stderr.contains("  the cause test_order is confirmed\n"), "{run}");
}

#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn pytest_has_the_users_of_changed_fixtures_and_tables_chosen() {
    let fixtures = "import pytest
@pytest.fixture(name='shop')
def make_shop(): return 1
@pytest.fixture
def test_client(): return 1";
    let users = "def test_shop(shop): pass\ndef test_get(test_client): pass\ndef test_same(): pass\n\
        test_made = lambda: print(1)\n";
    let table = "SIZES = []\nSIZES.append(1)\ndef test_sizes(): assert SIZES";
    let files = [("conftest.py", fixtures), ("test_a.py", users), ("test_b.py", table)];
    let folder = require!(project(&["pytest", "git"], &files));
    begin_change(&folder);
    folder.write("conftest.py", &fixtures.replace('1', "2"));
    let header = "'A docstring.'\nfrom os import (\n    path,\n)\n";
    folder.write("test_a.py", &format!("{header}{}", users.replace('1', "2")));
    edit(&folder, "test_b.py", "(1)", "(2)");
    let tests = ["a.py::test_get", "a.py::test_made", "a.py::test_shop", "b.py::test_sizes"];
    // One run may have only one of them, which leaves a campaign undecided.
    let summary = summary(&folder, "--from 1 --runs 8 --changed base -- pytest", 0);
    assert_eq!(summary["chosen"], json!(tests.map(|it| format!("test_{it}"))));
}

#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn a_doctest_fails_at_its_example() {
    let module = "def one():\n    \"\"\"\n    >>> one()\n    2\n    \"\"\"\n    return 1\n";
    let folder = require!(project(&["pytest"], &[("sums.py", module)]));
    let failure = first_failure(&folder, "--no-shrink -- pytest --doctest-modules");
    assert_eq!(text(&failure, "message"), "sums.py::sums.one fails: sums.py:3: Expected: 2 Got: 1");
}

#[test]
#[ignore = "needs pytest; .ci/test-runners runs it"]
fn pytest_has_its_tests_with_clocks_threads_and_sockets_told_from_the_others() {
    let tests = "import datetime, pytest, socket, threading, time
def test_thread(): threading.Thread(target=int).start()
def test_socket(): socket.socket().close()
def test_date(): datetime.datetime.now()
def test_sleep(): time.sleep(0.1)
@pytest.mark.parametrize('number', range(40))
def test_quiet(number): assert number >= 0";
    let folder = require!(project(&["pytest"], &[("test_all.py", tests)]));
    let run = folder.run("test --from 1 --runs 1 -- pytest").expect_code(0);
    assert!(run.stdout.contains("44 tests ran"), "{run}");
    assert!(run.stdout.contains("some of the 4 tests that use clocks"), "{run}");
}

const NODE_TESTS: &str = r#"const assert = require("assert");
describe("cart", () => {
  let items = [];
  it("isn't full", () => {
    assert.strictEqual(items.length, 0);
  });
  for (const item of ["tea", "rice"]) {
    it(`adds ${item}`, () => {
      items.push(item);
    });
  }
});
"#;

/// `prefix` is what the framework puts before the titles, and `case` how it reports the first test.
pub(super) fn check_selection_in_node(command: &str, prefix: &str, case: [&str; 2]) {
    let program = command.split(' ').next().expect("a word");
    let package = ("package.json", r#"{"jest": {"testEnvironment": "node"}}"#);
    let folder = require!(project(&[program, "git"], &[package]));
    std::fs::create_dir(folder.join("test")).expect("a new folder");
    folder.write("test/cart.test.js", NODE_TESTS);
    begin_change(&folder);
    edit(&folder, "test/cart.test.js", "push(item)", "unshift(item)");
    let added = ["rice", "tea"].map(|item| format!("{prefix}cart > adds {item}"));
    // One run may have only one of the two, which would leave the campaign undecided.
    let args = format!("--from 1 --runs 4 --changed base -- {command}");
    assert_eq!(summary(&folder, &args, 0)["chosen"], json!(added));

    let [classname, name] = case;
    folder.write("red.xml", &report(classname, name, "failure"));
    let args = format!("--failed red.xml --no-shrink --junit own.xml -- {command}");
    assert_eq!(text(&first_failure(&folder, &args), "test"), format!("{prefix}cart > isn't full"));
    let own = folder.read("own.xml");
    assert!(own.contains(&format!(r#"<testcase classname="{classname}" name="{name}">"#)), "{own}");
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn nextest_runs_only_the_program_of_a_failed_test() {
    let tests = "#[test] fn broken() { panic!() }\nmod seats { #[test] fn books() {} }";
    let files = [("Cargo.toml", MANIFEST), ("lib.rs", tests)];
    let folder = require!(project(&["cargo", "cargo-nextest"], &files));
    folder.write("red.xml", &report("seats", "seats::books", "flakyFailure"));
    let args = "--failed red.xml --junit own.xml -- cargo nextest run --target-dir target";
    assert_eq!(chosen(&folder, args), json!(["seats::books"]));
    assert!(folder.read("own.xml").contains(r#"classname="seats" name="seats::books""#));
}

#[test]
#[ignore = "Maven downloads its plugins, and is slow; `.ci/run test-runners` runs it"]
fn junit_has_its_changed_and_its_failed_tests_chosen() {
    let files =
        [("pom.xml", include_str!("pom.xml")), ("SeatTest.java", include_str!("SeatTest.java"))];
    let folder = require!(project(&["mvn", "git"], &files));
    begin_change(&folder);
    let class = folder.read("SeatTest.java");
    let body = class.trim_end().trim_end_matches('}');
    folder.write("SeatTest.java", &format!("{body}    @Test\n    public void added() {{}}\n}}\n"));
    assert_eq!(chosen(&folder, "--changed base -- mvn test"), json!(["SeatTest.added"]));
    folder.write("red.xml", &report("SeatTest", "added()", "rerunError"));
    assert_eq!(chosen(&folder, "--failed red.xml -- mvn test"), json!(["SeatTest.added"]));
}

#[test]
fn an_exit_code_is_excused_only_if_the_whole_command_passes() {
    for (condition, old, code) in
        [("open > 0", "", 1), ("open > 0", "t.Fail()", 1), ("!hasOldRun", "", 0)]
    {
        let tests = format!(
            "package shop\nimport (\"os\"; \"testing\")\nvar open int\nvar hasOldRun bool\n\
             func TestMain(m *testing.M) {{ m.Run(); if {condition} {{ os.Exit(1) }} }}\n\
             func TestOld(t *testing.T) {{ hasOldRun = true; {old} }}\n"
        );
        let folder = require!(project(&["go", "git"], &[GO_MODULE, ("shop_test.go", &tests)]));
        begin_change(&folder);
        folder.write("shop_test.go", &format!("{tests}func TestNew(t *testing.T) {{ open++ }}\n"));
        summary(&folder, "--from 1 --runs 2 --no-shrink --changed base -- go test -vet=off", code);
    }
}

#[test]
fn a_changed_file_of_tests_counts_even_if_it_shows_none() {
    let suite = "module.exports = size => require('node:test')('empty', () => require('assert').equal(size, 0));";
    let folder = require!(project(&["node", "git"], &[("contract.js", suite)]));
    begin_change(&folder);
    folder.write("cache.test.js", "require('./contract')(1);");
    summary(&folder, "--from 1 --runs 1 --no-shrink --changed base -- node --test", 1);
}

#[test]
fn a_change_within_a_submodule_counts() {
    let tests = "package shop\nimport \"testing\"\nfunc TestOld(t *testing.T) {}\n";
    let folder = require!(project(&["go", "git"], &[GO_MODULE]));
    folder.write("suite/shop_test.go", tests);
    for words in ["-C suite init -q", "-C suite add .", "-C suite commit -q -m first"] {
        git(&folder, words);
    }
    begin_change(&folder);
    folder.write("suite/shop_test.go", &format!("{tests}func TestNew(t *testing.T) {{}}\n"));
    assert_eq!(chosen(&folder, "--changed base -- go test ./..."), json!(["TestNew"]));
    git(&folder, "-C suite commit -q -a -m second");
    git(&folder, "commit -q -a -m bump");
    assert_eq!(chosen(&folder, "--changed base -- go test ./..."), json!(["TestNew"]));
}
