//! Repairs damaged records with the peers' copies, and sends such copies to peers.

use bytes::Bytes;
use quorate_mvcc::{ChangeId, Damage, DamagedPart, RepairError, Store};
use quorate_raft::NodeId;
use quorate_vfs::Disk;

use super::{KnownDamage, MAX_PENDING_REPAIRS, StoreMaintenance};
use crate::action_queue::Actions;
use crate::api::disk_reads::Reader;
use crate::api::peer_store_messages::StoreMessage;
use crate::core::Core;
use crate::disk_reads::Attempt;
use crate::time::Time;

/// How many records are requested from peers at the same time.
const MAX_RECORD_REQUESTS: usize = 32;

#[derive(Debug)]
pub(super) enum PeerAnswer {
    Copy(Bytes),
    HasNone,
}

impl KnownDamage {
    /// Whether the peers may still answer the last request.
    fn waits(&self, now: Time, retry_ns: u64) -> bool {
        self.requested_at.is_some_and(|requested_at| requested_at.after(retry_ns) > now)
    }

    fn use_answer(
        &self,
        answer: &PeerAnswer,
        store: &mut Store,
        disk: &dyn Disk,
    ) -> Result<(), RepairError> {
        if let PeerAnswer::Copy(record) = answer {
            return store.repair(&self.damage, record, disk);
        }
        // The peer may have compacted the record away. A read that pins it would then wait for a
        // copy, while its pin keeps the compaction from dropping the record here. That may be a
        // later compaction than the one which the pin delays.
        if self.change().is_some_and(|change| change.revision <= store.compact_revision()) {
            store.break_pins();
        }
        // A record that no read can reach needs no repair.
        if store.give_up(&self.damage, disk) { Ok(()) } else { Err(RepairError::NotYet) }
    }
}

impl StoreMaintenance {
    /// Asks the peers for the damaged records, unless a second read finds them intact.
    pub(super) fn request_records(
        &mut self,
        core: &mut Core,
        actions: &mut Actions,
        disk: &Attempt<'_>,
    ) {
        self.answer_from_cache(core);
        let others = core.consensus.repair_peers();
        let now = core.now;
        let retry_ns = core.config.read_retry_ns;
        let waiting = self.damaged.iter().filter(|known| known.waits(now, retry_ns));
        let mut in_flight = waiting.count();
        let mut wanted = Vec::new();
        let store = &mut core.state.store;
        let before = self.damaged.len();
        self.damaged.retain_mut(|known| {
            let DamagedPart::Record { offset, change: Some(change) } = &known.damage.part else {
                return true;
            };
            if known.waits(now, retry_ns) || in_flight >= MAX_RECORD_REQUESTS {
                return true;
            }
            if known.requested_at.is_none() {
                if store.recheck_record(known.damage.segment, *offset, disk) {
                    return false;
                }
                if disk.0.has_lacked_a_read() {
                    return true;
                }
            }
            known.requested_at = Some(now);
            in_flight += 1;
            wanted.push(change.clone());
            true
        });
        self.health.repaired += (before - self.damaged.len()) as u64;
        for change in wanted {
            for to in &others {
                let change = change.clone();
                actions.send_to_store(core, *to, StoreMessage::WantRecord { change });
            }
        }
    }

    /// Notes the cache's copies like answers of peers, which may be down or have none.
    fn answer_from_cache(&mut self, core: &Core) {
        for known in &mut self.damaged {
            if let Some(record) = core.state.store.cached_copy(&known.damage) {
                known.answer = Some(PeerAnswer::Copy(record));
            }
        }
    }

    /// Answers a peer that needs a record for a repair.
    pub(crate) fn send_record(
        &mut self,
        to: NodeId,
        change: ChangeId,
        core: &Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        // The peer repeats a request that finds no room.
        if self.wanted.len() < MAX_PENDING_REPAIRS {
            self.wanted.insert((to, change));
        }
        self.send_wanted_records(core, actions, disk);
    }

    pub(crate) fn send_wanted_records(
        &mut self,
        core: &Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        let attempt = core.disk_reads.attempt(Reader::Records, disk);
        for (to, change) in std::mem::take(&mut self.wanted) {
            match core.state.store.reader(&attempt).record_at(&change) {
                Ok(record) => {
                    actions.send_to_store(core, to, StoreMessage::Record { change, record })
                }
                Err(damage) if damage.is_not_ready() => drop(self.wanted.insert((to, change))),
                Err(damage) => self.note_damage(damage),
            }
        }
        core.disk_reads.finish(attempt);
    }

    /// Repairs a record with a peer's copy. `record` is `None` if the peer has none.
    pub(crate) fn take_answer(
        &mut self,
        change: &ChangeId,
        record: Option<Bytes>,
        core: &mut Core,
        disk: &dyn Disk,
    ) {
        let known = self.damaged.iter_mut().find(|known| known.change() == Some(change));
        let Some(known) = known else { return };
        match record {
            Some(record) => known.answer = Some(PeerAnswer::Copy(record)),
            None => drop(known.answer.get_or_insert(PeerAnswer::HasNone)),
        }
        // Otherwise the attempt that follows those reads uses the answer.
        if !core.disk_reads.is_waiting(Reader::Repair) {
            let attempt = core.disk_reads.attempt(Reader::Repair, disk);
            self.use_answers(core, &attempt);
            core.disk_reads.finish(attempt);
        }
    }

    pub(super) fn use_answers(&mut self, core: &mut Core, disk: &Attempt<'_>) {
        let before = self.damaged.len();
        let mut damaged_keys = Vec::new();
        self.damaged.retain_mut(|known| {
            let Some(answer) = known.answer.take() else { return true };
            let repaired = known.use_answer(&answer, &mut core.state.store, disk);
            match repaired {
                Ok(()) | Err(RepairError::Gone) => return false,
                Err(_) if disk.0.has_lacked_a_read() => known.answer = Some(answer),
                Err(RepairError::Unknown) => {
                    // The keys file has to be repaired first.
                    known.requested_at = Some(core.now);
                    let Damage { segment, what, .. } = &known.damage;
                    damaged_keys.push(Damage::of_keys(*segment, what.clone()));
                }
                Err(_) => {}
            }
            true
        });
        self.health.repaired += (before - self.damaged.len()) as u64;
        damaged_keys.into_iter().for_each(|keys| self.note_damage(keys));
    }
}
