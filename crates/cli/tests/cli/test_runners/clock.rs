//! Tests the clock and the time zone under real runtimes.

use quorate_testing::{need_programs, require};

use crate::common::{Workdir, finish};
use crate::prerequisites::need_ptrace;
use crate::test_command::{assert_same_run, first_failure, text};

const GO: &str = r#"package main
import "time"
func main() { _, offset := time.Now().Zone(); println(offset / 60) }"#;
const JAVA: &str = "class Zone { public static void main(String[] arguments) {
    System.out.println(java.util.TimeZone.getDefault().getRawOffset() / 60000);
} }";
const OFFSETS: &str = r#"[ $(date +%z) = +0545 ] || exit 0
echo offsets $(./zone 2>&1) $(java -cp . Zone) $(node -p '0 - new Date().getTimezoneOffset()') >&2
exit 1"#;
const SECONDS: &str = "import time
def test_flaky() -> None:
    assert int(time.time()) == int(time.time())
def test_sound() -> None:
    assert int(time.time()) <= int(time.time())
";

#[test]
#[ignore = "it compiles programs"]
fn go_java_and_node_have_the_zone_of_glibc() {
    require!(need_ptrace());
    require!(need_programs(&["go", "javac", "node"]));
    let folder = Workdir::with("test.sh", OFFSETS);
    folder.write("zone.go", GO);
    folder.write("Zone.java", JAVA);
    let mut build = std::process::Command::new("sh");
    build.args(["-c", "go build zone.go && javac Zone.java"]).current_dir(folder.path());
    finish(&mut build, "").expect_code(0);
    let mut command = folder.command("test --from 11 --runs 200 --no-shrink -- sh test.sh");
    let run = finish(command.env_remove("TZ"), "").expect_code(1);
    assert!(run.stdout.contains("offsets 345 345 345"), "{run}");
}

#[test]
#[ignore = "it needs pytest"]
fn a_second_begins_within_a_test_of_pytest() {
    require!(need_ptrace());
    require!(need_programs(&["pytest"]));
    let folder = Workdir::with("test_seconds.py", SECONDS);
    let failure = first_failure(&folder, "-- pytest -k flaky");
    assert!(text(&failure["causes"][0], "text").contains("a new second begins"), "{failure}");
    assert_same_run(folder.run(&format!("replay {}", text(&failure, "repro"))));
    folder.run("test --from 1 --runs 20 -- pytest -k sound").expect_code(0);
}
