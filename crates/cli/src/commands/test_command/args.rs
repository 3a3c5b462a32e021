//! The arguments of `quorate test`.

use std::collections::BTreeSet;
use std::num::{NonZeroU64, NonZeroUsize};
use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use clap::builder::Resettable;
use quorate_cli_core::campaign::CampaignArgs;
use quorate_cli_core::flag_value_parsers::{parse_bytes, parse_duration};
use quorate_engine::Nanos;
use quorate_history::Error;
use quorate_history::user_text::shell_word;
use quorate_run::Choice;
use quorate_run::test_command::Settings;

use super::choice_args::ChoiceArgs;
use crate::commands::coverage_args::CoverageArgs;
use crate::commands::known_failures::KnownFailureArgs;

/// Without a limit of the user's, a campaign ends at the first of these two.
pub(super) const DEFAULT_RUNS: u64 = 1_000;
pub(super) const DEFAULT_TIME: Duration = Duration::from_secs(60);
/// These are aimed at one failure, so fewer are enough.
const DEFAULT_VERIFY_RUNS: u64 = 200;
const DEFAULT_TIMEOUT: &str = "5m";
const DEFAULT_MARGIN: &str = "1s";
const DEFAULT_SPIN_LIMIT: &str = "10s";
/// With one, Go and Java would mostly run one task at a time.
const DEFAULT_PROCESSORS: u32 = 4;
const DEFAULT_MEMORY: &str = "4GiB";
/// Times of a run are nanoseconds in 64 bits, and some are multiples of the timeout.
const MAX_TIMEOUT: Duration = Duration::from_secs(30 * 24 * 3600);
/// Longer stalls would come near the default timeout, and pass for hangs.
const MAX_MARGIN: Duration = Duration::from_secs(60);

const EACH_RUN: &str = "Each run";

/// `--verify` is no campaign, and takes the settings of its runs from the failure.
#[rustfmt::skip]
const NOT_WITH_VERIFY: [&str; 18] = [
    "merge", "resume", "shard", "seed", "max_failures", "junit", "lcov", "pool", "native", "env",
    "timeout", "spin_limit", "processors", "memory", "no_hooks", "today", "leave_out", "margin",
];

const EXAMPLES: &str = "\
The command gets this folder, your environment and localhost. What the tests write stays in memory.
Known runners and wrappers first build the tests, natively. See docs/guides/flaky-tests.md.

Examples:
  quorate test -- go test -run TestFoo ./pkg
  quorate test -- cargo test queue::
  quorate test --for 10m --junit report.xml -- pytest tests/test_cache.py
  quorate test -- ./a.out
  quorate test --verify out/pkg-42

Exit codes: 0 if all runs pass, 1 if a test fails or hangs, 2 if the command cannot run here,
3 if it is undecided: after ^C, or if a program had too few runs or skipped all its tests.";

#[derive(Debug, Args)]
#[command(
    after_help = EXAMPLES,
    override_usage = "quorate test [OPTIONS] -- COMMAND [ARGUMENT]...",
    mut_arg("seeds", |arg| arg
        .help("How often to run each test program [default: 1,000 times, or for a minute]")
        .long_help(None)),
    mut_arg("seed", |arg| arg.help("Run this one seed of each test program, decimal or 0x…")),
    mut_arg("max_failures", |arg| arg.help("Stop after this many different failures [default: 1]")),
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
    /// Without --seeds and --for, the check ends after 200 runs or a minute.
    #[arg(long, value_name = "FAILURE", conflicts_with_all = NOT_WITH_VERIFY)]
    pub(super) verify: Option<PathBuf>,
    /// Store this environment variable in repro files, with the given or the current value; may be
    /// given several times
    ///
    /// The test gets your other variables too, but a repro file has only their names.
    #[arg(long, value_name = "NAME[=VALUE]", help_heading = EACH_RUN)]
    env: Vec<String>,
    /// Report a hang if the command has not finished after this much simulated time
    #[arg(long, value_name = "DURATION", default_value = DEFAULT_TIMEOUT, value_parser = parse_timeout)]
    #[arg(help_heading = EACH_RUN)]
    timeout: Duration,
    /// The delay that a test has to survive
    ///
    /// Any timeout fires if a thread stalls for long enough. A test that breaks only after this
    /// long is listed with its margin, and does not fail.
    #[arg(long, value_name = "DURATION", default_value = DEFAULT_MARGIN, value_parser = parse_margin)]
    #[arg(help_heading = EACH_RUN)]
    margin: Duration,
    /// Assume an endless loop if a thread computes for this much real time without a system call
    #[arg(long, value_name = "DURATION", default_value = DEFAULT_SPIN_LIMIT, value_parser = parse_timeout)]
    #[arg(help_heading = EACH_RUN)]
    spin_limit: Duration,
    /// How many processors the tests see in every run [default: 4, and 1 to 8 in some runs]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=64))]
    #[arg(help_heading = EACH_RUN)]
    processors: Option<u32>,
    /// How much memory the processes of a run may use together
    #[arg(long, value_name = "SIZE", default_value = DEFAULT_MEMORY, value_parser = parse_bytes)]
    #[arg(help_heading = EACH_RUN)]
    memory: u64,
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
            timeout: Nanos::from_nanos(self.timeout.as_nanos() as u64),
            spin_limit: Nanos::from_nanos(self.spin_limit.as_nanos() as u64),
            processors: self.processors.unwrap_or(DEFAULT_PROCESSORS),
            has_hooks: !self.no_hooks,
            memory_bytes: self.memory,
            environment: self.env.iter().map(|text| variable(text)).collect::<Result<_, _>>()?,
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

    pub(super) fn has_time_limit(&self) -> bool {
        self.campaign.time_limit.is_some()
    }

    /// What `--resume` needs again, each word after a space.
    pub(super) fn repeated(&self) -> String {
        let mut text = self.known_failures.repeated() + &self.choices.repeated();
        text.extend(self.env.iter().map(|it| format!(" --env {}", shell_word(it))));
        if parse_timeout(DEFAULT_TIMEOUT) != Ok(self.timeout) {
            text += &format!(" --timeout {}ms", self.timeout.as_millis());
        }
        if parse_timeout(DEFAULT_MARGIN) != Ok(self.margin) {
            text += &format!(" --margin {}ms", self.margin.as_millis());
        }
        if parse_timeout(DEFAULT_SPIN_LIMIT) != Ok(self.spin_limit) {
            text += &format!(" --spin-limit {}ms", self.spin_limit.as_millis());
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
        if parse_bytes(DEFAULT_MEMORY) != Ok(self.memory) {
            text += &format!(" --memory {}", self.memory);
        }
        self.command.iter().fold(text + " --", |text, word| text + " " + &shell_word(word))
    }
}

fn parse_margin(text: &str) -> Result<Duration, String> {
    let margin = parse_duration(text)?;
    let is_valid = (Duration::from_millis(1)..=MAX_MARGIN).contains(&margin);
    is_valid.then_some(margin).ok_or_else(|| "give a time from 1 ms to a minute".to_owned())
}

fn parse_timeout(text: &str) -> Result<Duration, String> {
    let timeout = parse_duration(text)?;
    let is_valid = (Duration::from_millis(1)..=MAX_TIMEOUT).contains(&timeout);
    is_valid.then_some(timeout).ok_or_else(|| "give a time from 1 ms to 30 days".to_owned())
}

#[expect(clippy::disallowed_methods, reason = "the user has named the variable")]
fn variable(text: &str) -> Result<(String, String), Error> {
    let given = text.split_once('=').map(|(name, value)| (name.to_owned(), value.to_owned()));
    let present = || Some((text.to_owned(), std::env::var(text).ok()?));
    given.or_else(present).filter(|(name, _)| !name.is_empty()).ok_or_else(|| {
        let what = format!("--env {}: there is no such variable", shell_word(text));
        Error::with_remedy(what, "set it, or write NAME=VALUE")
    })
}
