//! What is left to simulate of a test command, once its tests are built.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_run_core::front_ends::caller::{file_name, folder_name, shell_line};
use quorate_run_core::plan::test_harness::Harness;

/// Such a program is often a script that starts many processes before the interpreter. A version may
/// follow its name.
#[rustfmt::skip]
const INTERPRETERS: [&str; 12] = [
    "python", "pytest", "py.test", "java", "mvn", "mvnw", "node", "npx", "ruby", "rspec", "bundle", "poetry",
];

/// One program with tests.
#[derive(Clone, Debug)]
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
            may_have_no_tests: false,
            parallel_group: None,
            identity: command.clone(),
            command: if harness.is_some() { command + r#" "$@""# } else { command },
            harness,
            directory: directory.to_owned(),
            has_launcher: INTERPRETERS.contains(&unversioned),
        }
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
