//! Draws a few operations of a history as a table: a row for each, in order of time, with its
//! location in the file and its interval as a bar. The caller chooses the operations; [`Wording`]
//! describes them.

use std::collections::{BTreeMap, BTreeSet};

use quorate_base::units::TimeUnit;
use quorate_history::{ClientId, EventKind, EventLocation, History, Op, OperationId, Step};
use quorate_page::{Phrase, Wording};
use serde::Serialize;

use crate::text::Paint;

/// The largest width of a table: reports are also read in files and mails.
pub(crate) const WIDTH: usize = 80;
/// The smallest width in which bars are drawn.
const MIN_BAR_WIDTH: usize = 8;

/// One operation, with its location in the file.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Row {
    pub(crate) operation: OperationId,
    pub(crate) client: u64,
    #[serde(skip)]
    pub(crate) client_name: String,
    /// The lines of its invocation and of its answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) line: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) answer_line: Option<u32>,
    /// The numbers of its events, if the file numbers them.
    #[serde(skip_serializing_if = "Option::is_none")]
    index: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    answer_index: Option<u32>,
    pub(crate) text: String,
    /// The operation in the parts from which sentences are built.
    #[serde(skip)]
    pub(crate) phrase: Phrase,
    /// Its reads and writes in Elle's notation.
    #[serde(skip)]
    pub(crate) micro_ops: Vec<String>,
    #[serde(skip)]
    has_failed: bool,
    /// Whether the file has times.
    #[serde(skip)]
    is_timed: bool,
    /// An operation before the history that gives registers their initial value.
    #[serde(skip)]
    pub(crate) is_start: bool,
    #[serde(skip)]
    invoked: u64,
    #[serde(skip)]
    completed: Option<u64>,
}

impl Row {
    /// The operation's client, its location in the file, and its outcome unless it succeeded.
    pub(crate) fn place(&self) -> String {
        if self.is_start {
            return "the initial values".to_owned();
        }
        let parts = [
            Some(self.client_name.clone()),
            self.line.map(|_| format!("line {}", span(self.line, self.answer_line))),
            self.index.map(|_| format!(":index {}", span(self.index, self.answer_index))),
            self.has_failed.then(|| "failed".to_owned()),
            self.completed.is_none().then(|| "no answer".to_owned()),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join(", ")
    }
}

/// An operation, with the indexes of its first and its last event.
struct OperationEvents<'h> {
    start: usize,
    op: &'h Op,
    end: Option<(usize, &'h Step)>,
}

/// The rows of some operations, in order of invocation.
pub(crate) fn rows(history: &History, chosen: &[OperationId]) -> Vec<Row> {
    let chosen: BTreeSet<OperationId> = chosen.iter().copied().collect();
    let mut found: BTreeMap<OperationId, OperationEvents<'_>> = BTreeMap::new();
    for (at, event) in history.events().iter().enumerate() {
        let EventKind::Operation { id, step, .. } = &event.kind else { continue };
        match step {
            _ if !chosen.contains(id) => {}
            Step::Invoke(op) => {
                found.insert(*id, OperationEvents { start: at, op, end: None });
            }
            step => {
                found.entry(*id).and_modify(|found| found.end = Some((at, step)));
            }
        }
    }
    let mut rows: Vec<(usize, Row)> = Vec::new();
    let wording = Wording::of(history);
    for (operation, OperationEvents { start, op, end }) in found {
        let event = |at: usize| &history.events()[at];
        let EventKind::Operation { client, .. } = event(start).kind else { continue };
        let phrase = wording.phrase(op, end.map(|(_, step)| step));
        let place = history.location(start);
        let answered = end.filter(|(_, step)| !matches!(step, Step::Info(_)));
        let answer_place = answered.and_then(|(at, _)| history.location(at));
        let index = |place: Option<EventLocation>| place.and_then(|place| place.index);
        let client = match wording {
            // The upper half of the number tells apart the elements that a client took at once.
            Wording::Queues => client.0 & u64::from(u32::MAX),
            _ => client.0,
        };
        let row = Row {
            operation,
            client,
            client_name: history.header().client_name(ClientId(client)),
            line: place.map(|place| place.line),
            answer_line: answer_place.map(|place| place.line),
            index: index(place),
            answer_index: index(answer_place),
            text: phrase.to_string(),
            phrase,
            micro_ops: wording.micro_ops(op, end.map(|(_, step)| step)),
            has_failed: matches!(end, Some((_, Step::Fail(_)))),
            is_timed: place.is_none_or(|place| place.is_timed),
            is_start: place.is_none() && history.has_locations(),
            invoked: event(start).time.0,
            completed: answered.map(|(at, _)| event(at).time.0),
        };
        rows.push((start, row));
    }
    rows.sort_by_key(|(start, _)| *start);
    rows.into_iter().map(|(_, row)| row).collect()
}

/// Draws the table, each line after a line break. Columns without information are left out.
pub(crate) fn draw(rows: &[Row], wrong: &[OperationId], has_ids: bool, paint: Paint) -> String {
    let is_start = |row: &Row| row.is_start;
    let mut columns: Vec<(&str, Vec<String>)> = Vec::new();
    if has_ids {
        columns.push(("operation", rows.iter().map(|row| row.operation.to_string()).collect()));
    }
    if rows.iter().any(|row| row.line.is_some()) {
        let span = |row: &Row| {
            if is_start(row) { "start".into() } else { span(row.line, row.answer_line) }
        };
        columns.push(("line", rows.iter().map(span).collect()));
    }
    if rows.iter().any(|row| row.index.is_some()) {
        columns
            .push((":index", rows.iter().map(|row| span(row.index, row.answer_index)).collect()));
    }
    if rows.iter().all(|row| row.is_timed || is_start(row)) {
        columns.push(("time", times(rows)));
    }
    let client = |row: &Row| {
        if is_start(row) {
            String::new()
        } else {
            row.client_name.trim_start_matches("client ").to_owned()
        }
    };
    columns.push(("client", rows.iter().map(client).collect()));
    columns.push(("", rows.iter().map(|row| row.text.clone()).collect()));
    let mut lines = vec!["    ".to_owned()];
    let is_wrong = |row: &Row| wrong.contains(&row.operation);
    lines.extend(rows.iter().map(|row| if is_wrong(row) { "  ✗ " } else { "    " }.to_owned()));
    for (name, cells) in columns {
        let cells = std::iter::once(name.to_owned()).chain(cells);
        let cells: Vec<String> = cells.collect();
        let width = cells.iter().map(|cell| cell.chars().count()).max().unwrap_or(0);
        // A longer cell wraps anyway, and `format!` panics beyond 65,535 columns.
        let width = width.min(WIDTH);
        for (line, cell) in lines.iter_mut().zip(cells) {
            *line += &format!("{cell:<width$}  ");
        }
    }
    let used = lines[0].chars().count();
    if used + MIN_BAR_WIDTH <= WIDTH && rows.len() > 1 {
        for ((line, bar), row) in lines[1..].iter_mut().zip(bars(rows, WIDTH - used)).zip(rows) {
            *line += &if is_wrong(row) { bar.replace('─', "━") } else { bar };
        }
    }
    let mut text = String::new();
    for (at, line) in lines.iter().enumerate() {
        let line = line.trim_end();
        text.push('\n');
        text += &match at.checked_sub(1) {
            None => paint.dim(line),
            Some(row) if is_wrong(&rows[row]) => paint.bold_red(line),
            Some(_) => line.to_owned(),
        };
    }
    text
}

fn span(from: Option<u32>, to: Option<u32>) -> String {
    match (from, to) {
        (Some(from), Some(to)) if from != to => format!("{from}–{to}"),
        (Some(from), None) => format!("{from}–"),
        (Some(from), _) => from.to_string(),
        (None, _) => String::new(),
    }
}

/// The times at which the operations began, in the unit that fits the last, with no more digits
/// than are needed to tell them apart.
fn times(rows: &[Row]) -> Vec<String> {
    let times: BTreeSet<u64> =
        rows.iter().filter(|row| !row.is_start).map(|row| row.invoked).collect();
    let unit = TimeUnit::fitting(times.last().copied().unwrap_or(0));
    let digits = unit.max_decimals();
    let decimals = (0..=digits).step_by(3).find(|&decimals| {
        let distinct: BTreeSet<String> =
            times.iter().map(|time| unit.format(*time, decimals)).collect();
        distinct.len() == times.len()
    });
    let decimals = decimals.unwrap_or(digits);
    let format_time =
        |row: &Row| if row.is_start { String::new() } else { unit.format(row.invoked, decimals) };
    rows.iter().map(format_time).collect()
}

/// Draws the intervals as bars. Only the order of their ends counts, so a long pause takes no
/// space.
fn bars(rows: &[Row], width: usize) -> Vec<String> {
    let moments: BTreeSet<u64> =
        rows.iter().flat_map(|row| [Some(row.invoked), row.completed]).flatten().collect();
    let last = moments.len().max(2) - 1;
    let last_column = (width - 1).min(4 * last);
    let place = |time: u64| moments.range(..time).count() * last_column / last;
    let bar = |row: &Row| {
        let from = place(row.invoked);
        let (to, end) = row.completed.map_or((last_column, '→'), |time| (place(time), '┤'));
        let mut bar = " ".repeat(from);
        if to > from {
            bar.push('├');
            (from + 1..to).for_each(|_| bar.push('─'));
            bar.push(end);
        } else {
            bar.push('│');
        }
        bar
    };
    rows.iter().map(bar).collect()
}
