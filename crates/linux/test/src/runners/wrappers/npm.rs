//! npm, npx, pnpm and Yarn 1, which start each script through the shell of `script-shell`. They run
//! natively, with the recorder as that shell. The script that comes before the tests then runs
//! natively if it only builds, and otherwise in the simulation. The one after them never runs.

use quorate_run_core::front_ends::caller::{file_name, shell_line};

use super::Unwrapped;
use super::package_scripts::Scripts;
use super::recipe::{self, Recipe};
use super::shell_syntax::commands;
use super::steps::StepKind;
use crate::runners::build::Build;
use crate::runners::invocation::Invocation;
use crate::runners::recorder::Recorder;

const SHELL_VARIABLES: [&str; 3] =
    ["npm_config_script_shell", "pnpm_config_script_shell", "YARN_SCRIPT_SHELL"];
/// With this setting pnpm would run the scripts by itself.
const EMULATOR_VARIABLES: [&str; 2] = ["npm_config_shell_emulator", "pnpm_config_shell_emulator"];
const EVENT_VARIABLE: &str = "npm_lifecycle_event";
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
    let scripts = Scripts::read(&build.directory, script);
    let is_script_of_npm = program == "npm" && script != NPX_SCRIPT;
    let names_runner = StepKind::of_words(&[script.to_owned()]) == StepKind::Test;
    let may_run = match program {
        // That option would take the recorder's place.
        _ if build.words.iter().any(|it| it.contains("script-shell")) => false,
        _ if is_script_of_npm => true,
        "pnpm" if scripts.main.is_empty() && names_runner && build.words[1] == script => {
            let mut words = build.words.to_vec();
            words.insert(1, "exec".to_owned());
            return Ok(Some(vec![Invocation::of(words, build)]));
        }
        "pnpm" => only_test(&scripts),
        "yarn" => {
            (only_test(&scripts) || scripts.main.is_empty() && names_runner) && is_yarn_1(build)
        }
        _ => StepKind::of_words(build.words) == StepKind::Test,
    };
    if !may_run {
        return Ok(None);
    }
    let event = shell_line(&[script.to_owned()]);
    // Other scripts are those of the packages that npx installs.
    let recorder = Recorder::new(&format!(
        r#"case ${{{EVENT_VARIABLE}-}} in pre{event} | {event} | post{event}) ;; *) unset {}; exec /bin/sh "$@" ;; esac"#,
        SHELL_VARIABLES.join(" ")
    ))?;
    let mut variables = Vec::from(SHELL_VARIABLES.map(|it| (it, recorder.program())));
    if program == "pnpm" {
        variables.extend(EMULATOR_VARIABLES.map(|it| (it, "false".to_owned())));
    }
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
    tests_of(invocations, script, build)
}

/// What is to be simulated of the scripts of all packages, which are in their order.
fn tests_of(mut scripts: Vec<Invocation>, name: &str, build: &Build<'_>) -> Unwrapped {
    let is = |script: &Invocation, prefix: &str| {
        let event = script.variables.get(EVENT_VARIABLE).cloned();
        event.or_else(|| build.variable(EVENT_VARIABLE)) == Some(format!("{prefix}{name}"))
    };
    let recipes = |prefix: &str| {
        let chosen = scripts.iter().filter(|it| is(it, prefix));
        Vec::from_iter(
            chosen.map(|it| (text_of(it), Recipe::read(text_of(it), Some(&it.directory)))),
        )
    };
    let [before, mut tests, after] = ["pre", "", "post"].map(recipes);
    // One without a known runner is simulated whole, with its builds.
    tests.retain(|(text, _)| recipe::has_runner(text));
    let builds = Vec::from_iter(before.iter().chain(&tests).flat_map(|(_, it)| it.builds()));
    let obstacle = before.iter().find_map(|(_, it)| it.first_not_native(&build.directory));
    let obstacle = obstacle
        .or_else(|| tests.iter().chain(&after).find_map(|(_, it)| it.undoing_step(&builds)));
    let is_simulated_whole = obstacle.inspect(|it| recipe::say_obstacle(it, build)).is_some();

    scripts.retain(|it| !is(it, "post"));
    if is_simulated_whole {
        // A package may need what the scripts of an earlier one have made.
        let mut whole = Invocation::in_sequence(&scripts, build)?;
        whole.name = scripts.last().and_then(|it| it.name.clone());
        return Ok(Some(vec![whole]));
    }
    for script in scripts.extract_if(.., |it| is(it, "pre")) {
        let text_at = script.words.len() - 1;
        script.as_build(build, |inner| recipe::record(inner, &script.words, text_at))?;
    }
    Ok(Some(scripts))
}

fn text_of(script: &Invocation) -> &str {
    script.words.last().map_or("", String::as_str)
}

/// Whether the main script starts a known runner, and the steps of the others are known.
fn only_test(scripts: &Scripts) -> bool {
    let mut others = commands(&scripts.before).into_iter().chain(commands(&scripts.after));
    recipe::has_runner(&scripts.main)
        && others.all(|it| !matches!(StepKind::of(&it), StepKind::Test | StepKind::Unknown))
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
