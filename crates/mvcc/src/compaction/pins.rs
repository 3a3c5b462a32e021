//! Keeps a revision readable for long work that began before a compaction.
//!
//! A compaction takes effect for all new reads at once, so pins are not replicated state. They only
//! delay the sweep of the index. An in-memory store sweeps at once, and replacing a store drops its
//! pins. So the holder of a pin calls `Store::still_has` before each step.

use std::sync::{Arc, Weak};

use crate::revision::Revision;
use crate::store::Store;

/// Keeps a revision and all later ones in the index, until its last clone is dropped or the store
/// [breaks](Store::break_pins) it.
#[derive(Clone, Debug)]
pub(crate) struct Pin(Arc<Revision>);

impl Pin {
    pub(crate) fn revision(&self) -> Revision {
        *self.0
    }
}

impl Store {
    /// Pins the oldest revision that is readable now.
    pub(crate) fn pin(&mut self) -> Pin {
        let pins = &mut self.maintenance.pins.0;
        pins.retain(|pin| pin.strong_count() > 0);
        let shared = pins.last().and_then(Weak::upgrade).filter(|last| **last == self.compacted);
        Pin(shared.unwrap_or_else(|| {
            let pin = Arc::new(self.compacted);
            pins.push(Arc::downgrade(&pin));
            pin
        }))
    }

    /// Whether the index can still serve a revision, even a compacted one.
    pub(crate) fn still_has(&self, revision: Revision) -> bool {
        let is_swept = self.maintenance.sweep.is_none();
        revision >= if is_swept { self.compacted } else { self.maintenance.intact_from }
    }

    /// The compaction that frees nothing yet, because reads that began before it are in progress.
    #[must_use]
    pub fn delayed_compaction(&self) -> Option<Revision> {
        let (_, began) = self.maintenance.sweep.as_ref()?;
        self.maintenance.pins.any_below(*began).then_some(*began)
    }

    /// Lets the [delayed compaction](Store::delayed_compaction) proceed. Reads that need the
    /// changes which it drops fail as compacted.
    pub fn break_pins(&mut self) {
        if let Some(delayed) = self.delayed_compaction() {
            self.maintenance.pins.0.retain(|pin| pin.upgrade().is_some_and(|at| *at >= delayed));
        }
    }
}
