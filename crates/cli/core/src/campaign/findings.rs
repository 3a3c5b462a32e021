//! Sums up the [`Findings`] of a campaign's runs for the command that knows their type.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fmt::Display;

use quorate_base::Error;
use quorate_engine::campaign::{Findings, ScenarioReport};
use serde_json::{Value, json};

/// Findings as a record has them, by the names of its scenarios.
pub(super) type Stored = BTreeMap<String, Value>;

/// The findings so far, by the names of the scenarios. A campaign adds to them between the calls of
/// its [`Reporter`](super::Reporter), so they are always those of the runs in its report.
#[derive(Default)]
pub struct CampaignFindings<F>(RefCell<BTreeMap<String, F>>);

impl<F: Findings> CampaignFindings<F> {
    pub fn of(&self, scenario: &str) -> F {
        self.0.borrow().get(scenario).cloned().unwrap_or_default()
    }

    /// Looks through the scenarios without copying their findings, as is needed after each run.
    pub fn find_map<T>(&self, find: impl FnMut(&F) -> Option<T>) -> Option<T> {
        self.0.borrow().values().find_map(find)
    }

    pub fn total(&self) -> F {
        let mut total = F::default();
        self.0.borrow().values().for_each(|findings| total.merge(findings.clone()));
        total
    }

    pub fn add(&self, scenario: &str, findings: F) {
        self.0.borrow_mut().entry(scenario.to_owned()).or_default().merge(findings);
    }

    /// Adds those of one scenario of the record in `file`.
    pub(super) fn add_stored(
        &self,
        scenario: &ScenarioReport,
        stored: &Stored,
        file: &dyn Display,
    ) -> Result<(), Error> {
        let recovered = || F::from_marks(&scenario.runs.reached);
        let findings = match stored.get(&scenario.name) {
            Some(json) => {
                F::deserialize(json).or_else(|error| recovered().ok_or(error)).map_err(|error| {
                    let what =
                        format!("{file}: the findings of {} are damaged: {error}", scenario.name);
                    Error::with_remedy(what, "start a new campaign")
                })?
            }
            None => recovered().unwrap_or_default(),
        };
        self.add(&scenario.name, findings);
        Ok(())
    }

    pub(super) fn to_stored(&self) -> Stored {
        self.0.borrow().iter().map(|(name, findings)| (name.clone(), json!(findings))).collect()
    }
}
