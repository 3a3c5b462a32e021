//! The choices of the kernel that a cluster's runs vary. Its clocks, its speed and its processors have
//! faults and settings of their own.

use quorate_engine::{Nanos, NoiseSeed, Seed, Stream};
use quorate_linux::conditions::{Conditions, FreePorts};
use quorate_linux::listing_order::ListingOrder;

use super::description::Description;
use crate::plan::Choice;

pub(crate) const CHOICES: [Choice; 3] = [Choice::ListingOrder, Choice::FileTick, Choice::FreePorts];
/// One seed in this many varies them, from its start or its branch on. A failure without them takes
/// no further start to shrink.
const INTERVAL: u64 = 5;
/// That of Debian's kernels, which have `CONFIG_HZ=250`.
const FILE_TICK: Nanos = Nanos::from_millis(4);

impl Description {
    pub(crate) fn draw_conditions(&self, seed: Seed) -> Conditions {
        if seed.0 % INTERVAL != INTERVAL - 1 {
            return Conditions::default();
        }
        let order = self.seed_of(Choice::ListingOrder, seed);
        let ports = self.seed_of(Choice::FreePorts, seed);
        Conditions {
            listing_order: order.map_or(ListingOrder::Sorted, ListingOrder::Hashed),
            file_tick: self.seed_of(Choice::FileTick, seed).and(Some(FILE_TICK)),
            free_ports: ports.map(|seed| FreePorts { seed, repeats: false }),
            ..Conditions::default()
        }
    }

    /// `None` if the choice is left out.
    fn seed_of(&self, choice: Choice, seed: Seed) -> Option<u32> {
        let is_varied = !self.leaves_out(&choice.to_string());
        is_varied.then(|| Stream::new(NoiseSeed(seed.0), choice.name(), 0, 0).next_u64() as u32)
    }
}
