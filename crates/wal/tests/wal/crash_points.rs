//! Loss of power after every single disk operation of a long run: appends, new segments, snapshots
//! with their files, releases.

use quorate_proto::raftpb::{Snapshot, SnapshotMetadata};
use quorate_proto::walpb;

use super::*;
use quorate_wal::inspect::{self, ItemKind};
use quorate_wal::{SnapshotId, snap};

/// How much of the unsynced data a loss of power spares.
#[derive(Debug, Clone, Copy)]
enum LossPolicy {
    Nothing,
    Everything,
    /// Every second change, from the first or the second on.
    Alternating(bool),
    /// A random choice by this seed.
    Random(u64),
}

const POLICIES: [LossPolicy; 8] = [
    LossPolicy::Nothing,
    LossPolicy::Everything,
    LossPolicy::Alternating(false),
    LossPolicy::Alternating(true),
    LossPolicy::Random(1),
    LossPolicy::Random(2),
    LossPolicy::Random(3),
    LossPolicy::Random(4),
];

impl LossPolicy {
    fn cut_power(self, disk: &mut MemDisk, salt: u64) {
        let (mut count, mut draws) = (0_u64, SplitMix(salt));
        disk.power_loss(|_| {
            count += 1;
            match self {
                LossPolicy::Nothing => false,
                LossPolicy::Everything => true,
                LossPolicy::Alternating(first) => first == (count % 2 == 1),
                LossPolicy::Random(seed) => {
                    (draws.next() ^ seed.rotate_left(40)).count_ones() % 2 == 1
                }
            }
        });
    }
}

/// A member's expected state: all entries since the beginning, and its newest snapshot.
#[derive(Debug, Clone, Default, PartialEq)]
struct ExpectedState {
    hard_state: HardState,
    entries: Vec<Entry>,
    snapshot: u64,
}

/// A member's directory, as the member keeps it.
struct MemberDirectory {
    disk: MemDisk,
    wal: Wal,
    snapshots: DiskPath,
    /// The part that is durable for certain.
    acknowledged: ExpectedState,
    /// The snapshots that have a file, oldest first.
    files: Vec<u64>,
    operations: u32,
    torn: u32,
    unacknowledged_kept: u32,
    flipped: u32,
}

/// Flips one of the bits of the last seal that can be read.
fn flip_in_last_seal(disk: &mut MemDisk, salt: u64) {
    let (segments, _) = inspect::segments(disk, &dir()).expect("a log");
    let mut last = None;
    for segment in &segments {
        let shown = inspect::segment(disk, segment, None, |found| {
            if let ItemKind::Seal(_) = found.what {
                last = Some((segment.file.clone(), found.offset));
            }
        });
        shown.expect("a healthy disk");
    }
    let (file, offset) = last.expect("each header has one");
    let bit = salt.wrapping_mul(7) % (80 * 8);
    disk.flip_bit(&file, offset * 8 + bit);
}

fn snapshot_of(known: &ExpectedState, index: u64) -> (Snapshot, walpb::Snapshot) {
    let term = known.entries[index as usize - 1].term;
    let metadata = SnapshotMetadata { index, term, ..SnapshotMetadata::default() };
    let data = Some(Bytes::from(vec![index as u8 | 1; 700]));
    (Snapshot { data, metadata }, walpb::Snapshot { index, term, conf_state: None })
}

impl MemberDirectory {
    /// Carries operations out, and cuts the power before each of them and after the last.
    fn carry_out(&mut self, ops: &[DiskOp], allowed: &[ExpectedState]) {
        for op in ops {
            self.cut_power_everywhere(allowed);
            op.execute(&mut self.disk).expect("a healthy disk");
            self.operations += 1;
        }
        let done = allowed.last().expect("at least what was known before");
        self.acknowledged = done.clone();
        self.cut_power_everywhere(std::slice::from_ref(done));
    }

    fn cut_power_everywhere(&mut self, allowed: &[ExpectedState]) {
        for policy in POLICIES {
            let mut disk = self.disk.clone();
            policy.cut_power(&mut disk, u64::from(self.operations));
            let known = self.recover(&mut disk.clone(), allowed);
            self.unacknowledged_kept += u32::from(known != self.acknowledged);
            // Also with a flipped bit in the last seal.
            if matches!(policy, LossPolicy::Nothing | LossPolicy::Random(1)) {
                flip_in_last_seal(&mut disk, u64::from(self.operations));
                assert_eq!(self.recover(&mut disk, allowed), known);
                self.flipped += 1;
            }
        }
    }

    /// Starts as a member does, and compares with the allowed states.
    fn recover(&mut self, disk: &mut MemDisk, allowed: &[ExpectedState]) -> ExpectedState {
        let contents = Wal::read(disk, &dir()).unwrap_or_else(|error| panic!("{error}"));
        assert_eq!(contents.damage(), []);
        let loaded = snap::load_newest(disk, &self.snapshots, |id| contents.continues(id));
        let loaded = loaded.expect("a healthy disk");
        assert_eq!(loaded.damaged, []);
        let metadata = loaded.snapshot.map(|snapshot| snapshot.metadata).unwrap_or_default();
        let start = SnapshotId { term: metadata.term, index: metadata.index };
        assert!(start.index >= self.acknowledged.snapshot, "an acknowledged snapshot is lost");
        snap::prepare(disk, &self.snapshots).expect("a healthy disk");
        let recovered =
            contents.open(disk, start, SMALL_SEGMENTS).expect("it continues that snapshot");
        assert!(disk.is_clean(), "what was recovered is durable");
        self.torn += u32::from(recovered.repaired.is_some());
        let fits = |known: &&ExpectedState| {
            known.snapshot == start.index
                && known.entries[start.index as usize..] == recovered.entries[..]
                && known.hard_state == recovered.hard_state
        };
        let known = allowed.iter().find(fits);
        known.unwrap_or_else(|| panic!("{recovered:?} is none of {allowed:?}")).clone()
    }

    /// One batch: entries, perhaps in place of others, then a hard state.
    fn append(&mut self, draws: &mut SplitMix, term: u64) {
        let known = &self.acknowledged;
        let last = known.entries.len() as u64;
        let back = if draws.below(5) == 0 { draws.below(4) } else { 0 };
        let first = (last + 1 - back.min(last)).max(known.hard_state.commit + 1);
        let mut allowed = vec![known.clone()];
        for index in first..first + draws.below(4) {
            let size = if draws.below(6) == 0 { 1200 } else { draws.below(90) };
            // Zeros, too: a sector of them looks like one that was not written.
            let byte = if draws.below(3) == 0 { 0 } else { draws.below(256) as u8 };
            let new = entry(index, term, vec![byte; size as usize]);
            let mut next = allowed.last().expect("at least one").clone();
            next.entries.truncate(index as usize - 1);
            next.entries.push(new.clone());
            allowed.push(next);
            self.wal.append(None, [new]);
        }
        let mut next = allowed.last().expect("at least one").clone();
        let commit = next.entries.len() as u64;
        next.hard_state = state(term, draws.below(3), commit.saturating_sub(draws.below(3)));
        next.hard_state.commit = next.hard_state.commit.max(known.hard_state.commit);
        self.wal.append(Some(next.hard_state), [] as [&Entry; 0]);
        allowed.push(next);
        let ops = self.wal.take_ops();
        self.carry_out(&ops, &allowed);
    }

    /// Takes a snapshot of the committed entries: writes its file and its record, then releases
    /// what it replaces.
    fn take_snapshot(&mut self) {
        let index = self.acknowledged.hard_state.commit;
        if index <= self.acknowledged.snapshot {
            return;
        }
        let (file, note) = snapshot_of(&self.acknowledged, index);
        let mut ops = snap::write_ops(&self.snapshots, &file);
        self.wal.append_snapshot(&note);
        ops.extend(self.wal.take_ops());
        let with = ExpectedState { snapshot: index, ..self.acknowledged.clone() };
        self.carry_out(&ops, &[self.acknowledged.clone(), with]);
        self.files.push(index);
        if let [.., kept, _] = self.files[..] {
            self.wal.release_to(kept);
            let (newest, _) = snapshot_of(&self.acknowledged, index);
            let newest = SnapshotId { term: newest.metadata.term, index };
            let mut ops = self.wal.take_ops();
            let old = snap::remove_ops(&self.disk, &self.snapshots, newest, 2);
            ops.extend(old.expect("a healthy disk"));
            let known = self.acknowledged.clone();
            self.carry_out(&ops, std::slice::from_ref(&known));
        }
    }

    fn restart(&mut self) {
        let mut disk = self.disk.clone();
        let acknowledged = self.acknowledged.clone();
        let known = self.recover(&mut disk, std::slice::from_ref(&acknowledged));
        let start = match known.snapshot {
            0 => SnapshotId::BEGINNING,
            index => SnapshotId { term: known.entries[index as usize - 1].term, index },
        };
        let contents = Wal::read(&self.disk, &dir()).expect("a whole log");
        self.wal = contents.open(&mut self.disk, start, SMALL_SEGMENTS).expect("a whole log").wal;
    }
}

#[test]
fn a_loss_of_power_after_any_disk_operation_keeps_exactly_the_acknowledged_entries() {
    let mut draws = SplitMix(4);
    let (mut disk, wal) = created(SMALL_SEGMENTS);
    let snapshots = DiskPath::new("snap").expect("a valid name");
    snap::prepare(&mut disk, &snapshots).expect("a healthy disk");
    let mut life = MemberDirectory {
        disk,
        wal,
        snapshots,
        acknowledged: ExpectedState::default(),
        files: Vec::new(),
        operations: 0,
        torn: 0,
        unacknowledged_kept: 0,
        flipped: 0,
    };
    for round in 1..=160 {
        life.append(&mut draws, 1 + round / 3);
        if round % 6 == 0 {
            life.take_snapshot();
        }
        if round % 25 == 0 {
            life.restart();
        }
    }
    let MemberDirectory {
        operations, torn, unacknowledged_kept, flipped, acknowledged, files, ..
    } = life;
    assert!(operations > 600, "{operations} operations");
    assert!(torn > 100, "{torn} torn tails");
    assert!(flipped > 1000, "{flipped} flipped bits");
    assert!(unacknowledged_kept > 100, "{unacknowledged_kept} times more than was acknowledged");
    assert!(acknowledged.entries.len() > 100 && files.len() > 15, "{files:?}");
}
