//! Starts the tests that compare the simulated kernel with Linux, for longer than `cargo test` does.

use std::path::Path;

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
    let status = cargo_build::cargo()
        .args(["test", "--test", "programs", "--"])
        .arg(format!("differential {}", options.area))
        .env("PROPTEST_CASES", options.sequences.to_string())
        .current_dir(root())
        .status();
    Ok(status.map_err(Error::io("starting", Path::new("cargo")))?.success())
}
