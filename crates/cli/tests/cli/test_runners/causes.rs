//! Causes, assertions and `--verify` with real runtimes.

use quorate_testing::require;

use super::{MANIFEST, project};
use crate::common::finish;
use crate::test_causes::{assert_answer, assert_only_cause};
use crate::test_command::first_failure;

const GO_MODULE: (&str, &str) = ("go.mod", "module m\ngo 1.19");
const GO_TESTS: &str = r#"package m
import ("crypto/rand"; "testing"; "time")
func TestTwice(t *testing.T) {
	b := make([]byte, 2)
	rand.Read(b)
	if b[0] < 64 {
		t.Fatal("small")
	}
	if b[1] < 64 {
		t.Fatal("small")
	}
}
func TestMap(t *testing.T) {
	for key := range map[int]int{1: 1, 2: 2, 3: 3} {
		if key != 1 { t.Fatal("order") }
		break
	}
}
func TestPrompt(t *testing.T) {
	begin := time.Now()
	time.Sleep(20 * time.Millisecond)
	if time.Since(begin) > 35*time.Millisecond { t.Fatal("late") }
}
"#;

#[test]
#[ignore = "it is slow"]
fn two_assertions_are_two_failures_even_after_their_lines_have_moved() {
    let folder = require!(project(&["go"], &[GO_MODULE, ("m_test.go", GO_TESTS)]));
    let campaign = "test --from 1 --runs 60 --max-failures 2";
    let command = "-- go test -run TestTwice";
    let run = folder.run(&format!("{campaign} {command}")).expect_code(1);
    for row in ["TestTwice @ m_test.go:7   random", "TestTwice @ m_test.go:10  random"] {
        assert!(run.stdout.lines().any(|it| it.starts_with(row)), "{run}");
    }
    folder.run(&format!("{campaign} --known-failure TestTwice {command}")).expect_code(0);

    let mut second = folder.command("test --from 1 --no-shrink --format json --known-failure");
    second.arg("TestTwice @ m_test.go:7").args(command.split(' '));
    let failure = finish(&mut second, "").expect_code(1).json_lines().remove(0);
    // The first assertion gets the line that the second had.
    let moved = GO_TESTS.replace("func TestTwice", "\n\n\nfunc TestTwice");
    for (old, new, answer, code) in [
        ("b[0] < 64", "false", "still-there", 1),
        ("b[1] < 64", "false", "another-one", 1),
        ("rand.Read(b)", "rand.Read(b); b = []byte{99, 99}", "gone", 0),
        ("rand.Read(b)", "rand.Read(b); t.Skip()", "not-run", 3),
        ("TestTwice", "TestTwiceMore", "still-there", 1),
    ] {
        folder.write("m_test.go", &moved.replace(old, new));
        assert_answer(&folder, &failure, answer, code);
    }
}

#[test]
#[ignore = "it is slow"]
fn no_thread_of_gos_runtime_is_blamed() {
    let folder = require!(project(&["go"], &[GO_MODULE, ("m_test.go", GO_TESTS)]));
    assert_only_cause(&first_failure(&folder, "-- go test -run TestMap"), "random", "map order");
    let late = first_failure(&folder, "--leave-out speed -- go test -run TestPrompt");
    assert_only_cause(&late, "stalls", "breaks if");
    assert!(
        late["switches"].as_array().unwrap().iter().all(|it| it["overtaking"].is_null()),
        "{late}"
    );
}

#[test]
#[ignore = "it is slow"]
fn the_order_of_hash_tables_is_told_from_random_numbers() {
    let rust = "#[test] fn first() {
        assert_eq!(std::collections::HashSet::from([1, 2]).into_iter().next(), Some(1));
    }";
    // The start ends a few calls before the first sleep.
    let dice = "import os, random, time\nfor _ in range(500): os.stat('.')\ntime.sleep(0.01)\n\
        assert random.random() > 0.4";
    let files = [
        ("Cargo.toml", MANIFEST),
        ("lib.rs", rust),
        ("order.py", "assert list({'a', 'b'}) == ['a', 'b']"),
        ("dice.py", dice),
    ];
    let folder = require!(project(&["cargo", "/usr/bin/python3"], &files));
    for (command, words) in [
        ("cargo test --lib --target-dir target", "the order of a hash table"),
        ("/usr/bin/python3 -I order.py", "the order of a hash table"),
        ("/usr/bin/python3 -I dice.py", "random numbers, drawn as the program starts"),
    ] {
        assert_only_cause(&first_failure(&folder, &format!("-- {command}")), "random", words);
    }
}

#[test]
#[ignore = "it is slow"]
fn neither_a_new_test_nor_a_new_name_fixes_a_dependence_on_the_order() {
    let tests = r#"package m
import "testing"
var unit = "m"
func TestDefault(t *testing.T) { if unit != "m" { t.Fatal("wrong unit") } }
func TestFeet(t *testing.T) { unit = "ft" }
"#;
    let folder = require!(project(&["go"], &[GO_MODULE, ("m_test.go", tests)]));
    let failure = first_failure(&folder, "-- go test");
    for (old, new, answer, code) in [
        ("var unit", "func TestNew(*testing.T) {}\nvar unit", "still-there", 1),
        ("TestFeet", "TestFoot", "still-there", 1),
        (r#"unit = "ft""#, "", "gone", 0),
    ] {
        folder.write("m_test.go", &tests.replace(old, new));
        assert_answer(&folder, &failure, answer, code);
    }
}

const INLINED_LOAD: &str = r#"package m
import ("sync"; "sync/atomic"; "testing")
func TestOnce(t *testing.T) {
    var count atomic.Int32
    var group sync.WaitGroup
    for i := 0; i < 2; i++ {
        group.Add(1)
        go func() {
            defer group.Done()
            if count.Load() == 0 {
                count.Add(1)
            }
        }()
    }
    group.Wait()
    if count.Load() != 1 { t.Fatal("twice") }
}"#;

#[test]
#[ignore = "it is slow"]
fn an_access_that_go_has_inlined_has_the_line_of_its_call() {
    let folder = require!(project(&["go"], &[GO_MODULE, ("m_test.go", INLINED_LOAD)]));
    let failure = first_failure(&folder, "-- go test");
    assert_only_cause(&failure, "stalls", "m_test.go:11 when another runs m_test.go:10");
}
