//! npm, npx, pnpm and Yarn 1, which start each script through the shell of `script-shell`. They run
//! natively, and so does the script that comes before, which mostly compiles or lints.

use quorate_run_core::front_ends::caller::{file_name, shell_line};
use serde_json::Value;

use super::shell_syntax::commands;
use super::steps::Step;
use super::{Unwrapped, recipe};
use crate::runners::build::Build;
use crate::runners::invocation::Invocation;
use crate::runners::recorder::Recorder;

const SHELL_VARIABLE: &str = "npm_config_script_shell";
const VALUED_OPTIONS: [&str; 5] = ["-w", "--workspace", "-C", "--prefix", "--loglevel"];
/// The name of the script that npx makes of its command.
const NPX_SCRIPT: &str = "npx";

/// The name of the script that a command runs.
pub(super) fn script_of<'a>(build: &'a Build<'_>) -> Option<&'a str> {
    let operands = build.operands(&VALUED_OPTIONS);
    match (file_name(&build.words[0]), &operands[..]) {
        ("npx", _) | ("npm", [(_, "exec"), ..]) => Some(NPX_SCRIPT),
        ("npm", [(_, "test" | "t" | "tst"), ..]) => Some("test"),
        ("npm", [(_, "run" | "run-script"), (_, name), ..]) => Some(name),
        // An option before the name may select other packages than the one that is read here.
        ("yarn" | "pnpm", [(1, "run"), (2, name), ..] | [(1, name), ..]) if *name != "exec" => {
            Some(name)
        }
        _ => None,
    }
}

pub(super) fn unwrap(build: &Build<'_>, script: &str) -> Unwrapped {
    let program = file_name(&build.words[0]);
    let scripts = Scripts::read(build, script);
    let is_script_of_npm = program == "npm" && script != NPX_SCRIPT;
    let names_runner = Step::of_words(&[script.to_owned()]) == Step::Test;
    let may_run = match program {
        _ if is_script_of_npm => !commands(&scripts.before).iter().any(|it| it.is_in_background),
        "pnpm" if scripts.main.is_empty() && names_runner && build.words[1] == script => {
            let mut words = build.words.to_vec();
            words.insert(1, "exec".to_owned());
            return Ok(Some(vec![Invocation::of(words, build)]));
        }
        "pnpm" => scripts.only_test(),
        "yarn" => {
            (scripts.only_test() || scripts.main.is_empty() && names_runner) && is_yarn_1(build)
        }
        _ => Step::of_words(build.words) == Step::Test,
    };
    if !may_run {
        return Ok(None);
    }
    let event = shell_line(&[script.to_owned()]);
    // The script that comes after the tests would look for their results, or remove their files.
    let recorder = Recorder::new(&format!(
        r#"case ${{npm_lifecycle_event-}} in {event}) ;; post{event}) exit ;; *) unset {SHELL_VARIABLE}; exec /bin/sh "$@" ;; esac"#
    ))?;
    let variables = [SHELL_VARIABLE, "pnpm_config_script_shell"].map(|it| (it, recorder.program()));
    let (finished, calls) = recorder.run(build, build.words, &variables)?;
    if calls.is_empty() && !is_script_of_npm {
        // One that has failed may not have got to its script.
        let have = if finished.status.success() { "have" } else { "may have" };
        (build.say)(&format!(
            "{program} has not used the setting script-shell, so the tests {have} run once \
             natively; simulating all of `{}`",
            shell_line(build.words)
        ));
        return Ok(None);
    }
    finished.require_success()?;
    let mut invocations = Vec::from_iter(calls.into_iter().map(Invocation::from));
    for invocation in &mut invocations {
        invocation.words.insert(0, "/bin/sh".to_owned());
        invocation.name =
            invocation.variables.get("npm_package_name").filter(|_| is_script_of_npm).cloned();
        invocation.variables.entry("PATH".to_owned()).and_modify(remove_folder_of_yarn);
    }
    Ok(Some(invocations))
}

/// The texts of a script and of those around it. One that is missing is empty.
struct Scripts {
    before: String,
    main: String,
    after: String,
}

impl Scripts {
    fn read(build: &Build<'_>, name: &str) -> Scripts {
        let mut paths = build.directory.ancestors().map(|it| it.join("package.json"));
        let bytes = paths.find_map(|path| std::fs::read(path).ok()).unwrap_or_default();
        let package: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        let [before, main, after] = ["pre", "", "post"].map(|prefix| {
            package["scripts"][format!("{prefix}{name}")].as_str().unwrap_or_default().to_owned()
        });
        Scripts { before, main, after }
    }

    /// Whether the main one starts a known runner, and the others only build.
    fn only_test(&self) -> bool {
        let mut others = commands(&self.before).into_iter().chain(commands(&self.after));
        recipe::has_runner(&self.main)
            && others.all(|it| matches!(Step::of(&it), Step::Neutral | Step::Build))
    }
}

/// Later versions have a shell of their own.
fn is_yarn_1(build: &Build<'_>) -> bool {
    build.query(&[build.words[0].as_str(), "--version"]).is_some_and(|it| it.starts_with("1."))
}

/// It only leads to `node` and `yarn`, and its random name would make a seed's run differ.
fn remove_folder_of_yarn(path: &mut String) {
    let folders = path.split(':').filter(|it| !file_name(it).starts_with("yarn--"));
    *path = Vec::from_iter(folders).join(":");
}
