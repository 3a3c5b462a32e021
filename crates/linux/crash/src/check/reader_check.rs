//! Judges the files by what the command of `--read` shows of them.

use std::sync::Arc;

use quorate_linux::fault_points::PointFault;

use super::comparison::Comparison;
use super::default_check::DefaultCheck;
use super::finding::{CheckStep, Finding, FindingKind, Pass};
use super::reading::Reading;
use super::reference::{Observation, Reference};
use super::retries::Retries;
use super::{blind_spots, is_error};

#[derive(Clone)]
pub(crate) struct ReaderCheck {
    reading: Arc<Reading>,
    reference: Arc<Reference>,
    fault: PointFault,
    fallback: DefaultCheck,
    stage: Stage,
}

#[derive(Clone)]
enum Stage {
    Start,
    /// With what the fault has left.
    Reading(Box<(Observation, Retries)>),
    /// The reader cannot decide, so the default check does.
    Fallback,
}

impl ReaderCheck {
    pub(super) fn new(
        reading: Arc<Reading>,
        reference: Arc<Reference>,
        fault: PointFault,
        fallback: DefaultCheck,
    ) -> ReaderCheck {
        ReaderCheck { reading, reference, fault, fallback, stage: Stage::Start }
    }

    pub(super) fn advance(&mut self, observed: Observation) -> CheckStep {
        let reference = &*self.reference;
        let (found, retries) = match &mut self.stage {
            Stage::Start => {
                let mut retries =
                    Retries::new(&self.reading.words, Comparison { reference, found: &observed });
                let step = retries.begin();
                self.stage = Stage::Reading(Box::new((observed, retries)));
                return step;
            }
            Stage::Reading(state) => &mut **state,
            Stage::Fallback => return self.fallback.advance(observed),
        };
        if let Some(attempt) = retries.after_preparation() {
            return attempt;
        }
        let shown = &observed.ending;
        let has_worked = shown.is_success();
        if !has_worked {
            retries.note_failure(Comparison { reference, found: &observed });
        }
        if !has_worked
            && (self.reading.works_before || retries.has_locks())
            && let Some(preparation) = retries.prepare_next()
        {
            return preparation;
        }
        // Exit code 0 promises the work, but not that it outlasts a power loss.
        let is_complete = is_error(self.fault) && found.ending.is_success();
        let lines = self.reading.wrong_lines(shown, &found.ending, is_complete);
        if !lines.is_empty() || !has_worked && self.reading.works_before {
            let kind =
                if has_worked { FindingKind::ReaderLacksData } else { FindingKind::ReaderFails };
            return CheckStep::Failed(Finding {
                lines,
                ..Finding::new(kind, Vec::new(), Some(shown))
            });
        }
        if has_worked && self.reading.is_familiar(shown) {
            let pass = blind_spots::find(Comparison { reference, found }, &observed);
            return CheckStep::Passed(Pass { stale_locks: retries.removed_locks(), ..pass });
        }
        let found = found.clone();
        self.stage = Stage::Fallback;
        self.fallback.advance(found)
    }
}
