//! Hunts a mutant with a campaign of the scenarios that execute its place.

use std::collections::{BTreeMap, BTreeSet};

use super::runtime_switches::REACHED;
use crate::Error;
use crate::hunt::{Hunter, Symptom, Tally};
use crate::resource_limits::End;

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
        let (mut original, mut all) = (Original::default(), Tally::default());
        let notes = hunter.program.out.join("reached");
        let path = notes.to_string_lossy();
        let mut seed = 0;
        while !hunter.is_at_limit(&all) {
            seed += 1;
            for scenario in scenarios {
                std::fs::write(&notes, "").map_err(Error::io("write", &notes))?;
                let hunt = hunter.plan("original", std::slice::from_ref(scenario), seed..seed + 1);
                hunter.original_passes(&hunt, Some((REACHED, &path)), &mut all)?;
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
    fn prevented(&self, tally: &Tally, scenarios: &[String]) -> Option<String> {
        let seeds = tally.runs as usize / scenarios.len();
        let is_frequent = |mark: &&String| {
            let runs = scenarios.iter().flat_map(|name| self.marks[name].iter().take(seeds));
            runs.filter(|marks| marks.contains(*mark)).count() >= MIN_RUNS_WITH_MARK
        };
        tally.unreached.difference(&tally.reached).find(is_frequent).cloned()
    }
}

/// Hunts the mutant of this number.
pub(crate) fn hunt(hunter: &Hunter, number: usize, original: &Original) -> Result<Outcome, Error> {
    let Some(scenarios) = original.reached.get(&number) else { return Ok(Outcome::NotReached) };
    let scenarios = Vec::from_iter(scenarios.iter().cloned());
    let prevented = |tally: &Tally| original.prevented(tally, &scenarios);
    let (symptom, tally) =
        hunter.hunt(&number.to_string(), &scenarios, |so_far| prevented(so_far).is_some())?;
    let runs = tally.runs;
    Ok(match symptom {
        Some(Symptom::Reported(report)) => {
            Outcome::Caught { violation: report.violation, scenario: report.scenario, runs }
        }
        Some(Symptom::Broke(End::Hung, _)) => Outcome::Hung,
        Some(Symptom::Broke(end, _)) => Outcome::Died(end.to_string()),
        None => prevented(&tally)
            .map_or(Outcome::Survived { runs }, |mark| Outcome::Prevents { mark, runs }),
    })
}
