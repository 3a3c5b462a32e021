//! Released names that have been replaced.

/// The old name of [`bit_flip`](crate::bit_flip).
#[deprecated(note = "use `bit_flip`")]
pub mod flip {
    pub use crate::bit_flip::correct as set_right;
}

/// The old name of [`crate::OpenPreview`].
#[deprecated(note = "use `OpenPreview`")]
pub type Outlook = crate::OpenPreview;
