//! Which faults a search has tried at which points, and where it aims next.
//!
//! A fault at a random time seldom falls between two calls that are microseconds apart. So the table
//! keeps one run for each point, and a fork of that run has its fault exactly there.
//!
//! Fault points are not rare, so they have this table beside the corpus. A run reports one random
//! occurrence of each point that it passes. Occurrences differ, so after an attempt the next run
//! that passes the point replaces the kept one. A pair of a point and a fault counts as tried only
//! when a run reports that its fault was injected.

use std::collections::{BTreeMap, BTreeSet};

use quorate_coverage::BranchPoint;
use serde::{Deserialize, Serialize};

use super::corpus::{Lineage, MAX_FORKS};
use crate::Stream;
use crate::campaign::subject::Guide;
use crate::campaign::{Aim, PointClass, PointCounts, PointName, PointsOfRun};

/// Each choice looks at all points, and each record stores them. A program gets this many only if
/// it names its files after its data.
const MAX_POINTS_PER_CLASS: usize = 1_000;

/// Sorted by name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct PointTable(Vec<Row>);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Row {
    name: PointName,
    /// A run that has passed the point, and where.
    parent: Lineage,
    at: BranchPoint,
    /// Whether a fork was aimed there, so that another repeat of the point should have the next.
    is_used: bool,
    faults: BTreeMap<String, Trials>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Trials {
    /// The runs that were planned for the pair. One may miss, if another fault comes first.
    attempts: u64,
    has_struck: bool,
    /// See [`Guide::rank_of`].
    #[serde(default)]
    rank: u32,
}

/// What the next aimed run is to do.
#[derive(Debug)]
pub(super) struct Target<'a> {
    pub(super) parent: &'a Lineage,
    pub(super) at: BranchPoint,
    pub(super) aim: Aim,
    pub(super) earlier_attempts: u64,
}

impl PointTable {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn counts(&self) -> PointCounts {
        let pairs = self.0.iter().flat_map(|row| row.faults.values());
        PointCounts {
            points: self.0.len() as u64,
            pairs: pairs.clone().count() as u64,
            left: pairs.filter(|trials| !trials.has_struck).count() as u64,
        }
    }

    pub(super) fn classes(&self) -> BTreeSet<PointClass> {
        self.0.iter().map(|row| row.name.class).collect()
    }

    /// Takes in the points of a run.
    pub(super) fn learn<S>(&mut self, lineage: &Lineage, run: PointsOfRun, guide: &dyn Guide<S>) {
        let may_fork = lineage.ancestors().count() < MAX_FORKS;
        let mut start_points = 0;
        for (name, at) in run.passed.into_iter().filter(|_| may_fork) {
            let is_of_start = name.class == PointClass::Start;
            start_points += u32::from(is_of_start);
            match self.find(&name) {
                Ok(position) => self.0[position].offer(lineage, at),
                Err(position) => {
                    let rank = if is_of_start { start_points } else { 0 };
                    let faults = untried_faults(&name, rank, guide);
                    self.insert(
                        position,
                        Row { name, parent: lineage.clone(), at, is_used: false, faults },
                    );
                }
            }
        }
        let own = lineage.own_aim().filter(|_| run.has_met_aim).cloned();
        for Aim { point, fault } in run.struck.into_iter().chain(own) {
            if let Ok(position) = self.find(&point)
                && let Some(trials) = self.0[position].faults.get_mut(&fault)
            {
                trials.has_struck = true;
            }
        }
    }

    /// Draws one of a class's pairs with the fewest attempts and the lowest rank. Nodes mostly run the
    /// same program, so a pair comes later if another node has had it.
    pub(super) fn choose(&mut self, class: PointClass, chance: &mut Stream) -> Option<Target<'_>> {
        let rows = self.0.iter().enumerate().filter(|(_, row)| row.name.class == class);
        let pairs = rows.flat_map(|(position, row)| {
            row.faults.iter().map(move |(fault, trials)| (position, &row.name, fault, trials))
        });
        let mut on_all_nodes = BTreeMap::<_, u64>::new();
        for (_, name, fault, trials) in pairs.clone() {
            let sum = on_all_nodes.entry((without_node(name), fault)).or_default();
            *sum = sum.saturating_add(trials.attempts);
        }
        let (position, _, fault, _) = pairs.min_by_key(|&(_, name, fault, trials)| {
            let anywhere = on_all_nodes[&(without_node(name), fault)];
            (trials.attempts, trials.has_struck, anywhere, trials.rank, chance.next_u64())
        })?;
        let fault = fault.clone();
        let row = &mut self.0[position];
        let trials = row.faults.get_mut(&fault)?;
        let earlier_attempts = trials.attempts;
        trials.attempts = earlier_attempts.saturating_add(1);
        // Another start has other checkpoints, so all faults are tried in the same one.
        row.is_used = class != PointClass::Start
            || row.faults.values().all(|it| it.attempts > earlier_attempts);
        Some(Target {
            parent: &row.parent,
            at: row.at,
            aim: Aim { point: row.name.clone(), fault },
            earlier_attempts,
        })
    }

    /// Adds what another search has tried. Doing so twice changes nothing more.
    pub(super) fn pool(&mut self, other: &PointTable) {
        for theirs in &other.0 {
            match self.find(&theirs.name) {
                Ok(position) => self.0[position].pool(theirs),
                Err(position) => self.insert(position, theirs.clone()),
            }
        }
    }

    fn find(&self, name: &PointName) -> Result<usize, usize> {
        self.0.binary_search_by(|row| row.name.cmp(name))
    }

    fn insert(&mut self, position: usize, row: Row) {
        let of_class = self.0.iter().filter(|it| it.name.class == row.name.class);
        if !row.faults.is_empty() && of_class.count() < MAX_POINTS_PER_CLASS {
            self.0.insert(position, row);
        }
    }
}

fn untried_faults<S>(
    point: &PointName,
    rank_of_point: u32,
    guide: &dyn Guide<S>,
) -> BTreeMap<String, Trials> {
    let mut faults = BTreeMap::new();
    for fault in guide.faults_at(point) {
        let rank = guide.rank_of(&Aim::new(point.clone(), &fault)).saturating_add(rank_of_point);
        faults.insert(fault, Trials { rank, ..Trials::default() });
    }
    faults
}

fn without_node(name: &PointName) -> (&str, &str, Option<u32>) {
    (&name.operation, &name.object, name.occurrence)
}

impl Row {
    /// No deeper run takes over, or each aimed run would extend the one before, and all would get long.
    fn offer(&mut self, lineage: &Lineage, at: BranchPoint) {
        if self.is_used && lineage.depth() <= self.parent.depth() {
            self.parent = lineage.clone();
            self.at = at;
            self.is_used = false;
        }
    }

    fn pool(&mut self, other: &Row) {
        for (fault, theirs) in &other.faults {
            let own = self.faults.entry(fault.clone()).or_insert(*theirs);
            own.attempts = own.attempts.max(theirs.attempts);
            own.has_struck |= theirs.has_struck;
        }
    }
}
