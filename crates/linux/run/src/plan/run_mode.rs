//! How a plan is run. The run itself is the same in each mode.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use quorate_engine::WorldTime;

use super::Plan;

/// How far a run has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Stage {
    /// The start too.
    Faults,
    Recovery,
    /// The settling before them too. The history is complete after these.
    LastReads,
    Checks,
}

#[derive(Clone, Debug)]
pub enum RunMode {
    /// No process is left after the run.
    FromStart {
        is_traced: bool,
        /// The run stops at this time, and leaves each node's directory and core files in this
        /// folder.
        until: Option<(WorldTime, PathBuf)>,
    },
    /// The same without a trace, but it may have resident processes.
    Unconfirmed,
    /// A traced run begins at the nearest of the calling thread's checkpoints, which all have to be
    /// of traced runs. It leaves one at each of these times of its plan, where a twin will begin.
    Traced { checkpoint_times: BTreeSet<WorldTime> },
    /// A run of the shrinker. It begins at the nearest of the calling thread's checkpoints, drops
    /// those that neither it nor `best` can use, and leaves new ones at its entries. If all is well
    /// after `last_stage`, it passes without the rest.
    Candidate { best: Arc<Plan>, last_stage: Stage },
    /// The run begins at the nearest of the calling thread's checkpoints, and leaves only those at its
    /// triggers. The next run of a sweep strikes at the same point, or soon after it.
    InSweep,
    /// A run that was aborted is repeated with a trace. The error ends it, but is not returned.
    UntilError,
    /// The run begins at the nearest of the calling thread's checkpoints, and leaves new ones. It
    /// has no trace, which would lack all that came before.
    FromCheckpoint {
        /// If these are given, the run collects all other features, from its last branch on.
        common: Option<Arc<BTreeSet<u64>>>,
    },
}
