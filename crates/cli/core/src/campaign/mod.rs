//! Begins campaigns and resumes them, for any kind of [`Subject`]. The engine carries out and
//! judges the runs.

mod assurance;
pub(crate) mod calls;
mod counted_runs;
pub mod coverage;
mod fault_counts;
pub mod figures;
mod findings;
mod finished_shards;
pub mod grid;
pub mod junit;
pub mod lcov;
mod live_reporting;
mod merge;
mod pooling;
mod recorded_day;
mod report_file;
mod reporter;
mod searches;
mod shared_directory;
mod summary;
mod tables;

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher, RandomState};
use std::io::{self, IsTerminal as _};
use std::num::{NonZeroU64, NonZeroUsize};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;
use clap::{ArgGroup, Args};
use quorate_base::Error;
use quorate_base::counts::plural;
use quorate_base::stopwatch::Stopwatch;
use quorate_base::user_text::shell_path;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{Store as _, Subject};
use quorate_engine::campaign::{
    self, Assurance, Batch, CampaignOptions, Ended, Findings, Measurements, NoFindings, Plan,
    Record, Report, Searches, Shard, ShardError,
};

pub use self::assurance::{assurance_rows, qualified_pass};
pub use self::counted_runs::{
    SummaryList, known_failure_lines, mark_warnings, sdk_errors, unmet_requests,
};
use self::coverage::Covered;
pub use self::findings::CampaignFindings;
use self::live_reporting::{Campaign, Observer, Sharing};
pub use self::live_reporting::{format_failure, shrink_further};
pub use self::recorded_day::recorded_day;
#[doc(hidden)]
pub use self::reporter::{CommandFacts, Reporter};
use self::shared_directory::{Ending, ShardFolder};
pub use self::summary::ClusterDetail;
use self::summary::Detail;
pub use self::tables::Pairs;
use crate::build_info;
use crate::exit_codes::Exit;
use crate::flag_value_parsers::{parse_count, parse_duration, parse_seed};
use crate::help::heading;
use crate::interrupt::Interrupt;
use crate::output::Output;

/// A campaign ends after this many different failures if no number is given.
const DEFAULT_MAX_FAILURES: NonZeroUsize = NonZeroUsize::new(10).expect("it is not zero");
/// A shard waits this long for another: enough for machines that were started together, and little
/// if a scheduler starts them one after the other.
const DEFAULT_WAIT: Duration = Duration::from_secs(30);

/// The options of a campaign. The command names its subjects by an argument with the id
/// `scenarios`.
#[derive(Clone, Debug, Default, Args)]
#[command(group(ArgGroup::new("with_shards").args(["shared", "merge"])))]
pub struct CampaignArgs {
    /// The number of runs for each scenario [default: 200; with --for, no limit]
    ///
    /// With 200 or more, a scenario that misses a required coverage point gets extra runs until it
    /// reaches that point, up to 2,000 runs.
    #[arg(long = "runs", value_name = "N", value_parser = parse_count::<NonZeroU64>)]
    pub seeds: Option<NonZeroU64>,
    /// The number of runs that all scenarios share, by their weights. It is `--runs` in `sim`.
    #[arg(skip)]
    pub runs: Option<NonZeroU64>,
    /// Stop starting new runs after this much real time, such as 90s, 10m or 8h
    ///
    /// Shrinking a failure can go on after that. --shrink-for limits it.
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration)]
    pub time_limit: Option<Duration>,
    /// The first seed, decimal or 0x… [default: a random seed, which is printed]
    #[arg(long, value_name = "S", value_parser = parse_seed)]
    pub from: Option<Seed>,
    /// Run this one seed of each scenario, decimal or 0x…
    #[arg(
        long,
        value_name = "S",
        value_parser = parse_seed,
        conflicts_with_all = ["seeds", "from", "time_limit", "shard"]
    )]
    pub seed: Option<Seed>,
    /// How many runs to execute in parallel [default: the number of processors]
    #[arg(long, short, value_name = "J", value_parser = parse_count::<NonZeroUsize>)]
    pub jobs: Option<NonZeroUsize>,
    /// Stop after this many different failures [default: 10]
    #[arg(long, value_name = "N", value_parser = parse_count::<NonZeroUsize>)]
    pub max_failures: Option<NonZeroUsize>,
    /// The directory for failures, and for the results of the campaign
    #[arg(long, value_name = "DIR", default_value = "out")]
    pub out: PathBuf,
    /// Resume the campaign in DIR that ended early [default: out]
    ///
    /// The campaign keeps its seeds and limits. --for gives it more time, and --max-failures allows
    /// more failures.
    #[arg(
        long,
        value_name = "DIR",
        num_args = 0..=1,
        default_missing_value = "out",
        conflicts_with_all = ["scenarios", "seeds", "from", "seed", "shard", "out"]
    )]
    pub resume: Option<PathBuf>,
    /// Write failing schedules without shrinking them; 'quorate shrink' can do that later
    #[arg(long, help_heading = heading::FAILURES)]
    pub no_shrink: bool,
    /// Shrink each failure for at most this long [default: for a fixed number of runs and steps,
    /// which gives the same result on every machine]
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, conflicts_with = "no_shrink")]
    #[arg(help_heading = heading::FAILURES)]
    pub shrink_for: Option<Duration>,
    /// Print the full summary, with statistics on scenarios, faults and coverage points
    #[arg(long, short, help_heading = heading::REPORTING)]
    pub verbose: bool,
    /// Also write the results to this file, as JUnit XML
    #[arg(long, value_name = "FILE", conflicts_with = "shared", help_heading = heading::REPORTING)]
    pub junit: Option<PathBuf>,
    /// Split the campaign into N shards and run only shard K, as in 2/8
    ///
    /// All shards need the same --from.
    #[arg(long, value_name = "K/N", value_parser = parse_shard, requires = "from")]
    #[arg(help_heading = heading::SHARDS)]
    pub shard: Option<Shard>,
    /// A directory that all shards can access, where they share what their searches find
    ///
    /// Shard K writes to DIR/K. '--merge DIR' combines the results.
    #[arg(long, value_name = "DIR", requires = "shard", conflicts_with_all = ["out", "resume", "seed"])]
    #[arg(help_heading = heading::SHARDS)]
    pub shared: Option<PathBuf>,
    /// Continue a shard from its results in --shared; the tested programs must be unchanged
    #[arg(long = "continue", requires = "shared", conflicts_with_all = ["out", "resume", "seed", "merge"])]
    #[arg(help_heading = heading::SHARDS)]
    pub continues: bool,
    /// A name that is unique to this launch of the shards, such as the ID of their batch job
    ///
    /// A shard that is restarted under the same name needs no --continue. --merge passes only if
    /// all shards have ended under this name.
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new(), requires = "with_shards")]
    #[arg(help_heading = heading::SHARDS)]
    pub launch: Option<String>,
    /// How long to wait for a shard that is behind [default: 30s; with --merge, not at all]
    ///
    /// --merge then waits until all shards have ended, or none has made progress for this long.
    #[arg(long, value_name = "DURATION", value_parser = parse_duration, requires = "with_shards")]
    #[arg(help_heading = heading::SHARDS)]
    pub wait: Option<Duration>,
    /// Merge the results in these directories, such as a campaign's shards, without running
    /// anything
    #[arg(
        long,
        value_name = "DIR",
        num_args = 1..,
        conflicts_with_all = [
            "scenarios", "seeds", "from", "seed", "shard", "out", "resume", "jobs", "time_limit",
            "max_failures", "no_shrink", "shrink_for"
        ]
    )]
    #[arg(help_heading = heading::SHARDS)]
    pub merge: Vec<PathBuf>,
}

impl CampaignArgs {
    /// Where a campaign that begins writes its results.
    pub fn out_directory(&self) -> PathBuf {
        self.shard_folder().map_or_else(|| self.out.clone(), |folder| folder.path().to_owned())
    }

    /// The record that `--resume` names, for a command that needs it before the campaign.
    pub fn resumed_record(&self) -> Result<Option<Record>, Error> {
        let Some(path) = &self.resume else { return Ok(None) };
        Ok(Some(Record::read(&Record::find(path)?)?))
    }

    /// Runs a command that has this campaign. If it ends with an error, even before the campaign, the
    /// JUnit file and a later merge say so instead of showing earlier results.
    pub fn recording_errors(
        &self,
        name: &str,
        output: &Output,
        command: impl FnOnce() -> Result<Exit, Error>,
    ) -> Result<Exit, Error> {
        junit::recording_errors(self.junit.as_deref(), name, command)
            .inspect_err(|error| self.record_error(error, output))
    }

    /// Replaces the ending of a shard's earlier start, which a merge would take for that of this one.
    fn record_error(&self, error: &Error, output: &Output) {
        let folder = self.shard_folder().filter(|folder| folder.record().exists());
        let Some((folder, shard)) = folder.zip(self.shard) else { return };
        let ending = Ending { shard, launch: self.launch.clone(), error: Some(error.what.clone()) };
        if let Err(error) = folder.write_ending(&ending) {
            output.warning(format_args!("{}: cannot write: {error}", folder.path().display()));
        }
    }

    fn shard_folder(&self) -> Option<ShardFolder> {
        Some(ShardFolder::new(self.shared.as_ref()?, self.shard?.number()))
    }
}

/// Turns a name on the command line into a subject. It also gets the campaign's output directory,
/// and the record of a campaign that `--resume` continues.
type Finder<'a, S> = &'a dyn Fn(&str, &Path, Option<&Record>) -> Result<S, Error>;

/// What only some commands add to a campaign.
pub struct Extras<'a, F = NoFindings> {
    /// The options that `--resume` needs again, each after a space.
    pub repeated: &'a str,
    /// The day from which the campaign counts, for its record.
    pub today: Option<&'a str>,
    /// Prints more about the runs, before the summary.
    pub show: &'a dyn Fn(&Report) -> Result<(), Error>,
    /// The search begins with what the campaigns at these paths have learnt.
    pub pool: &'a [PathBuf],
    pub pairs: Pairs,
    /// The coverage is written to this file.
    pub lcov_file: Option<&'a Path>,
    pub cluster: Option<ClusterDetail<'a>>,
    pub findings: Option<&'a CampaignFindings<F>>,
    /// The same findings, if the summary is to show them as figures.
    pub measured: Option<&'a CampaignFindings<Measurements>>,
    /// Makes the further runs that a pass needs, and adds to the findings. It is called once the
    /// campaign's own runs have passed, and before those are saved for the last time.
    pub complete: &'a dyn Fn(&Report),
    /// What the runs so far can show for a pass.
    pub assurance: &'a dyn Fn(&Report) -> Assurance,
}

impl<F> Default for Extras<'_, F> {
    fn default() -> Self {
        Extras {
            repeated: "",
            today: None,
            show: &|_| Ok(()),
            pool: &[],
            pairs: Pairs::default(),
            lcov_file: None,
            cluster: None,
            findings: None,
            measured: None,
            complete: &|_| {},
            assurance: &|_| Assurance::default(),
        }
    }
}

/// Runs a campaign and prints its summary, or merges campaigns. Without `--runs` and `--for`, each
/// subject gets `default_seeds`. A command calls this within [`CampaignArgs::recording_errors`].
pub fn run<S: Subject + 'static, F: Findings>(
    names: Vec<String>,
    default_seeds: u64,
    find: Finder<'_, S>,
    args: &CampaignArgs,
    extras: Extras<'_, F>,
    output: &Output,
) -> Result<Exit, Error> {
    run_with(names, default_seeds, find, args, extras, None, output)
}

/// Like [`run`], for a command that may have texts of its own.
pub fn run_with<S: Subject + 'static, F: Findings>(
    names: Vec<String>,
    default_seeds: u64,
    find: Finder<'_, S>,
    args: &CampaignArgs,
    extras: Extras<'_, F>,
    reporter: Option<&dyn Reporter<S>>,
    output: &Output,
) -> Result<Exit, Error> {
    let Extras { repeated, show, pool, pairs, lcov_file, cluster, findings, assurance, .. } =
        extras;
    let assurance = &|report: &Report| report.assurance(|| assurance(report));
    let command = reporter.map_or(S::Schedule::SUBJECT, |it| it.facts().command);
    let merged_by = (!args.merge.is_empty()).then_some(command);
    let (is_verbose, measured) = (args.verbose, extras.measured);
    let detail = Detail { is_verbose, pairs, cluster, merged_by, assurance, measured };
    let show = &|report: &Report| {
        show(report)?;
        let mut suites =
            reporter.map_or_else(|| junit::suites(report), |it| it.junit_suites(report));
        suites.extend(junit::Suite::of_assurance(&assurance(report)));
        junit::write_results(args.junit.as_deref(), suites, report.ended, merged_by.is_some())
    };
    report_file::LCOV.refuse_input(lcov_file)?;
    if !args.merge.is_empty() {
        let launch = args.launch.as_deref();
        if let Some(max_idle) = args.wait {
            finished_shards::wait(&args.merge, launch, max_idle, output)?;
        }
        return merge::run(
            &args.merge,
            launch,
            detail,
            Extras { show, ..extras },
            reporter,
            output,
        );
    }
    let mut campaign = match &args.resume {
        Some(path) => resume(path, find, args, reporter.and_then(|it| it.facts().all_runs))?,
        None => begin(names, default_seeds, find, args)?,
    };
    campaign.searches = searches::pooled(&campaign.searches, &campaign.report, pool)?;
    if let Some(known) = campaign.searches.read(searches::discoveries).filter(|_| !pool.is_empty())
    {
        output.message(format_args!("the search begins with {known}"));
    }
    Record::try_directory(&campaign.out).map_err(|error| {
        let what = format!("{}: cannot write to this directory: {error}", campaign.out.display());
        let flag = if args.shared.is_some() { "--shared" } else { "--out" };
        Error::with_remedy(what, format!("name another directory with {flag}"))
    })?;
    lcov_file.map(lcov::clear).transpose()?;
    let interrupt = Interrupt::listen()?;
    if let Some(file) = &campaign.file {
        let done = plural(campaign.report.total().seeds, "run");
        let file = file.display();
        if let Some(findings) = findings {
            for scenario in &campaign.report.scenarios {
                findings.add_stored(scenario, &campaign.earlier_findings, &file)?;
            }
        }
        if campaign.report.ended == Ended::Complete {
            output.message(format_args!("{file} is complete after {done}: nothing is left to run"));
        } else if campaign.options.time_limit == Some(Duration::ZERO) {
            output.message(format_args!("{file} has used up its time: give it more with --for"));
        } else {
            output.message(format_args!("continuing with {file} after {done}"));
        }
        if S::TESTS_HOST_PROGRAMS {
            output.message(
                "its earlier runs still count: if a tested program has changed, start a \
                    new campaign",
            );
        }
        campaign.searches.read(|searches| summary::failed_runs(&campaign.report, searches, output));
    } else if args.from.is_none() && args.seed.is_none() {
        output.message(format_args!("the first seed is {}", campaign.options.from));
    }
    let stored = &|| findings.map(CampaignFindings::to_stored).unwrap_or_default();
    let mut observer = Observer::new(&campaign, &interrupt, reporter, stored, assurance, output);
    observer.today = extras.today;
    let mut report = campaign.report.clone();
    observer.begin(&report);
    let on_run = &mut |report: &mut Report, failed| {
        observer.on_run(report, failed);
        if detail.cluster.is_some_and(|it| it.cannot_start(report))
            && campaign.plan.seeds != Some(1)
            && campaign.sharing.is_none()
        {
            report.ended = Ended::CannotStart;
            if output.is_json() {
                output.message("the campaign ends: the services do not start even without faults");
            }
        }
    };
    let Campaign { searches, options, .. } = &campaign;
    let on_findings = &|scenario: &str, of_run: F| {
        if let Some(findings) = findings {
            findings.add(scenario, of_run);
        }
    };
    let ran =
        options.resume_with_findings(&mut report, searches, interrupt.flag(), on_run, on_findings);
    let ran = ran.map_err(|error| {
        let program = build_info::current();
        let out = &campaign.out;
        interrupt.cancelling(|| {
            campaign::save_aborted_run(error, &report, searches, options, out, &program)
        })
    });
    let mut completion_time = Duration::ZERO;
    if ran.is_ok() && report.failures.is_empty() && !report.ended.is_unfinished() {
        let watch = Stopwatch::start();
        interrupt.cancelling(|| (extras.complete)(&report));
        completion_time = watch.elapsed();
    }
    let repeated = report_flags(args.junit.as_deref(), lcov_file) + repeated;
    let (written, resume) = observer.finish(&mut report, ran.as_ref().err(), &repeated);
    // The user has waited for this too. It is not saved, or a later start would take it off `--for`.
    report.wall_ns = report.wall_ns.saturating_add(nanos(completion_time));
    // The summary's last lines say the same, but Ctrl-C may have ended the reader of a pipe.
    let is_summary_seen = io::stdout().is_terminal() || !interrupt.is_raised();
    let is_repeated = ran.is_ok() && !output.is_json() && (reporter.is_some() || is_summary_seen);
    if let Some(command) = resume.as_ref().filter(|_| !is_repeated) {
        output.message(format_args!("to continue: {command}"));
    }
    ran?;
    show(&report)?;
    let covered = searches.read(|all| Covered::of(all.values()));
    if let Some(path) = lcov_file {
        lcov::write(path, &covered, output)?;
    }
    let resume = resume.as_deref();
    searches.read(|all| summary::show(&report, all, &covered, resume, detail, reporter, output));
    Ok(Exit::of_campaign(&report).and(Exit::of_assurance(&assurance(&report))).and(written))
}

/// The flags with which a resumed campaign writes the same files, each after a space.
fn report_flags(junit: Option<&Path>, lcov: Option<&Path>) -> String {
    let junit = junit.map(|file| format!(" --junit {}", shell_path(file)));
    let lcov = lcov.map(|file| format!(" --lcov {}", shell_path(file)));
    junit.into_iter().chain(lcov).collect()
}

fn begin<S: Subject>(
    scenarios: Vec<String>,
    default_seeds: u64,
    find: Finder<'_, S>,
    args: &CampaignArgs,
) -> Result<Campaign<S>, Error> {
    // `--merge` would take that campaign, and not the shards beside it.
    if let Some(file) = args.shared.as_ref().and_then(|shared| Record::find(shared).ok()) {
        let what = format!("{}: this file is in the way of the shards", file.display());
        return Err(Error::with_remedy(what, "name a new directory with --shared"));
    }
    let seeds = match (args.seed, args.seeds, args.time_limit) {
        (Some(_), ..) => Some(1),
        (None, Some(seeds), _) => Some(seeds.get()),
        (None, None, Some(_)) => None,
        (None, None, None) => args.runs.is_none().then_some(default_seeds),
    };
    let runs = args.runs.map(NonZeroU64::get);
    let plan = Plan {
        scenarios,
        seeds,
        time_limit_ns: args.time_limit.map(nanos),
        max_failures: args.max_failures.unwrap_or(DEFAULT_MAX_FAILURES),
        shrink: !args.no_shrink,
    };
    let from = args.seed.or(args.from).unwrap_or_else(fresh_seed);
    let shard = args.shard.unwrap_or(Shard::WHOLE);
    let out = args.out_directory();
    let find = &|name: &str| find(name, &out, None);
    let options = options(&plan, runs, find, from, shard, args.jobs)?;
    let max_wait = args.wait.unwrap_or(DEFAULT_WAIT);
    let fresh = Campaign {
        report: Report::empty(&options),
        searches: Searches::default(),
        plan,
        runs,
        options,
        out,
        file: None,
        // `--merge` needs a file from every shard.
        saves_at_start: args.shard.is_some(),
        shrink_time: args.shrink_for,
        diagnoses: BTreeMap::new(),
        earlier_findings: BTreeMap::new(),
        sharing: args.shared.clone().map(|directory| Sharing {
            directory,
            max_wait,
            launch: args.launch.clone(),
        }),
    };
    let Some(folder) = args.shard_folder().filter(|folder| folder.record().exists()) else {
        return Ok(fresh);
    };
    // No digest covers the host's programs, so only the user knows whether old results still hold.
    let is_retry = args.launch.is_some() && args.launch == folder.launch();
    if !args.continues && !is_retry {
        let what = format!("{}: this shard has earlier results", folder.path().display());
        let remedy = "name a new directory with --shared, or add --continue if the tested \
                      programs are unchanged";
        return Err(Error::with_remedy(what, remedy));
    }
    continue_shard(fresh, folder.record())
}

/// Lets a shard go on from its record. Its limits are those of the command line, for all its starts
/// together, so a scheduler can repeat the command at any time.
fn continue_shard<S: Subject>(mut fresh: Campaign<S>, file: PathBuf) -> Result<Campaign<S>, Error> {
    let Record { plan, runs, mut report, searches, diagnoses, findings, .. } =
        read_own_record::<S>(&file)?;
    let identity = |report: &Report| {
        let scenarios = report.scenarios.iter().map(|it| (it.name.clone(), it.digest.clone()));
        (report.from, report.shard, Vec::from_iter(scenarios))
    };
    if identity(&report) != identity(&fresh.report) {
        let what = format!("{}: this shard began with other files or arguments", file.display());
        return Err(Error::with_remedy(
            what,
            "restore them, or name a new directory with --shared",
        ));
    }
    if plan.seeds != fresh.plan.seeds || runs != fresh.runs || report.ended != Ended::Complete {
        report.ended = Ended::Stopped;
    }
    let used = Duration::from_nanos(report.wall_ns);
    fresh.options.time_limit = fresh.options.time_limit.map(|limit| limit.saturating_sub(used));
    Ok(Campaign {
        report,
        searches: searches.into(),
        diagnoses,
        earlier_findings: findings,
        file: Some(file),
        ..fresh
    })
}

/// Reads a record that this program and this command can continue.
fn read_own_record<S: Subject>(file: &Path) -> Result<Record, Error> {
    let record = Record::read(file)?;
    let name = file.display();
    if record.subject() != S::Schedule::SUBJECT {
        let what = format!("{name}: the campaign was started by 'quorate {}'", record.subject());
        return Err(Error::with_remedy(what, "resume it with that command"));
    }
    let theirs = &record.program;
    if *theirs != build_info::current() {
        let what = format!(
            "{name}: the campaign was started by quorate at commit {theirs}, this is {}",
            build_info::current()
        );
        let remedy = "resume it with that build, or start a new campaign: results of different \
            builds cannot be combined";
        return Err(Error::with_remedy(what, remedy));
    }
    Ok(record)
}

/// Resumes a campaign where it ended.
fn resume<S: Subject>(
    path: &Path,
    find: Finder<'_, S>,
    args: &CampaignArgs,
    all_runs: Option<u64>,
) -> Result<Campaign<S>, Error> {
    let file = Record::find(path)?;
    let name = file.display();
    let record = read_own_record::<S>(&file)?;
    let mut plan = record.plan.clone();
    let mut report = record.report.clone();
    if all_runs.is_some() && plan.seeds != all_runs {
        plan.seeds = all_runs;
        report.ended = Ended::Stopped;
    }
    if let Some(more) = args.time_limit {
        plan.time_limit_ns = Some(report.wall_ns.saturating_add(nanos(more)));
    }
    plan.max_failures = args.max_failures.unwrap_or(plan.max_failures);
    plan.shrink = plan.shrink && !args.no_shrink || args.shrink_for.is_some();
    let out = file.parent().unwrap_or(Path::new("")).to_owned();
    let find = &|name: &str| find(name, &out, Some(&record));
    let mut options = options(&plan, record.runs, find, report.from, report.shard, args.jobs)?;
    let Record { runs, searches, diagnoses, findings, .. } = record;
    let left = |limit: Duration| limit.saturating_sub(Duration::from_nanos(report.wall_ns));
    options.time_limit = options.time_limit.map(left);
    let mut scenarios = plan.scenarios.iter().zip(&options.batches).zip(&report.scenarios);
    let changed = scenarios.find(|((_, now), then)| now.scenario.digest() != then.digest);
    if let Some(((scenario, _), _)) = changed {
        let what = format!("{scenario}: the scenario has changed since {name} was written");
        return Err(Error::with_remedy(
            what,
            "restore the file, give the campaign's options again, or begin a new campaign",
        ));
    }
    Ok(Campaign {
        plan,
        runs,
        options,
        report,
        searches: searches.into(),
        out,
        file: Some(file),
        saves_at_start: true,
        shrink_time: args.shrink_for,
        diagnoses,
        earlier_findings: findings,
        sharing: None,
    })
}

fn options<S: Subject>(
    plan: &Plan,
    runs: Option<u64>,
    find: &dyn Fn(&str) -> Result<S, Error>,
    from: Seed,
    shard: Shard,
    jobs: Option<NonZeroUsize>,
) -> Result<CampaignOptions<S>, Error> {
    let mut scenarios = Vec::new();
    let mut names = BTreeSet::new();
    for given in &plan.scenarios {
        let scenario = find(given)?;
        // Reports and files refer to a scenario by its name.
        if !names.insert(scenario.name().to_owned()) {
            let what = format!("{given}: there are two scenarios '{}'", scenario.name());
            return Err(Error::with_remedy(what, "name it once, or rename one of the files"));
        }
        scenarios.push(scenario);
    }
    let seeds = plan.seeds.unwrap_or(u64::MAX);
    let batches = match runs {
        Some(runs) => Batch::divide(scenarios, runs),
        None => scenarios.into_iter().map(|it| Batch { scenario: Arc::new(it), seeds }).collect(),
    };
    Ok(CampaignOptions {
        batches,
        from,
        shard,
        jobs: jobs.unwrap_or_else(processors),
        time_limit: plan.time_limit_ns.map(Duration::from_nanos),
        max_failures: plan.max_failures,
    })
}

fn nanos(duration: Duration) -> u64 {
    u64::try_from(duration.as_nanos()).unwrap_or(u64::MAX)
}

/// Draws a random seed, by way of the hasher's random keys.
fn fresh_seed() -> Seed {
    // 48 bits are short to type, and leave many seeds before `u64::MAX`.
    Seed(RandomState::new().hash_one("quorate") >> 16)
}

fn processors() -> NonZeroUsize {
    thread::available_parallelism().unwrap_or(NonZeroUsize::MIN)
}

fn parse_shard(text: &str) -> Result<Shard, String> {
    text.parse().map_err(|error: ShardError| error.to_string())
}
