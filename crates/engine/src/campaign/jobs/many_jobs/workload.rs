//! Draws runs that are like those in the log of a real campaign.

use std::collections::BTreeMap;

use crate::campaign::jobs::run_log::MeasuredRun;
use crate::campaign::search::Observed;
use crate::campaign::search::corpus::Lineage;
use crate::campaign::subject::{Guide, Subject};
use crate::campaign::tests::searches::Walk;
use crate::campaign::{BranchPoint, Feature, FeatureKind, Fork, Outcome};
use crate::{Nanos, NoiseSeed, Seed, Stream};

/// Features come in groups, as the blocks of a function do. The size is a guess.
const FEATURES_PER_GROUP: u64 = 8;
/// As in the clusters of `quorate run`, which this crate does not know.
const MAX_STEPS_BEFORE_SOAK: u64 = 1_500_000;

pub(super) struct Workload {
    runs: Vec<MeasuredRun>,
    pub(super) start_steps: u64,
    pub(super) step_ns: u64,
    /// What the first run of a job takes longer, since it decodes the programs.
    pub(super) first_run_us: u64,
    pub(super) steps_per_checkpoint: u64,
    pub(super) max_checkpoints: usize,
}

pub(super) struct DrawnRun {
    /// The time from its branch point on.
    pub(super) own_us: u64,
    /// The step at which its faults end.
    pub(super) last_point: u64,
    pub(super) observed: Observed,
}

impl Workload {
    pub(super) fn of_log(text: &str) -> Workload {
        let parse = |line| serde_json::from_str::<MeasuredRun>(line).expect("it is a log of runs");
        let mut runs = Vec::from_iter(text.lines().map(parse));
        let mut starts = runs.iter().filter(|it| it.kind == FeatureKind::Start).map(|it| it.began);
        let start_steps = starts.find(|steps| *steps > 0).expect("a run has started");
        runs.iter_mut().filter(|it| it.began == 0).for_each(|it| it.began = start_steps);
        let first = runs.remove(0);
        let sum = |part: fn(&MeasuredRun) -> u64| runs.iter().map(part).sum::<u64>().max(1);
        let step_ns = sum(|it| it.cpu_us) * 1_000 / sum(executed_steps);
        let steps_under_faults = sum(|it| it.last_point.saturating_sub(it.began) + it.replayed);
        Workload {
            start_steps,
            step_ns,
            first_run_us: first.cpu_us.saturating_sub(executed_steps(&first) * step_ns / 1_000),
            steps_per_checkpoint: steps_under_faults.div_ceil(sum(|it| it.checkpoints[1] as u64)),
            max_checkpoints: runs.iter().map(|it| it.checkpoints[0]).max().unwrap_or(0),
            runs,
        }
    }

    /// The time of a run passes with its steps.
    pub(super) fn point_at(&self, step: u64) -> BranchPoint {
        BranchPoint { at: Nanos::from_nanos(step.saturating_sub(self.start_steps)), step }
    }

    pub(super) fn draw(&self, lineage: &Lineage) -> DrawnRun {
        let chance = &mut Stream::new(NoiseSeed(lineage.own_seed().0), "many jobs", 0, 0);
        let is_alike = |run: &&MeasuredRun| {
            let is_unguided = lineage.kind() == FeatureKind::Start;
            run.soak_steps.is_none() && (run.kind == FeatureKind::Start) == is_unguided
        };
        let alike = Vec::from_iter(self.runs.iter().filter(is_alike));
        // A very short log has only unguided runs.
        let like = if alike.is_empty() { chance.pick(&self.runs) } else { *chance.pick(&alike) };
        let began = lineage.inherited_steps().max(self.start_steps);
        // A short log has only short soak runs. Here each goes on to its limit.
        let soak_steps = lineage.last_fork().and_then(Fork::soak_steps);
        let soak_steps = soak_steps.filter(|_| began < MAX_STEPS_BEFORE_SOAK).unwrap_or(0);
        let own_steps = like.ended.saturating_sub(like.began);
        let last_point = began + soak_steps + like.last_point.saturating_sub(like.began).max(1);
        let mut outcome = Outcome {
            events: began + soak_steps + own_steps,
            features: self.features(like, began, last_point, chance),
            ..Outcome::default()
        };
        let mut own_us = like.cpu_us * own_steps / executed_steps(like);
        own_us += soak_steps * self.step_ns / 1_000;
        if lineage.is_new_start() {
            outcome.features.push(Feature::new(
                FeatureKind::Start,
                0,
                0,
                Some(self.point_at(began)),
            ));
            own_us += began * self.step_ns / 1_000;
        }
        DrawnRun { own_us, last_point, observed: Observed::take(&mut outcome, false) }
    }

    /// About as many features of each kind as the measured run had.
    fn features(
        &self,
        like: &MeasuredRun,
        from: u64,
        to: u64,
        chance: &mut Stream,
    ) -> Vec<Feature> {
        let mut features = BTreeMap::new();
        for (&kind, &count) in like.features.iter().filter(|it| *it.0 != FeatureKind::Start) {
            let mut add = |name: u64, step| {
                let name = name << u8::BITS | kind as u64;
                features.insert(name, Feature::new(kind, name, 0, Some(self.point_at(step))));
            };
            if kind.grows_by_soaking() {
                add(u128::from(to).pow(3).ilog2().into(), to);
                continue;
            }
            let groups = count.div_ceil(FEATURES_PER_GROUP);
            for _ in 0..groups {
                // Twice as many names are an eighth as likely, so discoveries become rarer.
                let doublings = chance.next_u64().trailing_zeros() / 3;
                let group = chance.below(groups << doublings);
                let step = from + 1 + chance.below(to - from);
                (0..FEATURES_PER_GROUP).for_each(|it| add(group * FEATURES_PER_GROUP + it, step));
            }
        }
        features.into_values().collect()
    }
}

fn executed_steps(run: &MeasuredRun) -> u64 {
    (run.ended.saturating_sub(run.began) + run.replayed).max(1)
}

impl Subject for Workload {
    type Schedule = Walk;

    fn name(&self) -> &str {
        "measured"
    }

    fn schedule(&self, _: Seed) -> Walk {
        unreachable!("a search draws no schedule of a subject that shares any start")
    }

    fn guide(&self) -> Option<&dyn Guide<Walk>> {
        Some(self)
    }
}

impl Guide<Walk> for Workload {
    fn fork(&self, _: &Walk, _: &Fork, seed: Seed) -> Option<Walk> {
        Some(self.schedule(seed))
    }

    fn shares_any_start(&self) -> bool {
        true
    }
}
