//! Counts damage to a member's files, and its repairs.

/// Counts of damage and repairs since the member started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Health {
    /// Damaged parts of the store that were found.
    pub found: u64,
    /// The share of `found` that the scrubber saw before any read did.
    pub found_by_scrubbing: u64,
    /// Damaged parts of the store that were repaired.
    pub repaired: u64,
    /// Complete passes of the scrubber over the store.
    pub scrubs: u64,
    /// How often a peer's snapshot replaced a store that could not be repaired.
    pub fetched: u64,
    /// How often the log was found to be damaged while it was in use.
    pub logs_damaged: u64,
    /// How often the damaged segments of the log were released, after snapshots had covered them.
    pub logs_renewed: u64,
    /// How often the log was pieced together with entries of peers, since no log was whole.
    pub logs_pieced_together: u64,
    /// How often a snapshot's file was damaged, and written anew.
    pub snapshots_rewritten: u64,
    /// How often a snapshot was taken because a file that only snapshots name was damaged.
    pub snapshots_replaced: u64,
}
