//! The arguments of `quorate crash`.

use std::num::{NonZeroU64, NonZeroUsize};
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap::builder::{PossibleValue, TypedValueParser};
use quorate_base::Error;
use quorate_base::user_text::shell_word;
use quorate_cli_core::campaign::CampaignArgs;
use quorate_cli_core::flag_value_parsers::{one_of, parse_count, parse_duration};
use quorate_cli_core::help::heading;
use quorate_cli_core::output::Output;
use quorate_run_crash::{FileSystem, PointFault, Settings, Sweep, Today};

use crate::commands::caller_args::{CallerArgs, EACH_RUN, chosen_day};
use crate::commands::known_failures::KnownFailureArgs;
use crate::commands::output_folder;

const DEPTH: &str = "How much is tried";
const TIMEOUT_HELP: &str = "How much simulated time the command may take without a fault, and a check or a second run after one";

const EXAMPLES: &str = "\
The command gets this folder and your environment, but no network and no input. What it writes
stays in memory, so your files never change. See docs/guides/crash.md.

Examples:
  quorate crash -- python3 save.py
  quorate crash --faults kill,disk_full -- npm pkg set version=2.0.0
  quorate crash --check 'git fsck' -- git commit -am update
  quorate crash --read 'todo list' -- todo add milk
  quorate crash -- sh -c 'echo new > settings'

Exit codes: 0 if the command survives each fault at each point, 1 if it does not, 2 if it or its
check fails without a fault, 3 if it is undecided, as when it changes no file, the check cannot
fail, a damaged file is not judged, or the sweep was cut short.";

#[derive(Debug, Args)]
#[command(
    after_help = EXAMPLES,
    override_usage = "quorate crash [OPTIONS] -- COMMAND [ARGUMENT]...",
    mut_arg("names", |arg| arg.long_help(None)),
    mut_arg("timeout", |arg| arg.help(TIMEOUT_HELP)),
)]
pub(crate) struct CrashArgs {
    /// The command that changes files, as you would type it
    #[arg(value_name = "COMMAND", trailing_var_arg = true, required = true)]
    pub(super) command: Vec<String>,
    /// The faults to try at each point, as a list with commas [default: all]
    #[arg(long, alias = "fault", value_name = "FAULT", value_delimiter = ',')]
    #[arg(value_parser = fault_parser())]
    faults: Vec<PointFault>,
    /// A shell command that runs after each fault, and fails if harm was done
    ///
    /// It replaces the default check: each file that existed is as before the command or as after
    /// it, or running the command again puts it right, and the command still works.
    #[arg(long, value_name = "COMMAND", value_parser = parse_check)]
    check: Option<String>,
    /// A shell command that prints the data, by which each fault is then judged
    ///
    /// The lines that it shows both before and after the command have to stay. So do the changes
    /// that the command has acknowledged by printing their keys.
    #[arg(long, value_name = "COMMAND", value_parser = parse_reader, conflicts_with = "check")]
    read: Option<String>,
    /// The file system, which decides what a power loss can take [default: ext4]
    #[arg(long, value_name = "NAME", value_parser = file_system_parser())]
    file_system: Option<FileSystem>,
    /// Stop starting new runs after this much real time, such as 90s, 10m or 8h
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_duration)]
    time_limit: Option<Duration>,
    /// How many runs to execute in parallel [default: the number of processors]
    #[arg(long, short, value_name = "J", value_parser = parse_count::<NonZeroUsize>)]
    jobs: Option<NonZeroUsize>,
    /// The directory for failures, and for the results of the sweep
    ///
    /// If it is a folder of your own, the results go to quorate-out within it.
    #[arg(long, value_name = "DIR", default_value = "out")]
    out: PathBuf,
    /// Continue a sweep that was cut short; give its command and its options again
    #[arg(long, value_name = "DIR", num_args = 0..=1, default_missing_value = "out")]
    #[arg(conflicts_with_all = ["seeds", "out"])]
    resume: Option<PathBuf>,
    /// How many repeats of one operation on similar paths become points
    #[arg(long, value_name = "N", default_value_t = defaults().samples, value_parser = parse_bound)]
    #[arg(help_heading = DEPTH)]
    samples: usize,
    /// How many states of the disk a power loss tries at one point
    #[arg(long, value_name = "N", default_value_t = defaults().max_states, value_parser = parse_bound)]
    #[arg(help_heading = DEPTH)]
    disk_states: usize,
    /// Let a second fault interrupt the recovery from the first
    #[arg(long, help_heading = DEPTH)]
    interrupt_recovery: bool,
    /// Inject no fault until the command has printed something, as when it has set itself up
    #[arg(long, help_heading = DEPTH, hide_short_help = true)]
    after_output: bool,
    /// Stop after this many runs [default: when each fault was tried at each point]
    #[arg(long = "runs", value_name = "N", help_heading = DEPTH)]
    #[arg(value_parser = parse_count::<NonZeroU64>)]
    seeds: Option<NonZeroU64>,
    #[command(flatten)]
    each_run: CallerArgs,
    /// Count dates from this day, such as 2031-07-24 [default: $QUORATE_TODAY, or the real day]
    #[arg(long, value_name = "DATE", help_heading = EACH_RUN)]
    today: Option<Today>,
    /// Stop after this many different failures [default: 10]
    #[arg(long, value_name = "N", value_parser = parse_count::<NonZeroUsize>)]
    #[arg(help_heading = heading::FAILURES)]
    max_failures: Option<NonZeroUsize>,
    #[command(flatten)]
    pub(super) known_failures: KnownFailureArgs,
    /// Also write the results to this file, as JUnit XML
    #[arg(long, value_name = "FILE", help_heading = heading::REPORTING)]
    pub(super) junit: Option<PathBuf>,
}

impl CrashArgs {
    pub(super) fn settings(&self, campaign: &CampaignArgs) -> Result<Settings, Error> {
        let mut settings = Settings::new(self.command.clone());
        if !self.faults.is_empty() {
            settings.faults = self.faults.iter().copied().collect();
        }
        settings.check.clone_from(&self.check);
        settings.read.clone_from(&self.read);
        settings.file_system = self.file_system.unwrap_or(settings.file_system);
        settings.samples = self.samples;
        settings.max_states = self.disk_states;
        settings.interrupts_recovery = self.interrupt_recovery;
        settings.is_after_output = self.after_output;
        settings.timeout = self.each_run.timeout();
        settings.spin_limit = self.each_run.spin_limit();
        settings.memory_bytes = self.each_run.memory;
        settings.environment = self.each_run.environment()?;
        settings.today = chosen_day(self.today, campaign)?.unwrap_or(settings.today);
        Ok(settings)
    }

    /// A sweep draws no seeds, and its runs have nothing to shrink.
    pub(super) fn campaign(&self, output: &Output) -> Result<CampaignArgs, Error> {
        let options = CampaignArgs {
            from: Some(Sweep::FIRST_SEED),
            no_shrink: true,
            seeds: self.seeds,
            time_limit: self.time_limit,
            jobs: self.jobs,
            max_failures: self.max_failures,
            out: self.out.clone(),
            resume: self.resume.clone(),
            junit: self.junit.clone(),
            ..CampaignArgs::default()
        };
        output_folder::keep_apart(options, &[], output)
    }

    /// What `--resume` needs again, each word after a space.
    pub(super) fn repeated(&self) -> String {
        let mut text = self.known_failures.repeated();
        text.extend(self.faults.iter().map(|it| format!(" --faults {it}")));
        text.extend(self.check.iter().map(|it| format!(" --check={}", shell_word(it))));
        text.extend(self.read.iter().map(|it| format!(" --read={}", shell_word(it))));
        text.extend(self.file_system.map(|it| format!(" --file-system {}", it.name())));
        if self.samples != defaults().samples {
            text += &format!(" --samples {}", self.samples);
        }
        if self.disk_states != defaults().max_states {
            text += &format!(" --disk-states {}", self.disk_states);
        }
        if self.interrupt_recovery {
            text += " --interrupt-recovery";
        }
        if self.after_output {
            text += " --after-output";
        }
        text + &self.each_run.repeated() + " -- " + &command_line(&self.command)
    }
}

/// The options for a sweep that has so many runs. `--for` alone would make a campaign endless.
pub(super) fn limited_to(runs: u64, options: &CampaignArgs) -> CampaignArgs {
    let seeds = NonZeroU64::new(options.seeds.map_or(runs, |it| it.get().min(runs)));
    CampaignArgs { seeds, time_limit: seeds.and(options.time_limit), ..options.clone() }
}

pub(super) fn command_line(words: &[String]) -> String {
    Vec::from_iter(words.iter().map(shell_word)).join(" ")
}

fn defaults() -> Settings {
    Settings::new(Vec::new())
}

fn parse_bound(text: &str) -> Result<usize, String> {
    parse_count(text).map(NonZeroUsize::get)
}

/// An unset variable in `--check "$CHECK"` must not give a pass.
fn parse_check(text: &str) -> Result<String, &'static str> {
    match text.trim() {
        "" => Err("an empty check would always pass; give a command, or leave out the flag"),
        _ => Ok(text.to_owned()),
    }
}

fn parse_reader(text: &str) -> Result<String, &'static str> {
    parse_check(text)
        .or(Err("an empty reader shows no data; give a command, or leave out the flag"))
}

/// The other names are mostly those of the nearest faults in cluster files.
fn fault_parser() -> impl TypedValueParser<Value = PointFault> {
    let faults: [(_, &[&str], _); PointFault::AT_FILES.len()] = [
        (PointFault::Kill, &["crash"], "All processes of the command get SIGKILL"),
        (PointFault::Interrupt, &["interrupt"], "Its foreground processes get SIGINT"),
        (PointFault::PowerLoss, &[], "The disk may lose what was not synced"),
        (PointFault::DiskFull, &[], "The disk has no space until the command has ended"),
        (PointFault::IoError, &["write_error", "sync_error"], "One call fails with EIO"),
    ];
    one_of(faults.map(|(fault, other_names, help)| {
        let value = PossibleValue::new(fault.to_string());
        (fault, value.aliases(other_names.iter().copied()).help(help))
    }))
}

fn file_system_parser() -> impl TypedValueParser<Value = FileSystem> {
    let systems = [
        (FileSystem::Ext4, "ext4 with its default options"),
        (FileSystem::Xfs, "XFS with its default options"),
        (FileSystem::Posix, "Only what POSIX promises: all that was not synced may be lost"),
    ];
    one_of(systems.map(|(system, help)| (system, PossibleValue::new(system.name()).help(help))))
}
