//! The data for the page's space-time diagram: a row for each event and for each line of output.

use serde::Serialize;

use crate::explanation::Explanation;
use crate::explanation::causal_links::{CausalLinks, nodes_of};
use crate::explanation::describe_event::Sentence;
use crate::string_table::StringTable;
use crate::trace::{DiskAction, Kind, Output, TraceEvent};

/// Rows and lanes are identified by their indexes.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Diagram {
    lanes: Vec<Lane>,
    rows: Rows,
    texts: Vec<String>,
    /// The messages that never arrive.
    undelivered: Vec<Undelivered>,
    faults: Vec<Fault>,
    /// The rows of the explanation, with its sentences.
    cause: Vec<(usize, String)>,
}

#[derive(Debug, Serialize)]
struct Lane {
    name: String,
    /// The diagram shows a server's lane even if it has no part in the explanation.
    is_server: bool,
}

/// One entry for each row.
#[derive(Debug, Default, Serialize)]
struct Rows {
    /// The time since the row before.
    after: Vec<u64>,
    /// The step's number, minus that of the last row with a lane.
    step: Vec<i64>,
    /// -1 for an event of the world.
    lane: Vec<i64>,
    mark: Vec<u8>,
    /// How many rows earlier the arriving message was sent; 0 without one.
    sender: Vec<usize>,
    text: Vec<u32>,
}

/// How a row is drawn on its lane; `MARKS` in `diagram.js` has the same order.
#[derive(Clone, Copy)]
enum Mark {
    Step,
    Write,
    Sync,
    Start,
    End,
    Fault,
    Stdout,
    Stderr,
}

#[derive(Debug, Serialize)]
struct Undelivered {
    row: usize,
    lane: usize,
    /// If false, the message is still in flight when the trace ends.
    is_lost: bool,
}

#[derive(Debug, Serialize)]
struct Fault {
    from: usize,
    to: usize,
    /// Empty if the fault strikes all nodes.
    lanes: Vec<usize>,
}

pub(crate) fn of(
    links: &CausalLinks<'_>,
    sentences: &[Sentence],
    explanation: Explanation,
) -> Diagram {
    let nodes: Vec<u32> = links.nodes.iter().copied().collect();
    let lane = |node: u32| nodes.binary_search(&node).ok();
    let lanes = nodes
        .iter()
        .map(|node| Lane { name: links.name(*node), is_server: links.is_server(*node) });
    let mut diagram = Diagram { lanes: lanes.collect(), ..Diagram::default() };
    let (mut texts, mut row_of) = (StringTable::default(), Vec::with_capacity(links.events.len()));
    let (mut time, mut step) = (0, 0);
    for (position, (event, sentence)) in links.events.iter().zip(sentences).enumerate() {
        let rows = &mut diagram.rows;
        let row = rows.text.len();
        row_of.push(row);
        let is_message = matches!(event.kind, Kind::Message { .. });
        let sender =
            links.causes[position].filter(|_| is_message).map_or(0, |cause| row - row_of[cause]);
        // A step that only prints gets only the rows of its output.
        let own = sentence.without_output().map(|text| (mark(event), sender, text));
        let lines = event.output.iter().map(|line| {
            let mark = if matches!(line, Output::Stderr(_)) { Mark::Stderr } else { Mark::Stdout };
            (mark, 0, line.text().to_owned())
        });
        for (mark, sender, text) in own.into_iter().chain(lines) {
            let number = event.step.map_or(step, |number| number as i64);
            rows.after.push(event.time.saturating_sub(time));
            rows.step.push(number.wrapping_sub(step));
            rows.lane.push(event.node.and_then(lane).map_or(-1, |lane| lane as i64));
            rows.mark.push(mark as u8);
            rows.sender.push(sender);
            rows.text.push(texts.intern(&text));
            (time, step) = (time.max(event.time), number);
        }
    }
    for (position, event) in links.events.iter().enumerate() {
        for (index, sent) in event.sent.iter().enumerate() {
            if let Some(lane) =
                lane(sent.to).filter(|_| !links.arrived.contains_key(&(position, index)))
            {
                let is_lost = links.undelivered.contains_key(&(position, index));
                diagram.undelivered.push(Undelivered { row: row_of[position], lane, is_lost });
            }
        }
        if let Kind::Fault { fault, .. } = &event.kind {
            let lasts = ["for_ns", "down_for_ns"].iter().any(|field| fault[*field].is_u64());
            let open_end = if lasts { links.events.len() - 1 } else { position };
            let end = links.fault_ends.get(&position).copied().unwrap_or(open_end);
            let lanes = nodes_of(fault).into_iter().filter_map(lane).collect();
            diagram.faults.push(Fault { from: row_of[position], to: row_of[end], lanes });
        }
    }
    let steps = explanation.steps.into_iter();
    diagram.cause = steps.map(|step| (row_of[step.position], step.text)).collect();
    diagram.texts = texts.all;
    diagram
}

fn mark(event: &TraceEvent) -> Mark {
    let does = |actions: &[DiskAction]| event.disk.iter().any(|it| actions.contains(&it.action));
    match &event.kind {
        kind if kind.ends_process() => Mark::End,
        Kind::Boot { .. } if event.error.is_none() => Mark::Start,
        Kind::Fault { .. } | Kind::Damage { .. } => Mark::Fault,
        _ if event.error.is_some() || event.disk.iter().any(|it| it.fate.is_some()) => Mark::Fault,
        _ if does(&[DiskAction::Sync, DiskAction::SyncDir]) => Mark::Sync,
        _ if !event.disk.is_empty() => Mark::Write,
        _ => Mark::Step,
    }
}
