//! `npm test` and `npm run`, which start each script through the shell of `script-shell`. npm itself
//! and the script that comes before, which mostly compiles or lints, run natively.

use quorate_history::Error;

use super::build::Build;
use super::recorder::{Call, Recorder};
use crate::front_ends::test_command::target::{Target, shell_line};

const SHELL_VARIABLE: &str = "npm_config_script_shell";

/// The name of the script that a command of npm runs.
pub(super) fn script_of<'a>(build: &'a Build<'_>) -> Option<&'a str> {
    match build.operands(&["-w", "--workspace", "-C", "--prefix", "--loglevel"])[..] {
        [(_, "test" | "t" | "tst"), ..] => Some("test"),
        [(_, "run" | "run-script"), (_, name), ..] => Some(name),
        _ => None,
    }
}

pub(super) fn targets(build: &Build<'_>) -> Result<Vec<Target>, Error> {
    let script = script_of(build).unwrap_or_default();
    let event = shell_line(&[script.to_owned()]);
    // The script that comes after the tests would look for their results, or remove their files.
    let recorder = Recorder::new(&format!(
        r#"case ${{npm_lifecycle_event-}} in post{event}) exit ;; pre{event}) unset {SHELL_VARIABLE}; exec /bin/sh "$@" ;; esac"#
    ))?;
    let (finished, calls) =
        recorder.run(build, build.words, &[(SHELL_VARIABLE, recorder.program())])?;
    finished.require_success()?;
    let target = |mut call: Call| {
        call.words.insert(0, "/bin/sh".to_owned());
        // npm passes its settings on, and the address of a registry or a proxy may have a password.
        call.variables
            .retain(|name, value| !name.starts_with("npm_config_") || !value.contains("://"));
        let name = call.variables.get("npm_package_name").map_or("npm", String::as_str).to_owned();
        call.into_target(name, build)
    };
    calls.into_iter().map(target).collect()
}
