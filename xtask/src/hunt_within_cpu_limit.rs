//! A hunt within a limit of processor time, for mistakes that name no check: any failure counts that the
//! original does not have as well.

use std::num::NonZeroUsize;
use std::ops::Range;
use std::path::PathBuf;
use std::process::Command;

use clap::Args;

use crate::Error;
use crate::hunt_canary::{self, Campaign, Report};
use crate::resource_limits::{self, End};

/// A hunt looks at its limits after about this many runs.
const RUNS_PER_PART: u64 = 16;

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
    pub(crate) fn are_reached(&self, campaign: &Campaign) -> bool {
        campaign.runs >= self.runs || self.is_time_over(campaign)
    }

    fn is_time_over(&self, campaign: &Campaign) -> bool {
        campaign.cpu_ns >= u64::from(self.seconds) * 1_000_000_000
    }
}

/// How a mistake showed.
#[derive(Debug)]
pub(crate) enum Symptom {
    Reported(Report),
    /// One part took the time of the whole hunt.
    Hung,
    /// The program crashed, or ended with an exit code that no campaign has.
    Died(String),
}

/// Hunts the mistakes of a built program.
pub(crate) struct Hunter {
    pub(crate) binary: PathBuf,
    /// The program's working directory.
    pub(crate) tree: PathBuf,
    /// The folder for the campaigns' artifacts.
    pub(crate) out: PathBuf,
    /// The environment variable that chooses the mistake.
    pub(crate) choice: &'static str,
    pub(crate) limits: Limits,
}

impl Hunter {
    /// Runs the scenarios in turns from seed 1 on, until the mistake shows, a limit is reached, or `is_done`.
    pub(crate) fn hunt(
        &self,
        mistake: &str,
        scenarios: &[String],
        is_done: impl Fn(&Campaign) -> bool,
    ) -> Result<(Option<Symptom>, Campaign), Error> {
        let count = RUNS_PER_PART.min(self.limits.runs).div_ceil(scenarios.len() as u64);
        let (mut campaign, mut seeds) = (Campaign::default(), 1..1 + count);
        while !self.limits.are_reached(&campaign) && !is_done(&campaign) {
            let choice = Some((self.choice, mistake));
            let symptom = self.run(mistake, choice, scenarios, seeds.clone(), &mut campaign)?;
            if let Some(symptom) = symptom
                && !self.limits.is_time_over(&campaign)
                && self.is_caused_by(mistake, &symptom, scenarios, seeds.clone())?
            {
                return Ok((Some(symptom), campaign));
            }
            seeds = seeds.end..seeds.end + count;
        }
        Ok((None, campaign))
    }

    /// Whether the original passes the same runs. Otherwise one false alarm would catch every mistake.
    fn is_caused_by(
        &self,
        mistake: &str,
        symptom: &Symptom,
        scenarios: &[String],
        seeds: Range<u64>,
    ) -> Result<bool, Error> {
        let (scenarios, seeds) = match symptom {
            Symptom::Reported(Report { scenario, seed, .. }) => {
                (std::slice::from_ref(scenario), *seed..seed + 1)
            }
            Symptom::Hung | Symptom::Died(_) => (scenarios, seeds),
        };
        let name = format!("without-{mistake}");
        let original = self.run(&name, None, scenarios, seeds, &mut Campaign::default())?;
        passes(original)
    }

    /// Runs these seeds with an environment variable, and adds them to `campaign`. `name` is that of its files.
    pub(crate) fn run(
        &self,
        name: &str,
        variable: Option<(&str, &str)>,
        scenarios: &[String],
        seeds: Range<u64>,
        campaign: &mut Campaign,
    ) -> Result<Option<Symptom>, Error> {
        std::fs::create_dir_all(&self.out).map_err(Error::io("create", &self.out))?;
        let arguments = hunt_canary::until_first_report(scenarios, seeds, &self.out.join(name));
        let mut command = Command::new(&self.binary);
        command.args(&arguments).current_dir(&self.tree).env_remove(self.choice).envs(variable);
        let stdout = self.out.join(format!("{name}.jsonl"));
        Ok(match resource_limits::run(&command, self.limits.seconds.into(), &stdout)? {
            End::Hung => Some(Symptom::Hung),
            End::Died(signal) => Some(Symptom::Died(format!("signal {signal}"))),
            End::Answered(answer) => {
                match hunt_canary::first_report(&arguments, &answer, campaign) {
                    Ok(report) => report.map(Symptom::Reported),
                    Err(_) => {
                        Some(Symptom::Died(format!("exit code {}", answer.code.unwrap_or(0))))
                    }
                }
            }
        })
    }
}

/// Whether runs of the original have passed. Hunts go on after a report, but not with a program that breaks.
pub(crate) fn passes(original: Option<Symptom>) -> Result<bool, Error> {
    match original {
        None => Ok(true),
        Some(Symptom::Reported(Report { violation, scenario, seed, .. })) => {
            eprintln!("warning: the original fails: {violation} in {scenario}, seed {seed}");
            Ok(false)
        }
        Some(Symptom::Hung) => Err(Error::Original("needs more --seconds, or hangs".to_owned())),
        Some(Symptom::Died(how)) => Err(Error::Original(format!("ends with {how}"))),
    }
}
