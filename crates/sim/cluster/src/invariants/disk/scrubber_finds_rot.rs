//! FindsRot: a member's scrubber detects bit rot anywhere in its log and snapshot files.
//!
//! A run damages few bytes, so a scrubber that skips some would go unnoticed. Therefore the copy of
//! a member that ComesBack has started scrubs its whole disk once. Then a random bit flips, and the
//! second scrub has to find it, which also proves that scrubbing repeats.

use quorate_engine::{Exposed, FileKind, NodeId, NoiseSeed, Stream};
use quorate_member::{Health, Input, Member, Output, Time, Timer};
use quorate_oracle::disk_layout::{directory, exposed, harmful_rot, is_set_aside, witness_copy};
use quorate_vfs::{DiskOp, MemDisk, ReadDisk};

use crate::invariants::{Checked, ensure};

pub(crate) const NAME: &str = "FindsRot";
pub(crate) const STATEMENT: &str =
    "a member's next search finds whatever has rotted in its log or its snapshots' files";

/// A read size that covers any file in one step.
pub(crate) const WHOLE_FILE_BYTES: usize = 1 << 30;
/// More steps than any simulated compaction takes.
const MAX_COMPACTION_STEPS: usize = 10_000;
/// The time between two steps of the scrubber.
const STEP_NS: u64 = 200_000_000;

/// Executes a member's reads and writes, and adds the inputs that report them to `begun`. Returns
/// whether a compaction has more to do.
pub(crate) fn carry_out(member: &mut Member, disk: &mut MemDisk, begun: &mut Vec<Input>) -> bool {
    let mut compacts = false;
    while let Some(output) = member.poll() {
        match output {
            Output::Disk { batch, operations, .. } => {
                DiskOp::execute_all(&operations, disk).expect("a copy of a sound disk is sound");
                begun.push(Input::Disk { batch, result: Ok(()) });
            }
            Output::Reads(batch) => begun.push(Input::Reads(batch.execute(disk))),
            Output::SetTimer(Timer::Compaction) => compacts = true,
            _ => {}
        }
    }
    compacts
}

/// A member without peers or clients, on a disk that completes operations at once.
#[derive(Debug)]
pub(crate) struct IsolatedMember<'a> {
    pub(crate) member: &'a mut Member,
    pub(crate) disk: &'a mut MemDisk,
    pub(crate) now: Time,
}

impl IsolatedMember<'_> {
    /// Executes and completes the member's disk batches. Returns whether a compaction has more to
    /// do.
    pub(crate) fn complete_operations(&mut self, mut batches: Vec<Input>) -> bool {
        let mut compacts = false;
        loop {
            compacts |= carry_out(self.member, self.disk, &mut batches);
            if batches.is_empty() {
                return compacts;
            }
            for input in batches.drain(..) {
                self.member.handle(self.now, input, self.disk);
            }
        }
    }

    /// Runs one step of maintenance, and finishes merges, whose output is scrubbed only then.
    pub(crate) fn run_maintenance(&mut self) {
        self.member.handle(self.now, Input::Timer(Timer::Upkeep), self.disk);
        for _ in 0..MAX_COMPACTION_STEPS {
            if !self.complete_operations(Vec::new()) {
                break;
            }
            self.member.handle(self.now, Input::Timer(Timer::Compaction), self.disk);
        }
    }

    fn scrub(&mut self, steps: usize) {
        for _ in 0..steps {
            self.now.0 += STEP_NS;
            self.run_maintenance();
        }
    }

    fn damage_found(&self) -> [u64; 4] {
        let Health { found, logs_damaged, snapshots_rewritten, snapshots_replaced, .. } =
            self.member.health();
        [found, logs_damaged, snapshots_rewritten, snapshots_replaced]
    }
}

/// Enough steps for two scrubs, since the first may have begun before the rot. A scrub reads one
/// log file a step and then the snapshots, and rereads a file that looks damaged.
pub(crate) fn steps(disk: &MemDisk) -> usize {
    2 * disk.list(directory(FileKind::Log)).map_or(0, |files| files.len()) + 4
}

/// Scrubs, flips a bit, and scrubs again. `begun` are batches that are written, but whose
/// completion the member has not seen.
pub(crate) fn check(
    node: NodeId,
    mut alone: IsolatedMember<'_>,
    begun: Vec<Input>,
    steps: usize,
    seed: u64,
) -> Checked {
    alone.complete_operations(begun);
    // One scrub, and the start of the next.
    alone.scrub(steps / 2);
    // Make all writes durable, so that the bit flips in the files' current contents.
    alone.disk.power_loss(|_| true);
    let mut stream = Stream::new(NoiseSeed(seed), "finds-rot", u64::from(node.0), 0);
    // The store is left out: it holds dead bytes, which the scrubber need not read.
    let mut parts = exposed(alone.disk, FileKind::Log);
    parts.extend(witness_copy(alone.disk));
    parts.extend(exposed(alone.disk, FileKind::Snapshot));
    parts.retain(|part| !is_set_aside(&part.file));
    if parts.is_empty() {
        return Ok(());
    }
    let Exposed { file, bytes } = stream.pick(&parts).clone();
    let byte = bytes.start + stream.below(bytes.end - bytes.start);
    let before = alone.damage_found();
    if !alone.disk.flip_bit(&file, byte * 8 + stream.below(8)) {
        return Ok(());
    }
    let is_noticed = |alone: &IsolatedMember<'_>| {
        harmful_rot(alone.disk).next().is_none() || alone.damage_found() != before
    };
    for _ in 0..steps {
        if is_noticed(&alone) {
            break;
        }
        alone.scrub(1);
    }
    ensure(is_noticed(&alone), NAME, "unnoticed", &[&node, &file], || {
        format!(
            "{node} searched its disk twice, and did not find that byte {byte} of {file} had rotted meanwhile"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::tests::{assert_reports, lone_member};

    #[test]
    fn finds_rot_reports_only_a_scrubber_that_misses_the_rot() {
        let mut reports = 0;
        for seed in 0..40 {
            let scrub = |steps: fn(&MemDisk) -> usize| {
                let (mut member, mut disk, _) = lone_member();
                let steps = steps(&disk);
                let alone = IsolatedMember { member: &mut member, disk: &mut disk, now: Time(0) };
                check(NodeId(0), alone, Vec::new(), steps, seed)
            };
            assert_eq!(scrub(steps), Ok(()), "{seed}");
            let idle = scrub(|_| 0);
            if idle.is_err() {
                reports += 1;
                assert_reports(idle, NAME, "and did not find that byte");
            }
        }
        assert!(reports > 20, "{reports} of 40");
    }
}
