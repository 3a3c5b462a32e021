//! The corpus of a search: how rare each feature is, the runs that had rare ones, and the power
//! schedule that chooses among their branch points.
//!
//! The rarer a feature is, the more runs begin where it appeared.
//! Rarity is measured in *hits*: the number of runs that had the feature. A fork that merely
//! inherits it is not a hit, or choosing a branch point would make its own features common. An
//! entry leaves the corpus when all its features have become common.
//!
//! A branch point is drawn in proportion to its energy:
//!
//! ```text
//!       (1 + min(depth, 7))² × soak bonus
//! ─────────────────────────────────────────────
//! hits² × (forks + 1) × (4 if it is superseded)
//! ```
//!
//! For example, a new point two forks deep has the energy 9. After eight forks that found nothing
//! it has 1, like a new point of an unguided run. If two unguided runs hit its feature meanwhile,
//! it has 1/9.
//!
//! The numbers here were chosen by judgement, and none was measured by itself. Campaign records
//! store these types, so a field that has been renamed keeps its old name there.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use quorate_coverage::{BranchPoint, Feature, FeatureKind, MAX_VALUES, ids_of, name_of};
use serde::{Deserialize, Serialize};

use crate::campaign::Fork;
use crate::campaign::outcome::fault_points::Aim;
use crate::campaign::subject::{Schedule as _, Subject};
use crate::{Nanos, Seed, Stream};

/// A feature is common once it has more hits than `MIN_RARE_HITS` and one in `COMMON_ONE_IN` of the
/// runs since its discovery, or more than `MAX_RARE_HITS`. See [`Rarity::is_common`].
const MIN_RARE_HITS: u64 = 3;
const COMMON_ONE_IN: u64 = 4;
const MAX_RARE_HITS: u64 = 32;
/// Guided runs begin near rare features, so their hits say less about how rare one is. This many
/// count as one hit of an unguided run.
const GUIDED_HITS_PER_HIT: u64 = 4;

/// The energy of a branch point that no run has tried, and whose feature has one hit. It only sets
/// the precision, since energies are integers.
const FULL_ENERGY: u64 = 1 << 24;
/// A branch point keeps one in this many parts of its energy once a fork of it is in the corpus.
const SUPERSEDED_DIVISOR: u64 = 4;
/// A branch point of work gains energy with its steps, in this unit and up to this many units. That
/// is about two million steps, which is more than soak runs reach.
const SOAK_UNIT_STEPS: u64 = 1 << 10;
const MAX_SOAK_UNITS: u64 = 1 << 11;
/// Guided forks beyond this many add no energy, so that one deep lineage cannot take all runs.
const MAX_REWARDED_DEPTH: u64 = 7;

/// A run with this many forks does not enter the corpus: each fork makes a schedule longer, and
/// slower to replay.
pub(super) const MAX_FORKS: usize = 64;
/// Each choice looks at all entries, and each record stores them. A full corpus is culled to three
/// quarters, so that it is not sorted again after every run.
const MAX_ENTRIES: usize = 2_000;
const ENTRIES_AFTER_CULLING: usize = MAX_ENTRIES * 3 / 4;

/// The recipe of a schedule: a seed, and the forks that have led on from its run. It is all that a
/// campaign has to save of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Lineage {
    pub(crate) root: Seed,
    /// Each with the seed that draws what follows its branch point.
    forks: Vec<(Fork, Seed)>,
    /// What some of them are aimed at, with their positions.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    aims: Vec<(usize, Aim)>,
    /// Whether it stands for the abridged form of its schedule. Only that of a failure does.
    #[serde(skip)]
    pub(crate) is_abridged: bool,
}

impl Lineage {
    pub(crate) fn of(root: Seed) -> Lineage {
        Lineage { root, forks: Vec::new(), aims: Vec::new(), is_abridged: false }
    }

    pub(crate) fn forked(&self, fork: Fork, seed: Seed) -> Lineage {
        Lineage {
            forks: [&self.forks[..], &[(fork, seed)]].concat(),
            aims: self.aims.clone(),
            ..Lineage::of(self.root)
        }
    }

    pub(super) fn aimed(&self, fork: Fork, aim: Aim, seed: Seed) -> Lineage {
        let mut lineage = self.forked(fork, seed);
        lineage.aims.push((self.forks.len(), aim));
        lineage
    }

    /// `None` if the subject refuses a fork.
    pub(crate) fn schedule<S: Subject>(&self, subject: &S) -> Option<S::Schedule> {
        let mut whole = subject.schedule(self.root);
        for (position, (fork, seed)) in self.forks.iter().enumerate() {
            whole = match self.aims.iter().find(|(aimed, _)| *aimed == position) {
                Some((_, aim)) => subject.guide()?.aim(&whole, fork, aim, *seed)?,
                None => subject.guide()?.fork(&whole, fork, *seed)?,
            };
        }
        if self.is_abridged { whole.abridged() } else { Some(whole) }
    }

    /// Whether its run starts the system itself, and inherits nothing.
    pub(crate) fn is_new_start(&self) -> bool {
        self.forks.is_empty()
    }

    pub(crate) fn last_fork(&self) -> Option<&Fork> {
        self.forks.last().map(|(fork, _)| fork)
    }

    /// What its last fork is aimed at.
    pub(super) fn own_aim(&self) -> Option<&Aim> {
        let (position, aim) = self.aims.last()?;
        (position + 1 == self.forks.len()).then_some(aim)
    }

    pub(super) fn last_fork_mut(&mut self) -> Option<&mut Fork> {
        self.forks.last_mut().map(|(fork, _)| fork)
    }

    /// The number of its guided forks.
    pub(super) fn depth(&self) -> u64 {
        self.forks.iter().filter(|(fork, _)| fork.kind != FeatureKind::Start).count() as u64
    }

    /// The seed by which its run is known.
    pub(crate) fn own_seed(&self) -> Seed {
        self.forks.last().map_or(self.root, |(_, seed)| *seed)
    }

    pub(crate) fn with_own_seed(&self, seed: Seed) -> Lineage {
        let mut lineage = self.clone();
        *lineage.forks.last_mut().map_or(&mut lineage.root, |(_, own)| own) = seed;
        lineage
    }

    /// The kind of features that its run looks for.
    pub(crate) fn kind(&self) -> FeatureKind {
        self.last_fork().map_or(FeatureKind::Start, |fork| fork.kind)
    }

    /// The steps up to its last branch point.
    pub(crate) fn inherited_steps(&self) -> u64 {
        self.last_fork().map_or(0, |fork| fork.moment.step)
    }

    /// The seeds of the runs that it repeats, each with the point at which it leaves that run.
    pub(crate) fn ancestors(&self) -> impl Iterator<Item = (Seed, BranchPoint)> {
        let parents = std::iter::once(self.root).chain(self.forks.iter().map(|(_, seed)| *seed));
        parents.zip(self.forks.iter().map(|(fork, _)| fork.moment))
    }

    /// The seed that has drawn what comes just before a time.
    pub(crate) fn seed_before(&self, time: Nanos) -> Seed {
        self.ancestors().find(|(_, left)| left.at >= time).map_or(self.own_seed(), |(seed, _)| seed)
    }

    /// Whether it repeats the run of a seed up to a time.
    fn repeats(&self, seed: Seed, until: Nanos) -> bool {
        self.ancestors().any(|(parent, left)| parent == seed && left.at >= until)
    }
}

/// What a search has learnt. A feature is unknown, rare or common, and never becomes rare again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Corpus {
    rare: Rarities,
    common: BTreeSet<u64>,
    /// The names with [too many values](MAX_VALUES), whose features are ignored.
    noisy: BTreeSet<u64>,
    #[serde(rename = "kept")]
    entries: Vec<Entry>,
    /// Shards try the same branch points. Each counts its [attempts](Fork::attempt) from another
    /// number, or all would place their faults at the same times.
    #[serde(default)]
    pub(crate) attempt_offset: u64,
}

/// The rare features by their ids.
type Rarities = BTreeMap<u64, Rarity>;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Rarity {
    /// The number of the run that had the feature first.
    #[serde(rename = "since")]
    first_run: u64,
    /// How many runs have had it without inheriting it from its entry.
    #[serde(rename = "runs")]
    hits: u64,
    /// How many of those were guided.
    #[serde(rename = "guided")]
    guided_hits: u64,
    /// The seed of the one entry that stands for the feature, and the time of its branch point.
    #[serde(rename = "kept")]
    entry: Option<(Seed, Nanos)>,
}

impl Rarity {
    fn new(first_run: u64) -> Rarity {
        Rarity { first_run, hits: 0, guided_hits: 0, entry: None }
    }

    /// Whether so many runs have the feature that it needs no guidance.
    ///
    /// What every run does is common after four runs, so even a short campaign soon learns to
    /// ignore it. The upper limit lets a long campaign finish with a feature too.
    fn is_common(&self, run_number: u64) -> bool {
        let runs_since = run_number.saturating_sub(self.first_run);
        self.hits > (MIN_RARE_HITS + runs_since / COMMON_ONE_IN).min(MAX_RARE_HITS)
    }

    fn weighted_hits(&self) -> u64 {
        self.hits.saturating_sub(self.guided_hits) + self.guided_hits.div_ceil(GUIDED_HITS_PER_HIT)
    }
}

/// A run that was the first to offer a branch point for some rare features.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Entry {
    lineage: Lineage,
    #[serde(rename = "moments")]
    points: Vec<RarePoint>,
}

/// A branch point at which rare features of one kind appeared.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct RarePoint {
    kind: FeatureKind,
    #[serde(rename = "moment")]
    point: BranchPoint,
    features: Vec<u64>,
    /// The hits of the rarest of them. Looking them up for each choice would take most of its time.
    #[serde(default)]
    hits: u64,
    /// How many runs have branched off here.
    forks: u64,
    /// Whether one of them has entered the corpus, for more than its work or age.
    #[serde(rename = "has_led_on")]
    is_superseded: bool,
}

impl RarePoint {
    fn new(kind: FeatureKind, point: BranchPoint) -> RarePoint {
        RarePoint { kind, point, features: Vec::new(), hits: 0, forks: 0, is_superseded: false }
    }

    /// Forgets the features that are not rare any more, and looks up the hits of the others.
    fn refresh(&mut self, rare: &Rarities) {
        self.features.retain(|id| rare.contains_key(id));
        let hits = self.features.iter().map(|id| rare[id].weighted_hits());
        self.hits = hits.min().unwrap_or(u64::MAX);
    }

    /// The power schedule: a branch point is chosen in proportion to its energy, which is about
    /// `1 / (hits² × (forks + 1))`, and never zero.
    ///
    /// Hits show that runs get here without help, so they count squared. Forks that found nothing
    /// show less: a step that succeeds in one fork of twenty needs many of them. So they lower the
    /// energy only linearly.
    fn energy(&self) -> u64 {
        let superseded = if self.is_superseded { SUPERSEDED_DIVISOR } else { 1 };
        let divisor = self
            .hits
            .saturating_pow(2)
            .saturating_mul(self.forks.saturating_add(1))
            .saturating_mul(superseded);
        (FULL_ENERGY / divisor.max(1) + 1) * self.soak_bonus()
    }

    /// Only the run that has done the most work can be extended to a new record, so the square of
    /// its steps favours it strongly.
    fn soak_bonus(&self) -> u64 {
        match self.kind {
            FeatureKind::Work => {
                (self.point.step / SOAK_UNIT_STEPS).clamp(1, MAX_SOAK_UNITS).pow(2)
            }
            _ => 1,
        }
    }
}

/// What took several guided forks to reach is harder to reach again than its hits say, and is the
/// likeliest to lie on the way to a deep bug.
fn depth_bonus(lineage: &Lineage) -> u64 {
    (1 + lineage.depth().min(MAX_REWARDED_DEPTH)).pow(2)
}

/// A branch point that the power schedule has chosen.
#[derive(Debug)]
pub(crate) struct Choice<'a> {
    pub(crate) parent: &'a Lineage,
    pub(crate) point: BranchPoint,
    /// How often it has been chosen, this time included.
    pub(crate) attempt: u64,
    pub(crate) is_first: bool,
    /// The hits of its rarest feature.
    pub(crate) hits: u64,
}

impl Corpus {
    /// The number of the features that it knows.
    pub(crate) fn len(&self) -> u64 {
        (self.rare.len() + self.common.len()) as u64
    }

    pub(crate) fn has(&self, id: u64) -> bool {
        self.common.contains(&id) || self.rare.contains_key(&id)
    }

    pub(crate) fn common(&self) -> &BTreeSet<u64> {
        &self.common
    }

    /// Draws a branch point of a kind, in proportion to its energy.
    pub(crate) fn choose(&mut self, kind: FeatureKind, chance: &mut Stream) -> Option<Choice<'_>> {
        // This is weighted reservoir sampling: each point replaces the choice so far with its part
        // of the energy so far.
        let mut total_energy = 0;
        let mut chosen = None;
        for Entry { lineage, points } in &mut self.entries {
            let bonus = depth_bonus(lineage);
            for point in points.iter_mut().filter(|point| point.kind == kind) {
                let energy = point.energy() * bonus;
                total_energy = energy.saturating_add(total_energy);
                if chance.below(total_energy) < energy {
                    chosen = Some((&*lineage, point));
                }
            }
        }
        let (parent, chosen) = chosen?;
        chosen.forks = chosen.forks.saturating_add(1);
        let hits = chosen.hits;
        let attempt = chosen.forks.wrapping_add(self.attempt_offset);
        Some(Choice { parent, point: chosen.point, attempt, is_first: chosen.forks == 1, hits })
    }

    /// Takes in the features of the run with this number. Returns whether any is new.
    pub(crate) fn learn(&mut self, number: u64, lineage: &Lineage, features: &[Feature]) -> bool {
        let mut points = BTreeMap::new();
        let mut changed = BTreeSet::new();
        let noisy_before = self.noisy.len();
        let mut has_new_feature = false;
        for &Feature { kind, id, moment: point, .. } in features {
            if self.common.contains(&id) || self.noisy.contains(&name_of(id)) {
                continue;
            }
            if !self.rare.contains_key(&id) && self.drop_if_noisy(name_of(id)) {
                continue;
            }
            let rarity = self.rare.entry(id).or_insert(Rarity::new(number));
            // A fork has all that its parent had until then. If that counted, choosing a branch
            // point would make its features common.
            if rarity.entry.is_some_and(|(seed, at)| lineage.repeats(seed, at)) {
                continue;
            }
            changed.extend(rarity.entry);
            has_new_feature |= rarity.hits == 0;
            rarity.hits = rarity.hits.saturating_add(1);
            if lineage.depth() > 0 {
                rarity.guided_hits = rarity.guided_hits.saturating_add(1);
            }
            // Unguided runs branch off at the start anyway.
            let is_part_of_start = point.is_some_and(|point| point.at == Nanos::ZERO);
            if rarity.is_common(number) || is_part_of_start {
                self.rare.remove(&id);
                self.common.insert(id);
            } else if let Some(point) = point
                && rarity.entry.is_none()
                && lineage.forks.len() < MAX_FORKS
            {
                rarity.entry = Some((lineage.own_seed(), point.at));
                changed.extend(rarity.entry);
                let shared = points.entry((kind, point.at)).or_insert(RarePoint::new(kind, point));
                shared.features.push(id);
            }
        }
        // Any fork may get further in work or age, so that is no sign of progress.
        if points.keys().any(|(kind, _)| !kind.grows_by_soaking()) {
            self.supersede_branch_point_of(lineage);
        }
        let points = points.into_values().collect();
        self.entries.push(Entry { lineage: lineage.clone(), points });
        let has_new_noise = self.noisy.len() > noisy_before;
        self.cull(|seed, at| has_new_noise || changed.contains(&(seed, at)));
        has_new_feature
    }

    /// A fork has found something rare, so the search should go on from there, and less from the
    /// point at which that fork branched off.
    fn supersede_branch_point_of(&mut self, lineage: &Lineage) {
        let Some(((fork, _), earlier_forks)) = lineage.forks.split_last() else { return };
        let is_parent = |it: &Lineage| it.root == lineage.root && it.forks == earlier_forks;
        for parent in self.entries.iter_mut().filter(|entry| is_parent(&entry.lineage)) {
            for point in parent.points.iter_mut().filter(|it| it.point.at == fork.moment.at) {
                point.is_superseded = true;
            }
        }
    }

    /// Forgets the rare features of a name that has no room for another value, and says if it did.
    fn drop_if_noisy(&mut self, name: u64) -> bool {
        let rare = Vec::from_iter(self.rare.range(ids_of(name)).map(|(id, _)| *id));
        let is_noisy = rare.len() + self.common.range(ids_of(name)).count() >= MAX_VALUES;
        if is_noisy {
            self.noisy.insert(name);
            for id in rare {
                self.rare.remove(&id);
            }
        }
        is_noisy
    }

    /// Looks up the hits of all branch points, which older records lack.
    pub(crate) fn refresh_all(&mut self) {
        self.cull(|_, _| true);
    }

    /// Drops what has no rare feature any more, and from a full corpus the entries with the least
    /// energy. `has_changed` says whether the features at a time of a seed's run may have changed.
    fn cull(&mut self, has_changed: impl Fn(Seed, Nanos) -> bool) {
        let Corpus { rare, entries, .. } = self;
        entries.retain_mut(|entry| {
            entry.points.retain_mut(|point| {
                if has_changed(entry.lineage.own_seed(), point.point.at) {
                    point.refresh(rare);
                }
                !point.features.is_empty()
            });
            !entry.points.is_empty()
        });
        if entries.len() > MAX_ENTRIES {
            let energy = |entry: &Entry| entry.points.iter().map(RarePoint::energy).max();
            entries.sort_by_cached_key(|entry| Reverse(energy(entry)));
            entries.truncate(ENTRIES_AFTER_CULLING);
        }
    }

    /// Adds what another campaign has learnt, after this one's run with this number. Doing so twice
    /// changes nothing more.
    pub(crate) fn pool(&mut self, other: &Corpus, number: u64) {
        self.common.extend(&other.common);
        self.noisy.extend(&other.noisy);
        let mut adopted = BTreeSet::new();
        for (id, theirs) in &other.rare {
            // Their hits are those of all runs since their discovery. As hits of a new feature, they
            // would make it common.
            let own = self.rare.entry(*id).or_insert(Rarity::new(number));
            own.first_run = own.first_run.min(theirs.first_run);
            // A sum would count the same runs again when two campaigns are pooled repeatedly.
            if (theirs.hits, theirs.guided_hits) > (own.hits, own.guided_hits) {
                own.hits = theirs.hits;
                own.guided_hits = theirs.guided_hits;
            }
            if own.entry.is_none() {
                own.entry = theirs.entry;
                adopted.insert(*id);
            }
        }
        self.rare.retain(|id, _| !self.common.contains(id) && !self.noisy.contains(&name_of(*id)));
        for mut entry in other.entries.iter().cloned() {
            for point in &mut entry.points {
                point.features.retain(|id| adopted.contains(id));
            }
            self.entries.push(entry);
        }
        self.refresh_all();
    }
}
