//! The operations of a minimal counterexample, as `quorate check --minimize` shows them: those on a
//! register or a text as a table, those on an etcd store with their requests and answers. The
//! checker chooses them.

use std::collections::BTreeMap;

use quorate_base::clipping::{clipped, with_clipped_quotations};
use quorate_history::{EventKind, History, Model, OperationId, Step};

use crate::explain_violation::Explanation;
use crate::text::Paint;
use crate::text_timeline::{Row, draw, rows};

const MAX_ROWS: usize = 50;
/// Of one request or answer.
const MAX_JSON_CHARS: usize = 1_000;

/// A few operations whose answers refute a history.
#[derive(Debug)]
pub(crate) struct Counterexample {
    /// The operations, in order of invocation.
    pub(crate) operations: Vec<OperationId>,
    layout: Layout,
    pub(crate) minimal: bool,
    pub(crate) given_revisions: bool,
    all: usize,
}

#[derive(Debug)]
enum Layout {
    /// The check of a workload with its own rules names few operations, and they are not reduced.
    AsNamed,
    Table(Vec<Row>),
    /// One or more lines for each operation.
    Lines(Vec<String>),
}

impl Counterexample {
    /// Describes the operations that refute a prefix of a history with `all` operations.
    pub(crate) fn new(
        history: &History,
        all: usize,
        found: quorate_checker::Counterexample,
    ) -> Self {
        let layout = match history.model() {
            Model::Etcd => Layout::Lines(lines(history, &found.operations)),
            _ if history.header().own_rules().is_some() => Layout::AsNamed,
            _ => Layout::Table(rows(history, &found.operations)),
        };
        let quorate_checker::Counterexample { operations, minimal, given_revisions } = found;
        let operations = match &layout {
            Layout::Table(rows) => rows.iter().map(|row| row.operation).collect(),
            Layout::AsNamed | Layout::Lines(_) => operations,
        };
        Self { operations, layout, minimal, given_revisions, all }
    }

    /// Several lines, each after a line break. Leaves out a table that `drawn` has just shown.
    pub(crate) fn in_words(&self, drawn: &Explanation, paint: Paint) -> String {
        let Self { operations, layout, minimal, given_revisions, all } = self;
        let number = operations.len();
        let small = if *minimal { "" } else { ", maybe not the fewest (a limit was reached)" };
        let others = if *given_revisions {
            "and the revisions of the others' writes"
        } else {
            "whatever became of the others"
        };
        let ids = drawn.rows.iter().map(|row| row.operation);
        if matches!(layout, Layout::Table(_)) && ids.eq(operations.iter().copied()) {
            return format!("\n  refuted by these {number} of {all} answers, {others}{small}");
        }
        let mut text = format!("\n  refuted by the answers of {number} of {all}, {others}{small}:");
        match layout {
            Layout::AsNamed => {
                return format!(
                    "\n  shown by these {number} of {all} operations; this workload has no further reduction"
                );
            }
            Layout::Table(rows) => {
                text += &draw(&rows[..rows.len().min(MAX_ROWS)], &drawn.wrong, false, paint)
            }
            Layout::Lines(lines) => {
                lines.iter().take(MAX_ROWS).for_each(|line| text += &format!("\n    {line}"));
            }
        }
        if let more @ 1.. = number.saturating_sub(MAX_ROWS) {
            text += &format!("\n    and {more} more: --format json lists all");
        }
        text
    }
}

/// The requests and answers, in the format of a history.
fn lines(history: &History, operations: &[OperationId]) -> Vec<String> {
    let mut lines: BTreeMap<OperationId, String> =
        operations.iter().map(|&id| (id, String::new())).collect();
    // A watch's last response is usually the wrong one.
    let mut watched: BTreeMap<OperationId, (u64, String)> = BTreeMap::new();
    for event in history.events() {
        if let EventKind::Operation { client, id, step } = &event.kind
            && let Some(line) = lines.get_mut(id)
        {
            *line += &match step {
                Step::Invoke(op) => {
                    let client = history.header().client_name(*client);
                    format!("operation {id}, {client}, at {}: {}", event.time, json(op))
                }
                Step::Ok(result) => format!("\n      ok at {}: {}", event.time, json(result)),
                Step::Fail(error) => format!("\n      failed at {}: {error}", event.time),
                Step::Info(_) => String::new(),
                Step::Watch(response) => {
                    let (times, last) = watched.entry(*id).or_default();
                    *times += 1;
                    *last = format!("at {}: {}", event.time, json(response));
                    continue;
                }
            };
        }
    }
    for (id, (times, last)) in watched {
        let before = if times > 1 { format!("{times} times, the last ") } else { String::new() };
        lines.entry(id).and_modify(|line| *line += &format!("\n      told {before}{last}"));
    }
    let line = |id| lines.remove(id).expect("the counterexample is of this history");
    operations.iter().map(line).collect()
}

fn json(value: &impl serde::Serialize) -> String {
    let json = serde_json::to_string(value).expect("operations and results are written as JSON");
    clipped(&with_clipped_quotations(&json), 0, MAX_JSON_CHARS).0
}
