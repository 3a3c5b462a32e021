//! Hunts a mutant with a campaign of the scenarios that execute its place.

use std::collections::{BTreeMap, BTreeSet};

use super::runtime_switches::REACHED;
use crate::Error;
use crate::hunt_canary::Campaign;
use crate::hunt_within_cpu_limit::{self, Hunter, Symptom};

/// A mutant prevents a mark if it never reaches it, and the original does in this many of the same runs.
const MIN_RUNS_WITH_MARK: usize = 10;

/// The result of a hunt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The campaign reported a violation.
    Caught { violation: String, scenario: String, runs: u64 },
    /// No run reached a required mark that the original reaches often.
    Prevents { mark: String, runs: u64 },
    /// It took many times as long as the original, and was stopped.
    Hung,
    /// The program crashed, or ended with an exit code that no campaign has.
    Died(String),
    /// No run reported it, but this test fails.
    FailsTest { test: String, is_reached: bool },
    /// No run reported it.
    Survived { runs: u64 },
    /// No run of the original executed its place.
    NotReached,
}

/// What the original does within the limits of one hunt.
#[derive(Default)]
pub(crate) struct Original {
    /// By mutant, the scenarios that execute its place.
    pub(crate) reached: BTreeMap<usize, BTreeSet<String>>,
    /// By scenario, the marks that each seed reaches.
    marks: BTreeMap<String, Vec<BTreeSet<String>>>,
}

impl Original {
    pub(crate) fn measure(hunter: &Hunter, scenarios: &[String]) -> Result<Original, Error> {
        let (mut original, mut all) = (Original::default(), Campaign::default());
        let notes = hunter.out.join("reached");
        let path = notes.to_string_lossy();
        let mut seed = 0;
        while !hunter.limits.are_reached(&all) {
            seed += 1;
            for scenario in scenarios {
                std::fs::write(&notes, "").map_err(Error::io("write", &notes))?;
                let (variable, alone) = (Some((REACHED, &*path)), std::slice::from_ref(scenario));
                hunt_within_cpu_limit::passes(hunter.run(
                    "original",
                    variable,
                    alone,
                    seed..seed + 1,
                    &mut all,
                )?)?;
                let marks = std::mem::take(&mut all.reached);
                original.marks.entry(scenario.clone()).or_default().push(marks);
                let text = std::fs::read_to_string(&notes).map_err(Error::io("read", &notes))?;
                for number in text.lines().filter_map(|line| line.parse().ok()) {
                    original.reached.entry(number).or_default().insert(scenario.clone());
                }
            }
        }
        Ok(original)
    }

    /// A required mark that a mutant's campaign misses, and not by chance.
    fn prevented(&self, campaign: &Campaign, scenarios: &[String]) -> Option<String> {
        let seeds = campaign.runs as usize / scenarios.len();
        let is_frequent = |mark: &&String| {
            let runs = scenarios.iter().flat_map(|name| self.marks[name].iter().take(seeds));
            runs.filter(|marks| marks.contains(*mark)).count() >= MIN_RUNS_WITH_MARK
        };
        campaign.unreached.difference(&campaign.reached).find(is_frequent).cloned()
    }
}

/// Hunts the mutant of this number.
pub(crate) fn hunt(hunter: &Hunter, number: usize, original: &Original) -> Result<Outcome, Error> {
    let Some(scenarios) = original.reached.get(&number) else { return Ok(Outcome::NotReached) };
    let scenarios = Vec::from_iter(scenarios.iter().cloned());
    let prevented = |campaign: &Campaign| original.prevented(campaign, &scenarios);
    let (symptom, campaign) =
        hunter.hunt(&number.to_string(), &scenarios, |so_far| prevented(so_far).is_some())?;
    let runs = campaign.runs;
    Ok(match symptom {
        Some(Symptom::Reported(report)) => {
            Outcome::Caught { violation: report.violation, scenario: report.scenario, runs }
        }
        Some(Symptom::Hung) => Outcome::Hung,
        Some(Symptom::Died(how)) => Outcome::Died(how),
        None => prevented(&campaign)
            .map_or(Outcome::Survived { runs }, |mark| Outcome::Prevents { mark, runs }),
    })
}
