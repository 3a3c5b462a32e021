//! Tests what runs natively below each real wrapper, and what is simulated.

use std::process::Command;

use quorate_testing::require;

use super::{project, write_program};
use crate::common::{Workdir, finish};
use crate::test_command::{assert_same_run, first_failure, summary, text};

const GO_MODULE: (&str, &str) = ("go.mod", "module m\ngo 1.19");
/// Each of these tests needs a variable from its wrapper, and would leave a file if it ran natively.
const GO_TEST: &str = r#"package m
import ("os"; "testing")
func TestMode(t *testing.T) {
	os.WriteFile("tested", nil, 0o600)
	if os.Getenv("MODE") != "good" { t.Fatal("the mode is bad") }
}
func TestLater(t *testing.T) { t.Skip() }
"#;
const PYTHON_TEST: &str = "import os, pathlib
def test_mode() -> None:
    pathlib.Path('tested').touch()
    assert os.environ['MODE'] == 'good' and 'VIRTUAL_ENV' in os.environ
";
const MOCHA_TEST: &str = "it('mode', () => {
    require('fs').writeFileSync('tested', '');
    require('assert').equal(process.env.MODE, 'good');
});";
const PYTHON_PROJECT: &str = "[project]\nname = 'shop'\nversion = '1'\nrequires-python = '>=3.9'
dependencies = ['pytest==8.4.2']\n[tool.poetry]\npackage-mode = false";
const MAKEFILE: &str = "
export MODE = $(shell echo good)
check: built
\t@$(MAKE) -C m test
\trm -f m/m_test.go
built:
\t./cc \\
\t  once
";

/// The command builds natively, and its one test passes in the simulation only.
#[track_caller]
fn assert_unwrapped(folder: &Workdir, command: &str) {
    let run = folder.run(&format!("test --seed 1 --today 2027-01-02 --env MODE=good -- {command}"));
    let run = run.expect_code(0);
    assert!(run.stdout.contains("work     1 test ran"), "{run}");
    assert!(run.stderr.contains("building") && !run.stderr.contains("simulating all"), "{run}");
    assert!(!folder.join("tested").exists(), "{command}");
}

#[track_caller]
fn run_natively(folder: &Workdir, line: &str) {
    finish(Command::new("sh").args(["-c", line]).current_dir(folder.path()), "").expect_code(0);
}

#[test]
fn make_builds_natively_and_neither_tests_nor_cleans_up_there() {
    let files = [
        GO_MODULE,
        ("Makefile", MAKEFILE),
        ("m/Makefile", "test:\n\tgo test ."),
        ("m/m_test.go", GO_TEST),
    ];
    let folder = require!(project(&["make", "go"], &files));
    write_program(&folder, "cc", "echo $1 >> built");
    assert_eq!(summary(&folder, "--seed 1 -- make", 0)["tests"], 1);
    let failure = first_failure(&folder, "--no-shrink -- make MODE=bad");
    assert_eq!(text(&failure, "test"), "TestMode");
    assert_same_run(folder.run(&format!("replay {}", text(&failure, "out"))));
    assert_eq!(folder.read("built"), "once\n");
    assert!(!folder.join("m/tested").exists());
}

#[test]
fn a_recipe_with_an_unknown_step_or_without_a_runner_changes_no_file() {
    let makefile = "
NOW := $(shell touch touched)
plain:
\ttouch touched
served:
\t(sleep 1; touch touched) &
\tuntil [ -e touched ]; do sleep 1; done; go version || go test
checked:
\ttouch touched
\tfalse
\tgo test
";
    let files = [("Makefile", makefile), ("plain.sh", "touch touched")];
    let folder = require!(project(&["make", "go"], &files));
    for (command, exit_code) in [
        ("make plain", 0),
        ("make served", 0),
        ("make checked", 1),
        ("sh plain.sh", 0),
        ("env touch touched", 0),
    ] {
        summary(&folder, &format!("--seed 1 --no-shrink -- {command}"), exit_code);
        assert!(!folder.join("touched").exists(), "{command}");
    }
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn go_is_found_below_gotestsum_and_a_script() {
    let script = "#!/usr/bin/env bash\nset -euo pipefail\ncd \"$(dirname \"$0\")/..\"\n\
                  go test \"$@\" $(go list ./... | grep -v vendor)";
    let files = [GO_MODULE, ("m_test.go", GO_TEST), ("ci/test", script)];
    let folder = require!(project(&["gotestsum", "go"], &files));
    run_natively(&folder, "chmod +x ci/test");
    for command in ["gotestsum", "gotestsum -f dots --packages . -- -run Mode", "ci/test -short"] {
        assert_unwrapped(&folder, command);
    }
    let skipped = folder.run("test -- ci/test -run Later").expect_refusal();
    assert!(skipped.stderr.contains("runs no tests"), "{skipped}");
}

#[test]
#[ignore = "Go's own tool is slow to simulate; `.ci/run test-runners` runs it"]
fn results_from_the_cache_of_go_are_no_pass() {
    let test = "package m\nimport \"testing\"\nfunc TestIt(*testing.T) {}";
    let files = [GO_MODULE, ("m_test.go", test), ("test.sh", "go test . || exit")];
    let folder = require!(project(&["go"], &files));
    run_natively(&folder, "sh test.sh");
    let summary = summary(&folder, "--seed 1 --native -- sh test.sh", 3);
    assert!(text(&summary, "gap").contains("cached results"), "{summary}");
    assert_eq!(summary["native"]["passed"], true);
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn uv_installs_natively() {
    let files = [("pyproject.toml", PYTHON_PROJECT), ("test_mode.py", PYTHON_TEST)];
    let folder = require!(project(&["uv"], &files));
    assert_unwrapped(&folder, "uv run pytest");
    summary(&folder, "--seed 1 --env MODE=good -- uv run --with six==1.17.0 -m pytest", 0);
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn pytest_is_found_below_poetry_below_make() {
    let files = [
        ("pyproject.toml", PYTHON_PROJECT),
        ("poetry.toml", "virtualenvs.in-project = true"),
        ("Makefile", "test:\n\tuv sync\n\tpoetry run python -m pytest"),
        ("test_mode.py", PYTHON_TEST),
    ];
    let folder = require!(project(&["poetry", "uv", "make"], &files));
    assert_unwrapped(&folder, "make");
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn tox_installs_natively_and_its_tests_get_only_its_variables() {
    let settings = "[testenv]\nskip_install = true\ndeps = pytest==8.4.2\npass_env = MODE
set_env = PYTHONPATH = src\ncommands = pytest -qq {posargs}
[testenv:steps]\nenv_dir = {work_dir}/py\nchange_dir = src\ncommands =
  - python -c 'exit(1)'
  python -c 'import os; assert \"HIDDEN\" not in os.environ; os.rename(\"t\", \"test_t.py\")'
  pytest";
    let files = [("tox.ini", settings), ("test_mode.py", PYTHON_TEST), ("src/t", PYTHON_TEST)];
    let folder = require!(project(&["tox"], &files));
    // With `-qq` only the adapter counts the test, so it has survived the new `PYTHONPATH`.
    assert_unwrapped(&folder, "tox -e py -- -k mode");
    assert_eq!(
        summary(&folder, "--seed 1 --env MODE=good --env HIDDEN=1 -- tox run -e steps", 0)["tests"],
        1
    );
    assert!(folder.join("src/t").exists());
}

#[test]
#[ignore = "its runners are downloads; `.ci/run test-runners` runs it"]
fn mocha_is_found_below_each_package_manager() {
    let package = r#"{"name": "shop", "scripts": {
        "test": "./tsc && mocha", "posttest": "rm -f log", "other": "touch tested"
    }}"#;
    let files = [("package.json", package), ("test/mode.js", MOCHA_TEST)];
    let folder = require!(project(&["npm", "yarn", "pnpm"], &files));
    write_program(&folder, "tsc", "echo built >> log");
    run_natively(&folder, "npm install --no-audit mocha@10.8.2");
    summary(&folder, "--seed 1 -- yarn other", 0);
    for command in
        ["npx mocha", "yarn mocha", "pnpm mocha", "npm test", "yarn test", "pnpm run test"]
    {
        assert_unwrapped(&folder, command);
    }
    assert_eq!(folder.read("log"), "built\n".repeat(3));
}

#[test]
#[ignore = "its runner is a download; `.ci/run test-runners` runs it"]
fn an_import_is_flaky_unless_it_never_succeeds() {
    let folder = require!(project(&["pytest"], &[]));
    for (limit, verdict, exit_code) in [(128, "flaky", 1), (0, "cannot-run", 2)] {
        let test =
            format!("import os\nassert os.urandom(1)[0] < {limit}\ndef test_it() -> None: ...");
        folder.write("test_it.py", &test);
        let run = folder.run(
            "test --format json --from 1 --today 2027-01-02 --runs 200 --no-shrink -- pytest -q",
        );
        assert_eq!(run.expect_code(exit_code).json_lines()[0]["verdict"], verdict);
    }
}

#[test]
fn a_native_line_of_make_ends_at_a_step_that_fails() {
    let makefile = ".SHELLFLAGS = -ec\ntest:\n\tcd missing; mkdir -p made\n\tgo test\n";
    let folder = require!(project(&["make"], &[("Makefile", makefile)]));
    folder.run("test --seed 1 -- make").expect_code(2);
    assert!(!folder.join("made").exists());
}

#[test]
fn a_goal_that_is_up_to_date_is_no_pass() {
    let folder = require!(project(&["make"], &[("Makefile", "test:\n\tfalse\n"), ("test/a", "")]));
    let run = folder.run("test --seed 1 -- make test").expect_code(2);
    assert!(run.stderr.contains("runs no tests"), "{run}");
}

#[test]
fn a_value_of_the_caller_reaches_the_tests_and_is_not_saved() {
    let files = [
        ("one.sh", r#"export TOK="a $SECRET"; unset SECRET; ./ctest "--token=$TOK""#),
        ("two.sh", r#"TOK="a $SECRET" ./ctest "--token=a $SECRET"; ./ctest "$SECRET""#),
        ("ctest", "#!/bin/sh\n[ \"$1\" = \"--token=$TOK\" ] && exit ${#TOK}"),
    ];
    let folder = require!(project(&[], &files));
    run_natively(&folder, "chmod +x ctest");
    for script in ["one.sh", "two.sh"] {
        let mut command =
            folder.command(&format!("test --seed 1 --no-shrink --out out -- sh {script}"));
        command.env("SECRET", "it's swordfish");
        let run = finish(&mut command, "").expect_code(1);
        assert!(run.stdout.contains("exit code 16"), "{run}");
        run_natively(&folder, "! grep -r swordfish out --include '*.sh' --include '*.json'");
        run_natively(&folder, "[ $(stat -c %a out/programs/*/start.sh | sort -u) = 700 ]");
    }
}

#[test]
fn a_package_manager_that_runs_the_tests_natively_is_reported() {
    let folder = require!(project(&[], &[("npx", "#!/bin/sh\necho ran >> log")]));
    run_natively(&folder, "chmod +x npx");
    let run = folder.run("test --seed 1 -- ./npx mocha").expect_code(0);
    assert!(run.stderr.contains("the tests have run once natively"), "{run}");
    assert_eq!(folder.read("log"), "ran\n");
}

#[test]
fn the_options_of_a_makefiles_shell_hold() {
    for setting in [".SHELLFLAGS = -uc", "SHELL := /bin/sh -u", "test: .SHELLFLAGS = -uc"] {
        let makefile = format!("{setting}\ntest:\n\tmkdir -p ./$$NO_SUCH_FOLDER/made\n\tgo test\n");
        let folder = require!(project(&["make"], &[("Makefile", makefile.as_str())]));
        let run = folder.run("test --seed 1 --no-shrink -- make").expect_code(1);
        assert!(run.stderr.contains("because of its SHELL"), "{run}");
        assert!(!folder.join("made").exists());
    }
}
