//! `quorate replay` runs one schedule again, and `quorate shrink` minimizes it. The engine carries
//! out and judges the runs.

mod archive;
mod divergence;
mod project_args;
mod serve_gdb;
mod stop_for_debugger;
mod strace;

use std::io;
use std::num::NonZeroU32;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Args;
use quorate_cli_core::build_info;
use quorate_cli_core::campaign::{format_failure, shrink_further};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::flag_value_parsers::{
    RoundedNanos, parse_count, parse_duration, parse_seed, plural,
};
use quorate_cli_core::interrupt::Interrupt;
use quorate_cli_core::output::{Output, Paint};
use quorate_cli_core::progress::Progress;
use quorate_engine::Seed;
use quorate_engine::WorldTime;
use quorate_engine::campaign::repro::{self, Head};
use quorate_engine::campaign::{
    self, Expected, FailureReport, Found, Outcome, RunName, RunOptions, Schedule, ShrinkLimits,
    investigate,
};
use quorate_engine::stopwatch::Stopwatch;
use quorate_history::Error;
use quorate_history::user_text::shell_path;
use quorate_run::archive::{Unpacked, is_archive, is_extracted};
use quorate_run::{Cluster, Plan, Recording, StraceOptions};
#[cfg(feature = "store")]
use quorate_sim::scenario::Scenario;
use serde::de::DeserializeOwned;
use serde_json::json;

pub(super) use self::archive::refuse_archive;
use self::divergence::{Divergence, SearchArgs, Stored};
pub(super) use self::project_args::ProjectArgs;
use crate::commands::cluster_args::{is_cluster_file, read_cluster};
use crate::commands::store;
use crate::commands::test_command::failure_text::{self, Cause};

/// Each string takes a buffer of the limit's size.
const MAX_STRING_LIMIT: i64 = 1 << 20;

const REPLAY_EXAMPLES: &str = "\
Examples:
  quorate replay out/swarm-42/repro.toml
  quorate replay swarm --seed 42
  quorate replay swarm --seed 42 --out run     its history, and a line for each step
  quorate replay cluster-42.tar.gz             an archive of 'quorate pack'; it runs its programs
  quorate replay out/cluster-42 --until 1.5s --gdb n0
  quorate replay out/cluster-42 --strace n0    its system calls";

#[derive(Debug, Args)]
#[command(after_help = REPLAY_EXAMPLES)]
pub(crate) struct ReplayArgs {
    /// A failure's folder, repro file or archive, or a model's counterexample. With --seed, a
    /// scenario or a cluster file
    #[arg(value_name = "REPRO|SCENARIO")]
    pub(crate) what: PathBuf,
    /// The seed of the scenario, decimal or 0x…
    #[arg(long, value_name = "S", value_parser = parse_seed)]
    pub(crate) seed: Option<Seed>,
    /// Write the run's history, trace and schedule into this folder
    #[arg(long, value_name = "DIR")]
    pub(crate) out: Option<PathBuf>,
    /// Stop the programs at this simulated time, and save each node's data directory and a core
    /// dump of each process in --out (by default out/stopped)
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    pub(crate) until: Option<Duration>,
    /// Stop at --until or at the end of the run, and wait for gdb, which can step forwards and
    /// backwards. PROCESS is a NODE (its busiest program), a NODE/PROGRAM or a process ID [default:
    /// the first node]
    #[arg(long, value_name = "PROCESS", conflicts_with = "out")]
    pub(crate) gdb: Option<Option<String>>,
    /// Print the system calls of a NODE, a NODE/PROGRAM or a process ID, with its threads and
    /// children, up to --until or the end [default: all processes]
    #[arg(long, value_name = "PROCESS", conflicts_with_all = ["out", "gdb"])]
    strace: Option<Option<String>>,
    /// How many bytes of each string --strace shows
    #[arg(long, value_name = "N", default_value = "32", requires = "strace")]
    #[arg(value_parser = clap::value_parser!(u32).range(..=MAX_STRING_LIMIT))]
    string_limit: u32,
    #[command(flatten)]
    project: ProjectArgs,
    #[command(flatten)]
    search: SearchArgs,
}

impl ReplayArgs {
    fn observes_processes(&self) -> bool {
        self.gdb.is_some() || self.strace.is_some()
    }
}

const SHRINK_EXAMPLES: &str = "\
Examples:
  quorate shrink out/swarm-42/repro-full.toml
  quorate shrink out/swarm-42/repro.toml --reruns 20000 --for 10m";

#[derive(Debug, Args)]
#[command(after_help = SHRINK_EXAMPLES)]
pub(crate) struct ShrinkArgs {
    /// A repro file
    #[arg(value_name = "REPRO")]
    pub(crate) repro: PathBuf,
    /// How many smaller schedules to try at most
    #[arg(long, value_name = "N", default_value = "2000", value_parser = parse_count::<NonZeroU32>)]
    pub(crate) reruns: NonZeroU32,
    /// Stop trying after this time
    #[arg(long = "for", alias = "shrink-for", value_name = "DURATION", value_parser = parse_duration)]
    pub(crate) time_limit: Option<Duration>,
    /// The directory for the smaller schedule, its history and its trace
    #[arg(long, value_name = "DIR", default_value = "out/shrunk")]
    pub(crate) out: PathBuf,
    #[command(flatten)]
    project: ProjectArgs,
}

/// A scenario or a cluster.
trait Subject: campaign::Subject<Schedule: DeserializeOwned> + Sized {
    /// Resolves a name or a path from the command line.
    fn find(name: &Path) -> Result<Self, Error>;

    /// The schedule, if it is one that runs a user's programs.
    fn plan(_schedule: &mut Self::Schedule) -> Option<&mut Plan> {
        None
    }

    /// The text of a shrunk failure.
    fn describe(report: &FailureReport<Self::Schedule>) -> String {
        report.to_string()
    }
}

#[cfg(feature = "store")]
impl Subject for Scenario {
    fn find(name: &Path) -> Result<Scenario, Error> {
        Ok(Scenario::find(&name.to_string_lossy())?)
    }
}

impl Subject for Cluster {
    fn find(name: &Path) -> Result<Cluster, Error> {
        read_cluster(name)
    }

    fn plan(schedule: &mut Plan) -> Option<&mut Plan> {
        Some(schedule)
    }

    fn describe(report: &FailureReport<Plan>) -> String {
        match report.schedule.is_test() {
            true => failure_text::format(report, None, &Cause::of(report)),
            false => report.to_string(),
        }
    }
}

/// Calls a generic function with the subject type of `$name`, which is a repro file, a run's
/// folder, a scenario or a cluster file. A new subject type needs an arm here.
macro_rules! with_subject {
    ($name:expr, $function:ident $arguments:tt) => {
        match subject_of($name).as_str() {
            #[cfg(feature = "store")]
            "sim" => $function::<Scenario> $arguments,
            #[cfg(not(feature = "store"))]
            "sim" => Err(store::is_needed_by("a run of 'quorate sim'").about($name.display())),
            "run" => $function::<Cluster> $arguments,
            other => Err(Error::with_remedy(
                format!("{} is a run of '{other}', which this program does not know", $name.display()),
                "replay it with the program that wrote it",
            )),
        }
    };
}

fn subject_of(name: &Path) -> String {
    let may_be_scenario = || cfg!(feature = "store") && !is_cluster_file(name);
    let other = || if may_be_scenario() { "sim" } else { "run" }.to_owned();
    Head::read(&repro_file(name)).map_or_else(other, |head| head.subject)
}

/// Resolves a run's folder to its `repro.toml`; other paths stay as they are.
pub(super) fn repro_file(name: &Path) -> PathBuf {
    Some(name.join("repro.toml")).filter(|file| file.is_file()).unwrap_or(name.into())
}

/// Runs a schedule again, and reports whether the outcome is the same.
pub(crate) fn run(args: &ReplayArgs, output: &Output) -> Result<Exit, Error> {
    if is_archive(&args.what) {
        return replay_programs(args, output);
    } else if is_extracted(&repro_file(&args.what)) {
        let what = format!("{} was taken out of an archive", args.what.display());
        return Err(Error::with_remedy(what, "name the archive itself"));
    }
    #[cfg(feature = "store")]
    if args.seed.is_none()
        && args.strace.is_none()
        && let Some(trail) = store::CounterexampleFile::read(&args.what)?
    {
        if let Some(out) = &args.out {
            let what =
                format!("{} is a model's counterexample, and leaves no files", args.what.display());
            return Err(Error::with_remedy(what, format!("leave out --out {}", shell_path(out))));
        }
        return trail.replay(&args.what.to_string_lossy(), output);
    }
    let is_missing = args.seed.is_none() && !args.what.exists();
    let flags_for_programs = [
        ("--gdb", args.gdb.is_some()),
        ("--strace", args.strace.is_some()),
        ("--until", args.until.is_some()),
        ("--variant", args.search.variant.is_some()),
    ];
    let flag = flags_for_programs.into_iter().find_map(|(flag, is_given)| is_given.then_some(flag));
    let Some(flag) = flag.filter(|_| !is_missing) else {
        return with_subject!(&args.what, replay(args, output));
    };
    if subject_of(&args.what) == "run" {
        replay_programs(args, output)
    } else {
        Err(Error::with_remedy(
            format!("{} is not a run of 'quorate run', which {flag} needs", args.what.display()),
            "step through a run of the simulator with 'quorate view --serve'",
        ))
    }
}

/// The ways to replay that only runs of `quorate run` have.
fn replay_programs(args: &ReplayArgs, output: &Output) -> Result<Exit, Error> {
    let nanos = |time: Duration| u64::try_from(time.as_nanos()).unwrap_or(u64::MAX);
    let time = args.until.map(nanos).map(WorldTime::from_nanos);
    let stops_for_files = time.filter(|_| !args.observes_processes());
    let folder =
        stops_for_files.map(|_| stop_for_debugger::folder(args.out.as_deref())).transpose()?;
    // Core files are of no use without their programs.
    let unpacked = is_archive(&args.what).then(|| archive::open(args, folder.as_deref(), output));
    let (unpacked, _files) = unpacked.transpose()?.unzip();
    let mut loaded = match unpacked {
        Some(it) => Loaded::of_archive(it),
        None => load::<Cluster>(args, output)?,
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
                outcome => compare::<Cluster>(args, loaded, outcome, Some(&interrupt), output),
            }
        });
    }
    interrupt.cancelling(|| match (&args.gdb, stops_for_files.zip(folder)) {
        (Some(process), _) => {
            match serve_gdb::run(&loaded.schedule, time, process.as_deref(), &interrupt, output)? {
                Some(outcome) => {
                    compare::<Cluster>(args, loaded, Some(outcome), Some(&interrupt), output)
                }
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
        (None, None) => compare::<Cluster>(args, loaded, None, Some(&interrupt), output),
    })
}

fn replay<S: Subject>(args: &ReplayArgs, output: &Output) -> Result<Exit, Error> {
    compare::<S>(args, load::<S>(args, output)?, None, None, output)
}

struct Loaded<S> {
    schedule: S,
    expected: Option<Expected>,
    /// The folder of its programs.
    directory: Option<PathBuf>,
    recording: Option<Recording>,
}

impl Loaded<Plan> {
    fn of_archive(unpacked: Unpacked) -> Loaded<Plan> {
        Loaded {
            recording: Some(Recording::of_archive(&unpacked)),
            schedule: unpacked.plan,
            expected: Some(unpacked.expected),
            directory: None,
        }
    }
}

fn load<S: Subject>(args: &ReplayArgs, output: &Output) -> Result<Loaded<S::Schedule>, Error> {
    let path = &args.what;
    let word = shell_path(path);
    let (mut schedule, expected) = match args.seed {
        Some(seed) => (S::find(path)?.schedule(seed), None),
        None => match repro::read(&repro_file(path)) {
            Ok((schedule, expected)) => (schedule, Some(expected)),
            Err(_) if S::find(path).is_ok() => {
                return Err(Error::with_remedy(
                    format!("{} is a scenario, and stands for many schedules", path.display()),
                    format!("choose one with --seed, as in: quorate replay {word} --seed 42"),
                ));
            }
            Err(error) => return Err(error.into()),
        },
    };
    let directory = args.project.apply(S::plan(&mut schedule), output)?;
    let head = Head::read(&repro_file(path));
    let recording = head.and_then(|head| Recording::from_table(head.recorded));
    Ok(Loaded { schedule, expected, directory, recording })
}

/// Runs the schedule, unless there is an outcome already, and reports on it. `interrupt` is there
/// if the caller already listens for ^C.
fn compare<S: Subject>(
    args: &ReplayArgs,
    Loaded { mut schedule, expected, directory, recording }: Loaded<S::Schedule>,
    outcome: Option<Outcome>,
    interrupt: Option<&Interrupt>,
    output: &Output,
) -> Result<Exit, Error> {
    let (path, word) = (&args.what, shell_path(&args.what));
    let is_stored = expected.is_some() && args.search.variant.is_none();
    let is_test = S::plan(&mut schedule).is_some_and(|plan| plan.is_test());
    let stored_plan = S::plan(&mut schedule).filter(|_| is_stored).cloned();
    let schedule = Arc::new(schedule);
    let save = |error| match &args.out {
        Some(out) => campaign::write_aborted(error, &schedule, out, &build_info::current()),
        None => error,
    };
    let expected = match expected {
        Some(expected) => expected,
        // The schedule runs twice, since no earlier run was recorded.
        None => {
            let first = run_schedule(&schedule, path, false).map_err(save)?;
            Expected::new(first.failure.as_ref(), first.trace_hash, &build_info::current())
        }
    };
    let outcome = outcome.map_or_else(|| run_schedule(&schedule, path, args.out.is_some()), Ok);
    let outcome = outcome.map_err(save)?;
    if let Some(out) = &args.out {
        campaign::write(out, &*schedule, &outcome, &build_info::current())
            .map_err(|error| cannot_write(out, &error))?;
    }
    let comparison = Comparison {
        origin: schedule.origin(),
        name: schedule.run_name(),
        is_test,
        same_violation: outcome.failure.as_ref().map(|it| &it.violation)
            == expected.violation.as_ref(),
        same_trace: outcome.trace_hash.to_string() == expected.trace_hash,
        outcome: &outcome,
        expected: &expected,
    };
    let recording = recording.as_ref();
    let stored = stored_plan.as_ref().map(|plan| Stored { plan, expected: &expected, recording });
    let mut divergence = stored.and_then(|stored| Divergence::of(stored, &outcome));
    let mut exit = outcome.failure.as_ref().map_or(Exit::Success, |it| Exit::from(it.kind));
    if !output.is_json() {
        output.data(format_text(&comparison, divergence.as_ref(), output.paint()));
        if let Some(out) = &args.out {
            output.data(format!("page     {}", shell_path(out.join("index.html"))));
        }
    }
    if let Some((plan, divergence)) = stored_plan.as_ref().zip(divergence.as_mut()) {
        warn_of_other_build(plan, &outcome, output);
        if !args.observes_processes() {
            let interrupt = interrupt.cloned().map_or_else(Interrupt::listen, Ok)?;
            divergence.search(&args.search, &interrupt, output);
            let unfound = if interrupt.is_raised() { Exit::Undecided } else { Exit::Success };
            exit = exit.and(divergence.found().map_or(unfound, |it| Exit::from(it.kind)));
        }
        let replay = format!("quorate replay {word}{}", args.project.to_words());
        let text = divergence.format_search(&replay, output.paint());
        if !output.is_json() && !text.is_empty() {
            output.data(text);
        }
    }
    if output.is_json() {
        let mut line = to_json(&comparison);
        if let Some(directory) = directory {
            line["directory"] = json!(directory.to_string_lossy());
        }
        divergence.iter().for_each(|it| it.add_to_json(&mut line));
        output.json(&line);
    } else if let Some(plan) = stored_plan.as_ref().filter(|_| is_test) {
        let saved_binary = recording.and_then(|it| it.saved_binary(plan));
        output.message(failure_text::note_on_build(saved_binary.as_deref()));
    }
    if args.seed.is_some() && !output.is_json() {
        output.message("the seed ran twice; 'outcome' and 'trace' compare these two runs");
    }
    if let (Some(seed), Some(_)) = (args.seed, &outcome.failure) {
        let (files, command) =
            ("its history, its trace and a smaller schedule", S::Schedule::SUBJECT);
        output.message(format_args!("for {files}: quorate {command} {word} --seed {seed}"));
    }
    Ok(exit)
}

/// For a replay that has taken another course.
fn warn_of_other_build(plan: &Plan, outcome: &Outcome, output: &Output) {
    if plan.is_of_older_kernel() {
        output.message(
            "an older quorate has recorded this run, and its simulated kernel has been corrected since",
        );
    }
    if plan.has_stalls() && outcome.failure.is_none() {
        output.message(
            "this run stalls threads at instructions of the build that it was found in, so a pass \
             with a different build proves nothing",
        );
    }
}

/// A replay, and the outcome that it is compared with.
struct Comparison<'a> {
    origin: (&'a str, Seed),
    name: RunName,
    is_test: bool,
    outcome: &'a Outcome,
    expected: &'a Expected,
    same_violation: bool,
    same_trace: bool,
}

fn cannot_write(out: &Path, error: &io::Error) -> Error {
    let what = format!("cannot write below {}: {error}", out.display());
    Error::with_remedy(what, "name another folder with --out")
}

fn run_schedule(schedule: &Arc<impl Schedule>, path: &Path, trace: bool) -> Result<Outcome, Error> {
    schedule.try_run(RunOptions { trace }).map_err(|error| error.about(path.display()))
}

fn to_json(comparison: &Comparison<'_>) -> serde_json::Value {
    let Comparison {
        origin: (scenario, seed),
        name,
        outcome,
        expected,
        same_violation,
        same_trace,
        ..
    } = comparison;
    let mut line = json!({
        "scenario": scenario,
        "seed": seed,
        "name": name.file_name(scenario),
        "violation": outcome.failure.as_ref().map(|failure| &failure.violation),
        "expected_violation": expected.violation,
        "same_violation": same_violation,
        "trace_hash": outcome.trace_hash.to_string(),
        "expected_trace_hash": expected.trace_hash,
        "same_trace": same_trace,
        "events": outcome.events,
        "virtual_ns": outcome.lived.as_nanos(),
    });
    if let Some(failure) = &outcome.failure {
        (line["guarantee"], line["message"]) = (json!(failure.statement), json!(failure.message));
    }
    line
}

fn format_text(
    comparison: &Comparison<'_>,
    divergence: Option<&Divergence<'_>>,
    paint: Paint,
) -> String {
    let Comparison { name, is_test, outcome, expected, same_violation, same_trace, .. } =
        comparison;
    let (scenario, _) = comparison.origin;
    let subject = if *is_test { "test program" } else { "scenario" };
    let mut text = format!(
        "{subject} {scenario}, {name}: {} in {} of simulated time\n",
        plural(outcome.events, "event"),
        RoundedNanos(outcome.lived.as_nanos()),
    );
    match &outcome.failure {
        Some(failure) => {
            let heading = match is_test {
                true => failure_text::replay_heading(failure),
                false => failure.heading_of_run(scenario, *name),
            };
            let (first, rest) = heading.split_once('\n').unwrap_or((&heading, ""));
            text = format!("{}\n{rest}\n{text}", paint.bold_red(first));
        }
        None if divergence.is_some() => {
            text += &format!(
                "{}\n",
                paint.yellow("no violation, but the replay diverged from the stored run")
            );
        }
        None => text += &format!("{}\n", paint.bold_green("no violation")),
    }
    let was = expected.violation.as_deref().unwrap_or("no violation");
    let hash = outcome.trace_hash;
    let (same, other) = (paint.green("the same"), paint.yellow("different"));
    text += &match same_violation {
        true => format!("outcome  {same}\n"),
        false => format!("outcome  {other}: it was {was}\n"),
    };
    text += &match same_trace {
        true => format!("trace    {same}: {hash}\n"),
        false if expected.trace_hash.is_empty() => format!("trace    {hash}, none was recorded\n"),
        false => format!("trace    {other}: {hash}, it was {}\n", expected.trace_hash),
    };
    let (was, is) = (&expected.commit, &build_info::current().commit);
    if !(*same_violation && *same_trace) && was != is {
        text += &format!("commit   {is}, it was {was}\n");
    }
    text + &divergence.map(Divergence::format_changes).unwrap_or_default()
}

/// Finds a smaller schedule that fails in the same way, and writes its files.
pub(crate) fn shrink(args: &ShrinkArgs, output: &Output) -> Result<Exit, Error> {
    refuse_archive(&args.repro)?;
    #[cfg(feature = "store")]
    if store::CounterexampleFile::read(&args.repro)?.is_some() {
        let name = args.repro.display();
        let what = format!("{name} is a model's counterexample, not a schedule of the simulator");
        return Err(Error::with_remedy(what, "it is already minimal"));
    }
    with_subject!(&args.repro, shrink_file(args, output))
}

fn shrink_file<S: Subject>(args: &ShrinkArgs, output: &Output) -> Result<Exit, Error> {
    let name = args.repro.display();
    let (mut schedule, expected) = repro::read::<S::Schedule>(&repro_file(&args.repro))?;
    args.project.apply(S::plan(&mut schedule), output)?;
    let schedule = Arc::new(schedule);
    let interrupt = Interrupt::listen()?;
    let first = interrupt.cancelling(|| run_schedule(&schedule, &args.repro, false));
    if first.is_err() && interrupt.is_raised() {
        output.message(format_args!("stopped before the first run had ended; {name} is unchanged"));
        return Ok(Exit::Undecided);
    }
    let Some(failure) = first?.failure else {
        let what = format!("{name} does not fail, so there is nothing to shrink");
        return Err(match expected.violation {
            Some(_) => Error::with_remedy(
                what,
                format!("it did at commit {} (quorate {})", expected.commit, expected.version),
            ),
            None => Error::new(what),
        });
    };
    let exit = Exit::from(failure.kind);
    output.message(format_args!("{}\n  in {name}; shrinking its schedule", failure.headline()));
    let progress = Progress::new(None);
    progress.update(0, format!("shrinking {name}"));
    let limits = ShrinkLimits { reruns: args.reruns.get(), steps: u64::MAX, time: args.time_limit };
    let found = Found::new(schedule, failure);
    let watch = Stopwatch::start();
    let written =
        interrupt.cancelling(|| investigate(&found, &args.out, limits, &build_info::current()));
    drop(progress);
    let report = written.map_err(|error| match error.downcast::<Error>() {
        Ok(cannot_run) => cannot_run,
        Err(error) => cannot_write(&args.out, &error),
    })?;
    if output.is_json() {
        output.json(&report.to_json());
    } else {
        let text = interrupt.cancelling(|| S::describe(&report));
        output.data(format_failure(&text, "1 of 1", output));
    }
    if interrupt.is_raised() || watch.is_over(limits.time) {
        output.message(shrink_further(&report.artifacts.repro));
    }
    Ok(exit)
}
