//! Judges a large file in our own format without keeping it in memory.
//!
//! That is a file of 16 MiB or more. A loaded history needs 600 to 1,500 bytes for each operation.

use std::cell::RefCell;
use std::path::Path;

use quorate_base::Error;
use quorate_checker::{
    Options, StreamingReport, Verdict, VerdictPerGuarantee, Violation, check_while_reading,
};
use quorate_history::{EventKind, Header, History, Model, Step};

use crate::explain_violation::Explanation;
use crate::input::{self, name_of};
use crate::judgement::{Diagnosis, Judgement, ValidUntil};
use crate::tried_changes::TriedChanges;
use crate::verdict_scope::Scope;

/// `None` if the history has to be read as a whole, or is not of the `requested` model.
pub(crate) fn judge(
    file: &Path,
    requested: Option<Model>,
    options: &Options<'_>,
) -> Result<Option<Judgement>, Error> {
    let remarks = RefCell::default();
    let Some((header, events)) = input::stream(file, &remarks) else { return Ok(None) };
    let model = header.model;
    if requested.is_some_and(|requested| requested != model) {
        return Ok(None);
    }
    let mut changes = TriedChanges::new(&header);
    let events = events.inspect(|event| event.iter().for_each(|event| changes.add(event)));
    let found = check_while_reading(model, events, options)?;
    let Some(StreamingReport { report, each, valid_until }) = found else { return Ok(None) };
    let is_unchanged = changes.are_unacknowledged();
    // Whether an answer has shown one of them takes a second verdict.
    if is_unchanged && changes.has_unknown() && report.verdict == Verdict::Valid {
        return Ok(None);
    }
    let (name, operations, remarks) = (name_of(file), report.operations, remarks.take());
    let scope =
        Scope { name, model: Some(model), operations, remarks, is_unchanged, ..Scope::default() };
    let verdict = scope.decide(report.verdict);
    let valid_until = valid_until.map(|(events, operation, time)| ValidUntil {
        events,
        operation,
        time,
        place: None,
    });
    let mut explanation = None;
    if let Verdict::Invalid(violation) = &verdict {
        let named = read_operations(file, violation, valid_until.as_ref())?;
        let wrong = valid_until.as_ref().map(|until| until.operation);
        explanation = Some(Explanation::new(&named, violation, None, wrong, &[], options));
    }
    let guarantees = VerdictPerGuarantee { each, prevented: Vec::new() };
    let diagnosis = Diagnosis { valid_until, explanation, guarantees, ..verdict.into() };
    Ok(Some(Judgement::without_history(scope, diagnosis)))
}

/// The model and the number of operations of a file that does not fit into memory, if it can be
/// streamed.
pub(crate) fn measure(file: &Path) -> Result<(Option<Model>, usize), Error> {
    let remarks = RefCell::default();
    let Some((Header { model, .. }, events)) = input::stream(file, &remarks) else {
        return Ok((None, 0));
    };
    let mut operations = 0;
    for event in events {
        let is_invoked = |kind| matches!(kind, EventKind::Operation { step: Step::Invoke(_), .. });
        operations += usize::from(is_invoked(event?.kind));
    }
    Ok((Some(model), operations))
}

/// Rereads from a large file the operations that a violation names. Of a watch's responses it keeps
/// only the one that completes the violation.
fn read_operations(
    file: &Path,
    violation: &Violation,
    until: Option<&ValidUntil>,
) -> Result<History, Error> {
    let remarks = RefCell::default();
    let changed = || Error::new(format!("{} has changed since it was judged", name_of(file)));
    let (Header { model, .. }, all) = input::stream(file, &remarks).ok_or_else(changed)?;
    let mut events = Vec::new();
    for (at, event) in all.enumerate() {
        let event = event?;
        let EventKind::Operation { id, step, .. } = &event.kind else { continue };
        let is_last = until.is_some_and(|until| until.events == at);
        if violation.operations.contains(id) && (is_last || !matches!(step, Step::Watch(_))) {
            events.push(event);
        }
    }
    let header = Header { model, source: serde_json::Map::new() };
    History::new(header, events).map_err(|_| changed())
}
