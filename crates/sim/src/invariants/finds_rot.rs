//! FindsRot: a member notices whatever rots in its log or its snapshots' files, wherever it lies.
//!
//! Rot strikes few places in a run, and late rot fewer still, so that a search which leaves something out
//! would pass for a complete one. So where the simulation has started a copy of a member at rest
//! ([`comes_back`]), the copy searches all of its disk once. Then a bit of these files flips, anywhere, and a
//! second search has to find it. A search that only begins well does not find it.
//!
//! [`comes_back`]: super::comes_back

use quorate_member::{BatchId, Health, Input, Member, Output, Time, Timer};
use quorate_vfs::{DiskOp, MemDisk, ReadDisk};

use super::{Checked, ensure};
use crate::engine::{Exposed, FileKind, NodeId, NoiseSeed, Stream};
use crate::nodes::{directory, exposed, harmful_rot, is_set_aside};

pub(super) const NAME: &str = "FindsRot";
pub(super) const STATEMENT: &str =
    "a member's next search finds whatever has rotted in its log or its snapshots' files";

/// The number of bytes that the copy reads in each step of its searches: no file is larger.
pub(super) const AT_ONCE: usize = 1 << 30;
/// No compaction here has more steps.
const MOST_COMPACTION_STEPS: usize = 10_000;
/// The time that the copy rests between two steps.
const STEP_NS: u64 = 200_000_000;

/// Carries out the operations that a member wants of its disk, and adds their batches to `begun`. Returns
/// whether a compaction is to go on.
pub(super) fn carry_out(member: &mut Member, disk: &mut MemDisk, begun: &mut Vec<BatchId>) -> bool {
    let mut compacts = false;
    while let Some(output) = member.poll() {
        match output {
            Output::Disk { batch, operations } => {
                DiskOp::execute_all(&operations, disk).expect("a copy of a sound disk is sound");
                begun.push(batch);
            }
            Output::SetTimer(Timer::Compaction) => compacts = true,
            _ => {}
        }
    }
    compacts
}

/// A member on a disk of its own, which carries out operations at once. No other member or client talks
/// to it.
#[derive(Debug)]
pub(super) struct Alone<'a> {
    pub(super) member: &'a mut Member,
    pub(super) disk: &'a mut MemDisk,
    pub(super) now: Time,
}

impl Alone<'_> {
    /// Carries out the operations that the member wants of its disk, and reports them done. Returns
    /// whether a compaction is to go on.
    pub(super) fn complete_operations(&mut self, mut batches: Vec<BatchId>) -> bool {
        let mut compacts = false;
        loop {
            compacts |= carry_out(self.member, self.disk, &mut batches);
            if batches.is_empty() {
                return compacts;
            }
            for batch in batches.drain(..) {
                let input = Input::Disk { batch, result: Ok(()) };
                self.member.handle(self.now, input, self.disk);
            }
        }
    }

    /// Lets the member look after its disk for one step. The member searches the output of a merge once the
    /// merge is done.
    pub(super) fn look_after_disk(&mut self) {
        self.member.handle(self.now, Input::Timer(Timer::Upkeep), self.disk);
        for _ in 0..MOST_COMPACTION_STEPS {
            if !self.complete_operations(Vec::new()) {
                break;
            }
            self.member.handle(self.now, Input::Timer(Timer::Compaction), self.disk);
        }
    }

    fn search(&mut self, steps: usize) {
        for _ in 0..steps {
            self.now.0 += STEP_NS;
            self.look_after_disk();
        }
    }

    fn damage_found(&self) -> [u64; 4] {
        let Health { found, logs_damaged, snapshots_rewritten, snapshots_replaced, .. } =
            self.member.health();
        [found, logs_damaged, snapshots_rewritten, snapshots_replaced]
    }
}

/// The number of steps in which a member searches its log, one file in each, and the files of its snapshots
/// at the end of each round. It reads a file that looks wrong once more, and the last round may have begun
/// before the rot.
pub(super) fn steps(disk: &MemDisk) -> usize {
    2 * disk.list(&directory(FileKind::Log)).map_or(0, |files| files.len()) + 4
}

/// Flips a bit of a disk that the member has searched, and lets the member search it again. `begun`: the
/// batches that the member had begun before, and that were written.
pub(super) fn check(
    node: NodeId,
    mut alone: Alone<'_>,
    begun: Vec<BatchId>,
    steps: usize,
    chance: u64,
) -> Checked {
    alone.complete_operations(begun);
    // One round, and the beginning of the next.
    alone.search(steps / 2);
    // The member's writes are as durable as the rest, so that a bit flips in the present files, not in
    // earlier ones.
    alone.disk.power_loss(|_| true);
    let mut stream = Stream::new(NoiseSeed(chance), "finds-rot", u64::from(node.0), 0);
    // Stores hold bytes that nobody needs any more, and that no search has to look at.
    let mut parts = exposed(alone.disk, FileKind::Log);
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
    let is_noticed = |alone: &Alone<'_>| {
        harmful_rot(alone.disk).next().is_none() || alone.damage_found() != before
    };
    for _ in 0..steps {
        if is_noticed(&alone) {
            break;
        }
        alone.search(1);
    }
    ensure(is_noticed(&alone), NAME, || {
        format!(
            "{node} searched its disk twice, and did not find that byte {byte} of {file} had rotted meanwhile"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::super::tests::{assert_reports, lone_member};
    use super::*;

    #[test]
    fn finds_rot_reports_only_a_scrubber_that_misses_the_rot() {
        let mut reports = 0;
        for chance in 0..40 {
            let search = |steps: fn(&MemDisk) -> usize| {
                let (mut member, mut disk, _) = lone_member();
                let steps = steps(&disk);
                let alone = Alone { member: &mut member, disk: &mut disk, now: Time(0) };
                check(NodeId(0), alone, Vec::new(), steps, chance)
            };
            assert_eq!(search(steps), Ok(()), "{chance}");
            let idle = search(|_| 0);
            if idle.is_err() {
                reports += 1;
                assert_reports(idle, NAME, "and did not find that byte");
            }
        }
        assert!(reports > 20, "{reports} of 40");
    }
}
