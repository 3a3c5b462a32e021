//! What a campaign knows of one job's checkpoints. It only decides which job gets a run.

use std::collections::{BTreeMap, BTreeSet};

use crate::Seed;
use crate::campaign::BranchPoint;
use crate::campaign::search::corpus::Lineage;

/// The checkpoints that a job has of one subject.
#[derive(Clone, Debug, Default)]
pub(super) struct HeldCheckpoints {
    /// The runs that have left them, by their own seeds.
    runs: BTreeMap<Seed, Lineage>,
    /// Each is listed under the seed that has drawn the part of the run in which it lies.
    points: BTreeMap<Seed, Vec<BranchPoint>>,
}

impl HeldCheckpoints {
    /// Notes that the job begins a run, which will leave a checkpoint at its branch point.
    pub(super) fn begin(&mut self, lineage: &Lineage) {
        self.runs.insert(lineage.own_seed(), lineage.clone());
        if let Some((parent, point)) = lineage.ancestors().last() {
            self.points.entry(parent).or_default().push(point);
        }
    }

    /// Takes in what the job [reports](crate::campaign::Schedule::checkpoints) after a run.
    pub(super) fn replace(&mut self, reported: &[(Seed, BranchPoint)]) {
        let seeds = BTreeSet::from_iter(reported.iter().map(|(seed, _)| seed));
        self.runs.retain(|seed, _| seeds.contains(seed));
        self.points.clear();
        for (seed, point) in reported {
            if let Some(lineage) = self.runs.get(seed) {
                self.points.entry(lineage.seed_before(point.at)).or_default().push(*point);
            }
        }
    }

    /// How many steps the job has to repeat to get to the branch point of a run.
    pub(super) fn replay_steps(&self, lineage: &Lineage) -> u64 {
        let saved = lineage.ancestors().filter_map(|(seed, left)| {
            let usable = self.points.get(&seed)?.iter().filter(|point| point.at <= left.at);
            let nearest = usable.max()?;
            // The step of a start's branch point is only an estimate of its cost.
            Some(if nearest.at == left.at { nearest.step.max(left.step) } else { nearest.step })
        });
        lineage.inherited_steps().saturating_sub(saved.max().unwrap_or(0))
    }
}
