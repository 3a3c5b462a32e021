//! The store's upkeep, a little at a time: what compactions left to do, looking for damage before
//! somebody meets it, and repairing what was found from other members.
//!
//! | damage is | and then |
//! | --- | --- |
//! | found, by a read or by the scrubber | the store reads again: a record that is sound now was only misread |
//! | in a keys' file | the file is written anew from the data; after a few failures the member halts, and its next life begins at an older snapshot |
//! | in a record | all other members are asked for it, again after a while; the one that comes replaces it |
//! | in a record that no member has any more | the member takes [another one's snapshot](crate::snapshots), if the damage holds it up |
//! | on a member without others | [its own disk](salvage) has the record elsewhere, or the member halts |

mod salvage;

use std::collections::BTreeSet;

use quorate_mvcc::{
    ChangeId, Damage, DamagedPart, KeptScrubber, RepairError, Scrubber, SegmentId, Store,
};
use quorate_vfs::Disk;

use self::salvage::Lost;
use crate::actions::{Action, Actions};
use crate::config::Time;
use crate::core::Core;
use crate::health::Health;
use crate::io::{HaltReason, Timer};
use crate::snapshots::Snapshots;
use crate::store_messages::StoreMessage;

/// What is known to be damaged, and how the search for more goes on.
#[derive(Debug, Default)]
pub(crate) struct Upkeep {
    scrubber: Scrubber,
    /// Looks through what only snapshots keep.
    of_snapshots: KeptScrubber,
    damaged: Vec<KnownDamage>,
    /// A record that a single-member cluster can recover from no file.
    lost: Option<Lost>,
    health: Health,
    /// A client waits for the work that compactions have left.
    pub(crate) is_awaited: bool,
}

/// While so much is known to be damaged, the search for more rests.
const MOST_KNOWN: usize = 256;
/// For so many records others are asked at the same time.
const ASKED_AT_ONCE: usize = 32;
/// What so many attempts have not repaired is beyond repair.
const ATTEMPTS: u32 = 8;

#[derive(Debug)]
struct KnownDamage {
    damage: Damage,
    /// When others were asked last.
    asked: Option<Time>,
    /// How often it could not be repaired from what this member has.
    failures: u32,
}

impl KnownDamage {
    /// The change that is damaged, if it is a record and known.
    fn change(&self) -> Option<&ChangeId> {
        match &self.damage.part {
            DamagedPart::Record { change, .. } => change.as_ref(),
            DamagedPart::Keys => None,
        }
    }

    /// Whether others were asked, and may still answer.
    fn waits(&self, now: Time, patience: u64) -> bool {
        self.asked.is_some_and(|asked| asked.0 + patience > now.0)
    }

    /// Writes its segment's keys' file anew. Says whether that is done.
    fn rewrite_keys(&mut self, store: &mut Store, disk: &dyn Disk) -> bool {
        let keys = Damage::of_keys(self.damage.segment, self.damage.what.clone());
        match store.repair(&keys, &[], disk) {
            Ok(()) | Err(RepairError::Gone) => true,
            Err(RepairError::NotYet) => false,
            Err(_) => {
                self.failures += 1;
                false
            }
        }
    }
}

impl Upkeep {
    /// What of the store is damaged and not repaired yet.
    pub(crate) fn damage(&self) -> impl Iterator<Item = &Damage> {
        self.damaged.iter().map(|known| &known.damage)
    }

    pub(crate) fn damaged_segments(&self) -> Vec<SegmentId> {
        self.damage().map(|damage| damage.segment).collect()
    }

    pub(crate) fn health(&self) -> Health {
        Health { scrubs: self.scrubber.rounds(), ..self.health }
    }

    pub(crate) fn note_damage(&mut self, damage: Damage) {
        let is_it = |known: &KnownDamage| {
            (known.damage.segment, &known.damage.part) == (damage.segment, &damage.part)
        };
        if !self.damaged.iter().any(is_it) {
            self.health.found += 1;
            self.damaged.push(KnownDamage { damage, asked: None, failures: 0 });
        }
    }

    /// A step of what compactions have left to do. For as long as there is more, the next one comes
    /// soon, and requests go between. If a client waits, it comes as soon as the disk allows.
    pub(crate) fn carry_out_compactions(
        &mut self,
        core: &mut Core,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        let progress = core.state.store.work(disk, core.config.upkeep_bytes);
        if let Some(damage) = progress.damage {
            self.note_damage(damage);
        }
        self.is_awaited &= !progress.is_idle || core.state.store.delayed_compaction().is_some();
        if self.is_awaited && !progress.is_idle && !progress.waits_for_disk {
            actions.continue_work();
        } else if !progress.is_idle {
            actions.set_timer(Timer::Compaction);
        }
    }

    /// A few times a second: a step of the compactions, of the search for damage, and of its repair.
    pub(crate) fn run_periodic_tasks(
        &mut self,
        core: &mut Core,
        snapshots: &Snapshots,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        self.carry_out_compactions(core, actions, disk);
        let (store, budget) = (&core.state.store, core.config.scrub_bytes);
        if self.damaged.len() < MOST_KNOWN {
            for damage in self.scrubber.step(store, disk, budget) {
                let before = self.health.found;
                self.note_damage(damage);
                self.health.found_by_scrubbing += self.health.found - before;
            }
        }
        if self.of_snapshots.step(store, &snapshots.kept_manifests(), disk, budget) {
            self.health.snapshots_replaced += 1;
            actions.push(Action::ReplaceSnapshot);
        }
        self.repair_damage(core, snapshots, actions, disk);
    }

    /// Asks the others for damaged records; keys' files are written anew from the data.
    fn repair_damage(
        &mut self,
        core: &mut Core,
        snapshots: &Snapshots,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        if self.damaged.is_empty() {
            return;
        }
        let others = core.consensus.others();
        if others.is_empty() {
            self.salvage(core, snapshots, actions, disk);
            return;
        }
        self.rewrite_keys(core, actions, disk);
        let (now, patience) = (core.now, core.config.read_retry_ns);
        let waiting = self.damaged.iter().filter(|known| known.waits(now, patience));
        let mut asked = waiting.count();
        let mut wanted = Vec::new();
        let store = &mut core.state.store;
        let before = self.damaged.len();
        self.damaged.retain_mut(|known| {
            let DamagedPart::Record { offset, change: Some(change) } = &known.damage.part else {
                return true;
            };
            if known.waits(now, patience) || asked >= ASKED_AT_ONCE {
                return true;
            }
            if known.asked.is_none() && store.look_again(known.damage.segment, *offset, disk) {
                return false;
            }
            known.asked = Some(now);
            asked += 1;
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
        self.halt_if_lost(ATTEMPTS, actions);
    }

    /// Writes damaged keys' files anew, without which it is not known which change a damaged record
    /// was.
    fn rewrite_keys(&mut self, core: &mut Core, actions: &mut Actions, disk: &dyn Disk) {
        let (store, before) = (&mut core.state.store, self.damaged.len());
        self.damaged
            .retain_mut(|known| known.change().is_some() || !known.rewrite_keys(store, disk));
        let rewritten = before - self.damaged.len();
        if rewritten > 0 {
            self.health.repaired += rewritten as u64;
            // The newest snapshot names the old files' checksums.
            actions.push(Action::ReplaceSnapshot);
        }
    }

    /// Damage beyond repair ends this member's life: the next one begins at an older snapshot, or
    /// with another member's store.
    fn halt_if_lost(&self, attempts: u32, actions: &mut Actions) {
        if let Some(known) = self.damaged.iter().find(|known| known.failures >= attempts) {
            actions.halt(HaltReason::Unrepairable(known.damage.clone()));
        }
    }

    /// The store is another one. Damage to the last one counts as far as the two share segments.
    pub(crate) fn store_was_replaced(&mut self, core: &Core) {
        let segments = core.state.store.segments();
        let segments: BTreeSet<_> = segments.iter().map(|segment| segment.id).collect();
        self.damaged.retain(|known| segments.contains(&known.damage.segment));
    }

    /// Another member's record of a change.
    pub(crate) fn repair(
        &mut self,
        change: &ChangeId,
        record: Option<&[u8]>,
        core: &mut Core,
        disk: &dyn Disk,
    ) {
        let is_it = |known: &KnownDamage| match &known.damage.part {
            DamagedPart::Record { change: Some(damaged), .. } => damaged == change,
            _ => false,
        };
        let Some(position) = self.damaged.iter().position(is_it) else { return };
        let (known, store) = (&mut self.damaged[position], &mut core.state.store);
        let damage = &known.damage;
        let repaired = match record {
            Some(record) => match store.repair(damage, record, disk) {
                Ok(()) | Err(RepairError::Gone) => true,
                Err(RepairError::Unknown) => {
                    // The keys' file first.
                    let keys = Damage::of_keys(damage.segment, damage.what.clone());
                    known.asked = Some(core.now);
                    self.note_damage(keys);
                    return;
                }
                Err(_) => false,
            },
            // Nobody needs what no read can see.
            None => store.give_up(damage, disk),
        };
        if repaired {
            self.damaged.remove(position);
            self.health.repaired += 1;
        }
    }
}
