//! Chooses the few operations that a report shows.

use std::collections::BTreeSet;

use nix::errno::Errno;
use quorate_linux::fault_points::{FileOperation, OperationKind, OperationResult};

use super::super::facts::{Effect, WindowEntry};
use super::super::text::in_one_line;
use super::evidence::{Evidence, discards};
use crate::check::HarmedFile;

/// An atomic save has five, and with eight a report still has about 40 lines.
const MAX_ENTRIES: usize = 8;
/// With a line that begins so, a command says what it does next.
const STEP_PREFIX: &str = "quorate-step:";

/// The operations on the files, or on any if there are none, that are nearest to the mistake and
/// to the fault.
pub(super) fn of(
    files: &[HarmedFile],
    mistake: Option<&FileOperation>,
    evidence: &Evidence<'_>,
) -> Vec<WindowEntry> {
    let histories = files.iter().flat_map(|file| evidence.history_of(&file.path));
    let numbers = BTreeSet::from_iter(histories.chain(mistake).map(|it| it.number));
    // A power loss that has taken nothing from these files has done its harm through another.
    let mut lost = evidence.operations.iter().filter(|it| it.is_lost).map(|it| it.number);
    let other_loss = lost.clone().next().filter(|_| !lost.any(|it| numbers.contains(&it)));
    let relevant = evidence.operations.iter().filter(|it| {
        let follows_first = numbers.first().is_some_and(|first| *first < it.number);
        numbers.is_empty()
            || numbers.contains(&it.number)
            || it.is_struck
            || Some(it.number) == other_loss
            || it.number >= evidence.recovery_start && discards(it)
            || follows_first && syncs_name_of(it, files)
    });
    let mut entries = Vec::from_iter(relevant.map(|it| entry(it, mistake == Some(it), evidence)));
    entries
        .dedup_by(|next, previous| merge_restart(previous, next) || merge_writes(previous, next));
    let mut entries = nearest(entries);
    add_steps(&mut entries, evidence);
    entries
}

fn add_steps(entries: &mut [WindowEntry], evidence: &Evidence<'_>) {
    let (lines, times) = evidence.output;
    let mut printed = lines.iter().zip(times).peekable();
    for entry in entries {
        while let Some((line, _)) = printed.next_if(|(_, time)| time.as_nanos() <= entry.time_ns) {
            let step = line.strip_prefix(STEP_PREFIX).map(|it| in_one_line(it.trim()));
            entry.step = step.or(entry.step.take());
        }
    }
}

fn syncs_name_of(operation: &FileOperation, files: &[HarmedFile]) -> bool {
    match operation.kind {
        OperationKind::SyncFolder => {
            files.iter().any(|it| it.path.parent() == Some(&operation.path))
        }
        kind => kind == OperationKind::SyncAll,
    }
}

fn entry(operation: &FileOperation, is_mistake: bool, evidence: &Evidence<'_>) -> WindowEntry {
    let (result, errno) = match operation.result {
        _ if operation.is_lost => (Effect::Lost, None),
        OperationResult::Done => (Effect::Done, None),
        OperationResult::Short(_) => (Effect::Short, None),
        OperationResult::Failed(errno) => (Effect::Failed, Some(Errno::from_raw(errno))),
        OperationResult::Unfinished => (Effect::NotDone, None),
    };
    let range = &operation.bytes;
    let bytes = match operation.kind {
        OperationKind::Write | OperationKind::Allocate | OperationKind::Read => {
            Some(range.end - range.start)
        }
        OperationKind::Truncate => Some(range.end),
        _ => None,
    };
    WindowEntry {
        number: operation.number + 1,
        step: None,
        program: in_one_line(&operation.program),
        operation: operation.kind,
        path: evidence.shown(&operation.path),
        from: operation.from.as_ref().map(|from| evidence.shown(from)),
        bytes,
        calls: 1,
        result,
        error: errno.map(|errno| format!("{errno:?}")),
        at_fault: operation.is_struck,
        in_recovery: operation.number >= evidence.recovery_start,
        is_mistake,
        source: None,
        time_ns: operation.time.as_nanos(),
        thread: operation.thread,
    }
}

/// A call that begins again after the handler of Ctrl-C is logged twice, but the program has made one.
fn merge_restart(first: &mut WindowEntry, next: &WindowEntry) -> bool {
    let is_restart = first.result == Effect::NotDone
        && first.thread == next.thread
        && first.operation == next.operation
        && first.path == next.path
        && !next.at_fault;
    if is_restart {
        *first = WindowEntry { number: first.number, at_fault: first.at_fault, ..next.clone() };
    }
    is_restart
}

/// Returns whether `first` now stands for `next` too.
fn merge_writes(first: &mut WindowEntry, next: &WindowEntry) -> bool {
    let is_repeat = [first.operation, next.operation] == [OperationKind::Write; 2]
        && first.path == next.path
        && first.program == next.program
        && first.result == next.result
        && first.in_recovery == next.in_recovery
        && !next.at_fault
        && !next.is_mistake;
    if is_repeat {
        first.calls += 1;
        // The call after a failed one usually has the same bytes.
        if first.error.is_none() {
            first.bytes = first.bytes.zip(next.bytes).map(|(sum, more)| sum + more);
        }
    }
    is_repeat
}

fn nearest(entries: Vec<WindowEntry>) -> Vec<WindowEntry> {
    let centers = [
        entries.iter().position(|it| it.at_fault).or(Some(entries.len())),
        entries.iter().rposition(|it| it.at_fault),
        entries.iter().position(|it| it.is_mistake),
        entries.iter().position(|it| it.result == Effect::Lost),
    ];
    let mut ranked = Vec::from_iter(entries.into_iter().enumerate());
    ranked.sort_by_key(|(at, _)| centers.iter().flatten().map(|it| it.abs_diff(*at)).min());
    ranked.truncate(MAX_ENTRIES);
    ranked.sort_by_key(|(at, _)| *at);
    ranked.into_iter().map(|(_, entry)| entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write_of_five_bytes(result: Effect, error: Option<&str>) -> WindowEntry {
        WindowEntry {
            number: 1,
            step: None,
            program: "sh".to_owned(),
            operation: OperationKind::Write,
            path: "data".to_owned(),
            from: None,
            bytes: Some(5),
            calls: 1,
            result,
            error: error.map(str::to_owned),
            at_fault: false,
            in_recovery: false,
            is_mistake: false,
            source: None,
            time_ns: 0,
            thread: 1,
        }
    }

    #[test]
    fn writes_in_a_row_add_up_but_a_retry_has_its_bytes_counted_once() {
        for (result, error, bytes) in
            [(Effect::Done, None, 10), (Effect::Failed, Some("ENOSPC"), 5)]
        {
            let mut first = write_of_five_bytes(result, error);
            assert!(merge_writes(&mut first, &write_of_five_bytes(result, error)));
            assert_eq!((first.calls, first.bytes), (2, Some(bytes)), "{result:?}");
        }
    }
}
