//! The report of a failed test: its message, how often it fails, and the switch of threads that
//! makes it fail.

use std::fmt::Write as _;
use std::path::Path;

use quorate_cli_core::flag_value_parsers::{RoundedNanos, count, plural};
use quorate_engine::campaign::{Failure, Investigation, MAX_REPORT_LINES};
use quorate_engine::trace::excerpt;
use quorate_engine::{Cancellation, Nanos, files};
use quorate_history::program_name::quorate;
use quorate_history::user_text::{printable, shell_path};
use quorate_run::test_command::{Rate, Verdict};
use quorate_run::{Access, Plan, SourceLine, Switch, SwitchSide, WAKE_UP};

use super::source_excerpts::{self, MAX_SOURCE_CHARACTERS, Place, find_source, shown_path};

/// A busy Linux lets a thread wait for a time slice of a few milliseconds at any moment. A failure
/// that needs more depends on some timer, and not only on the order of two accesses.
const LONG_STALL: Nanos = Nanos::from_millis(5);
const MIN_RUNS_OF_SHRINKING: u32 = 4;
const MAX_SWITCHES_SHOWN: usize = 3;

/// What the shrunk schedule says about the cause.
#[derive(Default)]
pub(crate) struct Cause {
    pub(super) switches: Vec<Switch>,
    /// For how long threads have to stall in all, if that is long.
    pub(super) long_stall: Option<Nanos>,
    pub(super) is_shrunk: bool,
}

impl Cause {
    /// This takes some runs. Without shrinking, nobody knows which of the stalls matter.
    pub(crate) fn of(written: &Investigation<Plan>) -> Cause {
        if written.reruns == 0 || written.not_shrunk.is_some() {
            return Cause::default();
        }
        let switches = written.schedule.deciding_switches();
        // The first runs of shrinking try whether the stalls can go, or be brief.
        let are_stalls_untried = switches.is_empty() || written.reruns < MIN_RUNS_OF_SHRINKING;
        if Cancellation::current().is_due() || written.schedule.has_stalls() && are_stalls_untried {
            return Cause::default();
        }
        let long_stall = total_stall(&switches).filter(|it| *it >= LONG_STALL);
        Cause { switches, long_stall, is_shrunk: true }
    }
}

fn total_stall(switches: &[Switch]) -> Option<Nanos> {
    switches.iter().filter_map(|switch| switch.stall).reduce(Nanos::saturating_add)
}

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
    format!("{build}; to test a fix, run 'quorate test' again")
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
pub(crate) fn format(written: &Investigation<Plan>, rate: Option<Rate>, cause: &Cause) -> String {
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
        _ => explanation(written, cause),
    });
    let folder = &written.artifacts.directory;
    let replay = format!("{} replay {}", quorate(), shell_path(folder));
    let output = shell_path(folder.join("output.log"));
    let commands = format!("output   {output}\nreplay   {replay}\ndebug    {replay} --gdb");
    if cause.is_shrunk {
        // Each paragraph is followed by an empty line.
        let room = |paragraphs: &[String]| {
            let used = paragraphs.iter().chain([&commands]).map(|it| it.lines().count() + 1);
            MAX_REPORT_LINES.saturating_sub(used.sum())
        };
        let steps = written.steps_to_text();
        if !written.happened.is_empty() && steps.lines().count() <= room(&paragraphs) {
            paragraphs.push(steps);
        }
        paragraphs.extend(source_excerpts::quote(&places(written, cause), room(&paragraphs)));
    }
    paragraphs.push(commands);
    paragraphs.join("\n\n")
}

/// The lines at which the threads switch, and then those that the test's message names.
fn places(written: &Investigation<Plan>, cause: &Cause) -> Vec<Place> {
    let folder = written.schedule.directory();
    let sides =
        cause.switches.iter().flat_map(|it| [&it.waiting].into_iter().chain(&it.overtaking));
    let place = |side: &SwitchSide| {
        Some((find_source(&side.source.path, folder)?, side.source.line? as usize))
    };
    sides
        .filter_map(place)
        .chain(source_excerpts::named_in(&written.failure.message, folder))
        .collect()
}

fn explanation(written: &Investigation<Plan>, cause: &Cause) -> String {
    if !cause.is_shrunk {
        let repro = shell_path(&written.artifacts.repro);
        return format!(
            "To find the thread switch that causes the failure: {} shrink {repro}",
            quorate()
        );
    }
    let mut text = introduction(cause.switches.len(), total_stall(&cause.switches));
    let folder = written.schedule.directory();
    let mut distinct: Vec<&Switch> = Vec::new();
    for switch in &cause.switches {
        if distinct.iter().all(|other| other.waiting.source != switch.waiting.source) {
            distinct.push(switch);
        }
    }
    distinct.truncate(MAX_SWITCHES_SHOWN);
    for Switch { waiting, overtaking, is_same_memory, .. } in &distinct {
        let _ = write!(text, "\n  {} stops before {}", waiting.thread, step(waiting, "", folder));
        if let Some(other) = overtaking {
            let object = if *is_same_memory { " the same memory" } else { "" };
            let _ = write!(
                text,
                "\n  {} goes first, and {}",
                other.thread,
                step(other, object, folder)
            );
        }
    }
    if let more @ 1.. = cause.switches.len() - distinct.len() {
        let _ = write!(text, "\n  and {more} more, which the repro file lists");
    }
    text
}

/// The sentence before a list of switches, whose stalls add up to `stall`.
fn introduction(switches: usize, stall: Option<Nanos>) -> String {
    let length = RoundedNanos(stall.unwrap_or_default().as_nanos());
    match (switches, stall) {
        (0, _) => "It needs no stall, and no thread switch stands out. Look at what else differs \
                   between runs:\nrandom numbers, the order of hash tables, and the order of processes."
            .to_owned(),
        (_, None) => {
            "It needs no stall. This order of threads differs from the runs that pass:".to_owned()
        }
        (_, Some(stall)) if stall >= LONG_STALL => format!(
            "It fails only after a stall of {length}. This is a timeout, not a race: the test relies \
             on a thread\nbeing quicker than some timer or sleep, which a busy machine does not promise."
        ),
        (1, _) => format!("This thread switch causes the failure, with a stall of {length}:"),
        _ => format!(
            "These {switches} thread switches cause the failure, with stalls of {length} in total:"
        ),
    }
}

/// What a thread does and where, with the line of the source below.
fn step(side: &SwitchSide, object: &str, folder: &Path) -> String {
    let action = match (&side.system_call, side.access) {
        (Some(call), _) if call == WAKE_UP => "wakes from its sleep at".to_owned(),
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
    let text = files::read(file).ok()?;
    let line = text.lines().nth(number.checked_sub(1)? as usize)?;
    Some(excerpt(line.trim(), MAX_SOURCE_CHARACTERS))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_length_of_any_stall_is_reported() {
        for (switches, millis, ending) in
            [(1, 2, "2.00 ms:"), (3, 2, "2.00 ms in total:"), (1, 5, "5.00 ms. This is a timeout")]
        {
            let text = introduction(switches, Some(Nanos::from_millis(millis)));
            assert!(text.contains(ending), "{text}");
        }
    }
}
