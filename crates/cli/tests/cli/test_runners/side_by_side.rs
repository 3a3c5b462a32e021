//! Tests that programs meet on one machine if, and only if, their runner lets them.

use quorate_testing::{NotRun, require};

use super::{MANIFEST, project};
use crate::common::Workdir;
use crate::test_command::{assert_same_run, first_failure, text};

const GO_TESTS: &str = r#"package p
import ("os"; "syscall"; "testing"; "time")
func hold(t *testing.T, err error) {
	if err != nil { t.Fatal(err) }
	time.Sleep(time.Second)
}
func TestFolder(t *testing.T) { hold(t, os.Mkdir("../scratch", 0o700)); os.Remove("../scratch") }
func TestSound(t *testing.T) { hold(t, os.MkdirAll("../scratch", 0o700)) }
func TestPort(t *testing.T) {
	socket, _ := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	hold(t, syscall.Bind(socket, &syscall.SockaddrInet4{Port: 8765, Addr: [4]byte{127, 0, 0, 1}}))
}
"#;
const RUST_TEST: &str = r#"#[test] fn scratch() {
    std::fs::create_dir("scratch").unwrap();
    std::thread::sleep(std::time::Duration::from_secs(1));
    std::fs::remove_dir("scratch").unwrap();
}"#;

fn two_packages() -> Result<Workdir, NotRun> {
    let files =
        [("go.mod", "module m\ngo 1.19"), ("a/a_test.go", GO_TESTS), ("b/b_test.go", GO_TESTS)];
    project(&["go"], &files)
}

/// Returns the failure's folder.
#[track_caller]
fn assert_collision(folder: &Workdir, command: &str, resource: &str) -> String {
    let failure = first_failure(folder, &format!("--today 2027-01-02 -- {command}"));
    assert_eq!(text(&failure, "verdict"), "flaky", "{failure}");
    let causes = failure["causes"].to_string();
    assert!(causes.contains("side-by-side") && causes.contains(resource), "{failure}");
    assert_same_run(folder.run(&format!("replay {}", text(&failure, "out"))));
    text(&failure, "out").to_owned()
}

#[track_caller]
fn passes_side_by_side(folder: &Workdir, command: &str) -> bool {
    let run = folder.run(&format!("test --from 1 --today 2027-01-02 --runs 12 -- {command}"));
    run.expect_code(0).stdout.contains("side_by_side")
}

#[test]
fn packages_that_need_one_folder_collide_and_those_that_can_share_it_pass() {
    let folder = require!(two_packages());
    assert_collision(&folder, "go test -p 2 -run Folder ./...", "/scratch");
    assert!(passes_side_by_side(&folder, "go test -p 2 -run Sound ./..."));
}

#[test]
#[ignore = "it is slow; `.ci/run test-runners` runs it"]
fn packages_collide_on_a_port_unless_they_run_one_by_one() {
    let folder = require!(two_packages());
    let failure = assert_collision(&folder, "go test -p 2 -run Port ./...", "port 8765");
    folder.run(&format!("pack {failure} --out packed")).expect_code(0);
    assert!(!passes_side_by_side(&folder, "go test -p 1 -run Port ./..."));
    assert!(!passes_side_by_side(&folder, "env GOFLAGS=-p=1 go test -run Port ./..."));
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn tests_collide_under_nextest_unless_it_keeps_them_apart() {
    let files = [("Cargo.toml", MANIFEST), ("lib.rs", RUST_TEST), ("tests/other.rs", RUST_TEST)];
    let folder = require!(project(&["cargo", "cargo-nextest"], &files));
    let nextest = "cargo nextest run --target-dir target";
    assert_collision(&folder, &format!("{nextest} -j 2"), "/scratch");
    assert!(!passes_side_by_side(&folder, &format!("{nextest} -j 1")));
    assert!(!passes_side_by_side(&folder, &format!("{nextest} --no-capture")));
    assert!(!passes_side_by_side(&folder, "cargo test --tests --target-dir target"));
    for setting in ["test-group = 'serial'", "threads-required = 2"] {
        let head = "test-groups.serial.max-threads = 1\n[[profile.default.overrides]]";
        folder.write(".config/nextest.toml", &format!("{head}\nfilter = 'all()'\n{setting}"));
        assert!(!passes_side_by_side(&folder, &format!("{nextest} -j 2")), "{setting}");
    }
}
