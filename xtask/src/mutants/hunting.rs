//! Hunts a mutant with a campaign of the scenarios that execute its place.

use std::collections::{BTreeMap, BTreeSet};
use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::PathBuf;
use std::process::Command;

use super::confined::{self, End};
use super::switches::{CHOICE, REACHED};
use crate::Error;
use crate::hunt::{self, Campaign};

/// A mutant hangs if it takes this many times as long as the original, and a few seconds more.
const SLOWER: u64 = 10;
/// A mark that the original reaches, and a mutant does not, has to stay away in this many times as many runs.
const TO_BE_SURE: u64 = 8;

/// The result of a hunt.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    /// The campaign reported a violation.
    Caught { violation: String, scenario: String, runs: u64 },
    /// The campaign told that a mark was never reached, which the original reaches in fewer runs.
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

/// Hunts mutants with a built program.
pub(crate) struct Hunter {
    pub(crate) binary: PathBuf,
    /// Where the scenarios are.
    pub(crate) tree: PathBuf,
    /// The folder for the campaigns' artifacts.
    pub(crate) out: PathBuf,
    /// Runs for each mutant, over all scenarios.
    pub(crate) runs: u64,
    /// Processor time that every mutant may take, however fast the original is.
    pub(crate) patience_s: u64,
}

/// Measurements of the original in a campaign with the same number of runs.
pub(crate) struct Original {
    /// By mutant, the scenarios that execute its place.
    pub(crate) reached: BTreeMap<usize, Vec<String>>,
    /// By scenario, the marks that its runs have to reach and did not.
    unreached: BTreeMap<String, BTreeSet<String>>,
    /// Processor time of a run.
    cpu_ns: u64,
}

impl Original {
    /// The first of these marks that each of the scenarios reaches which has to.
    fn first_reached(&self, marks: &BTreeSet<String>, scenarios: &[String]) -> Option<String> {
        let is_reached =
            |mark: &&String| scenarios.iter().all(|name| !self.unreached[name].contains(*mark));
        marks.iter().find(is_reached).cloned()
    }
}

impl Hunter {
    /// Runs the original. If a campaign reported it, the results of its mutants would mean nothing.
    pub(crate) fn original(
        &self,
        scenarios: &[String],
        jobs: NonZeroUsize,
    ) -> Result<Original, Error> {
        let (mut reached, mut all) = (BTreeMap::<usize, Vec<String>>::new(), Campaign::default());
        let mut unreached = BTreeMap::new();
        for scenario in scenarios {
            let notes = self.out.join(format!("reached-{scenario}"));
            std::fs::write(&notes, "").map_err(Error::io("write", &notes))?;
            let seeds = self.runs.div_ceil(scenarios.len() as u64);
            let (scenario_alone, out) = (std::slice::from_ref(scenario), self.folder("none"));
            let arguments = hunt::until_first_report(scenario_alone, 1..seeds + 1, jobs, &out);
            let mut command = self.command(&arguments);
            command.env_remove(CHOICE).env(REACHED, &notes);
            let End::Answered(answer) = confined::run(&command, 600, &self.out.join("original"))?
            else {
                return Err(Error::Mutants(format!("the original hangs or dies in {scenario}")));
            };
            if let Some(report) = hunt::first_report(&arguments, &answer, &mut all)? {
                return Err(Error::Mutants(format!(
                    "the original is reported itself: {} in {scenario}, seed {}",
                    report.violation, report.seed
                )));
            }
            unreached.insert(scenario.clone(), std::mem::take(&mut all.unreached));
            let text = std::fs::read_to_string(&notes).map_err(Error::io("read", &notes))?;
            for number in text.lines().filter_map(|line| line.parse().ok()) {
                reached.entry(number).or_default().push(scenario.clone());
            }
        }
        Ok(Original { reached, unreached, cpu_ns: all.cpu_ns / all.runs.max(1) })
    }

    /// Hunts the mutant of this number: first with one run of each scenario, then with the rest. Most mutants
    /// are caught or hang in the first runs. If a mark is missing then, more runs have to confirm it.
    pub(crate) fn hunt(&self, number: usize, original: &Original) -> Result<Fate, Error> {
        let Some(scenarios) = original.reached.get(&number) else { return Ok(Fate::NotReached) };
        let seeds = self.runs.div_ceil(scenarios.len() as u64);
        let mut campaign = Campaign::default();
        // The marks that no part of the campaign has reached.
        let mut missing: Option<BTreeSet<String>> = None;
        let more = (1..TO_BE_SURE).map(|part| part * seeds + 1..(part + 1) * seeds + 1);
        let mut prevented = None;
        for part in [1..2, 2..seeds + 1].into_iter().chain(more) {
            if part.start > seeds && prevented.is_none() {
                break;
            }
            if let Some(fate) = self.run(number, part, original, &mut campaign)? {
                return Ok(fate);
            }
            let missing = missing.get_or_insert_with(|| campaign.unreached.clone());
            missing.retain(|mark| campaign.unreached.contains(mark));
            prevented = original.first_reached(missing, scenarios);
        }
        Ok(match prevented {
            Some(mark) => Fate::Prevents { mark, runs: campaign.runs },
            None => Fate::Survived { runs: campaign.runs },
        })
    }

    /// Runs a part of the campaign against a mutant. Returns the mutant's fate if the part has decided it.
    fn run(
        &self,
        number: usize,
        seeds: Range<u64>,
        original: &Original,
        campaign: &mut Campaign,
    ) -> Result<Option<Fate>, Error> {
        if seeds.is_empty() {
            return Ok(None);
        }
        let scenarios = &original.reached[&number];
        let name = format!("mutant-{number}");
        let runs = (seeds.end - seeds.start) * scenarios.len() as u64;
        let (one, out) = (NonZeroUsize::MIN, self.folder(&name));
        let arguments = hunt::until_first_report(scenarios, seeds, one, &out);
        let mut command = self.command(&arguments);
        command.env(CHOICE, number.to_string());
        let cpu_s = self.patience_s + SLOWER * original.cpu_ns * runs / 1_000_000_000;
        let answer = match confined::run(&command, cpu_s, &self.out.join(&name))? {
            End::Answered(answer) => answer,
            End::Hung => return Ok(Some(Fate::Hung)),
            End::Died(signal) => return Ok(Some(Fate::Died(format!("signal {signal}")))),
        };
        Ok(match hunt::first_report(&arguments, &answer, campaign) {
            Ok(None) => None,
            Ok(Some(report)) => Some(Fate::Caught {
                violation: report.violation,
                scenario: report.scenario,
                runs: campaign.runs,
            }),
            Err(_) => {
                let code = answer.code.unwrap_or_default();
                Some(Fate::Died(format!("exit code {code}")))
            }
        })
    }

    fn command(&self, arguments: &[String]) -> Command {
        let mut command = Command::new(&self.binary);
        command.args(arguments).current_dir(&self.tree);
        command
    }

    /// The folder for the artifacts of one campaign.
    fn folder(&self, name: &str) -> PathBuf {
        self.out.join(format!("{name}.out"))
    }
}
