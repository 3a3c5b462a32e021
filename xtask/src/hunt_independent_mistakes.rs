//! Hunts the mistakes that were chosen without a look at the simulator.
//!
//! They name no scenario and no check that should find them. So all scenarios take turns, and any report
//! counts.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use clap::Args;

use crate::canary_patch::{self, Canary};
use crate::hunt_canary::Campaign;
use crate::hunt_within_cpu_limit::{Hunter, Limits, Symptom};
use crate::{
    Error, Program, canary_results_table, in_parallel, plant_canaries, root, scenarios,
    source_tree_copy,
};

/// `--record` writes everything between this line of the page and the end.
const BEGIN: &str = "<!-- written by `xtask independent --record` -->\n";

#[derive(Args)]
pub(crate) struct Options {
    /// Only these, by file name without `.patch`; none: all
    names: Vec<String>,
    /// Only those that canaries/independent/README.md has no row for: a new lot, or the rest of it
    #[arg(long, conflicts_with = "names")]
    new: bool,
    #[command(flatten)]
    limits: Limits,
    /// Hunt with the faster program for campaigns, as `xtask pgo` builds it; that takes 20 minutes
    #[arg(long)]
    pgo: bool,
    /// Write the results to canaries/independent/README.md
    #[arg(long)]
    record: bool,
}

/// The row of a mistake on the page.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Row {
    /// The check that caught it in the very first hunt, before any improvement because of it, and the number
    /// of runs.
    first: (String, String),
    now: (String, String),
    /// Processor time to the latest report, in seconds.
    cpu: String,
}

/// Builds the code with all of these mistakes in it, and hunts one after the other. True if campaigns catch
/// all.
pub(crate) fn run(options: &Options) -> Result<bool, Error> {
    let root = root();
    let page = root.join("canaries/independent/README.md");
    let known = read(&page)?;
    let all = load(&root, &known)?;
    let mut chosen = canary_patch::choose(&all, &options.names)?;
    chosen.retain(|mistake| !options.new || !known.contains_key(&mistake.name));
    let scenarios = scenarios(&source_tree_copy::tracked(&root)?);
    let build = if options.pgo { Program::build_for_campaigns } else { Program::build };
    let Program { binary, tree, out } = build(&root)?;
    let hunter = Hunter {
        binary,
        tree,
        out,
        choice: plant_canaries::CHOICE_VARIABLE,
        limits: options.limits,
    };
    let rows = Mutex::new(known);
    let missed = Mutex::new(0);
    in_parallel(options.limits.jobs, &chosen, |canary| {
        let (symptom, campaign) = hunter.hunt(&canary.name, &scenarios, |_| false)?;
        let mut rows = rows.lock().unwrap_or_else(PoisonError::into_inner);
        let is_new = !rows.contains_key(&canary.name);
        let row = rows.entry(canary.name.clone()).or_default();
        row.note(symptom.as_ref(), &campaign);
        if is_new {
            row.first = row.now.clone();
        }
        match &symptom {
            Some(Symptom::Reported(report)) => println!(
                "{}: caught by {} in {}, seed {}; {} runs, {} CPU-s",
                canary.name, report.violation, report.scenario, report.seed, row.now.1, row.cpu
            ),
            Some(_) => println!("{}: caught by {}", canary.name, row.now.0),
            None => {
                println!("{}: MISSED in {} runs", canary.name, campaign.runs);
                *missed.lock().unwrap_or_else(PoisonError::into_inner) += 1;
            }
        }
        if options.record {
            write(&page, &all, &rows)?;
        }
        Ok(())
    })?;
    let missed = missed.into_inner().unwrap_or_else(PoisonError::into_inner);
    println!("{} of {} caught", chosen.len() - missed, chosen.len());
    Ok(missed == 0)
}

/// Loads all of them. Some have become canaries since, and lie in their folder; they still count here.
pub(crate) fn load(root: &Path, known: &BTreeMap<String, Row>) -> Result<Vec<Canary>, Error> {
    let mut all = canary_patch::load_all(root)?;
    all.retain(|mistake| mistake.is_independent() || known.contains_key(&mistake.name));
    Ok(all)
}

impl Row {
    fn note(&mut self, symptom: Option<&Symptom>, campaign: &Campaign) {
        let (mut now, mut cpu) = <((String, String), String)>::default();
        if let Some(symptom) = symptom {
            let by = match symptom {
                Symptom::Reported(report) => &report.violation,
                Symptom::Hung => "Hang",
                Symptom::Died(how) => how,
            };
            now = (by.to_owned(), campaign.runs.to_string());
            let tenths = campaign.cpu_ns.div_ceil(100_000_000);
            cpu = format!("{}.{}", tenths / 10, tenths % 10);
        }
        (self.now, self.cpu) = (now, cpu);
    }
}

/// The rows of the page, by mistake.
pub(crate) fn read(page: &Path) -> Result<BTreeMap<String, Row>, Error> {
    let text = canary_results_table::table(page, BEGIN)?;
    let rows = text.lines().filter_map(|line| {
        let cells: Vec<&str> = line.split('|').map(str::trim).collect();
        let ["", _, mistake, by, runs, now_by, now_runs, cpu, ""] = cells[..] else { return None };
        let name = mistake.strip_suffix("`)")?.rsplit_once('`')?.1;
        let pair = |by: &str, runs: &str| (by.to_owned(), runs.to_owned());
        let row = Row { first: pair(by, runs), now: pair(now_by, now_runs), cpu: cpu.to_owned() };
        Some((name.to_owned(), row))
    });
    Ok(rows.collect())
}

/// Rewrites the page's table.
pub(crate) fn write(
    page: &Path,
    all: &[Canary],
    rows: &BTreeMap<String, Row>,
) -> Result<(), Error> {
    canary_results_table::replace(page, BEGIN, &table(all, rows))
}

fn table(all: &[Canary], rows: &BTreeMap<String, Row>) -> String {
    // A mistake that was never hunted gets no row, which would count as a miss.
    let mut sorted: Vec<&Canary> = all.iter().filter(|it| rows.contains_key(&it.name)).collect();
    sorted.sort_by(|a, b| (&a.part, &a.name).cmp(&(&b.part, &b.name)));
    let row = |canary: &Canary| rows.get(&canary.name).cloned().unwrap_or_default();
    let count = |caught: fn(&Row) -> bool| all.iter().filter(|canary| caught(&row(canary))).count();
    let mut times: Vec<f64> = rows.values().filter_map(|row| row.cpu.parse().ok()).collect();
    times.sort_by(f64::total_cmp);
    let median = times.get(times.len() / 2).map_or(String::new(), |median| {
        format!(", after {median} seconds of processor time in the median")
    });
    let mut text = format!(
        "Of {} mistakes, the first hunt caught {}. After tuning, the simulator catches {}{median}.\n\n\
         | part | mistake | first caught by | runs | after tuning | runs | CPU s |\n\
         | --- | --- | --- | ---: | --- | ---: | ---: |\n",
        sorted.len(),
        count(|row| !row.first.0.is_empty()),
        count(|row| !row.now.0.is_empty()),
    );
    for canary in sorted {
        let Row { first, now, cpu } = row(canary);
        let (part, mistake) = (&canary.part, canary.mistake.trim_end_matches('.'));
        text += &format!(
            "| {part} | {mistake} (`{}`) | {} | {} | {} | {} | {cpu} |\n",
            canary.name, first.0, first.1, now.0, now.1
        );
    }
    text + "\n"
}
