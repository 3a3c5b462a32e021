//! Recovery drills: crashes, damage and restarts on a copy of a member's disk.
//!
//! Recovery bugs need a rare log and a rare fault at once: entries rot just after a truncation, or
//! new damage interrupts a repair. Runs hardly ever combine the two. So soon after a rare change to
//! a log, a copy of the disk loses its process or its power, is damaged and is recovered, several
//! times in a row. The invariants judge each of these starts like a real one, and compare it with
//! its preview. The run itself is not affected.

use quorate_engine::{Exposed, FileKind, NodeId, NoiseSeed, Stream};
use quorate_member::{Config, Member, Time};
use quorate_oracle::consensus::{common_prefix, state_machine_safety};
use quorate_oracle::disk_layout::{directory, exposed, is_set_aside};
use quorate_oracle::starts_as_previewed;
use quorate_vfs::{Disk, DiskFailure, DiskPath, MemDisk, SECTOR_BYTES};

use super::starts_after_faults;
use crate::invariants::shadow_logs::{Change, ShadowCluster};
use crate::invariants::{Breach, Checked, check_recovery, ensure};
use crate::schedule::Schedule;

/// A drill follows the rare event within this many disk batches.
const MAX_DELAY_BATCHES: u64 = 6;
/// The chance of a drill after a common event: a snapshot or a membership change.
const COMMON_EVENT_PPM: u32 = 20_000;
const STARTS_PER_DRILL: usize = 3;
const ROT_PPM: u32 = 700_000;
const FILES: [FileKind; 4] = [FileKind::Log, FileKind::Log, FileKind::LogEnd, FileKind::Snapshot];
/// The chance of each departure from the usual course: the power stays on, other files rot, or a
/// whole file is lost.
const VARIATION_PPM: u32 = 250_000;
const OTHER_FILES: [FileKind; 3] = [FileKind::Store, FileKind::Store, FileKind::LogSeal];
/// The chance that a start is interrupted, and the disk operations that it may complete first.
const INTERRUPTION_PPM: u32 = 300_000;
const MAX_START_OPERATIONS: u64 = 10;

/// Schedules the drills of a run.
#[derive(Debug)]
pub(crate) struct Drills {
    left: u32,
    /// For each member, the number of batches that its disk completes before its next drill.
    due: Vec<Option<u64>>,
    stream: Stream,
}

impl Drills {
    pub(crate) fn new(schedule: &Schedule) -> Drills {
        Drills {
            left: schedule.phases.drills,
            due: vec![None; schedule.cluster.member_nodes() as usize],
            stream: Stream::new(NoiseSeed(schedule.noise_seed.0), "drills", 0, 0),
        }
    }

    /// Plans a drill after a rare change, and says whether one is due.
    pub(crate) fn is_due(&mut self, change: &Change<'_>, completes_batch: bool) -> bool {
        if self.left == 0 || change.booted {
            return false;
        }
        let due = &mut self.due[change.member];
        if let Some(batches) = due.filter(|_| completes_batch) {
            *due = batches.checked_sub(1);
            return batches == 0;
        }
        let is_usual =
            change.after.snapshot > change.before.snapshot || change.group != change.group_before;
        if change.truncated()
            || change.restored()
            || is_usual && self.stream.chance(COMMON_EVENT_PPM)
        {
            due.get_or_insert_with(|| self.stream.below(MAX_DELAY_BATCHES));
        }
        false
    }

    /// Runs a drill, unless the disk is damaged already. Restores the shadow afterwards.
    pub(crate) fn hold(
        &mut self,
        shadow: &mut ShadowCluster,
        node: NodeId,
        config: &Config,
        disk: &MemDisk,
    ) -> Checked {
        let replica = shadow.members[node.index()].clone();
        if replica.damage.is_some() {
            return Ok(());
        }
        self.left -= 1;
        let mut disk = disk.clone();
        disk.disarm();
        disk.set_full(false);
        let (member, stream) = (node.index(), &mut self.stream);
        let mut drill = Drill { shadow, member, config, disk, stream, events: Vec::new() };
        let held = drill.run().map_err(|Breach { invariant, symptom }| {
            let events = drill.events.join(", ");
            let describe = |text| format!("{text}\n  in a drill on a copy of its disk: {events}");
            Breach { invariant, symptom: symptom.within("drill", describe).into() }
        });
        shadow.members[member] = replica;
        held
    }
}

struct Drill<'a> {
    shadow: &'a mut ShadowCluster,
    member: usize,
    config: &'a Config,
    disk: MemDisk,
    stream: &'a mut Stream,
    /// The drill's events so far, for the report.
    events: Vec<String>,
}

impl Drill<'_> {
    fn run(&mut self) -> Checked {
        for _ in 0..STARTS_PER_DRILL {
            self.stop();
            // A copy needs no repair, so the limits of the fault model do not apply.
            if self.stream.chance(ROT_PPM) && !self.shadow.members[self.member].durable.is_empty() {
                self.rot();
            }
            if self.stream.chance(INTERRUPTION_PPM) {
                self.interrupt_a_start();
            }
            self.events.push("it starts".to_owned());
            match starts_as_previewed::start(self.config, &mut self.disk)?.1 {
                Ok((member, _)) => self.judge(&member)?,
                Err(error) => {
                    let Drill { shadow, member, disk, .. } = self;
                    return starts_after_faults::check(shadow, *member, &error.to_string(), disk);
                }
            }
        }
        Ok(())
    }

    fn varies(&mut self) -> bool {
        self.stream.chance(VARIATION_PPM)
    }

    fn stop(&mut self) {
        if self.varies() {
            return self.events.push("the process dies".to_owned());
        }
        self.disk.power_loss(|_| self.stream.chance(500_000));
        self.events.push("the power fails".to_owned());
    }

    /// Flips two bits, since checksums correct a single one. Prefers the newest bytes, which the
    /// rare event has written.
    fn rot(&mut self) {
        let kinds: &[FileKind] = if self.varies() { &OTHER_FILES } else { &FILES };
        let files = *self.stream.pick(kinds);
        let mut parts = exposed(&self.disk, files);
        parts.retain(|part| !is_set_aside(&part.file));
        let Some((file, bit)) = late_bit(self.stream, &parts) else { return };
        self.shadow.damage(self.member, files);
        if matches!(files, FileKind::Store | FileKind::Snapshot) && self.varies() {
            self.disk.remove(file).expect("the file is there");
            self.disk.sync_dir(directory(files)).expect("the copy does not fail");
            self.shadow.locate_damage(self.member, &self.disk);
            return self.events.push(format!("{file} is lost"));
        }
        if files == FileKind::LogSeal && self.varies() {
            return self.shorten(file);
        }
        if self.varies() && self.spoil_sector(file, bit / 8) {
            return;
        }
        self.disk.flip_bit(file, bit);
        if files != FileKind::LogSeal || !self.varies() {
            self.disk.flip_bit(file, bit + 1);
        }
        self.shadow.locate_damage(self.member, &self.disk);
        self.events.push(format!("byte {} of {file} rots", bit / 8));
    }

    /// Makes a sector unreadable, even the log's last. Spares a file with a sector of zeros: without
    /// the seals after it, that would have the bytes of a torn write.
    fn spoil_sector(&mut self, file: &DiskPath, byte: u64) -> bool {
        let data = self.disk.peek(file, 0, self.disk.durable_end(file) as usize);
        let used = data.iter().rposition(|byte| *byte != 0).unwrap_or(0);
        let is_blank = |sector: &[u8]| sector.iter().all(|byte| *byte == 0);
        if data[..used].chunks_exact(SECTOR_BYTES as usize).any(is_blank)
            || !self.disk.spoil_sector(file, byte)
        {
            return false;
        }
        self.shadow.locate_damage(self.member, &self.disk);
        self.events.push(format!("the sector with byte {byte} of {file} becomes unreadable"));
        true
    }

    /// Takes all of the newest segment away: its content, or its file.
    fn shorten(&mut self, file: &DiskPath) {
        let is_removed = self.stream.chance(500_000);
        let lost = if is_removed { self.disk.remove(file) } else { self.disk.set_len(file, 0) };
        lost.expect("the file is there");
        self.disk.power_loss(|_| true);
        self.shadow.damage(self.member, FileKind::Log);
        self.shadow.spare_nothing(self.member);
        self.events.push(format!("{file} is {}", if is_removed { "lost" } else { "emptied" }));
    }

    fn interrupt_a_start(&mut self) {
        let (after, spared) =
            (self.stream.below(MAX_START_OPERATIONS) as u32, self.stream.next_u64());
        self.disk.arm(DiskFailure::Operation { after, spared });
        // Only the next start is judged.
        let _ = Member::start(self.config.clone(), &mut self.disk, Time(0));
        self.disk.disarm();
        self.events.push(format!("a start ends after {after} changes of the disk"));
        self.stop();
    }

    fn judge(&mut self, started: &Member) -> Checked {
        let member = self.member;
        let recovered = self.shadow.recovered(member, started, &self.disk)?;
        check_recovery(self.shadow, member, &recovered)?;
        let commit = recovered.hard.commit;
        let right = common_prefix(&recovered.log, &self.shadow.committed);
        ensure(
            commit.0 <= right as u64,
            state_machine_safety::NAME,
            "wrong-entries-committed",
            &[&member, &commit],
            || format!("n{member} takes {commit} entries for committed, of which {right} are"),
        )?;
        let damage = &mut self.shadow.members[member].damage;
        *damage = damage.map(crate::invariants::shadow_logs::Damage::after_start);
        starts_after_faults::check_repairs(member, &self.disk)
    }
}

/// Draws a bit that is not the last of its byte. Its part and its byte come from all, or from the
/// last half, quarter, eighth or sixteenth.
pub(crate) fn late_bit<'a>(
    stream: &mut Stream,
    parts: &'a [Exposed],
) -> Option<(&'a DiskPath, u64)> {
    let mut near_the_end = |count: u64| {
        let last = count.checked_sub(1)?;
        let within = (count >> stream.below(5)).max(1);
        Some(last - stream.below(within))
    };
    let Exposed { file, bytes } = &parts[near_the_end(parts.len() as u64)? as usize];
    let byte = bytes.start + near_the_end(bytes.end - bytes.start)?;
    Some((file, byte * 8 + stream.below(7)))
}
