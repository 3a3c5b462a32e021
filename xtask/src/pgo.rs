//! Builds the program for long campaigns, with link-time and profile-guided optimisation: a first build counts
//! which branches a short campaign takes, and the second one is optimised for these.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::process::Command;

use clap::Args;

use crate::subprocess::{called, text_of};
use crate::{Error, cargo_build, root};

/// The oldest processor that the program needs. On x86-64 that is one with AVX2, from about 2013 on.
const CPU: &str = if cfg!(target_arch = "x86_64") { "x86-64-v3" } else { "generic" };
/// The campaign that is counted: all shipped scenarios, and more of the main one. Hunts and measurements use
/// lower seeds.
const TRAINING: [&[&str]; 2] = [
    &["sim", "--from", "900000000", "--runs-per-scenario", "8"],
    &["sim", "swarm", "--from", "900000008", "--runs", "60"],
];

#[derive(Args)]
pub(crate) struct Options {
    /// The oldest kind of processor on which the program has to run, as rustc names it
    #[arg(long, value_name = "NAME", default_value = CPU)]
    cpu: String,
}

pub(crate) fn run(options: &Options) -> Result<bool, Error> {
    let root = root();
    println!("{}", build(&root, &root.join("target/pgo"), &options.cpu)?.display());
    Ok(true)
}

/// Builds the code in `tree` into the folder `work`, and returns the program.
fn build(tree: &Path, work: &Path, cpu: &str) -> Result<PathBuf, Error> {
    let host = rustc_print("host-tuple")?;
    let merger = profdata(&host)?;
    let compile = |step: &str, counts: &Path| -> Result<PathBuf, Error> {
        let flags = format!("-Ctarget-cpu={cpu}\x1f-Cprofile-{step}={}", counts.display());
        let status = cargo_build::cargo()
            .args(cargo_build::PROGRAM)
            .args(["--config", "xtask/pgo.toml", "--profile", "campaigns"])
            // With a target, build scripts and macros are compiled without these flags.
            .args(["--target", &host])
            .current_dir(tree)
            .env("CARGO_TARGET_DIR", work)
            .env("CARGO_ENCODED_RUSTFLAGS", flags)
            .env("QUORATE_FOR_CAMPAIGNS", "1")
            .status()
            .map_err(Error::io("start cargo in", tree))?;
        let built = work.join(&host).join("campaigns/quorate");
        status.success().then_some(built).ok_or(Error::Build(": see cargo's messages above".into()))
    };
    let counts = work.join("counts");
    let counting = compile("generate", &counts)?;
    if counts.exists() {
        std::fs::remove_dir_all(&counts).map_err(Error::io("remove", &counts))?;
    }
    for arguments in TRAINING {
        let mut campaign = Command::new(&counting);
        // Threads would lose each other's counts.
        campaign.args(arguments).args(["--jobs", "1", "--out"]).arg(work.join("out"));
        let ended = campaign.output().map_err(Error::io("start", &counting))?;
        // A campaign that reports something has counted all the same.
        if !matches!(ended.status.code(), Some(0 | 1 | 3 | 4)) {
            let said = String::from_utf8_lossy(&ended.stderr);
            let said = format!("{}: {}", ended.status, said.trim());
            return Err(Error::Called { program: counting, said });
        }
    }
    let optimised = compile("use", &merge(&merger, &counts)?)?;
    let program = work.join("quorate");
    std::fs::copy(optimised, &program).map_err(Error::io("write", &program))?;
    Ok(program)
}

/// Merges the counts in a folder into one file. It is named after its content, since cargo compiles
/// dependencies again only if the flags change.
fn merge(merger: &Path, counts: &Path) -> Result<PathBuf, Error> {
    let merged = counts.with_extension("profdata");
    called(Command::new(merger).arg("merge").arg(counts).arg("--output").arg(&merged))?;
    let mut hasher = DefaultHasher::new();
    std::fs::read(&merged).map_err(Error::io("read", &merged))?.hash(&mut hasher);
    let named = counts.join(format!("{:016x}.profdata", hasher.finish()));
    std::fs::rename(&merged, &named).map_err(Error::io("write", &named))?;
    Ok(named)
}

/// LLVM's program that merges counts: rustup's, or else the one in the `PATH`.
fn profdata(host: &str) -> Result<PathBuf, Error> {
    let of_rustup = format!("{}/lib/rustlib/{host}/bin/llvm-profdata", rustc_print("sysroot")?);
    let runs = |program: &PathBuf| called(Command::new(program).arg("--version")).is_ok();
    [of_rustup.into(), "llvm-profdata".into()].into_iter().find(runs).ok_or(Error::NoProfdata)
}

fn rustc_print(what: &str) -> Result<String, Error> {
    text_of(Command::new("rustc").args(["--print", what]))
}
