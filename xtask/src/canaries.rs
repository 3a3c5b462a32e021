//! `xtask canaries`: requires that campaigns report each known mistake, and no control.

use std::collections::BTreeMap;
use std::num::NonZeroUsize;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use clap::Args;

use crate::canary_patch::{self, Canary};
use crate::hunt::{Hunt, Report, Symptom, Tally};
use crate::program::{Build, Program, Quorate};
use crate::resource_limits::End;
use crate::results::Results;
use crate::shard::Shard;
use crate::{Error, in_parallel, madsim_canaries, root};

/// A campaign has to report a mistake within this number of runs.
const MAX_RUNS: u64 = 10_000;
/// The same for a mistake in the server, of which a run takes a hundred times as long.
const MAX_RUNS_OF_THE_SERVER: u64 = 1_000;
/// No campaign may report a control within this number of runs.
const RUNS_OF_A_CONTROL: u64 = 500;
/// The distance between the first seeds of a canary's campaigns.
const SEED_DISTANCE: u64 = 1_000_000;
/// A campaign ends after this number of reports that the canary does not accept.
const MAX_OTHERS: usize = 50;
/// The violation of a run that never ends, and so has no trace to compare.
const HANG: &str = "Hang";
/// The invariant that ties a run to the proof, and the control that leaves only this one.
const TIE: &str = "FollowsProof";
const TIE_ALONE: &str = "tie-alone";

#[derive(Args)]
pub(crate) struct Options {
    /// Only these, by file name without `.patch`; none: all
    names: Vec<String>,
    /// Campaigns against each, from seeds far apart
    #[arg(long, value_name = "N", default_value = "1", value_parser = clap::value_parser!(u64).range(1..))]
    campaigns: u64,
    /// Canaries hunted at the same time
    #[arg(long, value_name = "J", default_value = "1")]
    jobs: NonZeroUsize,
    /// Only controls, and canaries that every recorded campaign caught within a second
    #[arg(long, conflicts_with_all = ["names", "record"])]
    quick: bool,
    /// Controls, and of the mistakes only each N-th, from the K-th on
    #[arg(long, value_name = "K/N", default_value = "1/1", hide_default_value = true)]
    #[arg(conflicts_with = "names")]
    shard: Shard,
    /// Write the results to tests/canaries/results/canaries.tsv
    #[arg(long)]
    record: bool,
    /// Hunt the canaries in the server's shell, with 'quorate run', in place of those in the core
    #[arg(long, conflicts_with_all = ["quick", "record"])]
    server: bool,
    /// Hunt with the campaign of .ci/madsim; without names, the canaries of the transport
    #[arg(long, conflicts_with_all = ["quick", "record", "server", "tie", "campaigns", "jobs", "shard"])]
    madsim: bool,
    /// Hunt with the tie to the proof alone; without names, the canaries whose header has it
    #[arg(long, conflicts_with_all = ["quick", "record", "server"])]
    tie: bool,
}

/// Keeps the controls, and one part of the mistakes.
pub(crate) fn keep_shard(chosen: &mut Vec<Canary>, shard: Shard) {
    let mut takes_next = shard.selector();
    chosen.retain(|canary| canary.is_control() || takes_next());
}

/// True if campaigns have reported every mistake and no control.
pub(crate) fn run(options: &Options) -> Result<bool, Error> {
    let root = root();
    let mut chosen = canary_patch::choose(&canary_patch::load(&root)?, &options.names)?;
    if options.names.is_empty() {
        chosen.retain(|canary| canary.is_of_transport() == options.madsim);
        chosen.retain(|canary| options.madsim || canary.is_of_server() == options.server);
    }
    if options.madsim || chosen.iter().any(Canary::is_of_transport) {
        return madsim_canaries::hunt(&root, &chosen);
    }
    let results = Results::read(&root, "canaries")?;
    if options.quick {
        chosen.retain(|it| {
            it.is_control() || results.rows.get(&it.name).is_some_and(|it| is_quick(it))
        });
    }
    if options.tie {
        chosen.retain(|it| !options.names.is_empty() || it.violations.iter().any(|it| it == TIE));
        for canary in chosen.iter_mut().filter(|it| !it.is_control()) {
            canary.violations = vec![TIE.to_owned()];
        }
    }
    keep_shard(&mut chosen, options.shard);
    let runs_server = chosen.iter().any(Canary::is_of_server);
    let program =
        Program::with_canaries(&root, if runs_server { Build::Server } else { Build::Simulator })?;
    println!("hunts {} canaries", chosen.len());
    let state = Mutex::new((results, 0));
    in_parallel(options.jobs, &chosen, |canary| {
        let out = program.out.join(&canary.name);
        if out.exists() {
            std::fs::remove_dir_all(&out).map_err(Error::io("remove", &out))?;
        }
        let planted = match options.tie {
            true => format!("{},{TIE_ALONE}", canary.name),
            false => canary.name.clone(),
        };
        let quorate = &mut |arguments: &[String]| program.run(&planted, arguments);
        let campaigns = (0..options.campaigns).map(|number| hunt(canary, number, &out, quorate));
        let campaigns = campaigns.collect::<Result<Vec<_>, _>>()?;
        let (results, right) = &mut *state.lock().unwrap_or_else(PoisonError::into_inner);
        *right += usize::from(campaigns.iter().all(|it| it.is_right(canary)));
        println!("{}", in_words(canary, &campaigns));
        if options.record && !canary.is_of_server() {
            results.record(&canary.name, row(canary, &campaigns))?;
        }
        Ok(())
    })?;
    let (_, right) = state.into_inner().unwrap_or_else(PoisonError::into_inner);
    println!("{right} of {} canaries are caught, or silent as controls", chosen.len());
    Ok(right == chosen.len())
}

/// The result of a campaign against a canary.
#[derive(Debug, Default)]
pub(crate) struct Campaign {
    /// The first report that the canary accepts.
    report: Option<Report>,
    /// Earlier reports, which it does not accept.
    pub(crate) others: Vec<String>,
    /// How the replay differs from the report, if it does.
    pub(crate) not_replayed: Option<String>,
    pub(crate) tally: Tally,
}

impl Campaign {
    /// Whether the campaign has reported a mistake, which replays, or has reported no control.
    pub(crate) fn is_right(&self, canary: &Canary) -> bool {
        if canary.is_control() {
            self.others.is_empty()
        } else {
            self.report.is_some() && self.not_replayed.is_none()
        }
    }
}

/// Runs the campaign of this number against a canary.
pub(crate) fn hunt(
    canary: &Canary,
    number: u64,
    out: &Path,
    quorate: Quorate<'_>,
) -> Result<Campaign, Error> {
    let (command, runs) = match canary {
        _ if canary.is_control() => (vec!["sim".to_owned()], RUNS_OF_A_CONTROL),
        // The nodes' programs do not get the campaign's environment.
        _ if canary.is_of_server() => (
            vec!["run".to_owned(), format!("--set=canary={}", canary.name)],
            MAX_RUNS_OF_THE_SERVER,
        ),
        _ => (vec!["sim".to_owned()], MAX_RUNS),
    };
    let (from, part) = (number * SEED_DISTANCE + 1, runs / canary.scenarios.len() as u64);
    let command = [command, canary.scenarios.clone()].concat();
    let hunt = Hunt { command, seeds: from..from + part, part, out: out.to_owned() };
    let mut campaign = Campaign::default();
    let is_accepted = |report: &Report| canary.violations.contains(&report.violation);
    let ends_hunt = |symptom: &Symptom, _, _: &Tally| match symptom {
        Symptom::Reported(report) if !is_accepted(report) => {
            campaign.others.push(report.violation.clone());
            Ok(canary.is_control() || campaign.others.len() == MAX_OTHERS)
        }
        _ => Ok(true),
    };
    match hunt.run(quorate, &mut campaign.tally, |_| false, ends_hunt)? {
        Some(Symptom::Broke(_, error)) => return Err(error),
        Some(Symptom::Reported(report)) if is_accepted(&report) => {
            campaign.not_replayed = replay(canary, &report, quorate)?;
            campaign.report = Some(report);
        }
        _ => {}
    }
    Ok(campaign)
}

/// Replays a report, and describes the first difference, if there is one.
fn replay(canary: &Canary, report: &Report, quorate: Quorate<'_>) -> Result<Option<String>, Error> {
    let arguments = ["replay", &report.repro, "--format", "json"].map(str::to_owned);
    let (answer, wrong) = (quorate(&arguments)?, Error::contract(&arguments));
    let lines = answer.json_lines().map_err(&wrong)?;
    let last =
        lines.last().ok_or_else(|| wrong(format!("answers nothing: {}", answer.stderr.trim())))?;
    // An invariant such as TimeBounds may report a stall before the liveness check does.
    let exit_code = if report.violation == "Liveness" { canary.exit_code } else { 1 };
    Ok(if answer.end != End::Code(exit_code) {
        Some(answer.end.to_string())
    } else if last["violation"] != report.violation {
        Some(format!("the replay reports {}", last["violation"]))
    } else if last["same_trace"] != true && report.violation != HANG {
        Some("another trace hash".into())
    } else {
        None
    })
}

/// The cells of a canary in `tests/canaries/results/canaries.tsv`.
pub(crate) fn row(canary: &Canary, campaigns: &[Campaign]) -> Vec<String> {
    let reports = || campaigns.iter().filter_map(|campaign| campaign.report.as_ref());
    let checks = by_frequency(reports().map(|report| report.violation.as_str()));
    let scenarios = match canary.is_control() {
        true => canary.scenarios.join(", "),
        false => by_frequency(reports().map(|report| report.scenario.as_str())),
    };
    let right = campaigns.iter().filter(|campaign| campaign.is_right(canary)).count();
    let most_runs = campaigns.iter().map(|it| it.tally.runs).max().unwrap_or(0);
    let most_cpu_ns = campaigns.iter().map(|it| it.tally.cpu_ns).max().unwrap_or(0);
    let numbers =
        [right as u64, campaigns.len() as u64, most_runs, most_cpu_ns.div_ceil(1_000_000)];
    [checks, scenarios].into_iter().chain(numbers.map(|it| it.to_string())).collect()
}

/// Whether every campaign of a row has caught its canary within a second.
pub(crate) fn is_quick(row: &[String]) -> bool {
    let [_, _, right, all, .., most] = row else { return false };
    right == all && most.parse().is_ok_and(|ms: u64| ms <= 1000)
}

fn in_words(canary: &Canary, campaigns: &[Campaign]) -> String {
    let [checks, scenarios, right, all, runs, cpu] = &row(canary, campaigns)[..] else {
        unreachable!("a row has six cells")
    };
    let others = by_frequency(campaigns.iter().flat_map(|it| &it.others).map(String::as_str));
    let replays = by_frequency(campaigns.iter().filter_map(|it| it.not_replayed.as_deref()));
    let result = match (canary.is_control(), right == all) {
        (true, true) => "silent, as it should be".to_owned(),
        (true, false) => format!("FALSE ALARM by {others}"),
        (false, true) => format!("caught by {checks} in {scenarios}"),
        (false, false) => {
            format!(
                "MISSED, caught by {right} of {all} campaigns; others: {others}; replays: {replays}"
            )
        }
    };
    format!("{}: {result}; {runs} runs, {cpu} CPU-ms", canary.name)
}

fn by_frequency<'a>(names: impl Iterator<Item = &'a str>) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    names.for_each(|name| *counts.entry(name).or_default() += 1);
    let mut names: Vec<&str> = counts.keys().copied().collect();
    names.sort_by_key(|name| std::cmp::Reverse(counts[name]));
    names.join(", ")
}
