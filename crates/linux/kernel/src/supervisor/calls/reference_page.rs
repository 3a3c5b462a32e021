//! Generates the manual's list of system calls from the three places that decide a call: the
//! seccomp filter, the table of handlers, and the fixed answers.

use std::collections::BTreeMap;

use quorate_testing::{assert_generated, repository, rust_files};
use syscalls::Sysno;

use super::system::KERNEL_RELEASE;
use super::table::{ENTRIES, Entry, HANDLED_CALLS, Status};
use super::{SIMULATED_CALLS, unsimulated};
use crate::supervisor::answer::NoResult;
use crate::tracee::UNTRACED_CALLS;

#[test]
fn the_page_is_current() {
    let topics = ENTRIES.chunk_by(|one, next| one.topic == next.topic);
    let page = format!(
        include_str!("reference_page.md.in"),
        release = KERNEL_RELEASE,
        topics = String::from_iter(topics.map(topic_section)),
        other_calls = table(calls_without_handler()),
    );
    assert_generated("docs/reference/system-calls.md", page);
}

#[test]
fn no_call_is_decided_in_two_places() {
    let mut calls = SIMULATED_CALLS.concat();
    calls.extend(UNTRACED_CALLS);
    calls.sort();
    assert_eq!(calls.windows(2).find(|pair| pair[0] == pair[1]), None);
}

#[test]
fn each_call_that_is_not_fully_simulated_has_a_note() {
    for entry in ENTRIES.iter().filter(|entry| entry.status != Status::Simulated) {
        assert!(!entry.note.is_empty(), "{:?} needs a doc comment", entry.calls);
    }
}

/// Users search the page for the words that a campaign's summary has shown them.
#[test]
fn the_notes_quote_each_refusal_that_a_handler_reports() {
    let files = rust_files(&repository().join("crates/linux/kernel/src/supervisor/calls"));
    let sources = String::from_iter(files.iter().map(|it| std::fs::read_to_string(it).unwrap()));
    let literals = sources.split("unsupported(\"").skip(1);
    let refusals = Vec::from_iter(literals.filter_map(|rest| rest.split('"').next()));
    assert!(!refusals.is_empty(), "the search of the sources is broken");
    for refusal in refusals {
        let is_quoted = ENTRIES.iter().any(|entry| entry.note.contains(refusal));
        assert!(is_quoted, "no doc comment in table.rs quotes \"{refusal}\"");
    }
}

struct Row {
    call: Sysno,
    status: Status,
    note: String,
}

fn topic_section(entries: &[Entry]) -> String {
    let rows = entries.iter().flat_map(|entry| {
        let row = |&call| Row { call, status: entry.status, note: entry.note.trim().to_owned() };
        entry.calls.iter().map(row)
    });
    format!("## {}\n\n{}\n\n", entries[0].topic, table(rows))
}

fn calls_without_handler() -> impl Iterator<Item = Row> {
    // `Sysno::iter` leaves out the last call.
    let all = (0..=Sysno::last().id() as usize).filter_map(Sysno::new);
    let mut calls = Vec::from_iter(all.filter(|call| !HANDLED_CALLS.contains(call)));
    calls.sort_by_key(Sysno::name);
    calls.into_iter().map(row_of_fixed_answer)
}

fn row_of_fixed_answer(call: Sysno) -> Row {
    let row = |status, note: &str| Row { call, status, note: note.to_owned() };
    if UNTRACED_CALLS.contains(&call) {
        return row(Status::Passed, "Threads never switch here.");
    }
    match unsimulated::answer(call) {
        Ok(result) => row(Status::Partial, &format!("Returns {result} and has no effect.")),
        Err(NoResult::Failed(errno)) => {
            row(Status::Refused, &format!("Fails with `{errno:?}`. Not reported."))
        }
        Err(NoResult::Unsupported { errno, .. }) => {
            row(Status::Refused, &format!("Fails with `{errno:?}`. Reported by its name."))
        }
        Err(other) => panic!("the page has no words for {other:?}, the answer to {call}"),
    }
}

/// Calls with the same status and note share a line.
fn table(rows: impl Iterator<Item = Row>) -> String {
    let mut groups: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for Row { call, status, note } in rows {
        groups.entry((status, note)).or_default().push(format!("`{call}`"));
    }
    let mut groups = Vec::from_iter(groups);
    groups.sort_by_key(|((status, note), calls)| (*status, !note.is_empty(), calls[0].clone()));
    let lines = groups.iter().map(|((status, note), calls)| {
        format!("\n| {} | {} | {note} |", calls.join(", "), label(*status))
    });
    format!("| Calls | Status | Notes |\n| --- | --- | --- |{}", String::from_iter(lines))
}

fn label(status: Status) -> &'static str {
    match status {
        Status::Simulated => "simulated",
        Status::Partial => "partial",
        Status::Passed => "passed to the host",
        Status::Refused => "refused",
    }
}
