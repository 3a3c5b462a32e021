//! The arguments of `quorate test`.

use std::collections::BTreeSet;
use std::num::{NonZeroU64, NonZeroUsize};
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap::builder::Resettable;
use quorate_base::Error;
use quorate_base::user_text::shell_word;
use quorate_cli_core::campaign::CampaignArgs;
use quorate_cli_core::flag_value_parsers::parse_duration;
use quorate_engine::Nanos;
use quorate_run_core::Choice;
use quorate_run_test::Settings;

use super::choice_args::ChoiceArgs;
use super::selection::SelectionArgs;
use crate::commands::caller_args::{CallerArgs, EACH_RUN};
use crate::commands::coverage_args::CoverageArgs;
use crate::commands::known_failures::KnownFailureArgs;

/// Without a limit of the user's, a campaign ends at the first of these two.
pub(super) const DEFAULT_RUNS: u64 = 1_000;
pub(super) const DEFAULT_TIME: Duration = Duration::from_secs(60);
/// These are aimed at one failure, so fewer are enough.
const DEFAULT_VERIFY_RUNS: u64 = 200;
const DEFAULT_MARGIN: &str = "1s";
/// With one, Go and Java would mostly run one task at a time.
const DEFAULT_PROCESSORS: u32 = 4;
/// Longer stalls would come near the default timeout, and pass for hangs.
const MAX_MARGIN: Duration = Duration::from_secs(60);

/// `--verify` is no campaign, and takes the settings of its runs from the failure.
#[rustfmt::skip]
const NOT_WITH_VERIFY: [&str; 20] = [
    "merge", "resume", "shard", "seed", "max_failures", "junit", "lcov", "pool", "native", "env",
    "timeout", "spin_limit", "processors", "memory", "no_hooks", "today", "leave_out", "margin",
    "changed", "failed",
];

const EXAMPLES: &str = "\
The command gets this folder, your environment and localhost. What the tests write stays in memory.
Known runners and wrappers first build the tests, natively. See docs/guides/flaky-tests.md.

Examples:
  quorate test -- go test -run TestFoo ./pkg
  quorate test -- cargo test queue::
  quorate test --for 10m --junit report.xml -- pytest tests/test_cache.py
  quorate test -- ./a.out
  quorate test --changed origin/main -- go test ./...
  quorate test --failed report.xml -- pytest
  quorate test --verify out/pkg-42

Exit codes: 0 if all runs pass, 1 if a test fails or hangs, 2 if the command cannot run here,
3 if it is undecided, as after ^C or too few runs, or if tests were skipped or their results cached.";

#[derive(Debug, Args)]
#[command(
    after_help = EXAMPLES,
    override_usage = "quorate test [OPTIONS] -- COMMAND [ARGUMENT]...",
    mut_arg("seeds", |arg| arg
        .help("How often to run each test program [default: 1,000 times, or for a minute]")
        .long_help(None)),
    mut_arg("seed", |arg| arg.help("Run this one seed of each test program, decimal or 0x…")),
    mut_arg("max_failures", |arg| arg.help("Stop after this many different failures [default: 1; with --failed, one for each test]")),
    mut_arg("verbose", |arg| arg.help("Print the detailed statistics and summary that 'quorate run --verbose' prints")),
    mut_arg("names", |arg| arg
        .help("Count this test's failures instead of reporting them, so that they do not hide \
            others; may be given several times")
        .long_help(None)),
    mut_arg("merge", |arg| arg.conflicts_with("names")),
    // A campaign does not store the command, so `--resume` needs it again.
    mut_arg("resume", |arg| arg
        .help("Continue an interrupted campaign; give its command and the options of its runs again")
        .long_help(None)
        .conflicts_with(Resettable::Reset)
        .conflicts_with_all(["seeds", "from", "seed", "shard", "out"])),
)]
pub(crate) struct TestArgs {
    /// The command that runs the tests, as you would type it
    #[arg(
        id = "scenarios",
        value_name = "COMMAND",
        trailing_var_arg = true,
        required_unless_present_any = ["merge", "verify"]
    )]
    pub(super) command: Vec<String>,
    /// Build anew, and check whether the failure in this folder is fixed
    ///
    /// The failure has its command and its settings. A command after -- replaces that command.
    /// Without --runs and --for, the check ends after 200 runs or a minute.
    #[arg(long, value_name = "FAILURE", conflicts_with_all = NOT_WITH_VERIFY)]
    pub(super) verify: Option<PathBuf>,
    #[command(flatten)]
    pub(super) selection: SelectionArgs,
    #[command(flatten)]
    each_run: CallerArgs,
    /// The delay that a test has to survive
    ///
    /// Any timeout fires if a thread stalls for long enough. A test that breaks only after this
    /// long is listed with its margin, and does not fail.
    #[arg(long, value_name = "DURATION", default_value = DEFAULT_MARGIN, value_parser = parse_margin)]
    #[arg(help_heading = EACH_RUN)]
    margin: Duration,
    /// How many processors the tests see in every run [default: 4, and 1 to 8 in some runs]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=64))]
    #[arg(help_heading = EACH_RUN)]
    processors: Option<u32>,
    /// Switch Java and Python threads only at system calls, which speeds up compute-heavy tests
    #[arg(long, help_heading = EACH_RUN)]
    no_hooks: bool,
    /// First run the command once on the real machine, as a control
    ///
    /// A test that passes there and always fails here is not blamed. A command that fails there does
    /// not pass.
    #[arg(long, conflicts_with_all = ["merge", "shard"])]
    pub(super) native: bool,
    #[command(flatten)]
    pub(super) choices: ChoiceArgs,
    #[command(flatten)]
    pub(super) known_failures: KnownFailureArgs,
    #[command(flatten)]
    campaign: CampaignArgs,
    #[command(flatten)]
    pub(super) coverage: CoverageArgs,
}

impl TestArgs {
    pub(super) fn settings(&self) -> Result<Settings, Error> {
        Ok(Settings {
            timeout: self.each_run.timeout(),
            spin_limit: self.each_run.spin_limit(),
            processors: self.processors.unwrap_or(DEFAULT_PROCESSORS),
            has_hooks: !self.no_hooks,
            memory_bytes: self.each_run.memory,
            environment: self.each_run.environment()?,
        })
    }

    pub(super) fn margin(&self) -> Nanos {
        Nanos::from_nanos(self.margin.as_nanos() as u64)
    }

    pub(super) fn left_out(&self) -> BTreeSet<Choice> {
        let mut choices = self.choices.left_out();
        choices.extend(self.processors.map(|_| Choice::Processors));
        choices
    }

    /// The campaign's options, with the defaults of a test.
    pub(super) fn campaign(&self) -> CampaignArgs {
        let mut args = self.campaign.clone();
        if args.resume.is_none() {
            args.max_failures.get_or_insert(NonZeroUsize::MIN);
            if args.seed.is_none() && args.seeds.is_none() && args.time_limit.is_none() {
                let runs = if self.verify.is_some() { DEFAULT_VERIFY_RUNS } else { DEFAULT_RUNS };
                args.seeds = NonZeroU64::new(runs);
                args.time_limit = Some(DEFAULT_TIME);
            }
        }
        args
    }

    pub(super) fn has_limit_of_failures(&self) -> bool {
        self.campaign.max_failures.is_some()
    }

    pub(super) fn has_time_limit(&self) -> bool {
        self.campaign.time_limit.is_some()
    }

    /// What `--resume` needs again, each word after a space.
    pub(super) fn repeated(&self) -> String {
        let mut text = self.known_failures.repeated() + &self.choices.repeated();
        text += &self.selection.repeated();
        text += &self.each_run.repeated();
        if parse_margin(DEFAULT_MARGIN) != Ok(self.margin) {
            text += &format!(" --margin {}ms", self.margin.as_millis());
        }
        if self.native {
            text += " --native";
        }
        if self.no_hooks {
            text += " --no-hooks";
        }
        if let Some(processors) = self.processors {
            text += &format!(" --processors {processors}");
        }
        self.command.iter().fold(text + " --", |text, word| text + " " + &shell_word(word))
    }
}

fn parse_margin(text: &str) -> Result<Duration, String> {
    let margin = parse_duration(text)?;
    let is_valid = (Duration::from_millis(1)..=MAX_MARGIN).contains(&margin);
    is_valid.then_some(margin).ok_or_else(|| "give a time from 1 ms to a minute".to_owned())
}
