//! Detects nondeterminism by running a schedule twice. If the runs differ, neither result can be
//! blamed on a fault.

use std::sync::Arc;
use std::time::Duration;

use quorate_base::stopwatch::Stopwatch;
use serde_json::{Value, json};

use crate::WorldTime;
use crate::campaign::outcome::failure::NONDETERMINISM;
use crate::campaign::subject::{RunFor, Schedule};
use crate::campaign::{Failure, FailureKind, Outcome};
use crate::trace::TraceEvent;

/// The search for two traces that differ ends after this many runs, or this much real time.
const MAX_TRACED_RUNS: usize = 20;
const SEARCH_TIMEOUT: Duration = Duration::from_secs(5);
/// A report quotes at most this many characters of an event's field.
const MAX_QUOTED_CHARS: usize = 200;

/// Whether two runs of a schedule were the same.
pub(crate) fn are_equal(one: &Outcome, other: &Outcome) -> bool {
    let [one, other] = [one, other]
        .map(|run| (run.trace_hash, &run.failure, run.history.as_ref().map(|it| it.events())));
    one == other
}

/// The failure of a schedule whose runs differed, and ended with these failures.
pub(crate) fn explain<S: Schedule>(schedule: &Arc<S>, ends: [Option<&Failure>; 2]) -> Failure {
    let trace = || schedule.run(RunFor::Trace).map(|run| run.trace).unwrap_or_default();
    let (first, watch) = (trace(), Stopwatch::start());
    let runs = (1..MAX_TRACED_RUNS).take_while(|_| !watch.is_over(Some(SEARCH_TIMEOUT)));
    let (event, difference) = match runs.map(|_| trace()).find(|other| *other != first) {
        Some(other) => {
            let same = first.iter().zip(&other).take_while(|(one, other)| one == other).count();
            let (one, other) = (first.get(same), other.get(same));
            let event = one.or(other).expect("one trace goes on").clone();
            let words =
                format!("first at {}: {}", name(&**schedule, &event), difference(one, other));
            (Some(event), words)
        }
        // No traced run differed. The run that did had diverged by the step at which it failed.
        None => {
            let end = ends.into_iter().flatten().map(|failure| failure.step).min();
            let event = first.iter().rfind(|event| event.step.is_some() && event.step < end);
            let words = event.map(|event| format!("at the latest at {}", name(&**schedule, event)));
            (event.cloned(), words.unwrap_or("but not in the events that a trace has".to_owned()))
        }
    };
    let mut message = format!("two runs of the same schedule differ\n  {difference}");
    if ends != [None; 2] {
        let [one, other] = ends.map(|end| match end {
            Some(failure) => format!("fails with {}: {}", failure.violation, failure.message),
            None => "passes".to_owned(),
        });
        message += &format!("\n  one run {one}\n  the other {other}");
    }
    message += &format!("\n  the usual causes: {}", S::NONDETERMINISM);
    let TraceEvent { time, step, .. } = event.unwrap_or_default();
    let statement = "a schedule gives the same run each time, byte by byte";
    Failure::new(FailureKind::Invariant, NONDETERMINISM, statement, message)
        .at(WorldTime::from_nanos(time), step.unwrap_or(0))
}

fn name(schedule: &impl Schedule, event: &TraceEvent) -> String {
    let kind = json!(event.kind)["event"].as_str().unwrap_or_default().to_owned();
    let node = event.node.map(|node| format!(" of {}", schedule.node_name(crate::NodeId(node))));
    let node = node.unwrap_or_default();
    format!("the event '{kind}'{node} at {}", WorldTime::from_nanos(event.time))
}

/// The first field in which two events differ.
fn difference(one: Option<&TraceEvent>, other: Option<&TraceEvent>) -> String {
    if one.is_none() || other.is_none() {
        return "one run has ended before it".to_owned();
    }
    let events = [json!(one), json!(other)];
    let mut fields = events.iter().filter_map(Value::as_object).flat_map(|event| event.keys());
    let field = fields.find(|field| events[0][field] != events[1][field]).map_or("", |it| it);
    let [one, other] = events.each_ref().map(|event| event[field].to_string());
    // Long values are quoted from shortly before their difference.
    let same = one.chars().zip(other.chars()).take_while(|(one, other)| one == other).count();
    let from = same.saturating_sub(MAX_QUOTED_CHARS / 2);
    let quote = |text: &str| String::from_iter(text.chars().skip(from).take(MAX_QUOTED_CHARS));
    format!("'{field}' is {} in one run, and {} in the other", quote(&one), quote(&other))
}
