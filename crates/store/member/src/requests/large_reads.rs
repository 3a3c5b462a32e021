//! Reads that are too large for one step, or wait for the disk. They take turns, and each answers as of the moment at
//! which it began.
//!
//! The member gathers their keys and replies once, unless its driver
//! [takes a scan over](crate::Member::take_scan) to send the keys as they come.
//!
//! Heartbeats pass between the steps. A scan that is taken over goes at its client's pace, so a
//! slow client needs no buffer.

use std::collections::{BTreeMap, VecDeque};

use quorate_mvcc::{Revision, Scan, ScanPart, Store};

use crate::api::request::RequestToken;
use crate::requests::read_index::ClientRequest;
use crate::time::Time;

/// How long reads may delay a compaction, in nanoseconds. Kubernetes compacts as often.
const MAX_COMPACTION_DELAY_NS: u64 = 300_000_000_000;

#[derive(Debug)]
pub(crate) struct ClientScan {
    pub(crate) client: ClientRequest,
    pub(crate) scan: Scan,
    /// The keys so far; `None` before the first step.
    pub(crate) parts: Option<Vec<ScanPart>>,
}

#[derive(Debug, Default)]
pub(crate) struct Scans {
    /// The first one has the next turn.
    pub(crate) running: VecDeque<ClientScan>,
    /// These wait for the repair of a record.
    pub(crate) blocked: Vec<ClientScan>,
    /// These wait for the disk.
    pub(crate) reading: BTreeMap<RequestToken, ClientScan>,
    /// The compaction that reads delay, and since when.
    delayed: Option<(Revision, Time)>,
}

impl Scans {
    pub(crate) fn len(&self) -> usize {
        self.running.len() + self.blocked.len() + self.reading.len()
    }

    /// Removes the scans whose deadline has passed, and returns their tokens. Blocked scans try
    /// again.
    pub(crate) fn expire(&mut self, now: Time) -> Vec<RequestToken> {
        self.running.extend(self.blocked.drain(..));
        let is_over = |pending: &ClientScan| pending.client.deadline <= now;
        let expired = self.running.iter().filter(|pending| is_over(pending));
        let expired = expired.chain(self.reading.values().filter(|pending| is_over(pending)));
        let expired = expired.map(|pending| pending.client.token).collect();
        self.running.retain(|pending| !is_over(pending));
        self.reading.retain(|_, pending| !is_over(pending));
        expired
    }

    /// Breaks all pins, including the driver's, once they have delayed a compaction for too long.
    pub(crate) fn limit_delay(&mut self, store: &mut Store, now: Time) {
        match (store.delayed_compaction(), self.delayed) {
            (Some(delayed), Some((known, since))) if delayed == known => {
                if now.0 >= since.0 + MAX_COMPACTION_DELAY_NS {
                    store.break_pins();
                }
            }
            (delayed, _) => self.delayed = delayed.map(|delayed| (delayed, now)),
        }
    }
}
