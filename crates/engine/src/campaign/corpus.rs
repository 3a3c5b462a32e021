//! What a search has learnt: how rare each feature is, and the moments at which the rare ones
//! appeared.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::Subject;
use super::features::{Feature, FeatureKind, Fork, MAX_VALUES, Moment};
use crate::{Nanos, Seed, Stream};

/// A feature is common after this many runs, or sooner if a quarter of all runs have it.
const COMMON_RUNS: u64 = 32;
const MIN_COMMON_RUNS: u64 = 3;
/// Each fork makes a schedule longer, and slower to replay.
const MAX_FORKS: usize = 64;
const MAX_DEPTH_BONUS: u64 = 7;
const LED_ON_DIVISOR: u64 = 4;
const MAX_KEPT_RUNS: usize = 2_000;

/// The recipe of a schedule: a seed, and the forks that have led on from its run. It is all that a
/// campaign has to save of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Lineage {
    pub(super) root: Seed,
    pub(super) forks: Vec<(Fork, Seed)>,
}

impl Lineage {
    pub(super) fn of(root: Seed) -> Lineage {
        Lineage { root, forks: Vec::new() }
    }

    pub(super) fn forked(&self, fork: Fork, seed: Seed) -> Lineage {
        Lineage { root: self.root, forks: [&self.forks[..], &[(fork, seed)]].concat() }
    }

    /// `None` if the subject refuses a fork.
    pub(super) fn schedule<S: Subject>(&self, subject: &S) -> Option<S::Schedule> {
        let mut forks = self.forks.iter();
        forks.try_fold(subject.schedule(self.root), |it, (fork, seed)| {
            subject.fork(&it, fork, *seed)
        })
    }

    /// The number of its guided forks.
    fn depth(&self) -> u64 {
        self.forks.iter().filter(|(fork, _)| fork.kind != FeatureKind::Start).count() as u64
    }

    fn seeds(&self) -> impl Iterator<Item = Seed> {
        std::iter::once(self.root).chain(self.forks.iter().map(|(_, seed)| *seed))
    }

    /// Whether it repeats the run of a seed up to a time.
    fn repeats(&self, (seed, at): (Seed, Nanos)) -> bool {
        self.seeds().zip(&self.forks).any(|(own, (fork, _))| own == seed && fork.moment.at >= at)
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Corpus {
    rare: BTreeMap<u64, Rarity>,
    pub(super) common: BTreeSet<u64>,
    /// The names with too many values.
    noisy: BTreeSet<u64>,
    kept: Vec<KeptRun>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Rarity {
    /// The number of the run that had the feature first.
    since: u64,
    /// How many runs have had it without inheriting it from the kept one.
    runs: u64,
    /// How many of those were guided.
    guided: u64,
    /// The seed of the run that is kept for it, and the time.
    kept: Option<(Seed, Nanos)>,
}

impl Rarity {
    fn new(since: u64) -> Rarity {
        Rarity { since, runs: 0, guided: 0, kept: None }
    }

    /// Guided runs begin near rare features, so they say less of how rare one is.
    fn weighted_runs(&self) -> u64 {
        self.runs.saturating_sub(self.guided) + self.guided.div_ceil(4)
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct KeptRun {
    lineage: Lineage,
    moments: Vec<KeptMoment>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct KeptMoment {
    kind: FeatureKind,
    moment: Moment,
    features: Vec<u64>,
    /// How many runs have gone back to it.
    forks: u64,
    /// Whether one of them was kept.
    has_led_on: bool,
}

impl KeptMoment {
    /// In how many runs its rarest feature has appeared.
    fn runs(&self, rare: &BTreeMap<u64, Rarity>) -> u64 {
        self.features
            .iter()
            .filter_map(|id| rare.get(id))
            .map(Rarity::weighted_runs)
            .min()
            .unwrap_or(u64::MAX)
    }

    /// A step that succeeds in one of twenty forks needs many of them, so they lower the weight
    /// more slowly than finding the feature elsewhere does.
    fn weight(&self, rare: &BTreeMap<u64, Rarity>) -> u64 {
        let cost = self.runs(rare).saturating_pow(2).saturating_mul(self.forks.saturating_add(1));
        let cost = cost.saturating_mul(if self.has_led_on { LED_ON_DIVISOR } else { 1 });
        // The longest life is the one to make longer.
        let length = if self.kind == FeatureKind::Work {
            (self.moment.step >> 10).clamp(1, 1 << 11).pow(2)
        } else {
            1
        };
        ((1 << 24) / cost.max(1) + 1) * length
    }
}

impl Corpus {
    pub(super) fn len(&self) -> u64 {
        (self.rare.len() + self.common.len()) as u64
    }

    pub(super) fn has(&self, id: u64) -> bool {
        self.common.contains(&id) || self.rare.contains_key(&id)
    }

    /// Takes in the features of the run with this number. Returns whether any is new.
    pub(super) fn learn(&mut self, number: u64, lineage: &Lineage, features: &[Feature]) -> bool {
        let (mut moments, mut is_new) = (BTreeMap::new(), false);
        let seed = lineage.seeds().last().unwrap_or(lineage.root);
        for &Feature { kind, id, moment } in features {
            if self.common.contains(&id)
                || self.noisy.contains(&(id >> 8))
                || !self.rare.contains_key(&id) && self.drop_if_noisy(id >> 8)
            {
                continue;
            }
            let rarity = self.rare.entry(id).or_insert(Rarity::new(number));
            if rarity.kept.is_some_and(|kept| lineage.repeats(kept)) {
                continue;
            }
            is_new |= rarity.runs == 0;
            rarity.runs = rarity.runs.saturating_add(1);
            rarity.guided = rarity.guided.saturating_add((lineage.depth() > 0).into());
            let usual = MIN_COMMON_RUNS + number.saturating_sub(rarity.since) / 4;
            if rarity.runs > usual.min(COMMON_RUNS) || moment.is_some_and(|it| it.at == Nanos::ZERO)
            {
                self.rare.remove(&id);
                self.common.insert(id);
            } else if let (None, Some(moment), ..MAX_FORKS) =
                (rarity.kept, moment, lineage.forks.len())
            {
                rarity.kept = Some((seed, moment.at));
                let new =
                    KeptMoment { kind, moment, features: Vec::new(), forks: 0, has_led_on: false };
                moments.entry((kind, moment.at)).or_insert(new).features.push(id);
            }
        }
        if moments.keys().any(|(kind, _)| !kind.is_of_life()) {
            self.pass_on(lineage);
        }
        let moments = moments.into_values().collect();
        self.kept.push(KeptRun { lineage: lineage.clone(), moments });
        self.prune();
        is_new
    }

    /// A fork has led to something rare, so the search should go on from there, and less from the
    /// moment of that fork.
    fn pass_on(&mut self, lineage: &Lineage) {
        let Some(((last, _), earlier)) = lineage.forks.split_last() else { return };
        let parents = self
            .kept
            .iter_mut()
            .filter(|it| it.lineage.root == lineage.root && it.lineage.forks == earlier);
        for kept in
            parents.flat_map(|it| &mut it.moments).filter(|it| it.moment.at == last.moment.at)
        {
            kept.has_led_on = true;
        }
    }

    /// Forgets a name that has no space for another value.
    fn drop_if_noisy(&mut self, name: u64) -> bool {
        let ids = name << 8..=name << 8 | 0xff;
        let rare = Vec::from_iter(self.rare.range(ids.clone()).map(|(id, _)| *id));
        let is_noisy = rare.len() + self.common.range(ids).count() >= MAX_VALUES;
        if is_noisy {
            self.noisy.insert(name);
            rare.iter().for_each(|id| _ = self.rare.remove(id));
        }
        is_noisy
    }

    fn prune(&mut self) {
        let Corpus { rare, kept, .. } = self;
        kept.retain_mut(|run| {
            run.moments.retain_mut(|moment| {
                moment.features.retain(|id| rare.contains_key(id));
                !moment.features.is_empty()
            });
            !run.moments.is_empty()
        });
        if kept.len() > MAX_KEPT_RUNS {
            let weight = |run: &KeptRun| run.moments.iter().map(|it| it.weight(rare)).max();
            kept.sort_by_cached_key(|run| std::cmp::Reverse(weight(run)));
            kept.truncate(MAX_KEPT_RUNS * 3 / 4);
        }
    }

    /// Draws a moment of a kind to go back to. Returns also in how many runs its rarest feature was.
    pub(super) fn choose(
        &mut self,
        kind: FeatureKind,
        chance: &mut Stream,
    ) -> Option<(&Lineage, Fork, u64)> {
        let (mut total, mut chosen) = (0, None);
        for KeptRun { lineage, moments } in &mut self.kept {
            // What took several forks to reach is harder to reach again than its count says.
            let bonus = (1 + lineage.depth().min(MAX_DEPTH_BONUS)).pow(2);
            for moment in moments.iter_mut().filter(|moment| moment.kind == kind) {
                let weight = moment.weight(&self.rare) * bonus;
                total = weight.saturating_add(total);
                if weight > 0 && chance.below(total) < weight {
                    chosen = Some((&*lineage, moment));
                }
            }
        }
        let (lineage, kept) = chosen?;
        kept.forks = kept.forks.saturating_add(1);
        let fork = Fork { kind, moment: kept.moment, attempt: kept.forks, life: None };
        Some((lineage, fork, kept.runs(&self.rare)))
    }

    /// Adds what another campaign has learnt. Doing so twice changes nothing more.
    pub(super) fn pool(&mut self, other: &Corpus, number: u64) {
        self.common.extend(&other.common);
        self.noisy.extend(&other.noisy);
        let mut adopted = BTreeSet::new();
        for (id, theirs) in &other.rare {
            let own = self.rare.entry(*id).or_insert(Rarity::new(number));
            (own.runs, own.guided) = (own.runs, own.guided).max((theirs.runs, theirs.guided));
            if own.kept.is_none() {
                own.kept = theirs.kept;
                adopted.insert(*id);
            }
        }
        self.rare.retain(|id, _| !self.common.contains(id) && !self.noisy.contains(&(id >> 8)));
        for mut run in other.kept.iter().cloned() {
            run.moments.iter_mut().for_each(|it| it.features.retain(|id| adopted.contains(id)));
            self.kept.push(run);
        }
        self.prune();
    }
}
