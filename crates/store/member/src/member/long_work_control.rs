//! Lets a driver speed up or cancel the long work for which clients wait.
//!
//! # Limits
//! Some work takes one step however large it is, and the member sends no heartbeats meanwhile:
//! - sending one revision's events to a watcher, which collects them in steps but gets them at once;
//! - listing all leases or a lease's keys, and checking the permissions for those keys;
//! - rebuilding a damaged keys file, and verifying the remains of an interrupted snapshot transfer;
//! - writing a snapshot's manifest, which has all leases;
//! - freeing the index of a store that a snapshot has replaced, until which both are in memory;
//! - the start, which opens the store and applies the committed log. A large delete there takes
//!   about 400 bytes of memory for each key.
//!
//! In the server, the TLS handshake with a dialled peer also runs on the member's thread, and
//! checks whether the certificates' files have changed.

use super::Member;
use crate::api::request::RequestToken;

impl Member {
    /// Carries out the compactions so far at the disk's speed, without the usual pauses.
    /// [`Store::has_carried_out`](quorate_mvcc::Store::has_carried_out) tells when one is done.
    pub fn hasten_compactions(&mut self) {
        self.maintenance.is_awaited = true;
        self.actions.continue_work();
        self.carry_out_actions();
    }

    /// Begins to free the space that compactions have left in the store's files, also where that
    /// takes more writing than it is usually worth.
    /// [`Store::is_defragmenting`](quorate_mvcc::Store::is_defragmenting) tells when it is done.
    pub fn defragment(&mut self) {
        self.core.state.store.defragment();
        self.hasten_compactions();
    }

    /// No client waits for free space any more: a defragmentation ends, and compactions go on at
    /// their usual pace.
    pub fn relax_compactions(&mut self) {
        self.core.state.store.cancel_defragmentation();
        self.maintenance.is_awaited = false;
    }

    /// Ends the hashes whose clients have left, and answers them as timed out. A hash has no other
    /// deadline once it has begun.
    pub fn cancel_hashes(&mut self, has_left: impl Fn(RequestToken) -> bool) {
        self.hashes.cancel(has_left, &self.core, &mut self.actions);
        self.carry_out_actions();
    }
}
