//! The options of `quorate sim` that ask a campaign more than whether it passes.

use std::path::PathBuf;
use std::sync::Arc;

use clap::Args;
use quorate_base::counts::plural;
use quorate_base::{Error, files, spelling};
use quorate_cli_core::campaign::{CampaignFindings, figures};
use quorate_cli_core::commands::replay::cannot_write;
use quorate_cli_core::output::Output;
use quorate_engine::campaign::subject::{RunFor, Schedule as _};
use quorate_engine::campaign::{Measurements, Report};
use quorate_sim::scenario::Scenario;
use quorate_sim::schedule::Variant;

const HEADING: &str = "Questions";
/// More variants than this would fit no plot.
const MAX_VARIANTS: usize = 100;

#[derive(Debug, Args)]
pub(crate) struct QuestionArgs {
    /// Run each scenario with each of these values of a field, on the same seeds, and compare them
    ///
    /// An example is cluster.members=3,5,7. If the option is repeated, all combinations are run.
    #[arg(long, value_name = "FIELD=A,B", value_parser = parse_values, help_heading = HEADING)]
    #[arg(requires = "scenarios", conflicts_with_all = ["resume", "merge"])]
    vary: Vec<(String, String)>,
    /// Print the first seeds of each scenario that have reached this coverage point
    #[arg(long, value_name = "POINT", value_parser = parse_point, help_heading = HEADING)]
    #[arg(hide_short_help = true)]
    reached: Option<String>,
    /// Write the history of each run into this directory, which repeats the runs
    #[arg(long, value_name = "DIR", help_heading = HEADING, hide_short_help = true)]
    #[arg(conflicts_with_all = ["resume", "merge"])]
    histories: Option<PathBuf>,
}

fn parse_values(text: &str) -> Result<(String, String), String> {
    let is_word = |word: &str| !word.is_empty() && !word.contains('+');
    match text.split_once('=') {
        Some((field, _)) if !field.contains('.') => {
            Err("name the field with its table, as in cluster.members=3,5,7".to_owned())
        }
        Some((field, values)) if is_word(field) && values.split(',').all(is_word) => {
            Ok((field.to_owned(), values.to_owned()))
        }
        _ => Err("write a field and its values, as in cluster.members=3,5,7".to_owned()),
    }
}

fn parse_point(text: &str) -> Result<String, String> {
    let known = Scenario::coverage_points();
    spelling::meant(text, known.clone()).map(str::to_owned).ok_or_else(|| {
        match spelling::closest(text, known) {
            Some(close) => format!("there is no such coverage point; did you mean '{close}'?"),
            None => {
                "there is no such coverage point; --verbose lists them, after the faults".to_owned()
            }
        }
    })
}

impl QuestionArgs {
    /// The names of a scenario with each combination of the values.
    pub(crate) fn variants_of(&self, scenario: &str) -> Result<Vec<String>, Error> {
        let mut variants = vec![Variant::of(scenario)];
        for (field, values) in &self.vary {
            let mut more = Vec::new();
            for variant in &variants {
                for value in values.split(',') {
                    let mut variant = variant.clone();
                    variant.settings.push((field, value));
                    more.push(variant);
                }
            }
            if more.len() > MAX_VARIANTS {
                let what = format!("--vary makes more than {MAX_VARIANTS} combinations");
                return Err(Error::with_remedy(what, "give fewer values"));
            }
            variants = more;
        }
        Ok(variants.iter().map(Variant::to_string).collect())
    }

    /// Answers the questions, for a campaign of the scenarios with these `names`.
    pub(crate) fn answer(
        &self,
        names: &[String],
        report: &Report,
        measured: &CampaignFindings<Measurements>,
        is_verbose: bool,
        output: &Output,
    ) -> Result<(), Error> {
        if !output.is_json() && (is_verbose || !self.vary.is_empty()) {
            output.data(figures::tables(&rows(report, measured), output.paint()));
        }
        if let Some(point) = &self.reached {
            print_seeds(point, report, measured, output);
        }
        self.write_histories(names, report, output)
    }

    fn write_histories(
        &self,
        names: &[String],
        report: &Report,
        output: &Output,
    ) -> Result<(), Error> {
        let Some(folder) = &self.histories else { return Ok(()) };
        for (name, done) in names.iter().zip(&report.scenarios) {
            let scenario = Scenario::find(name)?;
            for seed in (0..done.runs.seeds).map(|index| report.shard.seed(report.from, index)) {
                let outcome =
                    Arc::new(quorate_sim::generate(&scenario, seed)).run(RunFor::Verdict)?;
                // A run that hangs has none.
                let Some(history) = outcome.history else { continue };
                let mut text = Vec::new();
                let file = folder.join(format!("{}-{seed}.jsonl", done.name));
                let written = history.write(&mut text).and_then(|()| files::write(&file, &text));
                written.map_err(|error| cannot_write(folder, &error))?;
            }
        }
        let runs = plural(report.total().seeds, "run");
        output.message(format_args!("the histories of {runs} are in {}", folder.display()));
        Ok(())
    }
}

/// A row for each scenario. Those of a whole campaign have too little in common to be compared.
fn rows(report: &Report, measured: &CampaignFindings<Measurements>) -> Vec<(String, Measurements)> {
    let names = Vec::from_iter(report.scenarios.iter().map(|it| it.name.as_str()));
    if names.iter().map(|name| Variant::of(name).plain).eq(Scenario::shipped_names()) {
        return Vec::new();
    }
    figures::short_names(&names).into_iter().zip(names.iter().map(|it| measured.of(it))).collect()
}

fn print_seeds(
    point: &str,
    report: &Report,
    measured: &CampaignFindings<Measurements>,
    output: &Output,
) {
    let mut is_reached = false;
    for name in report.scenarios.iter().map(|it| &it.name) {
        let Some(seeds) = measured.of(name).seeds.remove(point) else { continue };
        is_reached = true;
        if output.is_json() {
            output.json(&serde_json::json!({ "scenario": name, "point": point, "seeds": seeds }));
        } else {
            let seeds = Vec::from_iter(seeds.iter().map(ToString::to_string)).join(", ");
            output.data(format_args!("{name} reached {point} with the seeds {seeds}"));
        }
    }
    if !is_reached {
        output.message(format_args!("no run has reached {point}"));
    }
}
