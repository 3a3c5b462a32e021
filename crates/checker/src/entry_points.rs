//! The entry points that check a history, in memory or while it is read.

use std::borrow::Cow;
use std::convert::Infallible;

use quorate_history::{Event, History, Model, OperationId, Time};

use crate::anomaly_class::AnomalyClass;
use crate::budget::{Budget, Options};
use crate::dispatch_by_model::judge;
use crate::etcd;
use crate::linearizability::streaming;
use crate::operation_intervals::Operations;
use crate::verdict::{Guarantee, Report, Verdict, VerdictPerGuarantee};
use crate::window_buffer::NeedsWholeHistory;

/// Gives each guarantee its own verdict, given the overall `verdict` of [`check`]. So a report can
/// say that reads were serializable but not monotonic, or that watches missed nothing while leases
/// expired early.
///
/// The list has the session guarantees, and each other guarantee that some answer concerns. Watches
/// appear once for each violation, so that none hides another. The list is empty for the models
/// `register` and `kv`, which promise only linearizability.
///
/// A valid history costs one pass. For any other, each guarantee is searched separately within the
/// limits of `options`.
#[must_use]
pub fn check_each(
    history: &History,
    verdict: &Verdict,
    options: &Options<'_>,
) -> Vec<(Guarantee, Verdict)> {
    check_each_guarantee(history, verdict, options).each
}

/// Like [`check_each`], and says which checks another violation has prevented.
#[doc(hidden)]
#[must_use]
pub fn check_each_guarantee(
    history: &History,
    verdict: &Verdict,
    options: &Options<'_>,
) -> VerdictPerGuarantee {
    match history.model() {
        Model::Register | Model::Kv => VerdictPerGuarantee::default(),
        Model::Etcd => etcd::judge_each(&Operations::of(history), verdict, options),
    }
}

/// Judges a history against the guarantees of its model.
#[must_use]
pub fn check(history: &History, options: &Options<'_>) -> Report {
    check_and_classify(history, options).0
}

/// Like [`check`], with the class of the anomaly if the history is invalid.
#[doc(hidden)]
#[must_use]
pub fn check_and_classify(
    history: &History,
    options: &Options<'_>,
) -> (Report, Option<AnomalyClass>) {
    if let Some(checked) = crate::workloads::check(history, options) {
        return checked;
    }
    check_events(history.model(), history.events(), options)
}

/// Like [`check_and_classify`], for any prefix of a history.
pub(crate) fn check_events(
    model: Model,
    events: &[Event],
    options: &Options<'_>,
) -> (Report, Option<AnomalyClass>) {
    // Most operations have two events.
    if model == Model::Etcd && events.len() / 2 > 2 * options.window {
        let events = events.iter().map(|event| Ok::<_, Infallible>(Cow::Borrowed(event)));
        let mut windows = etcd::Windows::new(options);
        let Ok(added) = feed(events, |event| windows.add(event));
        if let Ok(found) = added.and_then(|()| windows.finish())
            && found.wrong.is_empty()
        {
            return (Report::of_valid(found.operations, found.steps), None);
        }
    }
    let operations = Operations::of_events(events);
    let count = operations.0.len();
    let mut budget = Budget::new(options, count);
    judge(model, &operations, &mut budget).into_report(count, budget.spent())
}

/// The result of [`check_while_reading`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamingReport {
    /// The verdict: never unknown.
    pub report: Report,
    /// The verdict for each guarantee, as from [`check_each`].
    pub each: Vec<(Guarantee, Verdict)>,
    /// For an invalid history, the length of the valid prefix in events, and the operation and time
    /// of the next event; `None` if that is not known.
    pub valid_until: Option<(usize, OperationId, Time)>,
}

/// Judges a history while it is read. Its memory grows with the store, not with the history.
///
/// This decides most valid histories, and invalid etcd histories in which two answers contradict
/// each other directly. `None` means only that the history has to be checked as a whole. So has a
/// history whose header has [rules of its own](quorate_history::Header::own_rules).
///
/// # Errors
/// If an event cannot be read.
pub fn check_while_reading<E>(
    model: Model,
    events: impl IntoIterator<Item = Result<Event, E>>,
    options: &Options<'_>,
) -> Result<Option<StreamingReport>, E> {
    let events = events.into_iter().map(|event| event.map(Cow::Owned));
    if model == Model::Etcd {
        let mut windows = etcd::Windows::new(options);
        let found = feed(events, |event| windows.add(event))?.and_then(|()| windows.finish());
        return Ok(found.ok().map(StreamingReport::of_store));
    }
    let mut windows = streaming::Windows::new(model, options);
    let found = feed(events, |event| windows.add(event))?.and_then(|()| windows.finish());
    Ok(found.ok().map(|(operations, steps)| StreamingReport {
        report: Report::of_valid(operations, steps),
        each: Vec::new(),
        valid_until: None,
    }))
}

impl StreamingReport {
    fn of_store(found: etcd::StreamingSummary) -> Self {
        let each = found.guarantees();
        let mut report = Report::of_valid(found.operations, found.steps);
        let first = found.wrong.into_iter().min_by_key(|(first_invalid, _)| *first_invalid);
        let first_invalid = first.and_then(|(first_invalid, violation)| {
            report.verdict = Verdict::Invalid(violation);
            first_invalid
        });
        let valid_until = first_invalid.map(|first_invalid| {
            (first_invalid.events, first_invalid.id, Time(first_invalid.time))
        });
        Self { report, each, valid_until }
    }
}

/// Passes events to `add` until one cannot be read, or `add` needs the whole history.
fn feed<'h, E>(
    events: impl Iterator<Item = Result<Cow<'h, Event>, E>>,
    mut add: impl FnMut(Cow<'h, Event>) -> Result<(), NeedsWholeHistory>,
) -> Result<Result<(), NeedsWholeHistory>, E> {
    for event in events {
        if let Err(unsure) = add(event?) {
            return Ok(Err(unsure));
        }
    }
    Ok(Ok(()))
}

impl Report {
    const fn of_valid(operations: usize, steps: u64) -> Self {
        Self { verdict: Verdict::Valid, operations, steps }
    }
}
