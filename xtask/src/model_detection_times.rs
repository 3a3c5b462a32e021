//! Measures how soon searches of the models find mistakes: those that `quorate model` plants in the
//! specification, and canaries in the shipped consensus core.

use std::path::Path;

use serde_json::Value;

use crate::canary_patch::Canary;
use crate::hunt_canary::{self, Quorate};
use crate::{Error, canary_results_table};

/// `--record` writes everything between this line of the page and the end.
const BEGIN: &str = "<!-- written by `xtask models --record` -->\n";

/// A search that has to find a mistake.
pub(crate) struct Search<'a> {
    /// The canary with the mistake; without one, the mistake is in the specification.
    pub(crate) canary: Option<&'a Canary>,
    /// The arguments of `quorate model`.
    arguments: Vec<String>,
}

/// The result of a search.
pub(crate) struct SearchResult {
    /// The violated properties; none if the search found nothing.
    violated: Vec<String>,
    /// Number of steps to the violation.
    steps: usize,
    /// Number of different states until then; for walks, of all states.
    states: u64,
    /// The duration, in hundredths of a second.
    took: u64,
}

/// All searches: the specification's mistakes as `quorate model` lists them, then canaries.
pub(crate) fn searches<'a>(
    canaries: &'a [Canary],
    quorate: Quorate<'_>,
) -> Result<Vec<Search<'a>>, Error> {
    let arguments = ["model", "--format", "json"].map(str::to_owned);
    let answer = quorate(&arguments)?;
    let wrong = |problem: String| Error::Contract { command: arguments.join(" "), problem };
    let mut searches = Vec::new();
    for line in hunt_canary::json_lines(&answer).map_err(wrong)? {
        let mistakes = line["mistakes"].as_array().into_iter().flatten();
        for mistake in mistakes.filter_map(Value::as_str) {
            let model = line["model"].as_str().unwrap_or_default();
            let arguments = [model, "--mistake", mistake].map(str::to_owned).into();
            searches.push(Search { canary: None, arguments });
        }
    }
    let with_model = canaries.iter().filter(|canary| !canary.model.is_empty());
    searches.extend(with_model.map(|canary| Search {
        canary: Some(canary),
        arguments: canary.model.split_whitespace().map(str::to_owned).collect(),
    }));
    Ok(searches)
}

impl Search<'_> {
    /// Searches for at most five minutes.
    pub(crate) fn run(&self, quorate: Quorate<'_>) -> Result<SearchResult, Error> {
        let mut arguments = vec!["model".to_owned()];
        arguments.extend(self.arguments.iter().cloned());
        arguments.extend(["--for", "5m", "--format", "json"].map(str::to_owned));
        let answer = quorate(&arguments)?;
        let wrong = |problem: String| Error::Contract { command: arguments.join(" "), problem };
        let lines = hunt_canary::json_lines(&answer).map_err(wrong)?;
        let [line] = &lines[..] else {
            return Err(wrong(format!("answers {} lines: {}", lines.len(), answer.stderr.trim())));
        };
        let count = |key: &str| line[key].as_u64().ok_or_else(|| wrong(format!("gives no {key}")));
        let properties = line["properties"].as_array().into_iter().flatten();
        let violated: Vec<&Value> =
            properties.filter(|property| property["verdict"] == "violated").collect();
        // The path also has the initial state and the last one.
        let path = violated.first().and_then(|property| property["path"].as_array());
        Ok(SearchResult {
            violated: violated
                .iter()
                .filter_map(|property| property["name"].as_str().map(str::to_owned))
                .collect(),
            steps: path.map_or(0, |path| path.len().saturating_sub(2)),
            states: count(if line["walks"].is_null() { "unique_states" } else { "states" })?,
            took: count("duration_ns")?.div_ceil(10_000_000),
        })
    }

    /// The row of the table, which the task also prints.
    pub(crate) fn row(&self, found: &SearchResult) -> String {
        let mistake = match self.canary {
            Some(canary) => format!("{} (`{}`)", canary.mistake.trim_end_matches('.'), canary.name),
            None => {
                let mistake = self.arguments.last().map_or("", String::as_str);
                format!("`{mistake}`, in the specification")
            }
        };
        let SearchResult { violated, steps, states, took } = found;
        let violated = if violated.is_empty() { "NOTHING".to_owned() } else { violated.join(", ") };
        let (seconds, hundredths) = (took / 100, took % 100);
        let command = self.arguments.join(" ");
        format!(
            "| {mistake} | `{command}` | {violated} | {steps} | {states} | {seconds}.{hundredths:02} |"
        )
    }
}

impl SearchResult {
    pub(crate) fn is_well(&self) -> bool {
        !self.violated.is_empty()
    }
}

/// Rewrites the page's table.
pub(crate) fn write(page: &Path, rows: &[String]) -> Result<(), Error> {
    let head = "| mistake | `quorate model …` | violated | steps | states | seconds |\n\
                | --- | --- | --- | ---: | ---: | ---: |";
    let table = format!("{head}\n{}\n\n", rows.join("\n"));
    canary_results_table::replace(page, BEGIN, &table)
}
