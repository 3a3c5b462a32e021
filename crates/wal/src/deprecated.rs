//! Released names that have been replaced.

/// The old name of [`bit_flip`](crate::bit_flip).
#[deprecated(note = "use `bit_flip`")]
pub mod flip {
    /// The old name of [`correct`](crate::bit_flip::correct).
    #[must_use]
    pub fn set_right(bytes: &[u8], checksum: u32) -> Option<Vec<u8>> {
        crate::bit_flip::correct(bytes, checksum)
    }
}

/// The old name of [`crate::OpenPreview`].
#[deprecated(note = "use `OpenPreview`")]
pub type Outlook = crate::OpenPreview;
