//! `--workload`: end-to-end tests, which have to pass before and after the faults.

use quorate_testing::require;

use super::{CRASH, RUN, assert_has, notes};
use crate::common::Workdir;
use crate::prerequisites::need_ptrace;

/// It tolerates no error. `after` is a further test.
fn add_tests(folder: &Workdir, after: &str) {
    let tests = r#"
call() {
    exec 3<>/dev/tcp/localhost/8080 || return
    printf "$1 HTTP/1.1\r\nContent-Length: ${#2}\r\n\r\n$2" >&3
    read -r -d '' -t 2 answer <&3
    [[ $answer == HTTP* ]]
}
fail() { echo "thread 'main' panicked at tests/notes.rs:7:5:"; echo "$1"; exit 101; }
call 'GET /missing'
call 'POST /notes' '{"text":"milk"}' && call 'GET /notes' || fail 'the service is down'
"#;
    folder.write("tests", &format!("{tests}{after}\n"));
}

const NOTHING_IS_STUCK: &str = "[[ $answer != *stuck* ]] || fail 'a note is stuck'";

#[test]
fn tests_may_fail_under_the_faults_and_a_resumed_campaign_remembers_them() {
    require!(need_ptrace());
    let folder = notes("", "crash: {count: 2, down: 1s}", "");
    add_tests(&folder, NOTHING_IS_STUCK);
    let run = |args: &str| {
        crate::common::finish(folder.command(args).args(["--workload", "bash tests"]), "")
    };
    assert_has(&run(&format!("{RUN} --runs 2")).expect_code(0), &["expected errors: GET /missing"]);
    folder.run("run --resume out").expect_code(0);
    folder.run("run --resume out --workload true").expect_refusal();
    run("replay compose.yaml --seed 1 --out one").expect_code(0);
    assert!(folder.read("one/output.log").contains("the service is down"));
}

#[test]
fn tests_that_fail_after_the_faults_fail_the_run_which_is_replayed_and_packed() {
    require!(need_ptrace());
    let folder = notes("BUG: stuck", CRASH, "workload: [bash, tests]");
    add_tests(&folder, NOTHING_IS_STUCK);
    let run = folder.run(&format!("{RUN} --runs 1 --no-shrink")).expect_code(1);
    assert_has(&run, &["a note is stuck", "(WorkloadFailed)"]);
    assert_has(&folder.run("replay out/compose-1").expect_code(1), &["trace the same"]);
    folder.run("pack out/compose-1 --out run.tar.gz").expect_code(0);
    folder.run("replay run.tar.gz").expect_code(1);
}

#[test]
fn tests_get_further_tries_after_the_faults() {
    require!(need_ptrace());
    let folder = notes("", "", "workload: bash tests {start}");
    // They fail from their third start, the first under the faults, until a while after those.
    add_tests(&folder, "(( $1 < 2 || EPOCHSECONDS % 1800 > 8 )) || fail 'not yet'");
    folder.run("replay compose.yaml --seed 1 --out one").expect_code(0);
    assert!(folder.read("one/output.log").contains("not yet"));
}

#[test]
fn a_server_error_that_the_tests_overlook_is_undecided_until_it_is_set_aside() {
    require!(need_ptrace());
    let folder = notes("", "", "workload: bash tests");
    add_tests(&folder, "call 'GET /broken'");
    let run = folder.run(&format!("{RUN} --runs 1")).expect_code(3);
    assert_has(&run, &["undecided: never succeeded: GET /broken"]);
    let run = folder
        .run(&format!("{RUN} --runs 1 --known-failure GET*/broken --known-failure control"))
        .expect_code(0);
    assert_has(&run, &["warning: never succeeded: GET /broken"]);
}

#[test]
fn tests_find_what_an_upgrade_breaks() {
    require!(need_ptrace());
    let folder = notes("", "", "workload: bash tests");
    add_tests(&folder, NOTHING_IS_STUCK);
    let next = folder.read("compose.yaml").replace("environment: {", "environment: {BUG: stuck");
    folder.write("next.yaml", &next);
    let run = folder.run(&format!("{RUN} --runs 1 --no-shrink --upgrade-to next.yaml"));
    assert_has(&run.expect_code(1), &["a note is stuck", "(WorkloadFailed)"]);
}

#[test]
fn tests_that_show_nothing_about_the_faults_never_pass() {
    require!(need_ptrace());
    let folder = notes("", CRASH, "workload: bash tests");
    for (after, part) in [
        ("no-such-runner", "the workload fails without any fault"),
        ("[[ $answer != *},{* ]] || fail 'two notes'", "passes once, but fails when it runs again"),
    ] {
        add_tests(&folder, after);
        assert_has(&folder.run(&format!("{RUN} --runs 1")).expect_code(2), &[part]);
    }
    let run = folder.run(&format!("{RUN} --runs 1 --workload true --out idle"));
    assert_has(&run.expect_code(3), &["the workload sent the nodes no request"]);
    folder.write("cluster.toml", "[nodes]\ncommand = 'sleep 1'");
    assert_has(&folder.run("run cluster.toml --workload true").expect_refusal(), &["[clients]"]);
}
