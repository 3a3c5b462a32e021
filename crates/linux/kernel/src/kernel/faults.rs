//! The active faults, and the counts of what they did. Each affected part consults this list, so
//! faults may overlap in any way.

use std::collections::{BTreeMap, BTreeSet};

use quorate_world::{Count, Fault, NodeId};

#[derive(Clone, Debug, Default)]
pub struct Faults {
    active: Vec<ActiveFault>,
    /// The numbers of the faults that have changed anything.
    effective: BTreeSet<usize>,
    /// How often each fault and effect has happened, by the names of the engine's counts.
    counts: BTreeMap<&'static str, u64>,
    /// The nodes that crash at their next write.
    pub crash_at_write: Vec<NodeId>,
    /// Whether a fault waits for a moment at certain paths only.
    pub awaits_path: bool,
}

#[derive(Clone, Debug)]
struct ActiveFault {
    /// The simulation's number for the fault.
    number: usize,
    fault: Fault,
    /// How many more operations succeed before it strikes.
    spares: u64,
}

impl Faults {
    pub(super) fn begin(&mut self, number: usize, fault: Fault, spares: u64) {
        self.active.push(ActiveFault { number, fault, spares });
    }

    /// `None` if the fault is not active.
    pub(super) fn end(&mut self, number: usize) -> Option<Fault> {
        let position = self.active.iter().position(|active| active.number == number)?;
        Some(self.active.remove(position).fault)
    }

    pub(super) fn newest(&self) -> Option<usize> {
        self.active.last().map(|active| active.number)
    }

    pub(crate) fn active(&self) -> impl Iterator<Item = &Fault> {
        self.active.iter().map(|active| &active.fault)
    }

    /// Counts the faults that meet the condition, each once in its life. Returns whether there are
    /// any.
    pub(super) fn note_effect(&mut self, is_meant: impl Fn(&Fault) -> bool) -> bool {
        let mut is_any = false;
        for active in self.active.iter().filter(|active| is_meant(&active.fault)) {
            is_any = true;
            if self.effective.insert(active.number) {
                *self.counts.entry(active.fault.kind()).or_default() += 1;
            }
        }
        is_any
    }

    /// Whether this fault, which fails one disk operation, is armed and due. If so, it is consumed.
    pub(super) fn strikes(&mut self, fault: &Fault) -> bool {
        let Some(position) = self.active.iter().position(|active| active.fault == *fault) else {
            return false;
        };
        if let Some(fewer) = self.active[position].spares.checked_sub(1) {
            self.active[position].spares = fewer;
            return false;
        }
        self.effective.insert(self.active.remove(position).number);
        self.count_name(fault.kind(), 1);
        self.count(Count::DiskFailure, 1);
        true
    }

    pub fn has_had_effect(&self, number: usize) -> bool {
        self.effective.contains(&number)
    }

    pub(super) fn count(&mut self, count: Count, times: u64) {
        self.count_name(count.name(), times);
    }

    pub fn count_name(&mut self, name: &'static str, times: u64) {
        if times > 0 {
            *self.counts.entry(name).or_default() += times;
        }
    }

    pub fn counts(&self) -> &BTreeMap<&'static str, u64> {
        &self.counts
    }
}

#[cfg(test)]
mod tests {
    use quorate_world::NodeId;

    use super::*;

    #[test]
    fn an_error_strikes_once_after_its_spares() {
        let (mut faults, fault) = (Faults::default(), Fault::WriteError { node: NodeId(1) });
        faults.begin(7, fault.clone(), 2);
        assert!(!faults.strikes(&Fault::WriteError { node: NodeId(0) }));
        assert_eq!([(); 4].map(|()| faults.strikes(&fault)), [false, false, true, false]);
        assert!(faults.has_had_effect(7));
        assert_eq!(faults.counts()[fault.kind()], 1);
    }
}
