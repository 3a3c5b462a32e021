//! What a command of a recipe does, by its words. Only builds and neutral ones ever run natively.

use quorate_run_core::front_ends::caller::file_name;

use super::shell_syntax::{Command, is_assignment};

/// An entry of these lists is the first words of a command. A `*` stands for the rest of a word.
const COMPILED_RUNNERS: &[&str] = &["go test", "gotestsum", "cargo test", "cargo nextest run"];
#[rustfmt::skip]
const OTHER_RUNNERS: &[&str] = &[
    "pytest", "py.test", "unittest", "nose2", "tox", "ctest", "jest", "jest.js", "vitest", "mocha",
    "_mocha", "ava", "tape", "react-scripts test", "npm test", "npm run test*", "yarn test",
    "pnpm test", "mvn test", "mvnw test", "gradle test", "gradlew test",
];
/// These run a runner that is among their arguments, and have to stay around it.
const HOSTS: &[&str] = &["coverage run", "nyc", "c8", "node"];
/// They write only what they derive from the sources, can be repeated, and leave no process behind.
#[rustfmt::skip]
const BUILDS: &[&str] = &[
    "cc", "c++", "gcc", "g++", "clang", "clang++", "ar", "protoc", "javac", "tsc", "babel", "rollup",
    "esbuild", "tsup", "swc", "webpack", "vite build", "go build", "go generate", "go install",
    "go mod download", "go mod vendor", "go clean", "cargo build", "cargo fetch", "pip install",
    "pip3 install", "venv", "virtualenv", "uv sync", "uv venv", "uv pip install", "poetry install",
    "pdm install", "mkdir -p",
];
/// These are builds too, unless they name a package, which they would add to the manifest.
const INSTALLERS: &[&str] = &["npm install", "npm ci", "yarn install", "pnpm install"];
/// No test needs them. An option or a file of settings lets many of them rewrite the sources.
#[rustfmt::skip]
const CHECKS: &[&str] = &[
    // Linters and formatters
    "go vet", "go fmt", "gofmt", "go mod tidy", "go mod verify", "golangci-lint", "staticcheck",
    "cargo check", "cargo clippy", "cargo fmt", "ruff", "flake8", "black", "isort", "mypy", "pylint",
    "eslint", "prettier", "standard", "semistandard", "xo", "tsd", "biome", "jshint", "tslint",
    "npm run lint", "yarn lint", "pnpm lint",
    // Reports of coverage
    "go tool cover", "coverage erase", "coverage combine", "coverage report", "coverage html",
    "coverage xml", "nyc report", "c8 report",
];
/// They are no tests, but the files that they change may be the user's own.
#[rustfmt::skip]
const EDITS: &[&str] = &[
    "rm", "rimraf", "cp", "touch", "go get", "go mod", "npm run build", "npm run compile",
    "yarn build", "pnpm build",
];
/// They change nothing outside of their shell.
#[rustfmt::skip]
const NEUTRALS: &[&str] = &[
    ":", "true", "cd", "set", "export", "unset", "echo", "printf", "pwd", "go version",
];
/// What a `$(…)` may use.
#[rustfmt::skip]
const QUERIES: &[&str] = &[
    "cd", "pwd", "echo", "dirname", "basename", "realpath", "readlink", "ls", "grep", "tr", "cut",
    "nproc", "uname", "go list", "git rev-parse", "git describe",
];
/// They set up an environment, and then execute their first operand.
#[rustfmt::skip]
const LAUNCHERS: &[&str] = &[
    "env", "cross-env", "uv run", "poetry run", "pdm run", "pipenv run", "pnpm exec", "npx",
    "npm exec",
];
/// The launchers' options that take the next word.
#[rustfmt::skip]
const VALUED_OPTIONS: &[&str] = &[
    "-u", "-C", "-S", "-c", "-p", "-w", "--package", "--workspace", "--python", "--with",
    "--with-editable", "--with-requirements", "--extra", "--group", "--only-group", "--no-group",
    "--project", "--directory", "--env-file", "--resolution",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum StepKind {
    Neutral,
    Build,
    Check,
    Edit,
    Test,
    /// It may be a server, a test of its own, or a deployment.
    Unknown,
}

impl StepKind {
    pub(super) fn of(command: &Command) -> StepKind {
        match StepKind::of_words(&command.words) {
            _ if !command.stands_alone() || !command.substitutions.iter().all(is_query) => {
                StepKind::Unknown
            }
            StepKind::Neutral | StepKind::Build | StepKind::Check if command.writes_file => {
                StepKind::Edit
            }
            StepKind::Test if command.writes_file => StepKind::Unknown,
            step => step,
        }
    }

    pub(super) fn of_words(words: &[String]) -> StepKind {
        if let Some(inner) = launched_at(words).or_else(|| python_module_at(words)) {
            return StepKind::of_words(&words[inner..]);
        }
        if words.is_empty() || is_among(NEUTRALS, words) || activates_virtual_environment(words) {
            StepKind::Neutral
        } else if is_among(BUILDS, words) || only_compiles_tests(words) {
            StepKind::Build
        } else if is_among(INSTALLERS, words) {
            let names_package = words[2..].iter().any(|it| !it.starts_with(['-', '>']));
            if names_package { StepKind::Edit } else { StepKind::Build }
        } else if is_among(CHECKS, words) {
            StepKind::Check
        } else if is_among(EDITS, words) {
            StepKind::Edit
        } else if words.iter().any(|it| it.split('=').next() == Some("-exec")) {
            // The recorder would need that flag of `go test`.
            StepKind::Unknown
        } else if is_compiled_runner(words) || is_among(OTHER_RUNNERS, words) || hosts_runner(words)
        {
            StepKind::Test
        } else {
            StepKind::Unknown
        }
    }
}

/// The options of a command that installs the dependencies of a `package.json`.
pub(super) fn options_of_installer(words: &[String]) -> Option<&[String]> {
    let words = &words[launched_at(words).unwrap_or(0)..];
    is_among(INSTALLERS, words).then(|| &words[2..])
}

/// Whether a command builds test programs of its own, each of which becomes a target.
pub(super) fn is_compiled_runner(words: &[String]) -> bool {
    is_among(COMPILED_RUNNERS, &words[launched_at(words).unwrap_or(0)..])
}

/// Where the command begins that a launcher executes.
pub(super) fn launched_at(words: &[String]) -> Option<usize> {
    let launcher = LAUNCHERS.iter().find(|it| begins_with(words, it))?;
    (launcher.split(' ').count()..words.len()).find(|&at| {
        !words[at].starts_with('-')
            && !is_assignment(&words[at])
            && !VALUED_OPTIONS.contains(&words[at - 1].as_str())
    })
}

/// Where the module is in `python -W error -m pytest`.
fn python_module_at(words: &[String]) -> Option<usize> {
    let operand = (1..words.len()).find(|&at| {
        !words[at].starts_with('-') && !["-W", "-X"].contains(&words[at - 1].as_str())
    })?;
    (begins_with(words, "python*") && words[operand - 1] == "-m").then_some(operand)
}

fn hosts_runner(words: &[String]) -> bool {
    let is_runner = |at: usize| words[at] == "--test" || is_among(OTHER_RUNNERS, &words[at..]);
    is_among(HOSTS, words) && (1..words.len()).any(is_runner)
}

fn only_compiles_tests(words: &[String]) -> bool {
    let mut own = words.iter().take_while(|it| *it != "-args");
    is_compiled_runner(words) && own.any(|it| it == "-c" || it == "--no-run")
}

fn activates_virtual_environment(words: &[String]) -> bool {
    is_among(&[". *", "source *"], words) && words[1].ends_with("/bin/activate")
}

fn is_query(command: &Command) -> bool {
    is_among(QUERIES, &command.words)
        && !command.writes_file
        && command.substitutions.iter().all(is_query)
}

fn is_among(list: &[&str], words: &[String]) -> bool {
    list.iter().any(|entry| begins_with(words, entry))
}

fn begins_with(words: &[String], entry: &str) -> bool {
    let Some((program, arguments)) = words.split_first() else { return false };
    let mut words = [file_name(program)].into_iter().chain(arguments.iter().map(String::as_str));
    entry.split(' ').all(|wanted| {
        words.next().is_some_and(|word| match wanted.strip_suffix('*') {
            Some(beginning) => word.starts_with(beginning),
            None => word == wanted,
        })
    })
}
