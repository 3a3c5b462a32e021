//! A first start that fails can be repeated, and a log that no member can have written is refused.

use quorate_drill_kit::verdict::{require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{Config, Member, Peers, RecoveryError, Time};
use quorate_oracle::disk_layout::directory;
use quorate_oracle::starts_as_previewed;
use quorate_proto::raftpb::EntryType::{EntryConfChange, EntryConfChangeV2, EntryNormal};
use quorate_proto::raftpb::{Entry, HardState};
use quorate_vfs::{DiskFailure, DiskOp, MemDisk};
use quorate_wal::Wal;
use quorate_world::FileKind;

use crate::damage::monitored_cluster::MonitoredCluster;

/// More changes of the disk than a first start makes.
const MAX_CHANGES: u64 = 12;
const TRIALS: u32 = 6;
const LAST_TERM: u64 = 3;

pub(crate) fn with_failure_and_odd_entries(run: &mut MonitoredCluster<'_>) -> Checked {
    let founder = &run.cluster.nodes[0].config;
    let joiner = &Config { founders: None, ..founder.clone() };
    (0..TRIALS).try_for_each(|_| {
        check_founding(run.drill, founder, joiner)?;
        check_entries(run.drill, joiner)
    })
}

/// Once a founder has started, its disk alone says who the members are.
fn check_founding(drill: &mut Drill, founder: &Config, joiner: &Config) -> Checked {
    let after = drill.within(0..=MAX_CHANGES) as u32;
    drill.note(|| format!("an empty disk fails after {after} changes"));
    let disk = &mut MemDisk::new();
    disk.arm(DiskFailure::Operation { after, spared: drill.next_u64() });
    let has_failed = Member::start(founder.clone(), disk, Time(0)).is_err();
    disk.disarm();
    if has_failed {
        disk.power_loss(|_| drill.one_in(2));
        let again = Member::start(founder.clone(), disk, Time(0)).err();
        require(again.is_none(), "founding-refused", || format!("a retry fails\n{again:?}"))?;
    }
    disk.power_loss(|_| false);
    let (_, started) = starts_as_previewed::start(joiner, disk)?;
    let voters = started.map(|(member, _)| member.view().configuration.voters.to_vec());
    same("founders", voters.ok().as_ref(), founder.founders.as_ref())
}

fn check_entries(drill: &mut Drill, joiner: &Config) -> Checked {
    let disk = &mut MemDisk::new();
    starts_as_previewed::start(joiner, disk)?.1.expect("a member starts from an empty disk");
    let terms = [drill.within(0..=2), drill.within(1..=LAST_TERM)];
    let kind = drill.pick(&[EntryNormal, EntryNormal, EntryConfChange, EntryConfChangeV2]);
    drill.note(|| format!("a log has entries of the terms {terms:?}, the second of type {kind:?}"));
    let first = Entry { index: 1, term: terms[0], ..Entry::default() };
    let second =
        Entry { index: 2, term: terms[1], r#type: kind as i32, data: Some(vec![0xff].into()) };
    let mut wal = Wal::open(disk, directory(FileKind::Log), joiner.wal).expect("it is new").wal;
    wal.append(Some(HardState { term: LAST_TERM, vote: 0, commit: 0 }), [first, second]);
    DiskOp::execute_all(&wal.take_ops(), disk).expect("the disk works");
    let (preview, started) = starts_as_previewed::start(joiner, disk)?;
    let error = started.err();
    let is_right = match kind {
        EntryConfChange => error == Some(RecoveryError::OfEtcd) && preview.peers == Peers::Unknown,
        _ if terms[0] == 0 || terms[1] < terms[0] => {
            matches!(error, Some(RecoveryError::TermGoesBack { .. }))
        }
        EntryNormal => error.is_none(),
        EntryConfChangeV2 => matches!(error, Some(RecoveryError::Change { .. })),
    };
    require(is_right && preview.start.is_ok(), "odd-entries", || {
        format!("a start misjudges the log\n{error:?}")
    })
}
