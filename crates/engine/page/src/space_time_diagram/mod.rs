//! The data for the page's space-time diagram of a run, and of its twin. An event has a row for
//! what its node did, and one for each request, packet and printed line.

mod periods;
mod rows;

use std::collections::BTreeSet;
use std::ops::Range;

use serde::Serialize;

use self::periods::Period;
use self::rows::Columns;
use crate::explanation::{DescribedRun, Explanation};
use crate::string_table::StringTable;
use crate::{Comparison, ExplainedStep, TracedRun, Twin};

/// The scripts that show a [`Diagram`].
pub(crate) const SCRIPT: &str = concat!(
    include_str!("../common.js"),
    include_str!("../diagram/runs.js"),
    include_str!("../diagram/lines.js"),
    include_str!("../diagram/long_list.js"),
    include_str!("../diagram/lanes.js"),
    include_str!("../diagram/drawing.js"),
    include_str!("../diagram/search.js"),
    include_str!("../diagram/table.js"),
    include_str!("../diagram/views.js"),
);

/// The twin goes on beyond the failure for a tenth of the time since the runs parted, which shows
/// what it does a little later than the failing run.
const TWIN_OVERTIME_DIVISOR: u64 = 10;

/// Lanes, texts and the rows of a run are identified by their indexes.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Diagram {
    /// The names of the nodes.
    lanes: Vec<String>,
    texts: Vec<String>,
    /// The run, and then its twin without the beginning that they share.
    runs: Vec<Run>,
    parting: Option<Parting>,
}

#[derive(Debug, Serialize)]
struct Parting {
    /// The entry of the schedule that the twin lacks.
    without: String,
    /// Whether the twin goes on after its last row.
    is_cut: bool,
}

#[derive(Debug, Default, Serialize)]
struct Run {
    rows: Columns,
    /// The number of rows before the runs part.
    shared: usize,
    /// The rows that have no counterpart in the other run.
    only: Vec<usize>,
    /// The rows of the report's steps, with its sentences.
    cause: Vec<(usize, String)>,
    /// The messages that never arrive.
    undelivered: Vec<Undelivered>,
    periods: Vec<Period>,
}

#[derive(Debug, Serialize)]
struct Undelivered {
    row: usize,
    lane: usize,
    /// If false, the message is still in flight when the trace ends.
    is_lost: bool,
}

/// One of the two runs, with what the explanation says of it.
struct Side<'a> {
    run: &'a DescribedRun<'a>,
    steps: &'a [ExplainedStep],
    only: &'a BTreeSet<usize>,
    /// Earlier events get rows only if they are among `steps` or `only`.
    first: usize,
    /// The events from here on get none.
    end: usize,
}

/// The diagram of a run, and the explanation that it opens on.
pub(crate) fn of(run: &TracedRun<'_>, described: &DescribedRun<'_>) -> (Diagram, Explanation) {
    let described_twin = run.twin.map(|twin| DescribedRun::new(twin.events, twin.history));
    let explanation = described.explain(run.finding.as_ref(), described_twin.as_ref());
    let mut failing = Side {
        run: described,
        steps: &explanation.steps,
        only: &BTreeSet::new(),
        first: 0,
        end: run.events.len(),
    };
    let Some(comparison) = &explanation.comparison else {
        return (of_sides(&[failing], 0), explanation);
    };
    let (twin, described_twin) = run.twin.zip(described_twin).expect("a comparison is with a twin");
    failing.only = &comparison.only_failing;
    let end = end_of_twin(run, &twin, comparison);
    let passing = Side {
        run: &described_twin,
        steps: &comparison.instead,
        only: &comparison.only_passing,
        first: comparison.shared,
        end,
    };
    let parting = Parting { without: twin.without.to_owned(), is_cut: end < twin.events.len() };
    let diagram = of_sides(&[failing, passing], comparison.shared);
    (Diagram { parting: Some(parting), ..diagram }, explanation)
}

/// How many of the twin's events the page has.
fn end_of_twin(run: &TracedRun<'_>, twin: &Twin<'_>, comparison: &Comparison) -> usize {
    let ended = run.events.last().map_or(0, |event| event.time);
    let failed = run.finding.as_ref().and_then(|finding| finding.at).unwrap_or(ended);
    let parted = run.events.get(comparison.shared).map_or(ended, |event| event.time);
    let until = failed.saturating_add(failed.saturating_sub(parted) / TWIN_OVERTIME_DIVISOR);
    let in_time = twin.events.partition_point(|event| event.time <= until);
    comparison.instead.iter().map(|step| step.position + 1).fold(in_time, usize::max)
}

fn of_sides(sides: &[Side<'_>], shared: usize) -> Diagram {
    let nodes: BTreeSet<u32> =
        sides.iter().flat_map(|side| &side.run.links.nodes).copied().collect();
    let nodes = Vec::from_iter(nodes);
    let name = |node: &u32| {
        let side = sides.iter().find(|side| side.run.links.nodes.contains(node))?;
        Some(side.run.links.name(*node))
    };
    let mut texts = StringTable::default();
    let runs = sides.iter().map(|side| of_side(side, shared, &nodes, &mut texts)).collect();
    let lanes = nodes.iter().filter_map(name).collect();
    Diagram { lanes, texts: texts.into_list(), runs, parting: None }
}

fn of_side(side: &Side<'_>, shared: usize, nodes: &[u32], texts: &mut StringTable) -> Run {
    let links = &side.run.links;
    let lane = |node: u32| nodes.binary_search(&node).ok();
    let mut run = Run::default();
    let mut rows_of: Vec<Range<usize>> = Vec::with_capacity(side.end);
    for (position, event) in links.events[..side.end].iter().enumerate() {
        let first = run.rows.len();
        let steps = side.steps.iter().filter(|step| step.position == position);
        let is_only = side.only.contains(&position);
        if position < side.first && !is_only && steps.clone().next().is_none() {
            rows_of.push(first..first);
            continue;
        }
        let rows = rows::of_event(links, position, &side.run.sentences[position]);
        rows_of.push(first..first + rows.len());
        let told = first + rows.iter().position(|row| !row.mark.is_packet()).unwrap_or(0);
        run.cause.extend(steps.map(|step| (told, step.text.clone())));
        for (number, row) in (first..).zip(&rows) {
            let sender = row.sent_in.and_then(|sender| rows_of[sender].clone().next());
            run.rows.push(event, row, sender, lane, texts);
            if is_only && !row.mark.is_packet() {
                run.only.push(number);
            }
        }
        for (index, sent) in event.sent.iter().enumerate() {
            if !sent.is_packet && !links.arrived.contains_key(&(position, index)) {
                let is_lost = links.undelivered.contains_key(&(position, index));
                let message = lane(sent.to).map(|lane| Undelivered { row: first, lane, is_lost });
                run.undelivered.extend(message);
            }
        }
    }
    let row_of = |position: usize| rows_of.get(position).map_or(run.rows.len(), |rows| rows.start);
    run.periods = periods::of(links, row_of, lane);
    run.shared = row_of(shared);
    run
}
