//! `quorate view --serve`: steps through a run in a browser. No past state is stored: to show the
//! state after a step, the run is repeated up to that step, and to show what a fault changed, it is
//! repeated without the fault.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::flag_value_parsers::plural;
use quorate_cli_core::output::Output;
use quorate_history::Error;
use quorate_page::TracedRun;
use quorate_page::trace::{self, Kind, TraceEvent};
use quorate_sim::cluster::{self, Outcome, RunOptions};
use quorate_sim::repro::Repro;
use quorate_sim::schedule::Schedule;
use serde_json::{Value, json};
use tiny_http::{Header, Request, Response, Server};

/// A content type and a body, or the text of an error.
type Answer = Result<(&'static str, Vec<u8>), String>;

struct CachedRun {
    schedule: Arc<Schedule>,
    outcome: Outcome,
    events: Vec<TraceEvent>,
    /// The difference from the schedule in the file, in words.
    changes: String,
}

pub fn serve(repro: &Path, address: SocketAddr, output: &Output) -> Result<Exit, Error> {
    let file = repro.join("repro.toml");
    let file = if file.is_file() { &file } else { repro };
    let repro = Repro::read(file).map_err(|error| {
        Error::with_remedy(
            error.to_string(),
            "--serve is for simulated runs: name a run's folder that has a repro.toml",
        )
    })?;
    let server = Server::http(address).map_err(|error| {
        let what = format!("cannot listen at {address}: {error}");
        Error::with_remedy(what, "choose another port, or leave it out for a free one")
    })?;
    let url = format!("http://{}", server.server_addr());
    match output.is_json() {
        true => output.json(&json!({ "url": url })),
        false => output.data(format_args!("open     {url}\nstop     with ^C")),
    }
    let mut runs = BTreeMap::new();
    for request in server.incoming_requests() {
        let answer = answer(&request, &repro.schedule, &mut runs);
        // The client may be gone.
        let _ = match answer {
            Ok((kind, body)) => {
                let kind = Header::from_bytes("Content-Type", kind).expect("it is a header");
                request.respond(Response::from_data(body).with_header(kind))
            }
            Err(wrong) => request.respond(Response::from_string(wrong).with_status_code(400)),
        };
    }
    Ok(Exit::Success)
}

fn answer(
    request: &Request,
    schedule: &Arc<Schedule>,
    runs: &mut BTreeMap<String, CachedRun>,
) -> Answer {
    let (path, query) = request.url().split_once('?').unwrap_or((request.url(), ""));
    let parameters: BTreeMap<&str, &str> =
        query.split('&').filter_map(|part| part.split_once('=')).collect();
    let in_json = |value: &Value| Ok(("application/json", value.to_string().into_bytes()));
    match path {
        "/" => return Ok(("text/html; charset=utf-8", include_bytes!("debugger.html").to_vec())),
        "/faults" => {
            let fault = |fault: &quorate_engine::ScheduledFault| json!({ "text": fault.fault.to_string(), "at": fault.at.as_nanos() });
            return in_json(&schedule.faults.iter().map(fault).collect());
        }
        _ => {}
    }
    let run = variant(&parameters, schedule, runs)?;
    match path {
        "/page" => Ok(("text/html; charset=utf-8", page(run).map_err(|error| error.to_string())?)),
        "/outcome" => in_json(&json!({ "text": match &run.outcome.failure {
            Some(failure) => failure.headline(),
            None => "no violation".to_owned(),
        } })),
        "/state" => {
            let (step, about) = step(&parameters, &run.events)?;
            let mut found = cluster::rewind(&run.schedule, step)?.ok_or("the run ends before")?;
            found["about"] = json!(about);
            in_json(&found)
        }
        other => Err(format!("there is no {other}")),
    }
}

/// Runs the schedule with the faults that the query disables or moves, and caches the run.
fn variant<'r>(
    parameters: &BTreeMap<&str, &str>,
    schedule: &Arc<Schedule>,
    runs: &'r mut BTreeMap<String, CachedRun>,
) -> Result<&'r CachedRun, String> {
    let list = |name: &str| {
        let all = parameters.get(name).copied().unwrap_or_default();
        all.split(',').filter(|part| !part.is_empty()).map(str::to_owned).collect::<Vec<_>>()
    };
    let (off, at) = (list("off"), list("at"));
    let changes = match (off.len(), at.len()) {
        (0, 0) => String::new(),
        (off, 0) => format!(", without {}", plural(off as u64, "fault")),
        (0, at) => format!(", with {} moved", plural(at as u64, "fault")),
        (off, at) => format!(", without {} and with {at} moved", plural(off as u64, "fault")),
    };
    let name = format!("{off:?} {at:?}");
    if !runs.contains_key(&name) {
        let mut changed = Schedule::clone(schedule);
        for moved in at {
            let (number, time) = moved.split_once(':').ok_or("write NUMBER:NANOSECONDS")?;
            let number: usize = number.parse().map_err(|_| "a fault has a number")?;
            let fault = changed.faults.get_mut(number).ok_or("there is no such fault")?;
            let time: u64 = time.parse().map_err(|_| "a time is a number of nanoseconds")?;
            fault.at = quorate_engine::WorldTime::ZERO + quorate_engine::Nanos::from_nanos(time);
        }
        let mut number = 0;
        changed.faults.retain(|_| {
            number += 1;
            !off.contains(&(number - 1).to_string())
        });
        let schedule = Arc::new(changed);
        let mut outcome = cluster::run(&schedule, RunOptions { trace: true })?;
        let events = trace::from_lines(&std::mem::take(&mut outcome.trace));
        runs.insert(name.clone(), CachedRun { schedule, outcome, events, changes });
    }
    Ok(&runs[&name])
}

fn page(run: &CachedRun) -> std::io::Result<Vec<u8>> {
    let CachedRun { schedule, outcome, .. } = run;
    let finding = outcome.failure.as_ref().map(|failure| failure.finding(&outcome.history));
    let title = format!("{}, seed {}{}", schedule.scenario, schedule.seed, run.changes);
    let mut page = Vec::new();
    TracedRun::new(title, &outcome.history, &run.events, finding).write_page(&mut page)?;
    Ok(page)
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
        let step = u64::try_from(from + by).ok().filter(|step| *step <= last);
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
