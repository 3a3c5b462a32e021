//! Counts what a member still holds for its clients, so that a simulation can find a slow leak.
//!
//! Each part names all its fields. So a new queue does not compile until it is counted, or said to
//! outlast its work.

use super::Member;
use crate::core::Core;

/// How many streams a driver has open.
#[doc(hidden)]
#[derive(Clone, Copy, Debug)]
pub struct OpenStreams {
    pub watches: usize,
    pub renewals: usize,
}

impl Member {
    /// The counters, queues and slots that are empty when the cluster is at rest, with their sizes.
    #[doc(hidden)]
    #[must_use]
    pub fn leftovers(&self, open: OpenStreams) -> Vec<(&'static str, usize)> {
        let Member {
            core: Core { disk_reads, .. },
            requests,
            begun,
            leases,
            renewals,
            watches,
            hashes,
            outputs,
            // These are for the member's own files and peers. At rest its disk is judged instead.
            snapshots: _,
            snapshot_loader: _,
            maintenance: _,
            log_repair: _,
            repair_from_peers: _,
            quota: _,
            auto_compaction: _,
            follower_health: _,
            announcements: _,
            first_start: _,
            peer_logs: _,
            admission: _,
            initial_members: _,
            disk_stall: _,
            // Each step empties it.
            actions: _,
            // These hold no work.
            activity: _,
            is_told_of_removal: _,
            elapsed: _,
            housekeeping: _,
            led_term: _,
            has_pending_work: _,
            is_starting: _,
            halted: _,
        } = self;
        let mut all = vec![("begun entries", begun.iter().count()), ("outputs", outputs.len())];
        all.extend(requests.leftovers());
        all.extend(leases.leftovers());
        all.extend(renewals.leftovers(open.renewals));
        all.extend(watches.leftovers(open.watches));
        all.extend(hashes.leftovers());
        all.extend(disk_reads.leftovers());
        all
    }
}
