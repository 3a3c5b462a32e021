//! Released names that have been replaced.

use crate::network::{Delivery, NetworkConfig, Noise};

/// The old name of [`Delivery`].
#[deprecated(note = "use `Delivery`")]
pub type Fate = Delivery;

/// The old name of [`MAX_ROTTEN_BITS_AT_LOG_END`](crate::MAX_ROTTEN_BITS_AT_LOG_END).
#[deprecated(note = "use `MAX_ROTTEN_BITS_AT_LOG_END`")]
pub const MOST_ROTTEN_BITS_AT_THE_END: u32 = crate::MAX_ROTTEN_BITS_AT_LOG_END;

impl NetworkConfig {
    /// The old name of [`NetworkConfig::delivery`].
    #[deprecated(note = "use `delivery`")]
    pub fn fate(&self, bits: u128, noise: Noise) -> Delivery {
        self.delivery(bits, noise)
    }
}
