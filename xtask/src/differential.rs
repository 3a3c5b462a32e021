//! Starts the tests that compare the simulated kernel with Linux, for longer than the gate does.

use std::path::Path;
use std::process::Stdio;

use clap::Args;

use crate::{Error, cargo_build, root};

#[derive(Args)]
pub(crate) struct Options {
    /// Only the areas whose names begin with this, such as `paths`
    #[arg(default_value = "", hide_default_value = true)]
    area: String,
    /// How many fresh sequences of calls each area gets
    #[arg(long, value_name = "N", default_value = "2000")]
    sequences: u32,
}

/// True if each sequence has the same results in both.
pub(crate) fn run(options: &Options) -> Result<bool, Error> {
    let tests = || {
        let mut cargo = cargo_build::cargo();
        cargo.args([
            "test",
            "--workspace",
            "--test",
            "programs",
            "--",
            &format!("differential {}", options.area),
        ]);
        // With `CI`, a machine that forbids ptrace fails the tests instead of skipping them.
        cargo.env("CI", "true").env("PROPTEST_CASES", options.sequences.to_string());
        cargo.env("QUORATE_SEED", std::env::var_os("QUORATE_SEED").unwrap_or("random".into()));
        cargo.current_dir(root());
        cargo
    };
    let program = Path::new("cargo");
    let listed = tests().arg("--list").stderr(Stdio::inherit()).output();
    let listed = listed.map_err(Error::io("starting", program))?;
    if !listed.status.success() {
        return Ok(false);
    } else if listed.stdout.is_empty() {
        let said = format!("no area begins with '{}'; leave it out to see all", options.area);
        return Err(Error::Called { program: program.to_owned(), said });
    }
    Ok(tests().status().map_err(Error::io("starting", program))?.success())
}
