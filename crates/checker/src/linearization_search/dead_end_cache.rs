//! The search's cache of configurations that lead to no linearization.

use super::State;
use super::real_time_order::Index;
use crate::budget::{Budget, Exhausted};
use crate::hash_table::Table;

/// Identifies a configuration: the next completion, the state, and the pending operations that are
/// linearized. Completed operations do not matter.
pub(super) type ConfigurationKey = Box<[Index]>;

/// Comparing this many classes counts as a step of the search.
const COMPARISONS_PER_STEP: u64 = 1024;

/// How many operations of unknown outcome of one class are linearized. They are interchangeable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct UsedClass {
    pub(super) class: Index,
    pub(super) count: Index,
}

/// These are sorted.
type UsedClasses = Box<[UsedClass]>;

#[derive(Debug, Default)]
pub(super) struct DeadEnds {
    by_key: Table<ConfigurationKey, Vec<UsedClasses>>,
    /// For each completion, whether it has a dead end. Most have none.
    completions: Vec<bool>,
    pub(super) bytes: u64,
    /// Those that the budget has not been charged for.
    comparisons: u64,
}

impl DeadEnds {
    pub(super) fn new(completions: usize) -> Self {
        Self { completions: vec![false; completions], ..Self::default() }
    }

    pub(super) fn knows_of(&self, completion: usize) -> bool {
        self.completions[completion]
    }

    /// Whether the configuration was a dead end with a subset of `used`, which left at least as
    /// many choices.
    pub(super) fn rules_out(&mut self, config: &[Index], used: &[UsedClass]) -> bool {
        self.comparisons += used.len() as u64;
        let found = self.by_key.get(config);
        found.into_iter().flatten().any(|fewer| is_subset(fewer, used, &mut self.comparisons))
    }

    /// The steps that the lookups have cost since the last call.
    pub(super) const fn take_steps(&mut self) -> u64 {
        let steps = self.comparisons / COMPARISONS_PER_STEP;
        self.comparisons %= COMPARISONS_PER_STEP;
        steps
    }

    /// Records a dead end, unless that exceeds the memory limit.
    pub(super) fn remember(
        &mut self,
        completion: usize,
        config: &[Index],
        used: &[UsedClass],
        budget: &mut Budget<'_>,
    ) -> Result<(), Exhausted> {
        self.completions[completion] = true;
        let mut bytes = allocated::<UsedClass>(used.len());
        if let Some(all) = self.by_key.get_mut(config) {
            let before = allocated::<UsedClasses>(all.capacity());
            all.push(used.into());
            bytes += allocated::<UsedClasses>(all.capacity()) - before;
        } else {
            bytes += allocated::<Index>(config.len()) + allocated::<UsedClasses>(1);
            let table = self.by_key.allocation_size() as u64;
            if self.by_key.len() == self.by_key.capacity() {
                // The table doubles, and for a moment both allocations exist.
                budget.remember(2 * table)?;
                budget.forget(2 * table);
            }
            self.by_key.insert(config.into(), vec![used.into()]);
            bytes += self.by_key.allocation_size() as u64 - table;
        }
        self.bytes += bytes;
        budget.remember(bytes)
    }
}

/// The size of an allocation of `count` values: 8 bytes of overhead, rounded up to 16, and at least
/// 32.
const fn allocated<T>(count: usize) -> u64 {
    let bytes = (count * size_of::<T>() + 8).next_multiple_of(16);
    if bytes < 32 { 32 } else { bytes as u64 }
}

/// Writes the [`ConfigurationKey`] of a configuration into `key`.
pub(super) fn write_key(
    key: &mut Vec<Index>,
    completion: usize,
    state: State,
    unneeded: Option<State>,
    ahead: impl Iterator<Item = Index>,
) {
    key.clear();
    key.extend([completion as Index, state, unneeded.map_or(0, |state| state + 1)]);
    key.extend(ahead);
}

/// Whether one sorted multiset is contained in another.
fn is_subset(one: &[UsedClass], other: &[UsedClass], comparisons: &mut u64) -> bool {
    let mut rest = other.iter();
    let mut has = |it: &UsedClass| {
        let found = rest.find(|other| other.class >= it.class);
        found.is_some_and(|other| other.class == it.class && other.count >= it.count)
    };
    let is_subset = one.len() <= other.len() && one.iter().all(&mut has);
    *comparisons += 1 + (other.len() - rest.len()) as u64;
    is_subset
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::budget::Options;

    fn counted(classes: &[Index]) -> Vec<UsedClass> {
        let runs = classes.chunk_by(Index::eq);
        runs.map(|run| UsedClass { class: run[0], count: run.len() as Index }).collect()
    }

    #[test]
    fn a_dead_end_rules_out_configurations_with_fewer_choices() {
        let options = Options::default();
        let mut budget = Budget::new(&options, 0);
        let mut dead_ends = DeadEnds::new(4);
        assert!(!dead_ends.knows_of(3));
        dead_ends
            .remember(3, &[3, 1, 0], &counted(&[2, 5, 5]), &mut budget)
            .expect("the entry fits the budget");
        assert!(dead_ends.knows_of(3) && !dead_ends.knows_of(2));
        for (used, expected) in [
            (&[2, 5, 5][..], true),
            (&[1, 2, 5, 5, 5], true),
            (&[2, 5], false),
            (&[5, 5, 6], false),
            (&[], false),
        ] {
            assert_eq!(dead_ends.rules_out(&[3, 1, 0], &counted(used)), expected, "{used:?}");
        }
        assert!(!dead_ends.rules_out(&[3, 2, 0], &counted(&[2, 5, 5])));
    }
}
