//! The histories of a log: all sequences of a few steps, each of which is one batch.

use std::cell::OnceCell;
use std::fmt;

use quorate_proto::walpb::Snapshot;

use super::specification::State;
use super::*;

/// Two sectors, so that three steps see several segments.
pub(super) const OPTIONS: WalOptions = WalOptions { segment_bytes: 1024 };
pub(super) const METADATA: &str = "member";
/// The last two entries are never committed, so that a leader can replace them.
const UNCOMMITTED: u64 = 2;

#[derive(Clone, Copy, Debug)]
enum LogWrite {
    /// Each history begins with this.
    ThreeEntries,
    ShortEntry,
    /// It spans sectors.
    LongEntry,
    /// A new leader replaces the uncommitted entries.
    Overwrite,
    Vote,
    VoteInNewSegment,
    /// It releases what only the snapshot before the last one needs.
    OwnSnapshot,
    ShorterSnapshotOfLeader,
    LongerSnapshotOfLeader,
}

const STEPS: [LogWrite; 8] = [
    LogWrite::ShortEntry,
    LogWrite::LongEntry,
    LogWrite::Overwrite,
    LogWrite::Vote,
    LogWrite::VoteInNewSegment,
    LogWrite::OwnSnapshot,
    LogWrite::ShorterSnapshotOfLeader,
    LogWrite::LongerSnapshotOfLeader,
];

/// Batch `n` leads from `states[n]` and `disks[n]` to the next of each.
pub(super) struct History {
    steps: Vec<LogWrite>,
    states: Vec<State>,
    pub(super) disks: Vec<MemDisk>,
    pub(super) operations: Vec<Vec<DiskOp>>,
    crashes: OnceCell<Vec<Vec<MemDisk>>>,
}

impl History {
    /// All histories of so many steps after the first.
    pub(super) fn all(steps: u32) -> impl Iterator<Item = History> {
        (0..STEPS.len().pow(steps)).filter_map(move |number| History::numbered(steps, number))
    }

    /// Up to `count` different ones, which the seed chooses.
    pub(super) fn some(steps: u32, count: u32) -> impl Iterator<Item = History> {
        let all = STEPS.len().pow(steps);
        let mut draws = Drill::new(quorate_testing::seed(), steps);
        let first = draws.below(all as u64) as usize;
        // An odd stride meets each number once, since there is a power of two of them.
        let stride = draws.below(all as u64) as usize | 1;
        let numbers = (0..all).map(move |position| (first + position * stride) % all);
        numbers.filter_map(move |number| History::numbered(steps, number)).take(count as usize)
    }

    /// `None` if Raft cannot take these steps.
    fn numbered(steps: u32, number: usize) -> Option<History> {
        let digits = (0..steps).map(|digit| STEPS[number / STEPS.len().pow(digit) % STEPS.len()]);
        let steps = Vec::from_iter([LogWrite::ThreeEntries].into_iter().chain(digits));
        let (mut disk, wal) = created(OPTIONS);
        let mut writer = Writer { wal, state: State::default(), newest_snapshot: 0 };
        let mut states = vec![writer.state.clone()];
        let mut disks = vec![disk.clone()];
        let mut operations = Vec::new();
        for step in &steps {
            writer.take(*step)?;
            let batch = writer.wal.take_ops();
            DiskOp::execute_all(&batch, &mut disk).expect("a healthy disk");
            operations.push(batch);
            states.push(writer.state.clone());
            disks.push(disk.clone());
        }
        Some(History { steps, states, disks, operations, crashes: OnceCell::new() })
    }

    pub(super) fn batches(&self) -> usize {
        self.operations.len()
    }

    pub(super) fn states(&self) -> &[State] {
        &self.states
    }

    /// The disk after the last batch.
    pub(super) fn disk(&self) -> &MemDisk {
        &self.disks[self.batches()]
    }

    pub(super) fn crashes_in(&self, batch: usize) -> &[MemDisk] {
        let batches = self.disks.iter().zip(&self.operations);
        let all = || batches.map(|(disk, batch)| crashes::during(disk, batch)).collect();
        &self.crashes.get_or_init(all)[batch]
    }

    /// Shorter histories have the crashes in the earlier batches.
    pub(super) fn crashes_in_last_batch(&self) -> impl Iterator<Item = Crash> {
        let acknowledged = self.batches() - 1;
        let disks = crashes::during(&self.disks[acknowledged], &self.operations[acknowledged]);
        disks.into_iter().map(move |disk| Crash { disk, acknowledged })
    }
}

impl fmt::Display for History {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.steps)
    }
}

/// A log beside what it should hold.
struct Writer {
    wal: Wal,
    state: State,
    newest_snapshot: u64,
}

impl Writer {
    fn take(&mut self, step: LogWrite) -> Option<()> {
        let last = self.state.end().1;
        let commit = self.state.hard_state.commit;
        match step {
            LogWrite::ThreeEntries => {
                self.enter_term(0);
                self.append(1, &[30; 3]);
            }
            LogWrite::ShortEntry => self.append(last + 1, &[20]),
            LogWrite::LongEntry => self.append(last + 1, &[700]),
            LogWrite::Overwrite if commit < last => {
                self.enter_term(0);
                self.append(commit + 1, &[20]);
            }
            LogWrite::Vote => self.enter_term(2),
            LogWrite::VoteInNewSegment => {
                self.wal.renew();
                self.enter_term(3);
            }
            LogWrite::OwnSnapshot if commit > self.newest_snapshot => {
                let older = self.newest_snapshot;
                self.record_snapshot(self.state.term(commit)?, commit);
                self.wal.release_to(older);
            }
            LogWrite::ShorterSnapshotOfLeader if commit < last => self.install(commit + 1),
            LogWrite::LongerSnapshotOfLeader => self.install(last + 3),
            _ => return None,
        }
        self.wal.append(Some(self.state.hard_state), [] as [Entry; 0]);
        Some(())
    }

    fn enter_term(&mut self, vote: u64) {
        self.state.hard_state.term += 1;
        self.state.hard_state.vote = vote;
    }

    fn append(&mut self, first: u64, sizes: &[usize]) {
        let State { hard_state, entries, .. } = &mut self.state;
        entries.split_off(&first);
        for (index, size) in (first..).zip(sizes) {
            let new = entry(index, hard_state.term, vec![b'a' + index as u8; *size]);
            self.wal.append(None, [&new]);
            entries.insert(index, new);
            hard_state.commit = hard_state.commit.max(index.saturating_sub(UNCOMMITTED));
        }
    }

    fn install(&mut self, index: u64) {
        self.enter_term(0);
        self.state.hard_state.commit = index;
        self.state.base = (self.state.hard_state.term, index);
        self.state.entries.clear();
        self.record_snapshot(self.state.hard_state.term, index);
    }

    fn record_snapshot(&mut self, term: u64, index: u64) {
        self.wal.append_snapshot(&Snapshot { index, term, conf_state: None });
        self.newest_snapshot = index;
    }
}
