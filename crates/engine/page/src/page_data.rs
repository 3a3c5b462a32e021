//! The data for the page's script: columns of numbers, since a million objects would take seconds
//! to read.

use std::collections::BTreeMap;

use quorate_history::{EtcdOp, EtcdResponse, EventKind, History, Op, OpResult, OperationId, Step};
use serde::Serialize;

use crate::describe_operations::key_of as key;
use crate::explanation::{DescribedRun, Explanation};
use crate::picture::{self, Picture};
use crate::space_time_diagram::{self, Diagram};
use crate::string_table::StringTable;
use crate::timeline_lanes::{self, Member, Span};
use crate::trace::Kind;
use crate::{Anomaly, TracedRun, Wording};

/// All times are in nanoseconds.
#[derive(Debug, Serialize)]
pub(crate) struct PageData {
    title: String,
    finding: Option<Finding>,
    anomalies: Vec<Anomaly>,
    operations: Columns,
    /// The distinct descriptions of operations. `Columns::text` has indexes into them.
    texts: Vec<String>,
    /// By the clients' numbers.
    #[serde(skip_serializing_if = "Option::is_none")]
    client_names: Option<serde_json::Map<String, serde_json::Value>>,
    pub(crate) faults: Vec<Span>,
    leases: Vec<Lease>,
    notes: Vec<Span>,
    pub(crate) members: Vec<Member>,
    diagram: Option<Diagram>,
    #[serde(skip_serializing_if = "Option::is_none")]
    picture: Option<Picture>,
    /// When the trace ends.
    pub(crate) until: u64,
    /// Whether the times are real, and not just the order of events.
    is_timed: bool,
}

#[derive(Debug, Serialize)]
struct Finding {
    sentences: Vec<String>,
    /// Positions in the columns of operations.
    operations: Vec<usize>,
    wrong: Option<usize>,
    valid_until: Option<u64>,
    at: Option<u64>,
    is_sound: bool,
}

/// One entry for each operation, in order of invocation.
#[derive(Debug, Default, Serialize)]
struct Columns {
    /// Delta-encoded, like `line`, which halves the size of the page.
    id: Vec<i64>,
    client: Vec<u64>,
    /// The time since the operation before was invoked.
    after: Vec<u64>,
    /// How long the operation took; -1 without an end.
    took: Vec<i64>,
    /// 0 answered, 1 failed, 2 unknown, 3 a watch.
    outcome: Vec<u8>,
    text: Vec<u32>,
    /// The line in the history's file, or 0; delta-encoded.
    line: Vec<i64>,
    /// The revision at which a store answered; 0 without one.
    revision: Vec<u64>,
}

/// One operation, read back from the columns.
pub(crate) struct Operation<'t> {
    pub(crate) client: u64,
    pub(crate) from: u64,
    pub(crate) to: Option<u64>,
    pub(crate) text: &'t str,
}

impl PageData {
    pub(crate) fn each_operation(&self) -> impl Iterator<Item = Operation<'_>> {
        let Columns { client, after, took, text, .. } = &self.operations;
        let mut from = 0;
        (0..client.len()).map(move |at| {
            from += after[at];
            let to = u64::try_from(took[at]).ok().map(|took| from + took);
            Operation { client: client[at], from, to, text: &self.texts[text[at] as usize] }
        })
    }
}

struct HistoryOperation<'h> {
    at: usize,
    client: u64,
    op: &'h Op,
    end: Option<(u64, &'h Step)>,
}

/// All data of the page, and the explanation that it opens on.
pub(crate) fn with_diagram(run: &TracedRun<'_>) -> (PageData, Explanation) {
    if run.events.is_empty() {
        return (of(run), Explanation::default());
    }
    let described = DescribedRun::new(run.events, run.history);
    let (diagram, explanation) = space_time_diagram::of(run, &described);
    let picture = picture::of_run(run, &described, &explanation);
    (PageData { diagram: Some(diagram), picture, ..of(run) }, explanation)
}

/// The data of the time line.
pub(crate) fn of(page: &TracedRun<'_>) -> PageData {
    let history = page.history;
    let mut found: BTreeMap<OperationId, usize> = BTreeMap::new();
    let mut operations: Vec<(OperationId, HistoryOperation<'_>)> = Vec::new();
    let traced_faults = if has_true_faults(history) { &[] } else { page.events };
    let (mut faults, mut notes) = (Vec::new(), Vec::new());
    for (at, event) in history.events().iter().enumerate() {
        match &event.kind {
            EventKind::Operation { client, id, step: Step::Invoke(op) } => {
                found.insert(*id, operations.len());
                operations.push((*id, HistoryOperation { at, client: client.0, op, end: None }));
            }
            EventKind::Operation { id, step, .. } => {
                if let Some(position) = found.get(id) {
                    operations[*position].1.end = Some((event.time.0, step));
                }
            }
            EventKind::Fault(fault) if traced_faults.is_empty() || fault["at_ns"].is_null() => {
                faults.extend(timeline_lanes::fault(event.time.0, fault, page.events));
            }
            EventKind::Fault(_) => {}
            EventKind::Note(text) => {
                notes.push(Span { from: event.time.0, to: None, text: text.clone() });
            }
        }
    }
    for event in traced_faults {
        if let Kind::Fault { fault, .. } = &event.kind {
            faults.extend(timeline_lanes::fault(event.time, fault, page.events));
        }
    }
    let (columns, texts) = to_columns(page, &operations);
    let position = |id: &OperationId| found.get(id).copied();
    let finding = page.finding.as_ref().map(|finding| Finding {
        sentences: finding.sentences.clone(),
        operations: finding.operations.iter().filter_map(position).collect(),
        wrong: finding.wrong.as_ref().and_then(position),
        valid_until: finding.valid_until,
        at: finding.at,
        is_sound: finding.is_sound,
    });
    PageData {
        title: page.title.clone(),
        diagram: None,
        picture: None,
        finding,
        anomalies: page.anomalies.clone(),
        leases: leases(history),
        operations: columns,
        texts: texts.into_list(),
        client_names: history.header().client_names().cloned(),
        faults,
        notes,
        members: timeline_lanes::members(page.events),
        until: page.events.last().map_or(0, |event| event.time),
        is_timed: history.location(0).is_none_or(|place| place.is_timed),
    }
}

/// Whether a history has its faults as they happened, with their ends. Other histories may have
/// only the plan, and then the trace knows better.
fn has_true_faults(history: &History) -> bool {
    let mut kinds = history.events().iter().map(|event| &event.kind);
    kinds.any(|kind| matches!(kind, EventKind::Fault(fault) if fault.get("ended_ns").is_some()))
}

fn to_columns(
    page: &TracedRun<'_>,
    operations: &[(OperationId, HistoryOperation<'_>)],
) -> (Columns, StringTable) {
    let history = page.history;
    let mut texts = StringTable::default();
    // Descriptions omit the key if the history has only one.
    let mut keys = operations.iter().filter_map(|(_, found)| key(found.op));
    let first = keys.next();
    let wording = Wording::of(history);
    // These keys name functions, and so are part of the descriptions.
    let are_keys_functions = wording == Wording::Queues && history.header().own_rules().is_some();
    let has_keys = !are_keys_functions && keys.any(|key| Some(key) != first);
    let mut columns = Columns::default();
    let (mut before, mut last) = (0, (0, 0));
    for (id, HistoryOperation { at, client, op, end }) in operations {
        let begun = history.events()[*at].time.0;
        let is_watch = matches!(op, Op::Etcd(EtcdOp::Watch(_)));
        let line = history.location(*at).map_or(0, |place| i64::from(place.line));
        columns.id.push((id.0 as i64).wrapping_sub(last.0));
        columns.line.push(line - last.1);
        last = (id.0 as i64, line);
        columns.client.push(*client);
        columns.after.push(begun.saturating_sub(before));
        before = before.max(begun);
        let took = end.map(|(ended, _)| i64::try_from(ended.saturating_sub(begun)));
        columns.took.push(took.and_then(Result::ok).unwrap_or(-1));
        columns.outcome.push(match end {
            _ if is_watch => 3,
            Some((_, Step::Ok(_))) => 0,
            Some((_, Step::Fail(_))) => 1,
            _ => 2,
        });
        let (_, end) = end.unzip();
        let text = match (op, end) {
            // In a run, the time line and the explanation use the same words.
            (Op::Etcd(_), Some(Step::Ok(answer))) if !page.events.is_empty() => {
                format!("{} → {}", wording.request(op), wording.answer(answer))
            }
            (Op::Etcd(_), Some(Step::Fail(error) | Step::Info(error)))
                if !page.events.is_empty() =>
            {
                format!("{} → {error}", wording.request(op))
            }
            (Op::Etcd(_), _) if !page.events.is_empty() => wording.request(op),
            _ => wording.operation(op, end),
        };
        columns.text.push(texts.intern(&match key(op) {
            Some(key) if has_keys => match str::from_utf8(key) {
                Ok(key) => format!("{key}: {text}"),
                Err(_) => format!("{}: {text}", wording.key(key)),
            },
            _ => text,
        }));
        columns.revision.push(match end {
            Some(Step::Ok(OpResult::Etcd(answer))) => answer.revision.map_or(0, |it| it.0),
            _ => 0,
        });
    }
    (columns, texts)
}

/// The interval in which a lease existed, according to the responses to clients.
#[derive(Debug, Serialize)]
struct Lease {
    #[serde(flatten)]
    span: Span,
    /// The first client that has got or renewed it.
    client: u64,
}

fn leases(history: &History) -> Vec<Lease> {
    let mut requested: BTreeMap<OperationId, &EtcdOp> = BTreeMap::new();
    let mut leases: BTreeMap<i64, Lease> = BTreeMap::new();
    for event in history.events() {
        let EventKind::Operation { id, step, client } = &event.kind else { continue };
        let now = event.time.0;
        match step {
            Step::Invoke(Op::Etcd(
                op @ (EtcdOp::LeaseGrant { .. }
                | EtcdOp::LeaseKeepAlive { .. }
                | EtcdOp::LeaseRevoke { .. }),
            )) => {
                requested.insert(*id, op);
            }
            Step::Ok(OpResult::Etcd(answer)) => match (requested.remove(id), &answer.response) {
                (Some(EtcdOp::LeaseRevoke { id }), _) => {
                    leases.entry(id.0).and_modify(|lease| lease.span.to = Some(now));
                }
                (Some(_), EtcdResponse::Lease(lease)) => {
                    let (Some(id), Some(ttl)) = (lease.id, lease.ttl) else { continue };
                    let ttl_ns = ttl.max(0).unsigned_abs().saturating_mul(1_000_000_000);
                    let span = Span { from: now, to: None, text: format!("lease {}", id.0) };
                    let known = leases.entry(id.0).or_insert(Lease { span, client: client.0 });
                    known.span.to = Some(now.saturating_add(ttl_ns));
                }
                _ => {}
            },
            _ => {}
        }
    }
    leases.into_values().collect()
}
