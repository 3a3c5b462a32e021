//! `quorate replay` runs one schedule again, and `quorate shrink` minimizes it. This module adds
//! what runs of programs need to the general commands, and leaves those of `sim` to the store.

mod archive;
mod divergence;
mod project_args;
mod seed_args;
mod serve_gdb;
mod stop_for_debugger;
mod strace;
mod texts;

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use quorate_base::Error;
use quorate_base::program_name::quorate;
use quorate_base::user_text::{printable, shell_path};
use quorate_cli_core::commands::replay::{self, Replay, Wording, repro_file};
use quorate_cli_core::commands::shrink;
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::flag_value_parsers::parse_duration;
use quorate_cli_core::interrupt::Interrupt;
use quorate_cli_core::output::Output;
use quorate_engine::WorldTime;
use quorate_engine::campaign::repro::{self, Head};
use quorate_engine::campaign::subject::Store as _;
use quorate_engine::campaign::{Expected, Outcome};
use quorate_run_core::archive::{Unpacked, is_archive, is_extracted};
use quorate_run_core::{Plan, Recording, StraceOptions};
use quorate_run_crash::is_crash;
use quorate_run_test::{is_test, saved_binary};
use serde_json::json;

pub(super) use self::archive::refuse_archive;
use self::divergence::{Divergence, SearchArgs, Stored};
pub(super) use self::project_args::ProjectArgs;
use self::seed_args::SeedArgs;
use self::texts::Texts;
use super::crash_command::failure::describe_replay;
use super::doctor::warn_of_host;
use crate::commands::cluster_args::is_cluster_file;
use crate::commands::store;

/// Each string takes a buffer of the limit's size.
const MAX_STRING_LIMIT: i64 = 1 << 20;

const REPLAY_EXAMPLES: &str = "\
Examples:
  quorate replay out/swarm-42/repro.toml
  quorate replay swarm --seed 42
  quorate replay swarm --seed 42 --out run     its history, and a line for each step
  quorate replay cluster-42.tar.gz             an archive of 'quorate pack'; it runs its programs
  quorate replay out/cluster-42 --until 1.5s --gdb n0
  quorate replay out/cluster-42 --strace n0    its system calls
  quorate replay out/sh-3 --gdb                a failure of 'quorate crash', just before its fault";

#[derive(Debug, Args)]
#[command(after_help = REPLAY_EXAMPLES)]
pub(crate) struct ReplayArgs {
    #[command(flatten)]
    run: replay::RunArgs,
    #[command(flatten)]
    variant: store::VariantArgs,
    /// Stop the programs at this simulated time, and save each node's data directory and a core
    /// dump of each process in --out (by default out/stopped)
    #[arg(long, value_name = "TIME", value_parser = parse_duration, help_heading = "Debugging")]
    pub(crate) until: Option<Duration>,
    /// Stop at --until or at the end of the run, and wait for gdb, which can step forwards and
    /// backwards. PROCESS is a NODE (its busiest program), a NODE/PROGRAM or a process ID [default:
    /// the first node]
    ///
    /// Without --until, a failure of 'quorate crash' stops at the call that gets its last fault,
    /// and PROCESS defaults to the program that makes it.
    #[arg(long, value_name = "PROCESS", conflicts_with = "out", help_heading = "Debugging")]
    pub(crate) gdb: Option<Option<String>>,
    /// Print the system calls of a NODE, a NODE/PROGRAM or a process ID, with its threads and
    /// children, up to --until or the end [default: all processes]
    #[arg(long, value_name = "PROCESS", conflicts_with_all = ["out", "gdb"])]
    #[arg(help_heading = "Debugging")]
    strace: Option<Option<String>>,
    /// How many bytes of each string --strace shows
    #[arg(long, value_name = "N", default_value = "32", requires = "strace")]
    #[arg(value_parser = clap::value_parser!(u32).range(..=MAX_STRING_LIMIT))]
    #[arg(help_heading = "Debugging")]
    string_limit: u32,
    #[command(flatten)]
    project: ProjectArgs,
    #[command(flatten)]
    drawing: SeedArgs,
    #[command(flatten)]
    search: SearchArgs,
}

impl ReplayArgs {
    /// One of the given flags that only runs of programs take.
    fn flag_for_programs(&self) -> Option<&'static str> {
        let flags = [
            ("--gdb", self.gdb.is_some()),
            ("--strace", self.strace.is_some()),
            ("--until", self.until.is_some()),
            ("--variant", self.search.variant.is_some()),
        ];
        flags.into_iter().find_map(|(flag, is_given)| is_given.then_some(flag))
    }

    /// The options that `quorate run` takes too, each after a space.
    fn options_of_run(&self) -> String {
        self.project.sources.to_words() + &self.drawing.to_words()
    }

    fn observes_processes(&self) -> bool {
        self.gdb.is_some() || self.strace.is_some()
    }
}

#[derive(Debug, Args)]
#[command(after_help = shrink::EXAMPLES)]
pub(crate) struct ShrinkArgs {
    #[command(flatten)]
    file: shrink::ShrinkArgs,
    #[command(flatten)]
    project: ProjectArgs,
}

/// Whether a repro file, a run's folder or the name of a subject is of `quorate run`. Otherwise it is
/// of the store's simulator or of a model.
fn runs_programs(name: &Path) -> Result<bool, Error> {
    let Some(head) = Head::read(&repro_file(name)) else {
        return Ok(!cfg!(feature = "store") || is_cluster_file(name));
    };
    match head.subject.as_str() {
        "sim" | "steer" => Ok(false),
        Plan::SUBJECT => Ok(true),
        other => Err(Error::with_remedy(
            format!("{} is a run of '{other}', which this program does not know", name.display()),
            "replay it with the program that wrote it",
        )),
    }
}

/// Runs a schedule again, and reports whether the outcome is the same.
pub(crate) fn run(args: &ReplayArgs, output: &Output) -> Result<Exit, Error> {
    let path = &args.run.what;
    if args.run.seed.is_none() {
        args.drawing.refuse()?;
    }
    if is_archive(path) {
        args.variant.refuse()?;
        warn_of_host(output);
        return replay_programs(args, output);
    } else if args.run.seed.is_none() && is_extracted(&repro_file(path)) {
        let what = format!("{} was taken out of an archive", path.display());
        return Err(Error::with_remedy(what, "name the archive itself"));
    }
    // With a seed, a bare word may be the name of a built-in scenario.
    let is_missing = (args.run.seed.is_none() || path.extension().is_some()) && !path.exists();
    let flag = args.flag_for_programs().filter(|_| !is_missing);
    if runs_programs(path)? {
        args.variant.refuse()?;
        warn_of_host(output);
        return match flag {
            Some(_) => replay_programs(args, output),
            None => compare(args, load(args, output)?, None, None, output),
        };
    }
    if let Some(flag) = flag {
        return Err(Error::with_remedy(
            format!("{} is not a run of 'quorate run', which {flag} needs", path.display()),
            "step through a run of the simulator with 'quorate view --serve'",
        ));
    }
    if !is_missing {
        args.drawing.refuse()?;
        args.project.refuse()?;
    }
    store::replay(&args.run, &args.variant, output)
}

/// The ways to replay that only runs of `quorate run` have.
fn replay_programs(args: &ReplayArgs, output: &Output) -> Result<Exit, Error> {
    let nanos = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
    let time = args.until.map(nanos).map(WorldTime::from_nanos);
    let stops_for_files = time.filter(|_| !args.observes_processes());
    let folder =
        stops_for_files.map(|_| stop_for_debugger::folder(args.run.out.as_deref())).transpose()?;
    // Core files are of no use without their programs.
    let unpacked =
        is_archive(&args.run.what).then(|| archive::open(args, folder.as_deref(), output));
    let (unpacked, _files) = unpacked.transpose()?.unzip();
    let mut loaded = match unpacked {
        Some(it) => Loaded::of_archive(it),
        None => load(args, output)?,
    };
    if let Some(number) = args.search.variant {
        loaded.schedule = loaded.schedule.variant(number);
        loaded.expected.iter_mut().for_each(|expected| expected.trace_hash.clear());
    }
    let interrupt = Interrupt::listen()?;
    if let Some(process) = args.strace.clone() {
        let options =
            StraceOptions { process, until: time, string_limit: args.string_limit as usize };
        return interrupt.cancelling(|| {
            match strace::run(&loaded.schedule, &options, &interrupt, output)? {
                None if interrupt.is_raised() => Ok(Exit::Undecided),
                None => Ok(Exit::Success),
                outcome => compare(args, loaded, outcome, Some(&interrupt), output),
            }
        });
    }
    interrupt.cancelling(|| match (&args.gdb, stops_for_files.zip(folder)) {
        (Some(process), _) => {
            match serve_gdb::run(&loaded.schedule, time, process.as_deref(), &interrupt, output)? {
                Some(outcome) => compare(args, loaded, Some(outcome), Some(&interrupt), output),
                None => {
                    output
                        .message("the run did not finish; leave gdb with 'quit' to let it finish");
                    Ok(Exit::Success)
                }
            }
        }
        (None, Some((time, folder))) => {
            stop_for_debugger::run(&loaded.schedule, time, &folder, output)
        }
        (None, None) => compare(args, loaded, None, Some(&interrupt), output),
    })
}

struct Loaded {
    schedule: Plan,
    expected: Option<Expected>,
    /// The folder of its programs.
    directory: Option<PathBuf>,
    recording: Option<Recording>,
}

impl Loaded {
    fn of_archive(unpacked: Unpacked) -> Loaded {
        Loaded {
            recording: Some(Recording::of_archive(&unpacked)),
            schedule: unpacked.plan,
            expected: Some(unpacked.expected),
            directory: None,
        }
    }
}

fn load(args: &ReplayArgs, output: &Output) -> Result<Loaded, Error> {
    let (mut schedule, expected) = args.run.load(
        |path| args.drawing.read(path, &args.project.sources, output),
        &args.options_of_run(),
    )?;
    let directory = Some(args.project.apply(&mut schedule, output)?);
    let head = Head::read(&repro_file(&args.run.what));
    let recording = head.and_then(|head| Recording::from_table(head.recorded));
    Ok(Loaded { schedule, expected, directory, recording })
}

/// Runs the schedule, unless there is an outcome already, and reports on it. `interrupt` is there
/// if the caller already listens for ^C.
fn compare(
    args: &ReplayArgs,
    Loaded { schedule, expected, directory, recording }: Loaded,
    outcome: Option<Outcome>,
    interrupt: Option<&Interrupt>,
    output: &Output,
) -> Result<Exit, Error> {
    let is_stored = expected.is_some() && args.search.variant.is_none();
    // Only a traced run of a cluster says who waits for whom.
    let traces_failures = !is_test(&schedule) && !is_crash(&schedule);
    let replay = Replay::run(&args.run, schedule, expected, outcome, traces_failures)?;
    let Replay { schedule: plan, outcome, expected, .. } = &replay;
    let recording = recording.as_ref();
    let texts = Texts::of(plan);
    let stored = is_stored.then_some(Stored { plan, expected, recording });
    let mut divergence = stored.and_then(|stored| Divergence::of(stored, outcome));
    let mut exit = replay.exit();
    let report = describe_replay(plan, outcome, args.run.out.as_deref());
    if !output.is_json() {
        let wording = Wording {
            subject: texts.subject,
            heading: texts.heading,
            report: report.as_ref().map(|it| it.text.clone()),
            changes: divergence.as_ref().map(Divergence::format_changes),
        };
        output.data(replay.to_text(&wording, output.paint()));
    }
    if let Some(divergence) = &mut divergence {
        warn_of_other_build(plan, expected, outcome, output);
        if !args.observes_processes() {
            let interrupt = interrupt.cloned().map_or_else(Interrupt::listen, Ok)?;
            divergence.search(&args.search, &interrupt, output);
            let unfound = if interrupt.is_raised() { Exit::Undecided } else { Exit::Success };
            exit = exit.and(divergence.found().map_or(unfound, |it| Exit::from(it.kind)));
        }
        let path = shell_path(&args.run.what);
        let command = format!("{} replay {path}{}", quorate(), args.project.to_words());
        let text = divergence.format_search(&command, output.paint());
        if !output.is_json() && !text.is_empty() {
            output.data(text);
        }
    }
    if output.is_json() {
        let mut line = replay.to_json();
        if let Some(report) = report {
            line["report"] = report.json;
        }
        if let Some(directory) = directory {
            line["directory"] = json!(directory.to_string_lossy());
        }
        divergence.iter().for_each(|it| it.add_to_json(&mut line));
        output.json(&line);
    } else if is_stored && let Some(note_on_build) = texts.note_on_build {
        let saved_binary = recording.and_then(|it| saved_binary(it, plan));
        output.message(note_on_build(saved_binary.as_deref()));
    }
    replay.explain_seed(&args.options_of_run(), output);
    Ok(exit)
}

/// For a replay that has taken another course.
fn warn_of_other_build(plan: &Plan, expected: &Expected, outcome: &Outcome, output: &Output) {
    if !expected.version.is_empty() && expected.version != env!("CARGO_PKG_VERSION") {
        output.message(format_args!(
            "quorate {} has recorded this run, and each release can run a schedule differently",
            printable(&expected.version),
        ));
    }
    if plan.has_stalls() && outcome.failure.is_none() {
        output.message(
            "this run stalls threads at instructions of the build that it was found in, so a pass \
             with a different build proves nothing",
        );
    }
}

/// Finds a smaller schedule that fails in the same way, and writes its files.
pub(crate) fn shrink(args: &ShrinkArgs, output: &Output) -> Result<Exit, Error> {
    let path = &args.file.repro;
    refuse_archive(path)?;
    if !runs_programs(path)? {
        args.project.refuse()?;
        return store::shrink(&args.file, output);
    }
    let (mut plan, expected) = repro::load::<Plan>(&repro_file(path))?;
    args.project.apply(&mut plan, output)?;
    warn_of_host(output);
    let texts = Texts::of(&plan);
    shrink::run(&args.file, plan, expected, texts.shrunk_failure, texts.shrinking, output)
}
