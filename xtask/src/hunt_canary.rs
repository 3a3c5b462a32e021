//! Hunting one canary: a campaign until the first report, and the replay of that.
//!
//! Uses only exit codes and JSON lines of the command line, so that it judges the program that people run.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;

use serde_json::Value;

use crate::Error;
use crate::canary_patch::Canary;

/// A campaign has to report a mistake within this number of runs.
pub(crate) const MAX_RUNS: u64 = 10_000;
/// The same for a mistake in the server, of which a run takes a hundred times as long.
const MAX_RUNS_OF_THE_SERVER: u64 = 1_000;
/// No campaign may report a control within this number of runs.
const RUNS_OF_A_CONTROL: u64 = 500;
/// The distance between the first seeds of a canary's campaigns.
const SEED_DISTANCE: u64 = 1_000_000;
/// A campaign ends after this number of reports that the canary does not accept.
const MAX_OTHERS: usize = 50;

/// The outcome of a run of `quorate`.
pub(crate) struct Answer {
    /// The exit code; none if a signal ended it.
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

/// Runs `quorate` with these arguments.
pub(crate) type Quorate<'a> = &'a mut dyn FnMut(&[String]) -> Result<Answer, Error>;

/// The result of a campaign.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Campaign {
    /// The first report that the canary accepts.
    pub(crate) report: Option<Report>,
    /// Earlier reports, which the canary does not accept.
    pub(crate) others: Vec<String>,
    /// How the replay differs from the report, if it does.
    pub(crate) not_replayed: Option<String>,
    /// Runs up to the report, over all scenarios.
    pub(crate) runs: u64,
    /// Processor time of these, in nanoseconds.
    pub(crate) cpu_ns: u64,
    /// Marks that scenarios have to reach and the last part of the campaign did not.
    pub(crate) unreached: BTreeSet<String>,
    /// Marks and faults that any run reached.
    pub(crate) reached: BTreeSet<String>,
}

/// A failing seed, as `quorate sim` reports it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Report {
    pub(crate) scenario: String,
    pub(crate) seed: u64,
    pub(crate) violation: String,
    pub(crate) repro: String,
}

impl Campaign {
    /// Whether the campaign reported a mistake, which replays, or reported no control.
    pub(crate) fn is_well(&self, canary: &Canary) -> bool {
        if canary.is_control() {
            self.report.is_none() && self.others.is_empty()
        } else {
            self.report.is_some() && self.not_replayed.is_none()
        }
    }
}

/// Runs the campaign of this number against a canary. The campaign writes its artifacts to `out`.
pub(crate) fn hunt(
    canary: &Canary,
    number: u64,
    out: &Path,
    quorate: Quorate<'_>,
) -> Result<Campaign, Error> {
    let most_runs = match canary {
        _ if canary.is_control() => RUNS_OF_A_CONTROL,
        _ if canary.is_of_server() => MAX_RUNS_OF_THE_SERVER,
        _ => MAX_RUNS,
    };
    let scenarios = canary.scenarios.len() as u64;
    let mut from = number * SEED_DISTANCE + 1;
    let end = from + most_runs / scenarios;
    let mut campaign = Campaign::default();
    while from < end && campaign.others.len() < MAX_OTHERS {
        let mut arguments = until_first_report(&canary.scenarios, from..end, out);
        if canary.is_of_server() {
            // The nodes' programs do not get the campaign's environment.
            "run".clone_into(&mut arguments[0]);
            arguments.push(format!("--set=canary={}", canary.name));
        }
        let answer = quorate(&arguments)?;
        // A campaign goes on for a mark that the mistake prevents; what it finds then comes too late.
        let report = first_report(&arguments, &answer, &mut campaign)?;
        let Some(report) = report.filter(|report| report.seed < end) else { break };
        from = report.seed + 1;
        if canary.violations.contains(&report.violation) {
            campaign.not_replayed = replay(canary, &report, quorate)?;
            campaign.report = Some(report);
            break;
        }
        campaign.others.push(report.violation);
    }
    Ok(campaign)
}

/// The arguments of a campaign that ends with the first failure. It does not shrink the failure, because only
/// the time until the report counts.
pub(crate) fn until_first_report(
    scenarios: &[String],
    seeds: Range<u64>,
    out: &Path,
) -> Vec<String> {
    let (from, count) = (seeds.start, seeds.end - seeds.start);
    let options = format!(
        "--format json --from {from} --seeds {count} --jobs 1 --max-failures 1 --no-shrink --out"
    );
    let mut arguments = vec!["sim".to_owned()];
    arguments.extend(scenarios.iter().cloned());
    arguments.extend(options.split(' ').map(str::to_owned));
    arguments.push(out.display().to_string());
    arguments
}

/// Reads the output of a campaign that ends with the first failure, and adds its runs and processor time.
pub(crate) fn first_report(
    arguments: &[String],
    answer: &Answer,
    campaign: &mut Campaign,
) -> Result<Option<Report>, Error> {
    let wrong = |problem: String| Error::Contract { command: arguments.join(" "), problem };
    let lines = json_lines(answer).map_err(wrong)?;
    let (summary, failures) = lines
        .split_last()
        .filter(|(last, _)| last["summary"] == true)
        .ok_or_else(|| wrong(format!("ends without a summary: {}", answer.stderr.trim())))?;
    let count = |key: &str| summary[key].as_u64().ok_or_else(|| wrong(format!("gives no {key}")));
    campaign.runs += count("seeds")?;
    campaign.cpu_ns += count("cpu_ns")?;
    let unreached = summary["unreached"].as_array().into_iter().flatten();
    campaign.unreached = unreached.filter_map(|mark| mark.as_str().map(str::to_owned)).collect();
    let counts = ["reached", "faults"].into_iter().filter_map(|key| summary[key].as_object());
    campaign.reached.extend(counts.flatten().map(|(mark, _)| mark.clone()));
    let report = match failures {
        [] => None,
        [first, ..] => Some(report(first).ok_or_else(|| wrong(format!("reports {first}")))?),
    };
    // If a mistake prevents a mark, a campaign without a failure ends with 3.
    match (answer.code, &report) {
        (Some(0 | 3), None) | (Some(1 | 3 | 4), Some(_)) => Ok(report),
        (code, _) => {
            let problem = format!("exits with {code:?} and {} failures", failures.len());
            Err(wrong(format!("{problem}: {}", answer.stderr.trim())))
        }
    }
}

/// Replays a report, and describes the first difference, if there is one.
fn replay(canary: &Canary, report: &Report, quorate: Quorate<'_>) -> Result<Option<String>, Error> {
    let arguments = ["replay", &report.repro, "--format", "json"].map(str::to_owned);
    let answer = quorate(&arguments)?;
    let wrong = |problem: String| Error::Contract { command: arguments.join(" "), problem };
    let lines = json_lines(&answer).map_err(wrong)?;
    let last =
        lines.last().ok_or_else(|| wrong(format!("answers nothing: {}", answer.stderr.trim())))?;
    // An invariant such as TimeBounds may report a stall before the liveness check does.
    let exit_code = if report.violation == "Liveness" { canary.exit_code } else { 1 };
    Ok(if answer.code != Some(exit_code) {
        Some(format!("exit code {:?}", answer.code))
    } else if last["violation"] != report.violation {
        Some(format!("the replay reports {}", last["violation"]))
    } else if last["same_trace"] != true {
        Some("another trace hash".into())
    } else {
        None
    })
}

pub(crate) fn json_lines(answer: &Answer) -> Result<Vec<Value>, String> {
    answer
        .stdout
        .lines()
        .map(|line| serde_json::from_str(line).map_err(|error| format!("prints {line:?}: {error}")))
        .collect()
}

/// Reads the line of `quorate sim` on a failing seed. The seeds here are small, so they are in decimal.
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
