//! Gives founders the terms and indexes of a cluster that has run for years.

use quorate_drill_kit::Drill;
use quorate_member::{Config, Member, RecoveryError, Time};
use quorate_oracle::disk_layout::directory;
use quorate_proto::{raftpb, walpb};
use quorate_vfs::{DiskOp, MemDisk};
use quorate_wal::{Wal, snap};
use quorate_world::FileKind;

use crate::harness::{Cluster, Node};

/// Writes a snapshot of an empty store to the empty disks of all nodes.
pub(crate) fn age(drill: &mut Drill, cluster: &mut Cluster) {
    // The next few entries often cross a power of two.
    let index = drill.magnitude(64..=1 << 52) - drill.below(24);
    let term = drill.magnitude(4..=1 << 40) - drill.below(3);
    drill.note(|| format!("the logs begin after entry {index} of term {term}"));
    let snapshots = directory(FileKind::Snapshot);
    let founded = &mut MemDisk::new();
    let founder = cluster.nodes[0].config.clone();
    Member::found_from::<RecoveryError>(founder, founded, Default::default(), |_, _| Ok(()))
        .expect("the disk is empty");
    let loaded = snap::load_newest(founded, snapshots, |_| true).expect("the disk works");
    let mut snapshot = loaded.snapshot.expect("a restored founder has one");
    snapshot.metadata.index = index;
    snapshot.metadata.term = term;
    for Node { config, disk, .. } in &mut cluster.nodes {
        let joiner = Config { founders: None, ..config.clone() };
        Member::start(joiner, disk, Time(0)).expect("the disk is empty");
        let mut wal = Wal::open(disk, directory(FileKind::Log), config.wal).expect("it is new").wal;
        let conf_state = Some(snapshot.metadata.conf_state.clone());
        wal.append_snapshot(&walpb::Snapshot { index, term, conf_state });
        let hard_state = raftpb::HardState { term, vote: 0, commit: index };
        wal.append(Some(hard_state), Vec::<raftpb::Entry>::new());
        let operations = [snap::write_ops(snapshots, &snapshot), wal.take_ops()].concat();
        DiskOp::execute_all(&operations, disk).expect("the disk works");
    }
}
