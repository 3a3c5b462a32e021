//! The arguments of `quorate test` that decide what its runs vary.

use std::collections::BTreeSet;

use clap::Args;
use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use quorate_cli_core::campaign::{CampaignArgs, recorded_day};
use quorate_cli_core::output::Output;
use quorate_history::Error;
use quorate_history::user_text::shell_word;
use quorate_run::Choice;
use quorate_run::test_command::Today;

const TODAY_VARIABLE: &str = "QUORATE_TODAY";
const HEADING: &str = "What varies";

#[derive(Clone, Debug, Args)]
pub(super) struct ChoiceArgs {
    /// Count dates from this day, such as 2031-07-24 [default: $QUORATE_TODAY, or the real day]
    ///
    /// To repeat a campaign on a later day, give the day that it has printed, and its --from.
    #[arg(long, value_name = "DATE", conflicts_with = "merge", help_heading = HEADING)]
    today: Option<Today>,
    /// Keep this the same in all runs; may be given several times, or as a list with commas
    #[arg(long, value_name = "CHOICE", value_delimiter = ',', value_parser = choice_parser())]
    #[arg(conflicts_with = "merge", help_heading = HEADING)]
    leave_out: Vec<Choice>,
}

impl ChoiceArgs {
    pub(super) fn left_out(&self) -> BTreeSet<Choice> {
        self.leave_out.iter().copied().collect()
    }

    /// A campaign that goes on keeps its day, and a shard takes that of the others.
    pub(super) fn today(&self, campaign: &CampaignArgs, output: &Output) -> Result<Today, Error> {
        let recorded = recorded_day(campaign.resume.as_deref(), campaign.shared.as_deref())?;
        match (recorded.and_then(|it| it.parse::<Today>().ok()), self.today) {
            (Some(recorded), Some(given)) if recorded != given => Err(Error::with_remedy(
                format!("--today {given}: the campaign counts from {recorded}"),
                "leave out --today, or begin a new campaign",
            )),
            (Some(today), _) | (None, Some(today)) => Ok(today),
            (None, None) => {
                Ok(today_of_environment()?.unwrap_or_else(|| announce_real_day(output)))
            }
        }
    }

    /// What `--resume` needs again, each word after a space.
    pub(super) fn repeated(&self) -> String {
        self.leave_out.iter().map(|it| format!(" --leave-out {}", it.name())).collect()
    }
}

fn announce_real_day(output: &Output) -> Today {
    let today = Today::on_host();
    output.message(format_args!("to repeat these runs on another day, add --today {today}"));
    today
}

fn today_of_environment() -> Result<Option<Today>, Error> {
    let Some(text) = std::env::var_os(TODAY_VARIABLE).filter(|it| !it.is_empty()) else {
        return Ok(None);
    };
    let text = text.to_string_lossy();
    text.parse().map(Some).map_err(|remedy: String| {
        let what = format!("{TODAY_VARIABLE}={}: this is no valid day", shell_word(&*text));
        Error::with_remedy(what, remedy)
    })
}

fn choice_parser() -> impl TypedValueParser<Value = Choice> {
    let values = Choice::ALL.iter().map(|it| PossibleValue::new(it.name()).help(it.meaning()));
    PossibleValuesParser::new(values).map(|name| {
        *Choice::ALL.iter().find(|it| it.name() == name).expect("it is a possible value")
    })
}
