//! Development tasks, `.ci/xtask …`. [`Task`] lists them.
#![expect(
    clippy::disallowed_methods,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a task reads and writes files, starts cargo, and prints to a terminal"
)]

mod branch_probes;
mod canaries;
mod canary_patch;
mod cargo_build;
mod catches;
mod differential;
mod dist;
mod ext4;
mod git;
mod hunt;
mod independent;
mod madsim_canaries;
mod models;
mod mutants;
mod pgo;
mod plant_canaries;
mod program;
mod reach;
mod resource_limits;
mod results;
mod shard;
mod source_tree_copy;
mod subprocess;

#[cfg(test)]
mod tests;

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::ScopedJoinHandle;

use clap::Parser;

/// Tasks of quorate's developers.
#[derive(Parser)]
enum Task {
    /// Plants each mistake of tests/canaries/ in a copy of the code and requires that it is
    /// reported
    Canaries(canaries::Options),
    /// Counts the canaries that the campaign of 'cargo test' catches, and the scenarios that catch them
    Catches(catches::Options),
    /// Builds target/canaries/release/quorate, which has all mistakes of tests/canaries/ in it
    Program,
    /// Requires that searches of the models find the mistakes of the specification, and the canaries
    /// that name a model
    Models {
        /// Write the results to tests/canaries/results/models.tsv
        #[arg(long)]
        record: bool,
    },
    /// Plants the mistakes that were chosen without a look at the simulator, and counts those that campaigns
    /// report
    Independent(independent::Options),
    /// Changes the core's code by rule, and lists the changes that no campaign reports
    Mutants(mutants::Options),
    /// Lists the branches of raft, wal, mvcc and member that less than one run in 200 takes
    Reach(reach::Options),
    /// Compares the simulated kernel with this Linux, by random sequences of system calls
    Differential(differential::Options),
    /// Builds a static binary, and packs it as an archive, a wheel, and packages for npm and Debian
    Dist(dist::Options),
    /// Builds target/pgo/quorate, which is optimised for campaigns by their profile
    Pgo(pgo::Options),
    /// Requires that the model of ext4 in 'quorate run' can give each state of real images; needs root
    Ext4(ext4::Options),
}

/// Why a task could not judge a canary. Such a canary counts as not caught.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("{doing} {}: {source}", path.display())]
    Io { doing: &'static str, path: PathBuf, source: std::io::Error },
    #[error("tests/canaries/{file}: line {line}: {problem}; tests/canaries/README.md has the form")]
    Header { file: String, line: usize, problem: String },
    #[error(
        "tests/canaries/{file}: {problem}; write the patch with 'git diff', as \
         tests/canaries/README.md says"
    )]
    Patch { file: String, problem: String },
    #[error(
        "tests/canaries/{file} no longer applies to {target}: {problem}; the code has changed: \
         refresh the patch as tests/canaries/README.md says"
    )]
    Stale { file: String, target: String, problem: String },
    #[error("tests/canaries/ has patches twice:{0}")]
    Repeats(String),
    #[error("the program without a mistake {0}")]
    Original(String),
    #[error("the patched code does not build{0}")]
    Build(String),
    #[error("'quorate {command}' {problem}")]
    Contract { command: String, problem: String },
    #[error(
        "tests/canaries/independent has no patches; tests/canaries/README.md says how to make a lot"
    )]
    NoLot,
    #[error("no canary named {name:?}; there are: {known}")]
    Unknown { name: String, known: String },
    #[error("tests/canaries/equivalent.toml: {0}")]
    Equivalent(String),
    #[error("{given}: neither a diff nor what 'git diff' takes: {problem}")]
    Diff { given: String, problem: String },
    #[error("{0}")]
    Mutants(String),
    #[error(
        "there is no llvm-profdata: run 'rustup component add llvm-tools', or put the one of the LLVM \
         that 'rustc -vV' names into the PATH"
    )]
    NoProfdata,
    #[error("{}: {said}", program.display())]
    Called { program: PathBuf, said: String },
}

impl Error {
    fn io(doing: &'static str, path: &Path) -> impl FnOnce(std::io::Error) -> Error {
        let path = path.to_owned();
        move |source| Error::Io { doing, path, source }
    }

    fn contract(arguments: &[String]) -> impl Fn(String) -> Error {
        move |problem| Error::Contract { command: arguments.join(" "), problem }
    }
}

fn main() -> ExitCode {
    let outcome = match Task::parse() {
        Task::Canaries(options) => canaries::run(&options),
        Task::Catches(options) => catches::run(&options),
        Task::Program => {
            program::Program::with_canaries(&root(), program::Build::Whole).map(|_| true)
        }
        Task::Models { record } => models::run(record),
        Task::Independent(options) => independent::run(&options),
        Task::Mutants(options) => mutants::run(&options),
        Task::Reach(options) => reach::run(&options),
        Task::Differential(options) => differential::run(&options),
        Task::Dist(options) => dist::run(&options),
        Task::Pgo(options) => pgo::run(&options),
        Task::Ext4(options) => ext4::run(&options),
    };
    match outcome {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::from(2)
        }
    }
}

/// Calls `work` with each of `all`, `jobs` of them at a time, until one fails.
fn in_parallel<T: Sync>(
    jobs: NonZeroUsize,
    all: &[T],
    work: impl Fn(&T) -> Result<(), Error> + Sync,
) -> Result<(), Error> {
    let next = AtomicUsize::new(0);
    let work_on = || -> Result<(), Error> {
        while let Some(one) = all.get(next.fetch_add(1, Ordering::Relaxed)) {
            work(one)?;
        }
        Ok(())
    };
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..jobs.get()).map(|_| scope.spawn(work_on)).collect();
        let join = |thread: ScopedJoinHandle<'_, _>| thread.join().expect("a hunt does not panic");
        threads.into_iter().try_for_each(join)
    })
}

/// The names of the shipped scenarios.
fn scenarios(files: &source_tree_copy::Files) -> Vec<String> {
    let names = files.keys().filter_map(|file| file.strip_prefix("sim-scenarios/"));
    let names =
        names.filter(|name| !name.contains('/')).filter_map(|name| name.strip_suffix(".toml"));
    // This one has no file.
    names.chain(["long"]).map(str::to_owned).collect()
}

/// The workspace.
fn root() -> PathBuf {
    let xtask = Path::new(env!("CARGO_MANIFEST_DIR"));
    xtask.parent().expect("xtask is a folder of the workspace").to_owned()
}
