//! Keeps a revision readable for long work that began before a compaction.
//!
//! A compaction takes effect for all new reads at once, so pins are not replicated state. They only
//! delay the sweep of the index. An in-memory store sweeps at once, and replacing a store drops its
//! pins. So the holder of a pin calls `Store::still_has` before each step.

use std::sync::{Arc, Weak};

use crate::revision::Revision;

/// Keeps a revision and all later ones in the index, until its last clone is dropped or the store
/// [breaks](crate::Store::break_pins) it.
#[derive(Clone, Debug)]
pub(crate) struct Pin(Arc<Revision>);

impl Pin {
    pub(crate) fn revision(&self) -> Revision {
        *self.0
    }
}

/// The pins of a store.
#[derive(Clone, Debug, Default)]
pub(super) struct Pins(Vec<Weak<Revision>>);

impl Pins {
    pub(super) fn entries(&self) -> usize {
        self.0.len()
    }

    /// Pins a revision. Consecutive pins of the same revision share one entry.
    pub(super) fn pin(&mut self, revision: Revision) -> Pin {
        let pins = &mut self.0;
        pins.retain(|pin| pin.strong_count() > 0);
        let shared = pins.last().and_then(Weak::upgrade).filter(|last| **last == revision);
        Pin(shared.unwrap_or_else(|| {
            let pin = Arc::new(revision);
            pins.push(Arc::downgrade(&pin));
            pin
        }))
    }

    pub(super) fn any_below(&self, revision: Revision) -> bool {
        self.0.iter().filter_map(Weak::upgrade).any(|pinned| *pinned < revision)
    }

    pub(super) fn remove_below(&mut self, revision: Revision) {
        self.0.retain(|pin| pin.upgrade().is_some_and(|at| *at >= revision));
    }
}
