//! Judges the files by what the command of `--read` shows of them.

use std::collections::BTreeSet;
use std::path::PathBuf;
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
    /// The reader cannot decide, so the default check does. These files stay undecided in any case.
    Fallback(BTreeSet<PathBuf>),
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
            Stage::Fallback(doubtful) => {
                return with_undecided(self.fallback.advance(observed), doubtful);
            }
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
        let doubtful = self.reading.doubtful_files(shown, &found.ending);
        if has_worked && self.reading.is_familiar(shown) {
            let pass = blind_spots::find(Comparison { reference, found }, &observed);
            let pass = Pass { stale_locks: retries.removed_locks(), ..pass };
            return with_undecided(CheckStep::Passed(pass), &doubtful);
        }
        let step = with_undecided(self.fallback.advance(found.clone()), &doubtful);
        self.stage = Stage::Fallback(doubtful);
        step
    }
}

fn with_undecided(mut step: CheckStep, files: &BTreeSet<PathBuf>) -> CheckStep {
    if let CheckStep::Passed(pass) = &mut step {
        pass.undecided.extend(files.iter().cloned());
    }
    step
}
