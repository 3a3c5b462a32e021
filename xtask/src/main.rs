//! Development tasks, `cargo run --release -p xtask -- …`.
//!
//! `dist` builds the packages that people install, and `pgo` the program for long campaigns. `differential`
//! and `ext4` compare the simulated kernel and disk with real ones. `reach` lists the branches that few runs take. The others plant mistakes in a copy of the code:
//! - `canaries` requires that campaigns of seeds report each known mistake;
//! - `causes` counts the reports that name the step which a known mistake changes;
//! - `models` requires that searches of the models find the mistakes that the models can express;
//! - `independent` counts the mistakes that campaigns find among those chosen without a look at the simulator;
//! - `mutants` generates new mistakes by rule.
#![expect(
    clippy::disallowed_methods,
    clippy::print_stdout,
    clippy::print_stderr,
    reason = "a task reads and writes files, starts cargo, and prints to a terminal"
)]

mod branch_probes;
mod canary_patch;
mod canary_results_table;
mod cargo_build;
mod differential;
mod dist;
mod ext4;
mod failure_report_quality;
mod hunt_canary;
mod hunt_independent_mistakes;
mod hunt_within_cpu_limit;
mod model_detection_times;
mod mutants;
mod pgo;
mod plant_canaries;
mod reach;
mod resource_limits;
mod source_tree_copy;

#[cfg(test)]
mod tests;

use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, PoisonError};
use std::thread::ScopedJoinHandle;

use clap::{Args, Parser};

use canary_patch::Canary;
use canary_results_table::{Measured, Record};
use hunt_canary::{Answer, Campaign};

/// Tasks of quorate's developers.
#[derive(Parser)]
enum Task {
    /// Plants each mistake of canaries/ in a copy of the code and requires that it is reported
    Canaries(Options),
    /// Measures how small the canaries' shrunk schedules are, and whether their reports name a step that the
    /// patch changes
    Causes(failure_report_quality::Options),
    /// Requires that searches of the models find the mistakes of the specification, and the canaries
    /// that name a model
    Models {
        /// Write the results to docs/track-record.md
        #[arg(long)]
        record: bool,
    },
    /// Plants the mistakes that were chosen without a look at the simulator, and counts those that campaigns
    /// report
    Independent(hunt_independent_mistakes::Options),
    /// Changes the core's code by rule, and lists the changes that no campaign reports
    Mutants(mutants::Options),
    /// Lists the branches of raft, wal, mvcc and member that less than one run in 200 takes
    Reach(reach::Options),
    /// Compares the simulated kernel with this Linux, by random sequences of system calls
    Differential(differential::Options),
    /// Builds the packages: a static binary, an archive, and a Debian package
    Dist(dist::Options),
    /// Builds target/pgo/quorate, which is optimised for campaigns by their profile
    Pgo(pgo::Options),
    /// Requires that the model of ext4 in 'quorate run' can give each state of real images; needs root
    Ext4(ext4::Options),
}

#[derive(Args)]
struct Options {
    /// Only these, by file name without `.patch`; none: all
    names: Vec<String>,
    /// Campaigns against each, from seeds far apart [default: 1; with --record, 10]
    #[arg(long, value_name = "N", default_value = "1", hide_default_value = true)]
    #[arg(default_value_if("record", "true", "10"), value_parser = clap::value_parser!(u64).range(1..))]
    campaigns: u64,
    /// Canaries hunted at the same time
    #[arg(long, value_name = "J", default_value = "1")]
    jobs: NonZeroUsize,
    /// Only controls, and canaries that every recorded campaign caught within a second
    #[arg(long, conflicts_with_all = ["names", "record"])]
    quick: bool,
    /// Controls, and of the mistakes only each N-th, from the K-th on
    #[arg(long, value_name = "K/N", default_value = "1/1", hide_default_value = true)]
    #[arg(conflicts_with = "names", value_parser = shard)]
    shard: (usize, usize),
    /// Write the results to docs/track-record.md as they come
    #[arg(long)]
    record: bool,
    /// Hunt the canaries in the server's shell, with 'quorate run', in place of those in the core
    #[arg(long, conflicts_with_all = ["quick", "record"])]
    server: bool,
}

/// Why a task could not judge a canary. Such a canary counts as not caught.
#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("{doing} {}: {source}", path.display())]
    Io { doing: &'static str, path: PathBuf, source: std::io::Error },
    #[error("canaries/{file}: line {line}: {problem}; canaries/README.md has the form")]
    Header { file: String, line: usize, problem: String },
    #[error(
        "canaries/{file}: {problem}; write the patch with 'git diff', as canaries/README.md says"
    )]
    Patch { file: String, problem: String },
    #[error(
        "canaries/{file} no longer applies to {target}: {problem}; the code has changed: \
         refresh the patch as canaries/README.md says"
    )]
    Stale { file: String, target: String, problem: String },
    #[error("canaries/ has patches twice:{0}")]
    Repeats(String),
    #[error("the program without a mistake {0}")]
    Original(String),
    #[error("the patched code does not build{0}")]
    Build(String),
    #[error("'quorate {command}' {problem}")]
    Contract { command: String, problem: String },
    #[error("{}: there is no place for the table: add the lines '{begin}' and '{end}'", path.display())]
    Page { path: PathBuf, begin: &'static str, end: &'static str },
    #[error("no canary named {name:?}; there are: {known}")]
    Unknown { name: String, known: String },
    #[error("canaries/equivalent.toml: {0}")]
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
}

/// Reads `2/3` as the second of three parts.
fn shard(text: &str) -> Result<(usize, usize), String> {
    let parts = text.split_once('/').and_then(|(part, parts)| {
        let (part, parts) = (part.parse().ok()?, parts.parse().ok()?);
        (1..=parts).contains(&part).then_some((part, parts))
    });
    parts.ok_or_else(|| "write '2/3' for the second of three parts".to_owned())
}

/// Keeps the controls, and one part of the mistakes.
fn keep_shard(chosen: &mut Vec<Canary>, (part, parts): (usize, usize)) {
    let mut mistakes = 0;
    chosen.retain(|canary| {
        mistakes += usize::from(!canary.is_control());
        canary.is_control() || mistakes % parts == part % parts
    });
}

fn main() -> ExitCode {
    let outcome = match Task::parse() {
        Task::Canaries(options) => canaries(&options),
        Task::Causes(options) => failure_report_quality::run(&options),
        Task::Models { record } => models(record),
        Task::Independent(options) => hunt_independent_mistakes::run(&options),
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

/// Builds the code with all mistakes in it, and hunts one after the other. True if campaigns reported every
/// mistake and no control.
fn canaries(options: &Options) -> Result<bool, Error> {
    let root = root();
    let page = root.join("docs/track-record.md");
    let planted = canary_patch::load(&root)?;
    let mut chosen = canary_patch::choose(&planted, &options.names)?;
    chosen.retain(|canary| !options.names.is_empty() || canary.is_of_server() == options.server);
    // The track record is that of the simulator.
    let all: Vec<_> = planted.iter().filter(|canary| !canary.is_of_server()).cloned().collect();
    let known = canary_results_table::read(&page)?;
    let row = |canary: &Canary| known.get(&canary.name);
    if options.quick {
        chosen.retain(|canary| canary.is_control() || row(canary).is_some_and(Measured::is_quick));
    }
    keep_shard(&mut chosen, options.shard);
    let program = Program::build(&root)?;
    println!("hunts {} canaries", chosen.len());
    let measured = Mutex::new(Record::new());
    in_parallel(options.jobs, &chosen, |canary| {
        let campaigns = program.hunt(canary, options.campaigns)?;
        let row = Measured::new(canary, &campaigns);
        let mut measured = measured.lock().unwrap_or_else(PoisonError::into_inner);
        println!("{}", row.in_words(canary, &campaigns));
        measured.insert(canary.name.clone(), row);
        if options.record {
            let mut record = canary_results_table::read(&page)?;
            record.extend(measured.clone());
            canary_results_table::write(&page, &all, &record)?;
        }
        Ok(())
    })?;
    let measured = measured.into_inner().unwrap_or_else(PoisonError::into_inner);
    println!("{}", canary_results_table::summary(&chosen, &measured));
    Ok(measured.values().all(Measured::is_well))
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

/// Builds the code with all canaries in it, and searches the models. True if the searches find all mistakes.
fn models(is_recorded: bool) -> Result<bool, Error> {
    let root = root();
    let all = canary_patch::load(&root)?;
    let program = Program::build(&root)?;
    let searches =
        model_detection_times::searches(&all, &mut |arguments| program.run(None, arguments))?;
    let (mut rows, mut are_well) = (Vec::new(), true);
    for search in &searches {
        let found = search.run(&mut |arguments| program.run(search.canary, arguments))?;
        let row = search.row(&found);
        println!("{row}");
        rows.push(row);
        are_well &= found.is_well();
    }
    if is_recorded {
        model_detection_times::write(&root.join("docs/track-record.md"), &rows)?;
    }
    Ok(are_well)
}

/// The names of the shipped scenarios.
fn scenarios(files: &source_tree_copy::Files) -> Vec<String> {
    let names = files.keys().filter_map(|file| file.strip_prefix("sim-scenarios/"));
    let names =
        names.filter(|name| !name.contains('/')).filter_map(|name| name.strip_suffix(".toml"));
    names.map(str::to_owned).collect()
}

/// The workspace.
fn root() -> PathBuf {
    let xtask = Path::new(env!("CARGO_MANIFEST_DIR"));
    xtask.parent().expect("xtask is a folder of the workspace").to_owned()
}

/// A change of the files of a copy.
type Edit = fn(&mut source_tree_copy::Files) -> Result<(), Error>;

/// `quorate` with all canaries and independent mistakes in it.
struct Program {
    binary: PathBuf,
    tree: PathBuf,
    out: PathBuf,
}

impl Program {
    fn build(root: &Path) -> Result<Program, Error> {
        Program::build_with(root, |_| Ok(()))
    }

    /// Builds it after one more change of the planted files.
    fn build_with(root: &Path, edit: Edit) -> Result<Program, Error> {
        Program::build_from(root, Program::plant(root, edit)?)
    }

    fn build_from(root: &Path, files: source_tree_copy::Files) -> Result<Program, Error> {
        let (work, tree) = Program::write(root, files)?;
        let status = cargo_build::in_copy(root, &work, &cargo_build::PROGRAM).status();
        if !status.map_err(Error::io("start cargo in", &tree))?.success() {
            return Err(Error::Build(": see cargo's messages above".to_owned()));
        }
        Ok(Program { binary: work.join("release/quorate"), tree, out: work.join("out") })
    }

    /// Builds it as the program for long campaigns is built.
    fn build_for_campaigns(root: &Path) -> Result<Program, Error> {
        let (work, tree) = Program::write(root, Program::plant(root, |_| Ok(()))?)?;
        let binary = pgo::build(&tree, &work.join("pgo"), pgo::CPU)?;
        Ok(Program { binary, tree, out: work.join("out") })
    }

    /// The code with all mistakes.
    fn plant(root: &Path, edit: Edit) -> Result<source_tree_copy::Files, Error> {
        let mut files = source_tree_copy::tracked(root)?;
        let canaries = canary_patch::load_all(root)?;
        canary_patch::refuse_repeats(&canaries, &files)?;
        plant_canaries::plant(&mut files, &canaries)?;
        edit(&mut files)?;
        println!("builds quorate with {} mistakes in it", canaries.len());
        Ok(files)
    }

    /// Writes a copy of the code. Returns the folder to work in, and the copy's.
    fn write(root: &Path, mut files: source_tree_copy::Files) -> Result<(PathBuf, PathBuf), Error> {
        let work = root.join("target").join("canaries");
        let tree = work.join("tree");
        source_tree_copy::rename_versions(&mut files, "canaries");
        source_tree_copy::write(&tree, &files)?;
        Ok((work, tree))
    }

    fn hunt(&self, canary: &Canary, campaigns: u64) -> Result<Vec<Campaign>, Error> {
        let out = self.out.join(&canary.name);
        if out.exists() {
            std::fs::remove_dir_all(&out).map_err(Error::io("remove", &out))?;
        }
        let mut quorate = |arguments: &[String]| self.run(Some(canary), arguments);
        (0..campaigns).map(|number| hunt_canary::hunt(canary, number, &out, &mut quorate)).collect()
    }

    /// Runs `quorate` with the mistake of a canary, if there is one.
    fn run(&self, canary: Option<&Canary>, arguments: &[String]) -> Result<Answer, Error> {
        let output = Command::new(&self.binary)
            .args(arguments)
            .current_dir(&self.tree)
            .env(plant_canaries::CHOICE_VARIABLE, canary.map_or("", |canary| &canary.name))
            .output()
            .map_err(Error::io("start", &self.binary))?;
        Ok(Answer {
            code: output.status.code(),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        })
    }
}
