//! What a fork has inherited. It repeats its parent up to the branch point, and the campaign has
//! counted that part with the parent.

use std::collections::BTreeMap;

use crate::Nanos;

/// The counts of a run at its last branch point.
#[derive(Clone, Debug, Default)]
pub struct Inherited {
    /// Steps taken.
    pub events: u64,
    /// The simulated time that has passed.
    pub lived: Nanos,
    /// Operations that clients invoked.
    pub operations: u64,
    /// Faults that took effect, and their effects, by name.
    pub faults: BTreeMap<String, u64>,
    /// The marks that the run reached, and how often.
    pub marks: BTreeMap<String, u64>,
}

impl Inherited {
    /// Those of a whole run's faults that came after the branch point.
    pub(crate) fn own_faults(&self, mut faults: BTreeMap<String, u64>) -> BTreeMap<String, u64> {
        for (name, inherited) in &self.faults {
            let own = faults.remove(name).map_or(0, |all| all.saturating_sub(*inherited));
            faults.extend((own > 0).then(|| (name.clone(), own)));
        }
        faults
    }

    /// The same for marks. One that was only inherited still counts once: some marks count the runs
    /// that have them, and a count of 0 would say that it is missing.
    pub(crate) fn own_marks(&self, mut marks: BTreeMap<String, u64>) -> BTreeMap<String, u64> {
        for (name, count) in marks.iter_mut().filter(|(_, count)| **count > 0) {
            let inherited = self.marks.get(name).copied().unwrap_or(0);
            *count = count.saturating_sub(inherited).max(1);
        }
        marks
    }
}
