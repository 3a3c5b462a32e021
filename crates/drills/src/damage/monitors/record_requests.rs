//! A member asks all peers for each damaged record, once in each retry interval, and repairs it with
//! the first right copy.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_drill::Checked;
use quorate_member::StoreMessage;
use quorate_mvcc::{ChangeId, DamagedPart, SegmentId};

use super::step::{GARBLED, Step};

/// A member may hold requests back once the lower number is under way, and has to at the upper one.
const WINDOW: std::ops::RangeInclusive<usize> = 16..=64;

/// The records that the member knew to be damaged after its last step.
#[derive(Default)]
pub(super) struct RecordRequests(BTreeMap<ChangeId, Damaged>);

#[derive(Clone, Copy)]
struct Damaged {
    segment: SegmentId,
    /// No request may come before this time.
    earliest: u64,
    /// The first upkeep from this time on has to ask.
    latest: u64,
}

impl RecordRequests {
    pub(super) fn judge(&mut self, step: &Step<'_>, peers: usize) -> Checked {
        if let Some(StoreMessage::Record { change, record }) = step.received_by_store() {
            self.judge_answer(step, change, record.as_ref())?;
        }
        let known = std::mem::take(&mut self.0);
        for damage in step.member.damage() {
            if let DamagedPart::Record { change: Some(change), .. } = &damage.part {
                let new = Damaged { segment: damage.segment, earliest: 0, latest: step.now + 1 };
                self.0.insert(change.clone(), known.get(change).copied().unwrap_or(new));
            }
        }
        if step.is_upkeep() && peers > 0 { self.judge_requests(step, peers) } else { Ok(()) }
    }

    fn judge_requests(&mut self, step: &Step<'_>, peers: usize) -> Checked {
        let mut requests = BTreeMap::<&ChangeId, usize>::new();
        for (_, message) in step.sent_by_store() {
            if let StoreMessage::WantRecord { change } = message {
                *requests.entry(change).or_default() += 1;
            }
        }
        for (change, count) in requests {
            step.require(
                count == peers,
                "record-peers",
                "does not ask each peer once for a record",
            )?;
            let Some(damaged) = self.0.get_mut(change).filter(|it| it.earliest <= step.now) else {
                return step.require(false, "record-early", "asks for a record before that is due");
            };
            damaged.earliest = step.now + step.machine.config.read_retry_ns;
            damaged.latest = damaged.earliest;
        }
        let under_way = self.0.values().filter(|it| it.earliest > step.now).count();
        let is_late =
            under_way < *WINDOW.start() && self.0.values().any(|it| it.latest <= step.now);
        step.require(!is_late, "record-late", "does not ask for a damaged record in time")?;
        step.require(
            under_way <= *WINDOW.end(),
            "record-flood",
            "asks for too many records at once",
        )
    }

    fn judge_answer(
        &mut self,
        step: &Step<'_>,
        change: &ChangeId,
        copy: Option<&Bytes>,
    ) -> Checked {
        let is_repaired = step.after.health.repaired != step.before.health.repaired;
        let Some(damaged) = self.0.get_mut(change) else {
            return step.require(!is_repaired, "record-unasked", "repairs a record that is sound");
        };
        let store = step.member.store();
        let is_right = copy.is_some_and(|copy| copy.iter().any(|byte| *byte != GARBLED));
        if is_repaired {
            let is_merged = store.segments().iter().all(|it| it.id != damaged.segment);
            let is_dead =
                is_merged || copy.is_none() && change.revision <= store.compact_revision();
            self.0.remove(change);
            return step.require(is_right || is_dead, "record-forgotten", "repairs without a copy");
        }
        // Without its keys file a member cannot verify the copy, and asks again later.
        let lacks_keys = step.member.damage().any(|damage| damage.part == DamagedPart::Keys);
        if lacks_keys {
            damaged.latest = step.now + step.machine.config.read_retry_ns;
        }
        step.require(
            !is_right || lacks_keys,
            "record-ignored",
            "does not use a record's right copy",
        )
    }
}
