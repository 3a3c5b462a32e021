//! A hunt: campaigns against one mistake, until it shows or a limit is reached.
//!
//! It uses only exit codes and JSON lines, so that it judges the program that people run.

use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::PathBuf;

use clap::Args;
use serde_json::Value;

use crate::Error;
use crate::program::{Program, Quorate};
use crate::resource_limits::{self, Answer, End};

/// A hunt with a limit of time looks at it after this many runs. Fewer would leave out the scenarios of
/// least weight.
const RUNS_PER_PART: u64 = 200;
/// In place of a scenario, this stands for the default campaign, which divides its runs by weight.
pub(crate) const ALL_SCENARIOS: &str = "all";

/// The limits of a hunt for a mistake that names no check.
#[derive(Args, Clone, Copy)]
pub(crate) struct Limits {
    /// Processor time of each hunt
    #[arg(long, value_name = "S", default_value = "30", value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) seconds: u32,
    /// Runs of the simulator in each hunt, over all scenarios
    #[arg(long, value_name = "N", default_value = "10000", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) runs: u64,
    /// Hunts at the same time
    #[arg(long, value_name = "J", default_value = "2")]
    pub(crate) jobs: NonZeroUsize,
}

impl Limits {
    pub(crate) fn micros(self) -> u64 {
        u64::from(self.seconds) * 1_000_000
    }
}

pub(crate) struct Hunt {
    /// `sim` or `run`, and the scenarios, which take turns.
    pub(crate) command: Vec<String>,
    /// The seeds of each scenario.
    pub(crate) seeds: Range<u64>,
    /// How many of them one campaign gets, or how many runs if it is the default one.
    pub(crate) part: u64,
    pub(crate) out: PathBuf,
}

/// The sums of a hunt's campaigns.
#[derive(Debug, Default)]
pub(crate) struct Tally {
    pub(crate) runs: u64,
    pub(crate) cpu_ns: u64,
}

/// How a mistake has shown.
#[derive(Debug)]
pub(crate) enum Symptom {
    Reported(Report),
    /// The program has hung or crashed, or has ended as no campaign does. The error says how.
    Broke(End, Error),
}

/// A failing seed, as `quorate sim` reports it.
#[derive(Debug)]
pub(crate) struct Report {
    pub(crate) scenario: String,
    pub(crate) seed: u64,
    pub(crate) violation: String,
    pub(crate) repro: String,
}

impl Hunt {
    /// Hunts until `is_done`, or until a symptom `counts`, which also gets its campaign's seeds.
    pub(crate) fn run(
        &self,
        quorate: Quorate<'_>,
        tally: &mut Tally,
        is_done: impl Fn(&Tally) -> bool,
        mut counts: impl FnMut(&Symptom, Range<u64>, &Tally) -> Result<bool, Error>,
    ) -> Result<Option<Symptom>, Error> {
        let mut from = self.seeds.start;
        while from < self.seeds.end && !is_done(tally) {
            let seeds = from..self.seeds.end.min(from + self.part);
            let arguments = self.arguments(&seeds);
            let answer = quorate(&arguments)?;
            from = seeds.end;
            let symptom = match first_report(&answer, tally) {
                // A campaign goes on for a mark that the mistake prevents. What it finds then comes too late.
                Ok(Some(report)) if report.seed < seeds.end => {
                    from = report.seed + 1;
                    Symptom::Reported(report)
                }
                Ok(_) => continue,
                Err(problem) => Symptom::Broke(answer.end, Error::contract(&arguments)(problem)),
            };
            if counts(&symptom, seeds, tally)? {
                return Ok(Some(symptom));
            }
        }
        Ok(None)
    }

    /// Only the time until the first report counts, so the campaign ends there and does not shrink.
    fn arguments(&self, seeds: &Range<u64>) -> Vec<String> {
        let (from, count) = (seeds.start, seeds.end - seeds.start);
        let size = if self.command.iter().any(|word| word == ALL_SCENARIOS) {
            "runs"
        } else {
            "runs-per-scenario"
        };
        let options = format!(
            "--format json --from {from} --{size} {count} --jobs 1 --max-failures 1 --no-shrink --out"
        );
        let options = options.split(' ').map(str::to_owned);
        self.command
            .iter()
            .filter(|word| *word != ALL_SCENARIOS)
            .cloned()
            .chain(options)
            .chain([self.out.display().to_string()])
            .collect()
    }
}

/// Reads the output of a campaign, and adds it to `tally`.
fn first_report(answer: &Answer, tally: &mut Tally) -> Result<Option<Report>, String> {
    let (lines, said) = (answer.json_lines()?, answer.stderr.trim());
    let summary = lines.split_last().filter(|(last, _)| last["summary"] == true);
    let (summary, failures) = summary.ok_or_else(|| format!("ends without a summary: {said}"))?;
    let count = |key: &str| summary[key].as_u64().ok_or_else(|| format!("gives no {key}"));
    tally.runs += count("seeds")?;
    tally.cpu_ns += count("cpu_ns")?;
    // If a mistake prevents a mark, a campaign without a failure ends with 3.
    match (answer.end, failures) {
        (End::Code(0 | 3), []) => Ok(None),
        (End::Code(1 | 3 | 4), [first, ..]) => {
            report(first).map(Some).ok_or_else(|| format!("reports {first}"))
        }
        (end, _) => Err(format!("ends with {end} and {} failures: {said}", failures.len())),
    }
}

/// The seeds here are small, so they are in decimal.
fn report(line: &Value) -> Option<Report> {
    let text = |key: &str| line[key].as_str().map(str::to_owned);
    Some(Report {
        scenario: text("scenario")?,
        seed: text("seed")?.parse().ok()?,
        violation: text("violation")?,
        // A run that hangs leaves no files.
        repro: text("repro").unwrap_or_default(),
    })
}

/// Hunts mistakes that name no check: any failure counts that the original does not have as well.
pub(crate) struct Hunter {
    pub(crate) program: Program,
    pub(crate) limits: Limits,
}

impl Hunter {
    fn is_at_limit(&self, tally: &Tally) -> bool {
        tally.runs >= self.limits.runs || self.is_time_over(tally)
    }

    fn is_time_over(&self, tally: &Tally) -> bool {
        tally.cpu_ns >= u64::from(self.limits.seconds) * 1_000_000_000
    }

    /// Runs the default campaign from seed 1 on, until the mistake shows or a limit is reached.
    pub(crate) fn hunt(&self, mistake: &str) -> Result<(Option<Symptom>, Tally), Error> {
        let scenarios = &[ALL_SCENARIOS.to_owned()][..];
        let part = RUNS_PER_PART.min(self.limits.runs);
        let hunt = Hunt { part, ..self.plan(mistake, scenarios, 1..u64::MAX) };
        // Without a look at the original, one false alarm would catch every mistake.
        let counts = |symptom: &Symptom, seeds, tally: &Tally| {
            let (scenarios, seeds) = match symptom {
                _ if self.is_time_over(tally) => return Ok(false),
                Symptom::Reported(it) => (std::slice::from_ref(&it.scenario), it.seed..it.seed + 1),
                Symptom::Broke(..) => (scenarios, seeds),
            };
            let original = self.plan(&format!("without-{mistake}"), scenarios, seeds);
            self.original_passes(&original)
        };
        let quorate = &mut |arguments: &[String]| self.confined(&hunt, mistake, arguments);
        let mut tally = Tally::default();
        let symptom = hunt.run(quorate, &mut tally, |it| self.is_at_limit(it), counts)?;
        Ok((symptom, tally))
    }

    /// One campaign, whose files are called `name`.
    fn plan(&self, name: &str, scenarios: &[String], seeds: Range<u64>) -> Hunt {
        let command = [&["sim".to_owned()], scenarios].concat();
        Hunt { command, part: seeds.end - seeds.start, seeds, out: self.program.out.join(name) }
    }

    /// Runs the program without a mistake. Hunts go on after its report, but not if it breaks.
    fn original_passes(&self, hunt: &Hunt) -> Result<bool, Error> {
        let quorate = &mut |arguments: &[String]| self.confined(hunt, "", arguments);
        match hunt.run(quorate, &mut Tally::default(), |_| false, |_, _, _| Ok(true))? {
            None => Ok(true),
            Some(Symptom::Reported(Report { violation, scenario, seed, .. })) => {
                eprintln!("warning: the original fails: {violation} in {scenario}, seed {seed}");
                Ok(false)
            }
            Some(Symptom::Broke(End::Hung, _)) => {
                Err(Error::Original("needs more --seconds, or hangs".to_owned()))
            }
            Some(Symptom::Broke(end, _)) => Err(Error::Original(format!("ends with {end}"))),
        }
    }

    fn confined(&self, hunt: &Hunt, mistake: &str, arguments: &[String]) -> Result<Answer, Error> {
        std::fs::create_dir_all(&hunt.out).map_err(Error::io("create", &hunt.out))?;
        let command = self.program.command(mistake, arguments);
        resource_limits::run(&command, self.limits.seconds.into(), &hunt.out.join("stdout.jsonl"))
    }
}
