//! The options that change any scenario: `--mistake`, `--only` and `--without`.

use clap::Args;
use clap::builder::{PossibleValue, TypedValueParser};
use quorate_base::Error;
use quorate_cli_core::flag_value_parsers::one_of;
use quorate_sim::find_check;
use quorate_sim::schedule::{Checks, Mistake, Only, Variant};

const HEADING: &str = "Checks of the store";

#[derive(Debug, Args)]
pub struct VariantArgs {
    /// Plant a classic bug in the store's simulated members, to see how a failure looks
    #[arg(long, value_name = "NAME", value_parser = mistake_parser())]
    mistake: Option<Mistake>,
    /// Judge the store only by this kind of checks, and not by the rules of its design
    #[arg(long, value_name = "KIND", value_parser = only_parser(), help_heading = HEADING)]
    #[arg(hide_short_help = true)]
    pub(crate) only: Option<Only>,
    /// Do not check the store's invariant of this name; may be repeated
    #[arg(long, value_name = "NAME", help_heading = HEADING, hide_short_help = true)]
    pub(crate) without: Vec<String>,
}

impl VariantArgs {
    /// Fails if any option is given, for a run that is not of the store.
    pub fn refuse(&self) -> Result<(), Error> {
        self.refuse_mistake()?;
        match self.only.is_none() && self.without.is_empty() {
            true => Ok(()),
            false => Err(Error::with_remedy(
                "--only and --without choose among the checks of 'quorate sim'",
                "leave them out for this run",
            )),
        }
    }

    /// Fails if `--mistake` is given, for a run that no scenario draws.
    pub(crate) fn refuse_mistake(&self) -> Result<(), Error> {
        match self.has_mistake() {
            false => Ok(()),
            true => Err(Error::with_remedy(
                "--mistake needs a scenario of 'quorate sim' and --seed",
                "leave it out: a saved run keeps the mistake that it had",
            )),
        }
    }

    pub(crate) fn has_mistake(&self) -> bool {
        self.mistake.is_some()
    }

    /// The name under which a scenario has the options.
    pub(crate) fn name_of(&self, scenario: &str) -> Result<String, Error> {
        let without = self.checked_names()?.join(",");
        let mut variant = Variant::of(scenario);
        variant.mistake = self.mistake.or(variant.mistake);
        variant.settings.extend(self.only.map(|only| ("checks.only", only.name())));
        variant.settings.extend((!without.is_empty()).then_some(("checks.without", &*without)));
        Ok(variant.to_string())
    }

    /// Leaves out further checks of a saved run.
    pub(crate) fn narrow(&self, checks: &mut Checks) -> Result<(), Error> {
        checks.only = self.only.or(checks.only);
        checks.without.extend(self.checked_names()?.into_iter().map(str::to_owned));
        Ok(())
    }

    fn checked_names(&self) -> Result<Vec<&'static str>, Error> {
        self.without.iter().map(|name| find_check(name)).collect()
    }

    /// The options as a command line has them, each after a space.
    pub(crate) fn to_words(&self) -> String {
        let mistake = self.mistake.map(|mistake| format!(" --mistake {mistake}"));
        let only = self.only.map(|only| format!(" --only {only}"));
        let without = self.without.iter().map(|name| format!(" --without {name}"));
        mistake.into_iter().chain(only).chain(without).collect()
    }
}

fn mistake_parser() -> impl TypedValueParser<Value = Mistake> {
    one_of(Mistake::ALL.iter().map(|it| (*it, PossibleValue::new(it.name()).help(it.about()))))
}

fn only_parser() -> impl TypedValueParser<Value = Only> {
    let about = |only| match only {
        Only::Harm => "Lost commits, two leaders, stores that differ, wrong answers and outages",
        Only::Answers => "Wrong answers and outages, as the clients see them",
    };
    one_of(Only::ALL.map(|it| (it, PossibleValue::new(it.name()).help(about(it)))))
}
