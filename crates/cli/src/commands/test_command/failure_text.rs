//! The report of a failed test: its message, how often it fails, and what makes it fail.

use std::fmt::Write as _;
use std::path::Path;

use quorate_base::counts::{count, plural};
use quorate_base::files;
use quorate_base::program_name::quorate;
use quorate_base::units::RoundedNanos;
use quorate_base::user_text::{printable, shell_path};
use quorate_engine::campaign::{Failure, Investigation, MAX_REPORT_LINES};
use quorate_engine::trace::excerpt;
use quorate_run_core::{Access, CLOCK_READING, Plan, SourceLine, WAKE_UP};
use quorate_run_test::{Explanation, Rate, Switch, SwitchSide, Switches, Verdict, varied_start};

use super::causes;
use super::source_excerpts::{self, MAX_SOURCE_CHARACTERS, Place, find_source, shown_path};

const MAX_SWITCHES_SHOWN: usize = 3;

/// How a replay shows a failed test. That tests should pass goes without saying.
pub(crate) fn replay_heading(Failure { message, at, step, .. }: &Failure) -> String {
    format!("{}\n  detected at {at}, step {step}", message.trim_end())
}

/// Without this, a replay that still fails after a fix suggests that the fix is wrong.
pub(crate) fn note_on_build(saved_binary: Option<&Path>) -> String {
    let build = match saved_binary.map(shown_path) {
        Some(path) => {
            format!("replayed the saved build {}, not your current source", shell_path(path))
        }
        None => "a replay does not rebuild the test".to_owned(),
    };
    format!("{build}; to test a fix, run 'quorate test --verify' on this failure")
}

/// The verdict and the rate, in a few words.
pub(super) fn verdict(rate: Rate) -> String {
    let runs = format!("{} of {}", count(rate.failed), plural(rate.runs, "run"));
    match rate.verdict() {
        Verdict::Flaky => {
            let percent = 100.0 * rate.failed as f64 / rate.runs as f64;
            let decimals = usize::from(percent < 10.0) + usize::from(percent < 0.1);
            format!("flaky: it failed in {runs} ({percent:.decimals$} %)")
        }
        Verdict::FailsAlways if rate.failed < rate.runs => {
            format!("always fails: here in {runs}, and elsewhere in the others")
        }
        Verdict::FailsAlways => format!("always fails: in {runs}"),
        Verdict::CannotRun if rate.needs_unsimulated_call() => {
            format!("cannot run here: it makes a call that is not simulated, and failed in {runs}")
        }
        Verdict::CannotRun if rate.needs_network() => {
            format!("cannot run here: it needs a network, and failed in {runs}")
        }
        Verdict::CannotRun if rate.passes_natively() => {
            format!("cannot run here: it passes natively, and failed in {runs}")
        }
        Verdict::CannotRun => format!("cannot run here: it failed before any test in {runs}"),
        Verdict::Unknown => format!("it failed in {runs}, too few to tell whether it can pass"),
    }
}

/// The whole report. `quorate shrink` has no rate.
pub(crate) fn format(
    written: &Investigation<Plan>,
    rate: Option<Rate>,
    explanation: Option<&Explanation>,
) -> String {
    let mut paragraphs = vec![written.failure.message.trim_end().to_owned()];
    let rate = rate.filter(|_| !written.failure.is_nondeterminism());
    paragraphs.extend(rate.map(verdict));
    paragraphs.push(match rate.map(Rate::verdict) {
        _ if written.failure.is_nondeterminism() => {
            "Two runs of the same schedule diverged, so a replay may diverge too.".to_owned()
        }
        Some(Verdict::FailsAlways) => "It did not pass in any run. If it passes without quorate, \
            it needs something that the simulated\nmachine lacks, such as a server on your host: \
            see docs/guides/flaky-tests.md."
            .to_owned(),
        Some(Verdict::CannotRun) if rate.is_some_and(Rate::needs_unsimulated_call) => {
            "Switch off the feature that needs the refused call, or leave the test out.".to_owned()
        }
        Some(Verdict::CannotRun) if rate.is_some_and(Rate::needs_network) => "The command has tried to reach or look up another host, and \
            the simulated machine has only localhost.\nLet the test start what it needs, or leave it out."
            .to_owned(),
        Some(Verdict::CannotRun) if rate.is_some_and(Rate::passes_natively) => {
            "It needs something that the simulated machine lacks: see docs/guides/flaky-tests.md."
                .to_owned()
        }
        Some(Verdict::CannotRun) => "Make the command work without quorate first.".to_owned(),
        _ => format_explanation(written, explanation),
    });
    let folder = &written.artifacts.directory;
    let replay = format!("{} replay {}", quorate(), shell_path(folder));
    let output = shell_path(folder.join("output.log"));
    let commands = format!("output   {output}\nreplay   {replay}\ndebug    {replay} --gdb");
    if let Some(Explanation { switches, .. }) = explanation {
        // Each paragraph is followed by an empty line, and the last by the command that verifies.
        let room = |paragraphs: &[String]| {
            let used = paragraphs.iter().chain([&commands]).map(|it| it.lines().count() + 1);
            MAX_REPORT_LINES.saturating_sub(used.sum())
        };
        let steps = written.steps_to_text();
        if !written.happened.is_empty() && steps.lines().count() <= room(&paragraphs) {
            paragraphs.push(steps);
        }
        paragraphs.extend(source_excerpts::quote(&places(written, switches), room(&paragraphs)));
    }
    paragraphs.push(commands);
    paragraphs.join("\n\n")
}

/// The lines at which the threads switch, and then those that the test's message names.
fn places(written: &Investigation<Plan>, switches: &Switches) -> Vec<Place> {
    let folder = written.schedule.directory();
    let sides =
        switches.list().iter().flat_map(|it| [&it.waiting].into_iter().chain(&it.overtaking));
    let place = |side: &SwitchSide| {
        Some((find_source(&side.source.path, folder)?, side.source.line? as usize))
    };
    sides
        .filter(|side| !switches.is_foreign(side))
        .filter_map(place)
        .chain(source_excerpts::named_in(&written.failure.message, folder))
        .collect()
}

fn format_explanation(written: &Investigation<Plan>, explanation: Option<&Explanation>) -> String {
    // Each other date takes a new start, so the experiments may not have got to those.
    let has_cause = explanation.is_some_and(|it| !it.causes.is_empty());
    let start = varied_start(&written.schedule).filter(|_| !has_cause);
    let start = start.map(|start| format!("The run began on {start}.\n")).unwrap_or_default();
    let Some(explanation) = explanation else {
        let repro = shell_path(&written.artifacts.repro);
        return format!("{start}To find the cause: {} shrink {repro}", quorate());
    };
    start
        + &causes::format(explanation)
        + &format_switches(&explanation.switches, written.schedule.directory())
}

/// Each line follows a line feed.
fn format_switches(switches: &Switches, folder: &Path) -> String {
    let mut distinct: Vec<&Switch> = Vec::new();
    for switch in switches.list() {
        let is_telling = !switches.is_foreign(&switch.waiting) || switch.overtaking.is_some();
        if is_telling && distinct.iter().all(|it| it.waiting.source != switch.waiting.source) {
            distinct.push(switch);
        }
    }
    let mut text = String::new();
    for switch in distinct.iter().take(MAX_SWITCHES_SHOWN) {
        let Switch { waiting, overtaking, is_same_memory, stall, .. } = switch;
        let length = stall.map(|it| format!(" for {}", RoundedNanos(it.as_nanos())));
        let place = match switches.is_foreign(waiting) {
            true => "outside the project's code".to_owned(),
            false => format!("before {}", step(waiting, "", folder)),
        };
        let _ = write!(text, "\n  {} stops{} {place}", waiting.thread, length.unwrap_or_default());
        if let Some(other) = overtaking {
            let object = if *is_same_memory { " the same memory" } else { "" };
            let step = step(other, object, folder);
            let _ = write!(text, "\n  {} goes first, and {step}", other.thread);
        }
    }
    if let more @ 1.. = distinct.len().saturating_sub(MAX_SWITCHES_SHOWN) {
        let _ = write!(text, "\n  and {more} more, which the repro file lists");
    }
    text
}

/// What a thread does and where, with the line of the source below.
fn step(side: &SwitchSide, object: &str, folder: &Path) -> String {
    let action = match (&side.system_call, side.access) {
        (Some(call), _) if call == WAKE_UP => "wakes from its sleep at".to_owned(),
        (Some(call), _) if call == CLOCK_READING => "reads the clock at".to_owned(),
        (Some(call), _) => format!("calls {call} at"),
        (None, Access::Read) => format!("reads{object} at"),
        (None, Access::Write) => format!("writes{object} at"),
        (None, Access::Sync) => "synchronises at".to_owned(),
        (None, Access::Call) => "runs".to_owned(),
    };
    let SourceLine { function, path, line } = &side.source;
    let file = find_source(path, folder);
    let shown = file.as_deref().map_or(Path::new(path), shown_path);
    let mut text = format!("it {action} {}", shown.display());
    text.extend(line.map(|line| format!(":{line}")));
    text.extend(
        function.iter().map(|name| format!(", in {}", excerpt(name, MAX_SOURCE_CHARACTERS))),
    );
    let code = file.zip(*line).and_then(|(file, line)| line_of(&file, line));
    text.extend(code.map(|code| format!("\n      {code}")));
    printable(&text).into_owned()
}

fn line_of(file: &Path, number: u32) -> Option<String> {
    let text = files::read_lossy(file).ok()?;
    let line = text.lines().nth(number.checked_sub(1)? as usize)?;
    Some(excerpt(line.trim(), MAX_SOURCE_CHARACTERS))
}
