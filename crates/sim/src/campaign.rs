//! Makes a [`Scenario`] a subject of the engine's [campaign], and names its types for scenarios.

#[doc(hidden)]
pub use quorate_sim_cluster::feature_pairs;
pub use quorate_sim_cluster::pairs;

use crate::Seed;
use crate::engine::campaign::subject::Subject;
use crate::engine::campaign::{self, Limits};
pub use crate::engine::campaign::{
    Ended, Finding, MAX_RUNS_FOR_MARKS, MergeError, Merged, Overlap, Plan, Record, RecordError,
    Report, ScenarioReport, Shard, ShardError, Shortcoming, Tally, merge, uneven_shards,
};
use crate::generate::generate;
use crate::scenario::Scenario;
use crate::schedule::Schedule;

/// From this many shared runs on, reaching the last marks adds only about a tenth.
const LARGE_CAMPAIGN: u64 = 1_000;

/// How many seeds of a scenario to run.
pub type Batch = campaign::Batch<Scenario>;
/// The runs of a campaign, and its limits.
pub type CampaignOptions = campaign::CampaignOptions<Scenario>;
/// A failing run that has not been shrunk yet.
pub type Found = campaign::Found<Schedule>;
/// How the run that was just counted failed.
pub type Failed = campaign::Failed<Schedule>;
/// The function that a campaign calls after each counted run.
pub type Observer<'a> = campaign::Observer<'a, Schedule>;

impl Subject for Scenario {
    type Schedule = Schedule;

    fn name(&self) -> &str {
        self.name()
    }

    fn schedule(&self, seed: Seed) -> Schedule {
        generate(self, seed)
    }

    fn digest(&self) -> String {
        self.digest()
    }

    fn must_reach(&self) -> Vec<String> {
        self.must_reach().map(str::to_owned).collect()
    }

    /// Allows the default time per million steps of the budget, about 30 times what they need.
    fn limits(&self) -> Limits {
        let millions = self.spec().phases.event_budget.div_ceil(1_000_000);
        let mut limits = Limits::default();
        // In large runs the limit on steps ends the search long before this one.
        limits.shrink.reruns = 1_000;
        limits.hang_after *= u32::try_from(millions).unwrap_or(u32::MAX);
        limits.weight = self.weight();
        if self.is_in_large_campaign {
            limits.extend_from = 0;
        }
        limits
    }

    fn share_campaign(&mut self, runs: u64) {
        self.is_in_large_campaign = runs >= LARGE_CAMPAIGN;
    }

    fn hang_factor(&self, seed: Seed) -> u32 {
        let budget = generate(self, seed).phases.event_budget;
        u32::try_from(budget.div_ceil(self.spec().phases.event_budget.max(1))).unwrap_or(u32::MAX)
    }
}
