//! Starts the test that compares the model of ext4, or that of XFS, with loop-mounted images.

use std::path::Path;

use clap::Args;

use crate::{Error, cargo_build, root};

/// The test's mounts exist only for itself, and end with it.
const RUNNER: &str = "target.'cfg(unix)'.runner = ['unshare', '--mount']";

#[derive(Args)]
pub(crate) struct Options {
    /// The seed of the first sequence of calls
    #[arg(long, value_name = "SEED", default_value = "1")]
    from: u64,
    /// How many sequences; each takes about a second
    #[arg(long, value_name = "N", default_value = "50")]
    sequences: u64,
    /// Checks the model of XFS instead; needs xfsprogs
    #[arg(long)]
    xfs: bool,
}

/// True if the model can give each state.
pub(crate) fn run(options: &Options) -> Result<bool, Error> {
    let unshare = Path::new("unshare");
    let tried = std::process::Command::new(unshare).args(["--mount", "true"]).status();
    if !tried.is_ok_and(|status| status.success()) {
        let said = "nothing was checked, since this user cannot mount; run it as root".to_owned();
        return Err(Error::Called { program: unshare.to_owned(), said });
    }
    let status = cargo_build::cargo()
        .args(["test", "--package", "quorate-linux", "--lib", "--config", RUNNER])
        .args(["--", "--ignored", if options.xfs { "a_real_xfs" } else { "a_real_ext4" }])
        .env("EXT4_FROM", options.from.to_string())
        .env("EXT4_SEQUENCES", options.sequences.to_string())
        .current_dir(root())
        .status();
    Ok(status.map_err(Error::io("starting", Path::new("cargo")))?.success())
}
