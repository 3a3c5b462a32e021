//! Logs the lines that jobs print, also those that lack their newline because the job is killed,
//! waits, or is still running when the run ends.
//!
//! Programs write lines in pieces, so such a line may be only a beginning. A pattern that matches
//! however the line goes on counts at once. One that needs the line's end, such as `error$`, counts
//! only once a living job has added nothing for a long time.

use quorate_engine::campaign::{Case, FeatureKind, Source};
use quorate_engine::trace::{Entity, Kind, Output};
use quorate_engine::{Nanos, NodeId};
use quorate_linux::kernel::{JobId, Notice, OutputStream, UnfinishedLine};

use super::agenda::ScheduledEvent;
use super::clients::Clients;
use super::context::{Context, RunResult};
use super::jobs::{Job, Role};
use super::line_extent::Extent;
use super::parts::Parts;
use super::uncaught_errors;
use crate::failures::early_exit::{EarlyExit, Symptom, quote};
use crate::failures::headline;

/// How often the unfinished line of a program that is not ready is looked at. Most lines are
/// complete before the first look.
const CHECK_INTERVAL: Nanos = Nanos::from_millis(100);
/// A line that has not grown for this long is taken for complete.
const LINE_TIMEOUT: Nanos = Nanos::from_secs(10);
/// A run that waits for a line at its end takes no more steps than these for that.
const MAX_WAITING_STEPS: u64 = 1_000_000;

/// Keeps and traces a line that belongs to no protocol. Fails if the plan forbids it.
pub(super) fn log_line(
    cx: &mut Context<'_>,
    id: JobId,
    node: NodeId,
    stream: OutputStream,
    line: &str,
    extent: Extent,
) -> RunResult {
    cx.kernel.world.note_text(FeatureKind::Output, line);
    let output = if stream == OutputStream::Output { Output::Stdout } else { Output::Stderr };
    cx.trace_step(node, Kind::Run, |step| step.output.push(output(line.to_owned())));
    cx.jobs.output.push(node, line, cx.kernel.now());
    if cx.rules.keeps_output {
        if stream == OutputStream::Error {
            cx.jobs.lines_on_stderr.insert(cx.jobs.kept_output.len());
        }
        cx.jobs.kept_output.push(line.to_owned());
        cx.jobs.kept_output_times.push(cx.kernel.now());
        cx.jobs.ends_on_stderr = stream == OutputStream::Error;
    }
    let job = cx.jobs.running_or_ended(id).expect("the job is known");
    job.last_lines.push(line);
    job.last_line_at = cx.kernel.now();
    uncaught_errors::handle_line(cx, id, stream, line);
    if let Some(line) = cx.checks.fails_on.as_ref().and_then(|it| extent.matching_text(it, line)) {
        let printed = format!("{} has printed", cx.plan.name_of(node));
        let job = cx.jobs.running_or_ended(id).expect("the job is known");
        let message = headline::ending_in(&printed, &line) + &job.last_lines.brief();
        let line = quote(&line);
        let symptom = Symptom {
            message,
            case: Case::of_foreign_text(&cx.plan.within_group(node, &line), Source::Output),
            about: vec![Entity::Text(line)],
            timeout: None,
        };
        return cx.fail_unless_known(EarlyExit::ForbiddenOutput(symptom.on([node])));
    }
    Ok(())
}

/// Looks at a job's unfinished lines from time to time, for as long as one may make it ready.
pub(super) fn watch_for_readiness(cx: &mut Context<'_>, parts: &Parts, id: JobId) {
    let program = cx.jobs.program_of(id);
    if program.is_some_and(|(node, number)| parts.nodes.awaits_line(node, number))
        && let Some(job) = cx.jobs.get_mut(id).filter(|job| !job.is_watched)
    {
        job.is_watched = true;
        cx.after(CHECK_INTERVAL, ScheduledEvent::UnfinishedLine(id));
    }
}

/// Returns whether an unfinished line has made its program ready.
pub(super) fn check_readiness(cx: &mut Context<'_>, parts: &mut Parts, id: JobId) -> bool {
    let Some((node, number)) = cx.jobs.program_of(id) else { return false };
    cx.jobs.get_mut(id).into_iter().for_each(|job| job.is_watched = false);
    for line in Vec::from_iter(cx.kernel.unfinished_lines().filter(|it| it.job == id)) {
        let extent = extent_of(cx, &line);
        if parts.nodes.handle_line(node, number, &line.text, line.writer, extent, cx.now()) {
            return true;
        }
        watch_for_readiness(cx, parts, id);
    }
    false
}

/// Logs a line on which no part acts any more, since its job or the run is over.
pub(super) fn log_last_line(
    cx: &mut Context<'_>,
    parts: &Parts,
    id: JobId,
    stream: OutputStream,
    line: &str,
    extent: Extent,
) -> RunResult {
    match cx.jobs.running_or_ended(id) {
        Some(&mut Job { node, role, .. }) if is_log(&*parts.clients, role, stream) => {
            log_line(cx, id, node, stream, line, extent)
        }
        _ => Ok(()),
    }
}

/// Logs what the jobs have printed and the run has not seen. A forbidden line among that was
/// printed before the run `ended`, so it takes the place of that end.
pub(super) fn finish_output(cx: &mut Context<'_>, parts: &Parts, ended: RunResult) -> RunResult {
    let is_forbidden = matches!(ended, Err(EarlyExit::ForbiddenOutput(_)));
    let mut logged = Ok(());
    while !is_forbidden && let Some(notice) = cx.kernel.take_notice() {
        logged = logged.and(log_notice(cx, parts, &notice));
    }
    let may_wait = ended.is_ok();
    let lines = Vec::from_iter(cx.kernel.unfinished_lines());
    let (doubtful, others): (Vec<_>, Vec<_>) =
        lines.into_iter().partition(|line| may_wait && is_doubtful(cx, line));
    for line in others {
        let extent = extent_of(cx, &line);
        logged = logged.and(log_last_line(cx, parts, line.job, line.stream, &line.text, extent));
    }
    if is_forbidden {
        ended
    } else {
        logged.and(ended).and_then(|()| wait_for(cx, parts, doubtful))
    }
}

fn log_notice(cx: &mut Context<'_>, parts: &Parts, notice: &Notice) -> RunResult {
    match notice {
        Notice::Output { job, stream, line, .. } => {
            log_last_line(cx, parts, *job, *stream, line, Extent::Whole)
        }
        Notice::CutLine { job, stream, line } => {
            log_last_line(cx, parts, *job, *stream, line, Extent::Beginning)
        }
        _ => Ok(()),
    }
}

/// Whether the verdict depends on how a line goes on.
fn is_doubtful(cx: &Context<'_>, line: &UnfinishedLine) -> bool {
    cx.checks.fails_on.as_ref().is_some_and(|pattern| {
        Extent::Whole.matches(pattern, &line.text)
            && !extent_of(cx, line).matches(pattern, &line.text)
    })
}

/// Lets the programs go on until these lines are complete, and logs them.
fn wait_for(cx: &mut Context<'_>, parts: &Parts, mut lines: Vec<UnfinishedLine>) -> RunResult {
    let until = cx.now().saturating_add(line_timeout(cx));
    let steps = cx.kernel.world.steps + MAX_WAITING_STEPS;
    while !lines.is_empty()
        && let Some(notice) = cx.supervisor.run_until(cx.kernel, until, steps)
    {
        if let Notice::Output { job, stream, .. } | Notice::CutLine { job, stream, .. } = notice
            && let Some(at) = lines.iter().position(|it| (it.job, it.stream) == (job, stream))
        {
            lines.remove(at);
            log_notice(cx, parts, &notice)?;
        }
    }
    let is_awaited = |line: &UnfinishedLine| {
        lines.iter().any(|it| (it.job, it.stream) == (line.job, line.stream))
    };
    for line in Vec::from_iter(cx.kernel.unfinished_lines().filter(is_awaited)) {
        log_last_line(cx, parts, line.job, line.stream, &line.text, extent_of(cx, &line))?;
    }
    Ok(())
}

fn extent_of(cx: &Context<'_>, line: &UnfinishedLine) -> Extent {
    match cx.now().since(line.written) >= line_timeout(cx) {
        true => Extent::Whole,
        false => Extent::Beginning,
    }
}

/// A node has to get ready within the run's timeouts, also by a line without a newline.
fn line_timeout(cx: &Context<'_>) -> Nanos {
    let shortest = cx.plan.machines.start_timeout.min(cx.plan.machines.recovery_timeout);
    LINE_TIMEOUT.min(Nanos::from_nanos(shortest.as_nanos() / 2))
}

/// Whether a job's stream has lines for people, and no protocol.
fn is_log(clients: &dyn Clients, role: Role, stream: OutputStream) -> bool {
    let is_for_clients = stream == OutputStream::Output && clients.read_output_of(role);
    stream != OutputStream::Assertions && role != Role::HealthCheck && !is_for_clients
}
