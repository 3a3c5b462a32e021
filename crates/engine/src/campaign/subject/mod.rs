//! The traits that a system implements to be tested by a campaign.
//!
//! | trait | implemented by | says |
//! | --- | --- | --- |
//! | [`Subject`] | the system | which schedule a seed has |
//! | [`Guide`] | the system, if a search is to choose its runs | how a run forks from another |
//! | [`Schedule`] | the input of one run | how it runs |
//! | [`Store`] | the same | what it is called, and how it is saved |
//! | [`Shrink`] | the same | which smaller schedules to try |
//! | [`Describe`] | the same | what a report says of it |

mod describe;
mod schedule;
mod shrink;
mod store;

use std::time::Duration;

pub use self::describe::Describe;
pub use self::schedule::{RunFor, Schedule};
pub use self::shrink::Shrink;
pub use self::store::Store;
use super::{Aim, Coverage, Fork, LineHits, PointName, ShrinkLimits, SourceCoverage, Weight};
use crate::Seed;

/// A source of schedules: a scenario, a fuzzed system, a cluster of programs.
pub trait Subject: Send + Sync {
    /// The complete input of one run.
    type Schedule: Schedule;

    /// Whether it tests the host's programs, which can change while its digest stays the same.
    #[doc(hidden)]
    const TESTS_HOST_PROGRAMS: bool = false;

    /// The subject's name in reports and folders.
    fn name(&self) -> &str;

    /// The schedule of a seed: the same one each time.
    fn schedule(&self, seed: Seed) -> Self::Schedule;

    /// A digest of the subject's definition. Resuming and merging use it to detect changes.
    fn digest(&self) -> String {
        String::new()
    }

    /// The marks and faults that a campaign has to reach.
    fn must_reach(&self) -> Vec<String> {
        Vec::new()
    }

    /// The campaign's limits for this subject.
    fn limits(&self) -> Limits {
        Limits::default()
    }

    /// Tells the subject that it gets a [share](super::Batch::divide) of so many runs, which its
    /// limits may depend on.
    #[doc(hidden)]
    fn share_campaign(&mut self, _runs: u64) {}

    /// The factor for [`Limits::hang_after`], for a seed with an unusually long schedule.
    fn hang_factor(&self, _seed: Seed) -> u32 {
        1
    }

    /// The subject's part in a [search](super::Search). Without one, each run is that of a fresh seed.
    fn guide(&self) -> Option<&dyn Guide<Self::Schedule>> {
        None
    }
}

/// What a [search](super::Search) needs of a subject with the schedules `S`. Their runs
/// [for the search](RunFor::Search) also have to report features.
pub trait Guide<S> {
    /// A schedule that repeats `parent` up to the fork's branch point, and then goes on as `seed`
    /// draws. `None` if an unguided run of this seed needs another start than the parent's.
    fn fork(&self, parent: &S, fork: &Fork, seed: Seed) -> Option<S>;

    /// The names of the faults that can be aimed at a point which a run has reported.
    #[doc(hidden)]
    fn faults_at(&self, _point: &PointName) -> Vec<String> {
        Vec::new()
    }

    /// How little one of those faults promises. Within a class of points, lower ranks are tried
    /// first. A point of the start adds its position among those that its run has listed.
    #[doc(hidden)]
    fn rank_of(&self, _aim: &Aim) -> u32 {
        0
    }

    /// Like [`Guide::fork`], with one of those faults at the point that follows the branch point.
    #[doc(hidden)]
    fn aim(&self, _parent: &S, _fork: &Fork, _aim: &Aim, _seed: Seed) -> Option<S> {
        None
    }

    /// Whether [`Guide::fork`] never returns `None`. The search then plans runs without drawing
    /// their schedules, which leaves a slow draw to the threads that can be cancelled.
    #[doc(hidden)]
    fn shares_any_start(&self) -> bool {
        false
    }

    /// Whether a schedule starts the system anew, if the subject overrules the search in that.
    #[doc(hidden)]
    fn is_new_start(&self, _schedule: &S) -> Option<bool> {
        None
    }

    /// Finds the source files for the lines that all runs have executed.
    #[doc(hidden)]
    fn source_coverage(&self, _hits: &LineHits) -> SourceCoverage {
        SourceCoverage::default()
    }

    /// The coverage of one of [the programs](super::Outcome::programs), by the ids of the features that runs had.
    fn coverage(&self, _program: &str, _is_reached: &dyn Fn(u64) -> bool) -> Option<Coverage> {
        None
    }
}

/// How much a campaign spends on a subject. The defaults suit runs of some milliseconds.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Limits {
    /// A run counts as hanging after this much real time, its repetitions included.
    pub hang_after: Duration,
    /// One passing run in this many is run twice, and none for 0. A failing run always is.
    pub twice_in: u64,
    /// A batch of at least this many seeds is extended while it [falls
    /// short](super::ScenarioReport::falls_short).
    pub extend_from: u64,
    /// The limits for shrinking a failure while the campaign runs.
    pub shrink: ShrinkLimits,
    /// The subject's share of a campaign in which subjects take turns.
    pub weight: Weight,
}

impl Default for Limits {
    fn default() -> Limits {
        let hang_after = Duration::from_secs(120);
        Limits {
            hang_after,
            twice_in: 20,
            extend_from: 200,
            shrink: ShrinkLimits::default(),
            weight: Weight::default(),
        }
    }
}
