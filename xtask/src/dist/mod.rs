//! Builds the files of a release: one static binary, in a package for each way of installing it.
//! `tests/dist/run` installs and tries them.

mod binary;
mod formats;
mod notices;
mod tree;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Args;

use self::formats::Contents;
use crate::Error;
use crate::subprocess::called;

#[derive(Args)]
pub(crate) struct Options {
    /// Package this program [default: build a static one]
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// The version of the packages
    #[arg(long, value_name = "VERSION", default_value = env!("CARGO_PKG_VERSION"))]
    version: String,
    /// The folder for the packages
    #[arg(long, value_name = "DIR", default_value = "target/packages")]
    out: PathBuf,
}

pub(crate) fn run(options: &Options) -> Result<bool, Error> {
    let out = &options.out;
    fs::create_dir_all(out).map_err(Error::io("cannot create", out))?;
    let glibc_version = binary::glibc_version()?;
    let contents = Contents {
        notices: notices::text(&glibc_version)?,
        glibc_version,
        binary: options.binary.clone().map_or_else(binary::build, Ok)?,
        version: options.version.clone(),
    };
    let mut names = vec![contents.archive(out)?, contents.debian(out)?];
    // These are for testing one's own programs, which needs this processor.
    if cfg!(target_arch = "x86_64") {
        names.extend([
            contents.wheel(out)?,
            contents.npm_launcher(out)?,
            contents.npm_binary(out)?,
        ]);
    }
    write_checksums(out, &names)?;
    for name in names {
        println!("{}", out.join(name).display());
    }
    Ok(true)
}

fn write_checksums(out: &Path, names: &[String]) -> Result<(), Error> {
    let sums = called(Command::new("sha256sum").args(names).current_dir(out))?;
    let file = out.join("SHA256SUMS");
    fs::write(&file, sums).map_err(Error::io("cannot write", &file))
}
