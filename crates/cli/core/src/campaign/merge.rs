//! `--merge`: reads several campaigns, lets the engine merge them, and prints the result.
//!
//! The exit code is the first of these that applies:
//!
//! | code | meaning |
//! | --- | --- |
//! | 2 | a shard hit an error or refused to continue, none started, or the tests cannot run here |
//! | 1 | a shard found a violation |
//! | 4 | a shard found a cluster that does not recover |
//! | 3 | a shard is missing or unfinished, or the campaign tested too little |
//!
//! Of campaigns whose seeds overlap, only the largest one's runs count, but no failure is dropped.

use std::collections::BTreeSet;
use std::path::PathBuf;

use quorate_base::Error;
use quorate_base::program_name::quorate;
use quorate_base::user_text::shell_path;
use quorate_engine::campaign::subject::Subject;
use quorate_engine::campaign::{
    Ended, Findings, MergeError, Merged, Overlap, Record, Report, merge, uneven_shards,
};

use super::coverage::Covered;
use super::reporter::Reporter;
use super::shared_directory::{Ending, ShardFolder};
use super::summary::{self, Detail};
use super::{CampaignFindings, Extras, finished_shards, lcov, searches};
use crate::exit_codes::Exit;
use crate::output::Output;

/// Merges the campaigns at these paths. A shared directory stands for its shards.
pub(crate) fn run<S: Subject, F: Findings>(
    paths: &[PathBuf],
    launch: Option<&str>,
    detail: Detail<'_>,
    Extras { show, lcov_file, findings, .. }: Extras<'_, F>,
    reporter: Option<&dyn Reporter<S>>,
    output: &Output,
) -> Result<Exit, Error> {
    let inputs = Inputs::read(paths)?;
    let mut report = add_up(&inputs, reporter.map(|it| it.facts().command), findings, output)?;
    let aborted = report_aborted_shards(&inputs.shards, launch, output);
    let lacks_shards =
        launch.is_some_and(|name| report_absent_shards(&inputs.shards, name, output));
    if lacks_shards || aborted == Exit::Error {
        report.ended = report.ended.max(Ended::InPart);
    }
    let mut learnt = searches::ByScenario::new();
    inputs.records.iter().for_each(|record| searches::add(&mut learnt, &record.searches));
    if let Some(reporter) = reporter {
        restore_diagnoses(reporter, &report, &inputs.records);
    }
    show(&report)?;
    summary::failed_runs(&report, &learnt, output);
    let covered = Covered::of(learnt.values());
    summary::show(&report, &learnt, &covered, None, detail, reporter, output);
    if let Some(path) = lcov_file {
        lcov::write(path, &covered, output)?;
    }
    Ok(Exit::of_campaign(&report)
        .and(Exit::of_assurance(&(detail.assurance)(&report)))
        .and(aborted))
}

/// The campaigns to merge. The first three lists have an item for each.
#[derive(Default)]
struct Inputs {
    paths: Vec<PathBuf>,
    files: Vec<String>,
    records: Vec<Record>,
    /// Those that were found in shared directories.
    shards: Vec<ShardFolder>,
}

impl Inputs {
    fn read(given: &[PathBuf]) -> Result<Inputs, Error> {
        let mut inputs = Inputs::default();
        for path in given {
            let shards = finished_shards::below(path);
            if shards.is_empty() {
                inputs.paths.push(path.clone());
            }
            inputs.paths.extend(shards.iter().map(|shard| shard.path().to_owned()));
            inputs.shards.extend(shards);
        }
        for path in &inputs.paths {
            let file = Record::find(path)?;
            inputs.records.push(Record::read(&file)?);
            inputs.files.push(file.display().to_string());
        }
        Ok(inputs)
    }
}

/// Returns the sum, and says what it lacks. `command` resumes a campaign, if its subject does not.
fn add_up(
    inputs: &Inputs,
    command: Option<&str>,
    findings: Option<&CampaignFindings<impl Findings>>,
    output: &Output,
) -> Result<Report, Error> {
    let Inputs { paths, files, records, shards } = inputs;
    let different = |MergeError { scenario, campaigns: [one, other] }| {
        let what = format!("{scenario} is not the same scenario in {}", files[one]);
        Error::with_remedy(
            format!("{what} and {}", files[other]),
            "merge them without one of these",
        )
    };
    let reports: Vec<_> = records.iter().map(|record| record.report.clone()).collect();
    let Merged { mut report, overlaps, missing, stopped } = merge(&reports).map_err(different)?;
    if let Some(findings) = findings {
        add_findings(inputs, &overlaps, findings)?;
    }
    if let Some(programs) = differences(records, |record| record.program.to_string()) {
        output.message(format_args!("the campaigns come from different builds: {programs}"));
    }
    if let Some([one, other]) = uneven_shards(records, &overlaps) {
        output.message(format_args!(
            "seeds are missing: {} and {} are shards with different numbers of runs",
            files[one], files[other]
        ));
        report.ended = report.ended.max(Ended::InPart);
    }
    for Overlap { left_out, counted, scenarios, seed } in overlaps {
        let (left_out, counted) = (&files[left_out], &files[counted]);
        let scenarios = scenarios.join(", ");
        output.message(format_args!(
            "{left_out}: its runs of {scenarios} are not counted, since {counted} has run some of the \
             same seeds, like {seed}"
        ));
    }
    for at in stopped {
        let file = &files[at];
        let remedy = if shards.iter().any(|shard| shard.path() == paths[at]) {
            "start its shard again with --continue".to_owned()
        } else {
            let command = command.unwrap_or(records[at].subject());
            format!("{} {command} --resume {}", quorate(), shell_path(file))
        };
        output.message(format_args!("{file} has not ended; to continue: {remedy}"));
    }
    if !missing.is_empty() {
        let missing: Vec<String> = missing.iter().map(ToString::to_string).collect();
        output.message(format_args!("shards are missing, like {}", missing.join(", ")));
        explain_missing_shards(paths, files, records, output);
    }
    Ok(report)
}

/// Takes those of the runs that the sum counts, or a test could seem to fail more often than it ran.
fn add_findings(
    inputs: &Inputs,
    overlaps: &[Overlap],
    sum: &CampaignFindings<impl Findings>,
) -> Result<(), Error> {
    for (position, record) in inputs.records.iter().enumerate() {
        for scenario in &record.report.scenarios {
            let mut own = overlaps.iter().filter(|overlap| overlap.left_out == position);
            if !own.any(|overlap| overlap.scenarios.contains(&scenario.name)) {
                sum.add_stored(scenario, &record.findings, &inputs.files[position])?;
            }
        }
    }
    Ok(())
}

/// Names the shards that have not ended in this launch, and returns whether there are any.
fn report_absent_shards(shards: &[ShardFolder], launch: &str, output: &Output) -> bool {
    let absent = Vec::from_iter(shards.iter().filter(|it| it.ending(Some(launch)).is_none()));
    for shard in &absent {
        let path = shard.path().display();
        output.message(format_args!("{path} has not ended in launch {launch}: see its log"));
    }
    !absent.is_empty()
}

/// Prints the errors with which shards have ended, each text once.
fn report_aborted_shards(shards: &[ShardFolder], launch: Option<&str>, output: &Output) -> Exit {
    let mut printed = BTreeSet::new();
    for Ending { shard, error, .. } in shards.iter().filter_map(|it| it.ending(launch)) {
        if let Some(error) = error.filter(|error| printed.insert(error.clone())) {
            let what = format!("shard {shard}: {error}");
            output.error(&Error::with_remedy(
                what,
                "see its log, start that shard again, and merge again",
            ));
        }
    }
    if printed.is_empty() { Exit::Success } else { Exit::Error }
}

/// Takes each failure's diagnosis from the campaign whose files the sum names.
fn restore_diagnoses<S: Subject>(reporter: &dyn Reporter<S>, sum: &Report, records: &[Record]) {
    for finding in &sum.failures {
        let has_its_files =
            |record: &&Record| record.report.failures.iter().any(|it| it.repro == finding.repro);
        let mut owners = records.iter().filter(has_its_files);
        if let Some(diagnosis) = owners.find_map(|it| it.diagnoses.get(&finding.signature)) {
            reporter.restore(&finding.signature, diagnosis);
        }
    }
}

/// Lists the campaigns' distinct values, if there is more than one.
fn differences(records: &[Record], value: impl Fn(&Record) -> String) -> Option<String> {
    let values: BTreeSet<String> = records.iter().map(value).collect();
    (values.len() > 1).then(|| Vec::from_iter(values).join(", "))
}

fn scenarios(record: &Record) -> String {
    let names = record.report.scenarios.iter().map(|scenario| scenario.name.as_str());
    Vec::from_iter(names).join(" ")
}

/// Names the usual reasons for which shards are missing although they were run.
fn explain_missing_shards(
    paths: &[PathBuf],
    files: &[String],
    records: &[Record],
    output: &Output,
) {
    if let Some(seeds) = differences(records, |record| record.report.from.to_string()) {
        output.message(format_args!(
            "the campaigns began at different seeds, {seeds}: all shards need the same --from"
        ));
    }
    if let Some(names) = differences(records, |record| format!("'{}'", scenarios(record))) {
        output.message(format_args!(
            "the campaigns ran different scenarios, {names}: all shards need the same ones"
        ));
    }
    for (path, file) in paths.iter().zip(files) {
        if path.is_dir() && !file.ends_with("campaign.json") {
            output.message(format_args!(
                "{} has several campaigns, and only {file} was read: name their files to merge them",
                path.display()
            ));
        }
    }
}
