//! The routes that look into a run: its whole page, its outcome, and the members after a step.
//!
//! In each, the query may leave planned faults out (`off=0,2`) or move them (`at=1:NANOSECONDS`).

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_base::counts::plural;
use quorate_engine::WorldTime;
use quorate_page::trace::{Kind, TraceEvent};
use quorate_sim::cluster::rewind_steered;
use quorate_sim::schedule::Steered;
use serde_json::json;

use super::answer::{Answer, in_html, in_json};
use super::session::{Run, Session};

pub(super) fn answer(path: &str, parameters: &BTreeMap<&str, &str>, session: &Session) -> Answer {
    let variant = variant(parameters, &session.run)?;
    let (run, remark) = variant.as_ref().map_or((&session.run, ""), |(run, it)| (run, it));
    match path {
        "/faults" => in_json(&session.planned_faults()),
        "/page" => in_html(|page| run.traced(remark).write_page(page)),
        "/outcome" => in_json(&json!({ "text": match &run.outcome.failure {
            Some(failure) => failure.headline(),
            None => "no violation".to_owned(),
        } })),
        "/state" => {
            let (step, about) = step(parameters, &run.outcome.trace)?;
            let Steered { plan, interventions } = Steered::clone(&run.schedule);
            let found = rewind_steered(&Arc::new(plan), &interventions, step)?;
            let mut found = found.ok_or("the run ends before")?;
            found["about"] = json!(about);
            in_json(&found)
        }
        other => Err(format!("there is no {other}")),
    }
}

/// The run with the faults that the query leaves out or moves, if any, and that difference in words.
fn variant(parameters: &BTreeMap<&str, &str>, run: &Run) -> Result<Option<(Run, String)>, String> {
    let list = |name: &str| {
        let all = parameters.get(name).copied().unwrap_or_default();
        Vec::from_iter(all.split(',').filter(|part| !part.is_empty()))
    };
    let (off, at) = (list("off"), list("at"));
    let remark = match (off.len(), at.len()) {
        (0, 0) => return Ok(None),
        (off, 0) => format!(", without {}", plural(off as u64, "fault")),
        (0, at) => format!(", with {} moved", plural(at as u64, "fault")),
        (off, at) => format!(", without {} and with {at} moved", plural(off as u64, "fault")),
    };
    let mut changed = Steered::clone(&run.schedule);
    for moved in at {
        let (number, time) = moved.split_once(':').ok_or("write NUMBER:NANOSECONDS")?;
        let number: usize = number.parse().map_err(|_| "a fault has a number")?;
        let fault = changed.plan.faults.get_mut(number).ok_or("there is no such fault")?;
        let time: u64 = time.parse().map_err(|_| "a time is a number of nanoseconds")?;
        fault.at = WorldTime::from_nanos(time);
    }
    let mut number = 0;
    changed.plan.faults.retain(|_| {
        number += 1;
        !off.contains(&(number - 1).to_string().as_str())
    });
    let run = Run::of(Arc::new(changed), run.window.clone()).map_err(|error| error.to_string())?;
    Ok(Some((run, remark)))
}

/// Finds the step that the query names: by time, or as the next or previous step of a kind. Returns
/// it with a description.
fn step(
    parameters: &BTreeMap<&str, &str>,
    trace: &[TraceEvent],
) -> Result<(u64, Option<String>), String> {
    let number = |name: &str| parameters.get(name).and_then(|text| text.parse::<i64>().ok());
    let steps = |event: &TraceEvent| event.step;
    let last = trace.iter().rev().find_map(steps).ok_or("the run has no step")?;
    if let Some(time) = number("time") {
        let before = |event: &&TraceEvent| i64::try_from(event.time).is_ok_and(|at| at <= time);
        let step = trace.iter().take_while(before).filter_map(steps).last();
        return Ok((step.unwrap_or(0), None));
    }
    let (from, by) = (number("step").ok_or("which step?")?, number("by").unwrap_or(1));
    let to = parameters.get("to").copied().unwrap_or("step");
    if to == "step" {
        let step = u64::try_from(from.saturating_add(by)).ok().filter(|step| *step <= last);
        return Ok((step.ok_or("there is no such step")?, None));
    }
    let mut found = steps_of_kind(to, trace);
    found.retain(|(step, _)| if by < 0 { (*step as i64) < from } else { (*step as i64) > from });
    let next = if by < 0 { found.pop() } else { found.into_iter().next() };
    let side = if by < 0 { "earlier" } else { "later" };
    next.ok_or_else(|| format!("there is no {side} {to}"))
}

/// The steps with an election, a commit or a fault, depending on `kind`, each with a description.
fn steps_of_kind(kind: &str, trace: &[TraceEvent]) -> Vec<(u64, Option<String>)> {
    let (mut found, mut struck, mut committed) = (Vec::new(), Vec::new(), 0);
    let mut leads = BTreeMap::new();
    for event in trace {
        if let Kind::Fault { text, .. } = &event.kind {
            struck.push(text.as_str());
        }
        let Some((step, node)) = event.step.zip(event.node) else { continue };
        let term = event.field("term").as_u64().unwrap_or(0);
        let is_elected = event.field("role") == "leader" && leads.insert(node, term) != Some(term);
        let commit = event.field("commit").as_u64().unwrap_or(0);
        match kind {
            "election" if is_elected => {
                found.push((step, Some(format!("n{node} leads in term {term}"))));
            }
            "commit" if commit > committed => {
                found.push((step, Some(format!("up to entry {commit} is committed"))));
            }
            "fault" if !struck.is_empty() => found.push((step, Some(struck.join(", ")))),
            _ => {}
        }
        struck.clear();
        committed = committed.max(commit);
    }
    found
}
