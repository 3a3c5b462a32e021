//! JUnit 4 and 5, under Maven and Gradle.

use std::process::Command;

use quorate_testing::{NotRun, require};

use super::project;
use crate::common::{Workdir, finish};
use crate::test_command::{assert_same_run, text};

const JUNIT_4: (&str, &str) = ("Tests4.java", include_str!("Tests4.java"));
const JUNIT_5: (&str, &str) = ("Tests5.java", include_str!("Tests5.java"));
const CAMPAIGN: &str = "test --from 1 --today 2030-01-01";
const FALLBACK: &str = "itself is simulated";

fn maven(tests: (&str, &str)) -> Result<Workdir, NotRun> {
    project(&["mvn"], &[("pom.xml", include_str!("pom.xml")), tests])
}

fn gradle(tests: (&str, &str)) -> Result<Workdir, NotRun> {
    let settings = ("settings.gradle", "rootProject.name = 'shop'");
    project(&["gradle"], &[("build.gradle", include_str!("build.gradle")), settings, tests])
}

#[track_caller]
fn assert_cause(folder: &Workdir, command: &str, test: &str, choice: &str, words: &str) {
    let run = folder.run(&format!("{CAMPAIGN} --runs 100 --format json -- {command}"));
    let failure = run.expect_code(1).json_lines().remove(0);
    assert_eq!([text(&failure, "test"), text(&failure, "verdict")], [test, "flaky"], "{failure}");
    let [cause] = &failure["causes"].as_array().expect("a list")[..] else { panic!("{failure}") };
    assert!(cause["choice"] == choice && cause.to_string().contains(words), "{failure}");
    assert_same_run(folder.run(&format!("replay {}", text(&failure, "out"))));
}

/// The command has to select the classes whose names begin with `Sound`, and `Labels.linked`.
#[track_caller]
fn assert_sound_tests_pass(folder: &Workdir, command: &str) {
    let run = folder.run(&format!("{CAMPAIGN} --runs 12 -- {command}")).expect_code(0);
    assert!(run.stdout.contains(" 8 tests ran") && !run.stderr.contains(FALLBACK), "{run}");
}

#[test]
#[ignore = "Maven downloads its plugins; `.ci/run test-runners` runs it"]
fn under_maven_a_test_of_junit_4_fails_after_another() {
    let folder = require!(maven(JUNIT_4));
    let command = "mvn test -Dtest=*Polluted";
    assert_cause(&folder, command, "Tests4$Polluted.a", "test-order", "Tests4$Polluted.c");
    assert_sound_tests_pass(&folder, "mvn test -Dsurefire=2.22.2 -Dtest=*Sound*,*Labels#linked");
}

#[test]
#[ignore = "Maven downloads its plugins; `.ci/run test-runners` runs it"]
fn under_maven_a_test_of_junit_5_fails_after_another() {
    let folder = require!(maven(JUNIT_5));
    let command = "mvn test -Dtest=*Polluted";
    assert_cause(&folder, command, "Tests5$Polluted.a", "test-order", "Tests5$Polluted.c");
    assert_sound_tests_pass(&folder, "mvn test -Dtest=*Sound*,*Labels#linked");
}

#[test]
#[ignore = "Maven downloads its plugins; `.ci/run test-runners` runs it"]
fn maven_is_simulated_if_it_runs_the_tests_in_its_own_jvm() {
    let folder = require!(maven(JUNIT_4));
    let command = "mvn test -DforkCount=0 -Dtest=*SoundSteps";
    let run = folder.run(&format!("{CAMPAIGN} --runs 3 -- {command}")).expect_code(0);
    assert!(run.stderr.contains(FALLBACK) && run.stderr.contains("Maven's own JVM"), "{run}");
    let native_report = folder.read("target/surefire-reports/Tests4$SoundSteps.txt");
    assert!(native_report.contains("Tests run: 0,"), "{native_report}");
}

#[test]
#[ignore = "Gradle is a download; `.ci/run test-runners` runs it"]
fn under_gradle_a_test_of_junit_4_depends_on_a_hash_order() {
    let folder = require!(gradle(JUNIT_4));
    let command = "gradle test --tests *Labels";
    assert_cause(&folder, command, "Tests4$Labels.hashed", "hash-order", "HashSet at Tests4.java");
}

#[test]
#[ignore = "Gradle is a download; `.ci/run test-runners` runs it"]
fn under_gradle_sound_tests_pass_and_are_not_left_up_to_date() {
    let folder = require!(gradle(JUNIT_5));
    let arguments = "test --no-daemon --tests *Sound* --tests Tests5$Labels.linked";
    assert_sound_tests_pass(&folder, &format!("gradle {arguments}"));
    let results = folder.path().join("build/test-results/test/TEST-Tests5$Labels.xml");
    assert!(!results.exists());
    let mut native = Command::new("gradle");
    finish(native.args(arguments.split(' ')).current_dir(folder.path()), "").expect_code(0);
    assert!(results.exists());
}

#[test]
#[ignore = "Gradle is a download; `.ci/run test-runners` runs it"]
fn under_gradle_a_file_that_is_put_aside_for_the_tests_comes_back() {
    let folder = require!(gradle(JUNIT_4));
    let steps = "test.doFirst { file('own').renameTo(file('aside')) }
                 test.doLast { file('aside').renameTo(file('own')) }";
    folder.write("build.gradle", &(folder.read("build.gradle") + steps));
    folder.write("own", "mine");
    // The build is over by then, and a whole run of Gradle would take minutes.
    let arguments = "--seed 1 --no-shrink --timeout 1ms -- gradle test --tests *Sound*";
    let run = folder.run(&format!("test {arguments}"));
    assert!(run.stderr.contains("because the build has a doLast"), "{run}");
    assert_eq!(folder.read("own"), "mine");
}
