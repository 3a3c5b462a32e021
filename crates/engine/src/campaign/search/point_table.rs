//! Which faults a search has tried at which points, and where it aims next.
//!
//! A fault at a random time seldom falls between two calls that are microseconds apart. So the table
//! keeps one run for each point, and a fork of that run has its fault exactly there.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::corpus::{Lineage, MAX_FORKS};
use crate::Stream;
use crate::campaign::outcome::fault_points::{Aim, PointCounts, PointName, PointsOfRun};
use crate::campaign::outcome::features::BranchPoint;

/// Each choice looks at all points, and each record stores them. A program gets this many only if
/// it names its files after its data.
const MAX_POINTS: usize = 1_000;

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

    /// Takes in the points of a run. `faults_at` names the faults that can strike at one.
    pub(super) fn learn(
        &mut self,
        lineage: &Lineage,
        run: PointsOfRun,
        faults_at: impl Fn(&PointName) -> Vec<String>,
    ) {
        let may_fork = lineage.ancestors().count() < MAX_FORKS;
        for (name, at) in run.passed.into_iter().filter(|_| may_fork) {
            match self.find(&name) {
                Ok(position) => self.0[position].offer(lineage, at),
                Err(position) => {
                    let faults =
                        faults_at(&name).into_iter().map(|it| (it, Trials::default())).collect();
                    self.insert(
                        position,
                        Row { name, parent: lineage.clone(), at, is_used: false, faults },
                    );
                }
            }
        }
        for Aim { point, fault } in run.struck {
            if let Ok(position) = self.find(&point)
                && let Some(trials) = self.0[position].faults.get_mut(&fault)
            {
                trials.has_struck = true;
            }
        }
    }

    /// Draws one of the pairs with the fewest attempts. Nodes mostly run the same program, so a pair
    /// comes later if another node has had it.
    pub(super) fn choose(&mut self, chance: &mut Stream) -> Option<Target<'_>> {
        let pairs = self.0.iter().enumerate().flat_map(|(position, row)| {
            row.faults.iter().map(move |(fault, trials)| (position, &row.name, fault, trials))
        });
        let mut on_all_nodes = BTreeMap::<_, u64>::new();
        for (_, name, fault, trials) in pairs.clone() {
            let sum = on_all_nodes.entry((&name.operation, &name.object, fault)).or_default();
            *sum = sum.saturating_add(trials.attempts);
        }
        let (position, _, fault, _) = pairs.min_by_key(|&(_, name, fault, trials)| {
            let anywhere = on_all_nodes[&(&name.operation, &name.object, fault)];
            (trials.attempts, trials.has_struck, anywhere, chance.next_u64())
        })?;
        let fault = fault.clone();
        let row = &mut self.0[position];
        let trials = row.faults.get_mut(&fault)?;
        let earlier_attempts = trials.attempts;
        trials.attempts = earlier_attempts.saturating_add(1);
        row.is_used = true;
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
        if self.0.len() < MAX_POINTS && !row.faults.is_empty() {
            self.0.insert(position, row);
        }
    }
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
            let own = self.faults.entry(fault.clone()).or_default();
            own.attempts = own.attempts.max(theirs.attempts);
            own.has_struck |= theirs.has_struck;
        }
    }
}
