//! The panics and the exceptions that programs print, and that they may outlive.
//!
//! A thread or a task that panics takes its work with it, while its process goes on and a cluster hides
//! the loss. Rust panics only for a bug, so that fails the run. Other languages print the same stack
//! trace for an error that they handle, so theirs are only counted.

use std::sync::LazyLock;

use quorate_engine::campaign::{Case, Source};
use quorate_engine::trace::{Entity, Kind};
use quorate_frames::{python, rust};
use quorate_linux::kernel::{JobId, OutputStream};
use regex_lite::Regex;

use super::agenda::ScheduledEvent;
use super::context::{Context, RunResult};
use super::jobs::Role;
use super::pending_errors::{TIME_TO_END, Uncaught};
use crate::failures::early_exit::{EarlyExit, Symptom, paragraph, quote};
use crate::failures::headline;
use crate::failures::known_failures::{matches_whole, pattern_for};

/// A program that panics in a loop would otherwise fill the memory.
const MAX_PENDING: usize = 100;

/// The words of a panic hook that prints its argument, and of those of color-eyre and tracing-panic.
static OTHER_HOOKS: LazyLock<Regex> = LazyLock::new(|| {
    let pattern =
        r"panicked at .*\.rs:\d+.*|The application panicked \(crashed\).*|A panic occurred.*\.rs.*";
    Regex::new(pattern).expect("the pattern is valid")
});
/// What Go's recoveries, C++ and the handlers of Node and Java say in one line.
static EXCEPTION: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = r"(?i)\bpanic: |panic serving|panic recovered|recovered (from )?(a )?panic|terminate called|(uncaught|unhandled) ?(promise ?)?(exception|rejection)";
    Regex::new(pattern).expect("the pattern is valid")
});
/// The patterns are slow, and each of their matches has one of these words.
const WORDS: [&str; 4] = ["panic", "terminate", "uncaught", "unhandled"];

/// Takes a line that a job has printed, and that is among its last lines already.
pub(super) fn handle_line(cx: &mut Context<'_>, id: JobId, stream: OutputStream, line: &str) {
    if !cx.rules.judges_errors || line.trim().is_empty() {
        return;
    }
    let job = cx.jobs.running_or_ended(id).expect("the job is known");
    let node = job.node;
    let role = job.role;
    // Tests fail by panics and exceptions, and only their exit code counts.
    if role == Role::Suite {
        return;
    }
    let exception = job.last_lines.errors().last_exception();
    let exception = exception.map(|(number, error)| (number, error.summary.clone()));
    let exception = exception.filter(|(number, _)| *number > job.last_exception);
    job.last_exception = exception.as_ref().map_or(job.last_exception, |(number, _)| *number);

    let lower = line.to_ascii_lowercase();
    let has_word = WORDS.iter().any(|word| lower.contains(word));
    let panic = has_word.then(|| panic_in(line)).flatten();
    let pending = &mut cx.checks.uncaught.0;
    let last = pending.iter().rposition(|it| it.job == id);
    let text = if let Some(found) = &panic {
        quote(found)
    } else if let Some(last) = last.filter(|at| pending[*at].awaits_message == Some(stream)) {
        return pending[last].add_message(line);
    } else if python::is_chain_link(line) {
        // The last error of a chain stands for it.
        last.filter(|at| !pending[*at].fails_run).map(|at| pending.remove(at));
        return;
    } else if matches!(role, Role::Client(_)) {
        // A client may give an operation up by dying, and the history then says so.
        return;
    } else if let Some((_, summary)) = exception.filter(|(_, it)| !it.contains("panicked at")) {
        summary
    } else if has_word && EXCEPTION.is_match(line) {
        quote(line)
    } else {
        return;
    };

    let follows_disk_error = cx.kernel.storage.disk(node).excuses_end(cx.now());
    // An action's command is repeated if it fails, like a client.
    let may_die = follows_disk_error || matches!(role, Role::Client(_) | Role::Action);
    let has_message_line = line.ends_with(':') || line.contains("(crashed)");
    let error = Uncaught {
        job: id,
        node,
        at: cx.now(),
        lines: vec![if panic.is_some() { quote(line) } else { text.clone() }],
        text,
        awaits_message: (panic.is_some() && has_message_line).then_some(stream),
        fails_run: panic.is_some() && !may_die,
        follows_disk_error,
    };
    add(cx, error);
}

/// The words of a panic, without the name of its thread.
fn panic_in(line: &str) -> Option<String> {
    let of_default_hook = rust::panic(line).map(|it| format!("panicked at {}", it.place));
    of_default_hook.or_else(|| Some(OTHER_HOOKS.find(line)?.as_str().to_owned()))
}

fn add(cx: &mut Context<'_>, error: Uncaught) {
    let pending = &mut cx.checks.uncaught.0;
    if pending.iter().filter(|it| it.fails_run == error.fails_run).count() == MAX_PENDING {
        if error.fails_run {
            return;
        }
        let oldest = pending.iter().position(|it| !it.fails_run).expect("there are many");
        let oldest = pending.remove(oldest);
        count(cx, &oldest);
    }
    if error.fails_run {
        cx.after(TIME_TO_END, ScheduledEvent::PanicOutlived);
    }
    cx.checks.uncaught.0.push(error);
}

/// Fails for a panic whose program has had the time to end.
pub(super) fn judge_outlived(cx: &mut Context<'_>) -> RunResult {
    let now = cx.now();
    let is_due = |it: &Uncaught| it.fails_run && now.since(it.at) >= TIME_TO_END;
    while let Some(position) = cx.checks.uncaught.0.iter().position(is_due) {
        // A paused program has not had that time.
        if cx.kernel.is_paused(cx.checks.uncaught.0[position].node) {
            cx.after(TIME_TO_END, ScheduledEvent::PanicOutlived);
            break;
        }
        let panic = cx.checks.uncaught.0.remove(position);
        fail(cx, &panic)?;
    }
    Ok(())
}

/// Judges all that are left when a run is over.
pub(super) fn judge_all(cx: &mut Context<'_>) -> RunResult {
    for error in std::mem::take(&mut cx.checks.uncaught.0) {
        match error.fails_run {
            true => fail(cx, &error)?,
            false => count(cx, &error),
        }
    }
    Ok(())
}

fn fail(cx: &mut Context<'_>, panic: &Uncaught) -> RunResult {
    let Uncaught { node, at, text, lines, .. } = panic;
    let printed = format!("a program on {} has printed", cx.plan.name_of(*node));
    let title = format!("That was at {at}");
    let symptom = Symptom {
        message: headline::ending_in(&printed, text) + &paragraph(&title, lines),
        case: Case::of_foreign_text(&cx.plan.within_group(*node, text), Source::Output),
        about: vec![Entity::text(text)],
        timeout: None,
    };
    cx.fail_unless_known(EarlyExit::Panicked(symptom.on([*node]))).inspect_err(|_| {
        cx.trace_step(*node, Kind::Run, |step| step.error = Some(format!("it has {text}")));
    })
}

/// Lists an error in the summary, unless it has the name of a known failure.
fn count(cx: &mut Context<'_>, error: &Uncaught) {
    let text = headline::of_line(&error.text);
    let known = &cx.plan.criteria.known_failures;
    if let Some(name) = known.iter().find(|name| matches_whole(name.trim(), &text)) {
        return cx.count_known_failure(name);
    }
    let service = cx.plan.name_of_service(cx.service_of(error.node));
    let cause = if error.follows_disk_error { ", after a disk error" } else { "" };
    let entry = format!("“{}” ({service}{cause})", pattern_for(&text));
    cx.checks.findings.uncaught_errors.insert(entry, 1);
}
