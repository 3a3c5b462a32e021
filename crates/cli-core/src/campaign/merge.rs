//! `--merge`: reads several campaigns, lets the engine merge them, and prints the result.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_engine::campaign::{Ended, MergeError, Merged, Overlap, Record, merge, uneven_shards};
use quorate_history::user_text::shell_path;

use super::coverage::Covered;
use super::summary::{self, Detail};
use super::{lcov, searches};
use crate::exit_codes::Exit;
use crate::output::Output;
use quorate_history::Error;

/// Merges the campaigns at these paths.
pub(crate) fn run(
    paths: &[PathBuf],
    detail: Detail,
    lcov_file: Option<&Path>,
    output: &Output,
) -> Result<Exit, Error> {
    let (mut files, mut records) = (Vec::new(), Vec::new());
    for path in paths {
        let file = Record::find(path)?;
        records.push(Record::read(&file)?);
        files.push(file.display().to_string());
    }
    let different = |MergeError { scenario, campaigns: [one, other] }| {
        let what = format!("{scenario} is not the same scenario in {}", files[one]);
        Error::with_remedy(
            format!("{what} and {}", files[other]),
            "merge them without one of these",
        )
    };
    let reports: Vec<_> = records.iter().map(|record| record.report.clone()).collect();
    let Merged { mut report, overlaps, missing, stopped } = merge(&reports).map_err(different)?;
    if let Some(programs) = differences(&records, |record| record.program.to_string()) {
        output.message(format_args!("the campaigns come from different builds: {programs}"));
    }
    if let Some([one, other]) = uneven_shards(&records, &overlaps) {
        output.message(format_args!(
            "seeds are missing: {} and {} are shards with different --seeds",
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
    for (file, command) in stopped.into_iter().map(|at| (&files[at], records[at].subject())) {
        output.message(format_args!(
            "{file} has not ended; to go on: quorate {command} --resume {}",
            shell_path(file)
        ));
    }
    if !missing.is_empty() {
        let missing: Vec<String> = missing.iter().map(ToString::to_string).collect();
        output.message(format_args!("shards are missing, like {}", missing.join(", ")));
        explain_missing_shards(paths, &files, &records, output);
    }
    let mut learnt = searches::ByScenario::new();
    records.iter().for_each(|record| searches::add(&mut learnt, &record.searches));
    summary::failed_runs(&report, &learnt, output);
    summary::show(&report, &learnt, None, detail, output);
    if let Some(path) = lcov_file {
        lcov::write(path, &Covered::of(learnt.values()), output)?;
    }
    Ok(Exit::of_campaign(&report))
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
