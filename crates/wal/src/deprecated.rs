//! Released names that have been replaced.

/// The old name of [`bit_flip`](crate::bit_flip).
#[deprecated(note = "use `bit_flip`")]
pub mod flip {
    pub use crate::bit_flip::set_right;
}
