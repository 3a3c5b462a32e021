//! The one way to run a schedule.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_base::Error;

use super::{Describe, Shrink, Store};
use crate::Seed;
use crate::campaign::{BranchPoint, Counted, Failure, Outcome, RunOptions, RunRequest};

/// One run as data, which can be run, shrunk and saved without its [`Subject`](super::Subject).
pub trait Schedule: Store + Shrink + Describe + Send + Sync {
    /// Runs the schedule, and judges the run.
    ///
    /// # Errors
    /// Why the schedule cannot be run. An error ends the campaign. A slow run also ends with an
    /// error once its [`Cancellation`](quorate_base::Cancellation) is due.
    fn run(self: &Arc<Self>, purpose: RunFor<'_, Self>) -> Result<Outcome, Error>;

    /// A key of the schedule's own for the failures of one bug. A campaign investigates only the
    /// first of them, and shrinking keeps the key. With `None`, the key is the
    /// [signature](Failure::signature): a panic's place, a history's anomaly, or the message's words.
    fn group(_failure: &Failure) -> Option<String> {
        None
    }

    /// The schedule without a costly end that few failures need. A campaign runs that first, and the
    /// whole only if it does not pass.
    #[doc(hidden)]
    fn abridged(&self) -> Option<Self> {
        None
    }

    /// Whether a campaign without a search may begin its run at a checkpoint of another schedule.
    #[doc(hidden)]
    fn shares_checkpoints(&self) -> bool {
        false
    }

    /// Hands a task of this thread, which is one of so many `jobs`, to a
    /// [`Runner`](crate::campaign::Runner) in another process. `None` if the thread has to do it.
    /// [`Schedule::drop_checkpoints`] ends that process.
    #[doc(hidden)]
    fn delegate(
        self: &Arc<Self>,
        _request: &RunRequest,
        _jobs: usize,
    ) -> Option<Result<Counted, Error>> {
        None
    }

    /// This thread's checkpoints of the schedule's subject, each with the seed of the run that has
    /// left it.
    #[doc(hidden)]
    fn checkpoints(&self) -> Vec<(Seed, BranchPoint)> {
        Vec::new()
    }

    /// Keeps the further runs of this process from [having residents](Outcome::had_residents).
    #[doc(hidden)]
    fn distrust_residents() {}

    /// Frees the checkpoints that this thread's runs have left.
    fn drop_checkpoints() {}
}

/// What a run of the schedule `S` is for.
///
/// The purpose never changes the course of a run. It says what to record, and which work may be
/// saved. So a schedule that has no checkpoints and no search needs only [`RunFor::options`].
#[derive(Debug)]
#[non_exhaustive]
pub enum RunFor<'a, S> {
    /// Whether it passes. The run begins at the very start and takes no shortcut, so it also checks
    /// the runs that do.
    Verdict,
    /// The same with a trace.
    Trace,
    /// Whether it passes. The run begins at the very start, but may take other shortcuts.
    #[doc(hidden)]
    Unconfirmed,
    /// Whether it passes. The run may begin at a checkpoint, and leave new ones.
    QuickVerdict,
    /// The same with [features](Outcome::features).
    Search {
        /// The ids of the features that it need not report.
        common: &'a Arc<BTreeSet<u64>>,
    },
    /// Whether a smaller schedule still fails. The run may begin at a checkpoint.
    Shrinking {
        /// The run may stop once it can no longer fail like this.
        failure: &'a Failure,
    },
    /// The trace and the files of a shrunk failure.
    Report {
        /// The schedules that are run next, the likeliest to pass first. The run may leave
        /// checkpoints for them.
        twins: &'a [&'a S],
    },
    /// The trace of one of those twins, to compare the failure with.
    Comparison,
    /// The trace and the files of a run that has ended with an error, up to that error. A schedule
    /// that cannot keep them returns the error again.
    PostMortem,
    /// Like [`RunFor::Trace`], but only to [write the run](crate::campaign::write_run), so a long
    /// trace may be packed.
    #[doc(hidden)]
    Folder,
}

impl<S> RunFor<'_, S> {
    /// The records that the run has to keep.
    #[must_use]
    pub fn options(&self) -> RunOptions {
        let trace = match self {
            Self::Verdict
            | Self::Unconfirmed
            | Self::QuickVerdict
            | Self::Search { .. }
            | Self::Shrinking { .. } => false,
            Self::Trace
            | Self::Report { .. }
            | Self::Comparison
            | Self::PostMortem
            | Self::Folder => true,
        };
        RunOptions { trace }
    }
}

impl<S> From<RunOptions> for RunFor<'_, S> {
    /// A run from the very start that keeps these records.
    fn from(options: RunOptions) -> Self {
        if options.trace { RunFor::Trace } else { RunFor::Verdict }
    }
}
