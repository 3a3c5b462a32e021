//! Scenarios: distributions of schedules, as TOML files.
//!
//! A scenario describes the cluster, the workload and the faults. Together with a seed it gives a
//! schedule ([`crate::generate`]). This module reads and checks scenarios and knows those that come
//! with the program. It draws nothing.

mod checks;
mod questions;
mod settings;
mod table_macro;
mod toml_tables;
mod validation;
mod variations;

mod auth;
mod callers;
mod kv;
mod leases;
mod locks;
mod membership;
mod watches;

use std::num::NonZeroU32;
use std::path::Path;

pub(crate) use kv::ActionKind;
pub(crate) use leases::HoldersSpec;
pub(crate) use membership::{FalseAlarmsSpec, MembershipSpec, Reconfiguration, TransfersSpec};
pub(crate) use questions::{CostsSpec, RegionsSpec};
use quorate_base::files;
use quorate_base::program_name::quorate;
use quorate_base::user_text::shell_path;
use thiserror::Error;
pub(crate) use toml_tables::{LimitsSpec, Spec};

use crate::document::{self, DocumentError};
use crate::engine::TraceHash;
use crate::engine::campaign::Weight;
pub(crate) use crate::engine::quantity::{Bytes, Choices, Ppm, Quantity, Within};
use crate::schedule::{Variant, is_name};

macro_rules! with_texts {
    ($($name:literal)+) => {
        [$(($name, include_str!(concat!("../../scenarios/", $name, ".toml")))),+]
    };
}

/// A folder's name has 255 bytes at most, and a seed follows.
const MAX_VARIANT_BYTES: usize = 200;
/// The scenarios that come with the program, each with its file's text. The drills catch most
/// mistakes soonest, so they come first.
const SHIPPED: [(&str, &str); 23] = with_texts! {
    "components" "smoke" "partition-leader" "crash-loop" "clock-skew" "power-loss" "alone" "quota"
    "disk-faults" "fetched" "holes" "membership-churn" "lease-reads" "auth" "watches" "dense" "dense-copies"
    "dense-groups" "dense-repairs" "endings" "last-copies" "large" "swarm"
};

/// The shipped scenario without a file: the full-length runs of those that have `[short]`.
const LONG: &str = "long";
const ABOUT_LONG: &str = "The other scenarios at their full length, for bugs that take time to \
    build up.";
/// A long run takes as much time as several short ones, and seldom finds more.
const MAX_WEIGHT_OF_LONG: NonZeroU32 = NonZeroU32::new(2).expect("it is not zero");

/// A validated scenario: every schedule drawn from it can be run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    name: String,
    /// Each run draws one of these. A file has just one.
    specs: Vec<Spec>,
    weight: Weight,
    /// Whether it has to reach its marks and floors, however few its own runs are.
    pub(crate) is_in_large_campaign: bool,
    text: TraceHash,
}

/// Why a scenario cannot be found or read.
#[derive(Clone, Debug, PartialEq, Eq, Error)]
#[error("{}", self.to_user_error())]
#[non_exhaustive]
pub enum ScenarioError {
    /// No shipped scenario has this name.
    Unknown {
        /// The name that was asked for.
        name: String,
        /// The name that may have been meant.
        hint: String,
        /// The names of the shipped scenarios.
        known: String,
    },
    /// The file cannot be read.
    Unreadable {
        /// The file.
        file: String,
        /// The operating system's error.
        reason: String,
    },
    /// The file is no text, or in an encoding that quorate does not read.
    Encoding {
        /// The file.
        file: String,
        /// What is wrong, with its remedy.
        reason: String,
    },
    /// The file is a repro file: it describes a single run.
    Repro {
        /// The file.
        file: String,
    },
    /// A setting in the name does not fit the file.
    Setting {
        /// The name.
        name: String,
        /// What is wrong.
        what: String,
        /// What to do.
        remedy: String,
    },
    /// The file has a mistake.
    #[error(transparent)]
    Invalid(#[from] DocumentError),
}

impl ScenarioError {
    fn to_user_error(&self) -> quorate_base::Error {
        let (what, remedy) = match self {
            ScenarioError::Unknown { name, hint, known } => (
                format!("there is no scenario '{name}'"),
                format!("{hint} {known}, or the path of a .toml file"),
            ),
            ScenarioError::Unreadable { file, reason } => (
                format!("{file}: the scenario cannot be read: {reason}"),
                "check the path and its permissions".to_owned(),
            ),
            ScenarioError::Encoding { file, reason } => {
                return quorate_base::Error::new(format!("cannot read {file}: {reason}"));
            }
            ScenarioError::Repro { file } => (
                format!("{file}: this is a repro file, not a scenario"),
                format!("run it again with: {} replay {}", quorate(), shell_path(file)),
            ),
            ScenarioError::Setting { name, what, remedy } => {
                (format!("{name}: {what}"), remedy.clone())
            }
            ScenarioError::Invalid(error) => return error.clone().into(),
        };
        quorate_base::Error::with_remedy(what, remedy)
    }
}

impl Scenario {
    /// The names of the shipped scenarios, in the order of the default campaign.
    pub fn shipped_names() -> impl Iterator<Item = &'static str> {
        SHIPPED.iter().map(|(name, _)| *name).chain([LONG])
    }

    /// The coverage points that a run can reach.
    #[doc(hidden)]
    pub fn coverage_points() -> impl Iterator<Item = &'static str> + Clone {
        toml_tables::MARKS.iter().copied()
    }

    /// All scenarios that come with the program.
    ///
    /// # Panics
    /// If one of them is wrong, which a test rules out.
    pub fn shipped() -> Vec<Scenario> {
        let find = |name| Scenario::find(name).expect("the shipped scenarios are valid");
        Scenario::shipped_names().map(find).collect()
    }

    /// Finds a shipped scenario by name, or reads a path that has a separator or ends in `.toml`.
    /// Settings and a [mistake](crate::schedule::Mistake::plant_in) may follow either, as in
    /// `smoke+cluster.members=7+stale-read`.
    ///
    /// # Errors
    /// If the scenario is missing or invalid; the error names the location and the remedy.
    pub fn find(name: &str) -> Result<Scenario, ScenarioError> {
        let variant = Variant::of(name);
        let scenario = match variant.plain {
            LONG => Scenario::long(&variant)?,
            plain => Scenario::with_settings(plain, &variant)?,
        };
        let name = Variant { plain: &scenario.name, ..variant }.to_string();
        Ok(Scenario { name, ..scenario })
    }

    fn with_settings(plain: &str, variant: &Variant<'_>) -> Result<Scenario, ScenarioError> {
        let (file, text) = Scenario::text_of(plain)?;
        // The file's own mistakes have their lines.
        let scenario = Scenario::read(&file, &text)?;
        if variant.settings.is_empty() {
            return Ok(scenario);
        }
        let refusal =
            |what, remedy| ScenarioError::Setting { name: variant.to_string(), what, remedy };
        let name = Variant { plain: &scenario.name, ..variant.clone() }.to_string();
        if !is_name(&name) {
            return Err(refusal("a setting has a slash".into(), "write it into the file".into()));
        }
        if name.len() > MAX_VARIANT_BYTES {
            let what = "these settings are too long for the name of a run's folder".into();
            return Err(refusal(what, "write them into a scenario's file".into()));
        }
        let text = settings::apply(&text, variant)
            .map_err(|what| refusal(what, "name a field of docs/reference/scenario.md".into()))?;
        Scenario::read(&file, &text).map_err(|error| match error {
            ScenarioError::Invalid(error) => refusal(error.what, error.remedy),
            other => other,
        })
    }

    /// The name of a scenario's file, and its text.
    fn text_of(name: &str) -> Result<(String, String), ScenarioError> {
        let shipped = quorate_base::spelling::meant(name, SHIPPED.iter().map(|(name, _)| *name));
        if let Some((name, text)) = SHIPPED.iter().find(|(name, _)| Some(*name) == shipped) {
            return Ok((format!("sim-scenarios/{name}.toml"), (*text).to_owned()));
        }
        if name.contains(std::path::is_separator) || name.ends_with(".toml") {
            let unreadable = |error: std::io::Error| {
                let (file, reason) = (name.to_owned(), error.to_string());
                match error.kind() {
                    std::io::ErrorKind::InvalidData => ScenarioError::Encoding { file, reason },
                    _ => ScenarioError::Unreadable { file, reason },
                }
            };
            let text = files::read_document(Path::new(name)).map_err(unreadable)?;
            if text.lines().any(|line| line == "[expected]") {
                return Err(ScenarioError::Repro { file: name.to_owned() });
            }
            return Ok((name.to_owned(), text));
        }
        let hint = match quorate_base::spelling::closest(name, Scenario::shipped_names()) {
            Some(close) => format!("did you mean '{close}'? Give one of"),
            None => "give one of".to_owned(),
        };
        let known = Scenario::shipped_names().collect::<Vec<_>>().join(", ");
        Err(ScenarioError::Unknown { name: name.to_owned(), hint, known })
    }

    /// Parses a scenario. The stem of `file` becomes its name.
    ///
    /// # Errors
    /// If the text is not a valid scenario.
    pub fn read(file: &str, text: &str) -> Result<Scenario, ScenarioError> {
        let spec: Spec = document::read_all(file, text, validation::check)?;
        let stem = Path::new(file).file_stem().unwrap_or_default();
        let name = stem.to_string_lossy().into_owned();
        if !is_name(&name) {
            let what = format!("'{name}' is not a valid scenario name");
            let remedy = "name the file with letters, digits, '-' and '_'".to_owned();
            return Err(document::error_at(file, text, "about", what, remedy).into());
        }
        Ok(Scenario {
            name,
            weight: Weight::Fixed(spec.weight.try_into().expect("it was validated")),
            specs: vec![spec],
            is_in_large_campaign: false,
            text: hash(text),
        })
    }

    /// It has to reach the marks of its first scenario, `smoke`, which has a little of everything.
    fn long(variant: &Variant<'_>) -> Result<Scenario, ScenarioError> {
        let mut specs = Vec::new();
        let mut text = TraceHash::EMPTY;
        for (name, _) in SHIPPED {
            let scenario = Scenario::with_settings(name, variant)?;
            text.mix(scenario.text.value());
            for spec in scenario.specs.into_iter().filter(|spec| spec.short.is_some()) {
                specs.push(Spec { about: ABOUT_LONG.into(), short: None, ..spec });
            }
        }
        let weight = Weight::GrowingTo(MAX_WEIGHT_OF_LONG);
        Ok(Scenario { name: LONG.to_owned(), specs, weight, is_in_large_campaign: false, text })
    }

    /// The scenario's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// The hash of the scenario's file, which shows whether it has changed.
    pub fn digest(&self) -> String {
        self.text.to_string()
    }

    /// The scenario's purpose, in a sentence.
    pub fn about(&self) -> &str {
        &self.spec().about
    }

    /// The marks and counts that a campaign of this scenario has to reach.
    pub fn must_reach(&self) -> impl Iterator<Item = &str> {
        // Checks reach some of them.
        let has_all_checks = self.spec().checks.to_checks().are_all();
        self.spec().must_reach.iter().filter(move |_| has_all_checks).map(|name| name.0.as_str())
    }

    /// The tables of the scenario's file; the first ones, if it has several.
    pub(crate) fn spec(&self) -> &Spec {
        &self.specs[0]
    }

    pub(crate) fn specs(&self) -> &[Spec] {
        &self.specs
    }

    pub(crate) fn weight(&self) -> Weight {
        self.weight
    }
}

fn hash(text: &str) -> TraceHash {
    let mut hash = TraceHash::EMPTY;
    text.bytes().for_each(|byte| hash.mix(byte.into()));
    hash
}

impl From<ScenarioError> for quorate_base::Error {
    fn from(error: ScenarioError) -> Self {
        error.to_user_error()
    }
}

#[cfg(test)]
mod schema_tests;
#[cfg(test)]
mod tests;
