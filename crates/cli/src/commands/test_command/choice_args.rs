//! The arguments of `quorate test` that decide what its runs vary.

use std::collections::BTreeSet;

use clap::Args;
use clap::builder::{PossibleValue, TypedValueParser};
use quorate_base::Error;
use quorate_cli_core::campaign::CampaignArgs;
use quorate_cli_core::flag_value_parsers::one_of;
use quorate_cli_core::output::Output;
use quorate_run_core::Choice;
use quorate_run_test::Today;

use crate::commands::caller_args::{announce_real_day, chosen_day};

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

    pub(super) fn today(&self, campaign: &CampaignArgs, output: &Output) -> Result<Today, Error> {
        Ok(chosen_day(self.today, campaign)?.unwrap_or_else(|| announce_real_day(output)))
    }

    /// What `--resume` needs again, each word after a space.
    pub(super) fn repeated(&self) -> String {
        self.leave_out.iter().map(|it| format!(" --leave-out {it}")).collect()
    }
}

fn choice_parser() -> impl TypedValueParser<Value = Choice> {
    one_of(Choice::ALL.iter().map(|choice| {
        let value = PossibleValue::new(choice.to_string()).alias(choice.name());
        (*choice, value.help(choice.meaning()))
    }))
}
