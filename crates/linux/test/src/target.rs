//! What is left to simulate of a test command, once its tests are built.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_run_core::front_ends::caller::{file_name, folder_name, shell_line};
use quorate_run_core::plan::test_harness::{Harness, HarnessKind};

use crate::baseline::Baseline;
use crate::focus::Focus;

/// Such a program is often a script that starts many processes before the interpreter. A version may
/// follow its name.
#[rustfmt::skip]
const INTERPRETERS: [&str; 12] = [
    "python", "pytest", "py.test", "java", "mvn", "mvnw", "node", "npx", "ruby", "rspec", "bundle", "poetry",
];

/// One program with tests.
#[derive(Clone, Debug, Default)]
pub struct Target {
    /// Its name in reports and folders.
    pub name: String,
    /// Whether the runner starts it even if none of its tests is selected.
    pub may_have_no_tests: bool,
    /// A line for the shell.
    pub(super) command: String,
    pub(super) directory: PathBuf,
    /// What it runs, without the paths of a campaign's own folder.
    pub(super) identity: String,
    /// It is the same for the programs that one runner may start at the same time.
    pub(super) parallel_group: Option<String>,
    pub(super) has_launcher: bool,
    /// With one, the command passes `"$@"` on to its program.
    pub(super) harness: Option<Harness>,
    /// The flag by which that lists the tests that the command would run.
    pub(super) listing_flag: String,
    /// What the JUnit files of Go's and Rust's runners call it.
    pub(super) package: Option<String>,
    /// The name of its test, if the runner starts a program for each.
    pub(super) only_test: Option<String>,
    /// The tests that `--changed` or `--failed` has chosen in it.
    pub chosen: Vec<String>,
    pub(super) baseline: Baseline,
    /// Whether it has no chosen test, and runs only beside a program that has.
    pub is_only_neighbour: bool,
    pub(super) focus: Option<Focus>,
}

impl Target {
    /// A command that is simulated as it is.
    pub(super) fn of_words(words: &[String], directory: &Path) -> Target {
        let program = file_name(&words[0]);
        let command = format!("exec {}", shell_line(words));
        let harness = Harness::of(&directory.join(&words[0]), &words[1..]);
        let unversioned =
            program.trim_end_matches(|it: char| it.is_ascii_digit() || ".-".contains(it));
        Target {
            name: program.to_owned(),
            identity: command.clone(),
            command: if harness.is_some() { command + r#" "$@""# } else { command },
            harness,
            directory: directory.to_owned(),
            has_launcher: INTERPRETERS.contains(&unversioned),
            listing_flag: listing_flag(harness, &words[1..]),
            ..Target::default()
        }
    }

    pub(super) fn is_of_go(&self) -> bool {
        self.harness.is_some_and(|it| it.kind == HarnessKind::Go)
    }
}

/// libtest applies the user's filters to its list, but Go has to be given their pattern again.
pub(super) fn listing_flag(harness: Option<Harness>, arguments: &[String]) -> String {
    let parts = Vec::from_iter(arguments.iter().flat_map(|word| word.splitn(2, '=')));
    let given = parts.windows(2).rfind(|pair| pair[0].trim_start_matches('-') == "test.run");
    let pattern = given.map(|pair| pair[1]).filter(|it| !it.is_empty()).unwrap_or(".");
    match harness.map(|it| it.kind) {
        Some(HarnessKind::Go) => shell_line(&[format!("-test.list={pattern}")]),
        Some(HarnessKind::Libtest) => "--list --format=pretty".to_owned(),
        None => String::new(),
    }
}

/// Gives each target a name of its own that can be that of a folder.
pub(super) fn make_names_unique(targets: &mut [Target]) {
    let mut taken = BTreeSet::new();
    for target in targets {
        let stem = folder_name(&target.name).unwrap_or_else(|| "test".to_owned());
        let numbered = (2..).map(|number| format!("{stem}.{number}"));
        let mut names = std::iter::once(stem.clone()).chain(numbered);
        target.name =
            names.find(|name| taken.insert(name.clone())).expect("there is no last number");
    }
}
