//! The option `--mistake` of `sim` and `replay`.

use clap::Args;
use clap::builder::{PossibleValue, TypedValueParser};
use quorate_base::Error;
use quorate_cli_core::flag_value_parsers::one_of;
use quorate_sim::schedule::Mistake;

#[derive(Debug, Args)]
pub struct MistakeArg {
    /// Plant a classic bug in the store's simulated members, to see how a failure looks
    #[arg(long, value_name = "NAME", value_parser = parser())]
    mistake: Option<Mistake>,
}

impl MistakeArg {
    /// Fails if the option is given, for a run that no scenario draws.
    pub fn refuse(&self) -> Result<(), Error> {
        match self.is_given() {
            false => Ok(()),
            true => Err(Error::with_remedy(
                "--mistake needs a scenario of 'quorate sim' and --seed",
                "leave it out: a saved run keeps the mistake that it had",
            )),
        }
    }

    pub(crate) fn is_given(&self) -> bool {
        self.mistake.is_some()
    }

    /// The name under which a scenario has the mistake.
    pub(crate) fn plant_in(&self, scenario: &str) -> String {
        self.mistake.map_or_else(|| scenario.to_owned(), |mistake| mistake.plant_in(scenario))
    }

    /// The option as a command line has it, after a space.
    pub(crate) fn to_words(&self) -> String {
        self.mistake.map(|mistake| format!(" --mistake {mistake}")).unwrap_or_default()
    }
}

fn parser() -> impl TypedValueParser<Value = Mistake> {
    one_of(Mistake::ALL.iter().map(|it| (*it, PossibleValue::new(it.name()).help(it.about()))))
}
