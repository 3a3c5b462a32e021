//! The flags of the commands that run a command in its caller's folder and environment.

use std::collections::BTreeMap;
use std::sync::LazyLock;
use std::time::Duration;

use clap::Args;
use quorate_base::user_text::shell_word;
use quorate_base::{Error, secrets};
use quorate_cli_core::campaign::{CampaignArgs, recorded_day};
use quorate_cli_core::flag_value_parsers::{parse_bytes, parse_duration};
use quorate_cli_core::output::Output;
use quorate_engine::Nanos;
use quorate_run_test::{DEFAULT_SPIN_LIMIT, DEFAULT_TIMEOUT, Today};

pub(super) const EACH_RUN: &str = "Each run";

static TIMEOUT_TEXT: LazyLock<String> = LazyLock::new(|| flag_value(DEFAULT_TIMEOUT));
static SPIN_LIMIT_TEXT: LazyLock<String> = LazyLock::new(|| flag_value(DEFAULT_SPIN_LIMIT));
const DEFAULT_MEMORY: &str = "4GiB";
/// Times of a run are nanoseconds in 64 bits, and some are multiples of the timeout.
const MAX_TIMEOUT: Duration = Duration::from_secs(30 * 24 * 3600);
const TODAY_VARIABLE: &str = "QUORATE_TODAY";

#[derive(Debug, Args)]
pub(super) struct CallerArgs {
    /// Store this environment variable in repro files, with the given or the current value; may be
    /// given several times
    ///
    /// The command gets your other variables too, but a repro file has only their names.
    #[arg(long, value_name = "NAME[=VALUE]", help_heading = EACH_RUN)]
    env: Vec<String>,
    /// Report a hang if the command has not finished after this much simulated time
    #[arg(long, value_name = "DURATION", default_value = TIMEOUT_TEXT.as_str(), value_parser = parse_timeout)]
    #[arg(help_heading = EACH_RUN)]
    timeout: Duration,
    /// Assume an endless loop if a thread computes for this much real time without a system call
    #[arg(long, value_name = "DURATION", default_value = SPIN_LIMIT_TEXT.as_str(), value_parser = parse_timeout)]
    #[arg(help_heading = EACH_RUN)]
    spin_limit: Duration,
    /// How much memory the processes of a run may use together
    #[arg(long, value_name = "SIZE", default_value = DEFAULT_MEMORY, value_parser = parse_bytes)]
    #[arg(help_heading = EACH_RUN)]
    pub(super) memory: u64,
}

impl CallerArgs {
    pub(super) fn environment(&self) -> Result<BTreeMap<String, String>, Error> {
        let variables: BTreeMap<_, _> =
            self.env.iter().map(|text| variable(text)).collect::<Result<_, _>>()?;
        secrets::learn(|known| {
            for (name, value) in &variables {
                known.add(name, None, value, secrets::is_secret(name, value));
                known.store_in_plans(value);
            }
        });
        Ok(variables)
    }

    pub(super) fn timeout(&self) -> Nanos {
        Nanos::from_nanos(self.timeout.as_nanos() as u64)
    }

    pub(super) fn spin_limit(&self) -> Nanos {
        Nanos::from_nanos(self.spin_limit.as_nanos() as u64)
    }

    /// What `--resume` needs again, each word after a space.
    pub(super) fn repeated(&self) -> String {
        let mut text =
            String::from_iter(self.env.iter().map(|it| format!(" --env {}", shell_word(it))));
        if self.timeout() != DEFAULT_TIMEOUT {
            text += &format!(" --timeout {}ms", self.timeout.as_millis());
        }
        if self.spin_limit() != DEFAULT_SPIN_LIMIT {
            text += &format!(" --spin-limit {}ms", self.spin_limit.as_millis());
        }
        if parse_bytes(DEFAULT_MEMORY) != Ok(self.memory) {
            text += &format!(" --memory {}", self.memory);
        }
        text
    }
}

/// The day that replaces the real one. A campaign that goes on keeps its day, and a shard takes that
/// of the others.
pub(super) fn chosen_day(
    given: Option<Today>,
    campaign: &CampaignArgs,
) -> Result<Option<Today>, Error> {
    let recorded = recorded_day(campaign.resume.as_deref(), campaign.shared.as_deref())?;
    match (recorded.and_then(|it| it.parse::<Today>().ok()), given) {
        (Some(recorded), Some(given)) if recorded != given => Err(Error::with_remedy(
            format!("--today {given}: the campaign counts from {recorded}"),
            "leave out --today, or begin a new campaign",
        )),
        (Some(today), _) | (None, Some(today)) => Ok(Some(today)),
        (None, None) => today_of_environment(),
    }
}

pub(super) fn announce_real_day(output: &Output) -> Today {
    let today = Today::on_host();
    output.message(format_args!("to repeat these runs on another day, add --today {today}"));
    today
}

pub(super) fn today_of_environment() -> Result<Option<Today>, Error> {
    let Some(text) = std::env::var_os(TODAY_VARIABLE).filter(|it| !it.is_empty()) else {
        return Ok(None);
    };
    let text = text.to_string_lossy();
    text.parse().map(Some).map_err(|remedy: String| {
        let what = format!("{TODAY_VARIABLE}={}: this is no valid day", shell_word(&*text));
        Error::with_remedy(what, remedy)
    })
}

/// Whole seconds as a user would type them.
fn flag_value(time: Nanos) -> String {
    match Duration::from_nanos(time.as_nanos()).as_secs() {
        seconds if seconds.is_multiple_of(60) => format!("{}m", seconds / 60),
        seconds => format!("{seconds}s"),
    }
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
