//! What a run tells its sweep. That is all that a campaign keeps of most runs.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::Seed;
use quorate_engine::campaign::{Findings, MarkKind, RunCounts};
use serde::{Deserialize, Serialize};

use super::grid::PlainFault;

/// What the runs of a sweep have found. A seed stands for its pair of point and fault.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SweepFindings {
    /// The runs that have had a known failure.
    pub(crate) known: BTreeSet<Seed>,
    /// Those that have not reached their points.
    pub(crate) missed: BTreeSet<Seed>,
    /// Those that the simulator could not finish, each with the reason.
    pub(crate) refused: BTreeSet<(Seed, String)>,
    pub(crate) failed: BTreeSet<FailedRun>,
    /// Those in which the command has ended as it does without a fault.
    pub(crate) without_effect: BTreeSet<Seed>,
    /// Those that have left the same files as another fault, and so share its result.
    pub(crate) repeats: BTreeMap<Seed, PlainFault>,
    /// Those that have passed for lack of evidence.
    pub(crate) unjudged: BTreeSet<Seed>,
    /// Those whose check or reader has passed although this file had lost all of its data.
    pub emptied: BTreeMap<Seed, String>,
    /// In how many the command has worked when it ran again.
    pub working_second_runs: u64,
    /// In how many it has failed, on files that may be sound.
    pub refusing_second_runs: u64,
    /// In how many a check that is silent without a fault has printed something, and passed.
    pub remarking_checks: u64,
    /// Locks that had to be removed before the command or the reader worked again.
    pub stale_locks: RunCounts,
    /// Files that a fault has damaged, and that a second run of the command has put right.
    pub repaired_files: RunCounts,
    /// Files of which only a check of the user's could tell whether a fault has harmed them.
    pub unjudged_files: RunCounts,
}

/// The runs of one failure differ in their faults and files, and only the first gets a report.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct FailedRun {
    pub(crate) seed: Seed,
    pub(crate) signature: String,
    pub(crate) headline: String,
    pub(crate) harmed_file: Option<String>,
}

impl SweepFindings {
    /// What has happened in one failing run.
    pub fn headline(&self, seed: Seed) -> Option<&str> {
        self.failed.iter().find(|run| run.seed == seed).map(|run| &*run.headline)
    }

    /// Files that the failure with this signature has harmed.
    pub fn harmed_files(&self, signature: &str) -> BTreeSet<&str> {
        let runs = self.failed.iter().filter(|run| run.signature == signature);
        runs.filter_map(|run| run.harmed_file.as_deref()).collect()
    }
}

impl Findings for SweepFindings {
    fn merge(&mut self, other: Self) {
        self.known.extend(other.known);
        self.missed.extend(other.missed);
        self.refused.extend(other.refused);
        self.failed.extend(other.failed);
        self.without_effect.extend(other.without_effect);
        self.repeats.extend(other.repeats);
        self.unjudged.extend(other.unjudged);
        self.emptied.extend(other.emptied);
        self.working_second_runs =
            self.working_second_runs.saturating_add(other.working_second_runs);
        self.refusing_second_runs =
            self.refusing_second_runs.saturating_add(other.refusing_second_runs);
        self.remarking_checks = self.remarking_checks.saturating_add(other.remarking_checks);
        self.stale_locks.merge(other.stale_locks);
        self.repaired_files.merge(other.repaired_files);
        self.unjudged_files.merge(other.unjudged_files);
    }

    fn to_marks(&self) -> BTreeMap<String, u64> {
        let mut marks = BTreeMap::new();
        marks.extend(self.known.iter().map(|seed| (format!("known:{seed}"), 1)));
        marks.extend(self.missed.iter().map(|seed| (format!("missed:{seed}"), 1)));
        marks.extend(self.refused.iter().map(|(seed, why)| (format!("refused:{seed}\n{why}"), 1)));
        marks.extend(self.repaired_files.to_marks(|file| format!("repaired:{file}")));
        marks.extend(self.unjudged_files.to_marks(|file| format!("undecided:{file}")));
        for FailedRun { seed, signature, headline, harmed_file } in &self.failed {
            marks.insert(format!("headline:{seed}\n{headline}"), 1);
            if let Some(file) = harmed_file {
                *marks.entry(format!("harmed:{signature}\n{file}")).or_default() += 1;
            }
        }
        let key_of = |name| MarkKind::Named.key_of(&format!("crash-{name}"));
        marks.into_iter().map(|(name, runs)| (key_of(name), runs)).collect()
    }
}
