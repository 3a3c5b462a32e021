//! Whether a member that has lost its snapshots knows if it has peers. The drill draws a history of
//! the membership, and writes the files that may be left of it. A member that is alone must refuse to
//! start empty, and any other must start, again and again.

use prost::Message as _;
use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Checked, Drill};
use quorate_member::layout::Layout;
use quorate_member::membership::{from_metadata, to_metadata};
use quorate_member::{Config, Member, Peers, RecoveryError, RecoveryPreview, Time};
use quorate_proto::etcdserverpb::Metadata;
use quorate_proto::raftpb::{self, ConfChangeTransition, ConfChangeType};
use quorate_proto::walpb;
use quorate_raft::{
    Change, Configuration, LogIndex, MembershipChange, NodeId, Snapshot, Term, Transition,
};
use quorate_vfs::{Disk, DiskOp, MemDisk};
use quorate_wal::{Wal, WalError, WalOptions, snap};

const STEPS: u32 = 30;
const OWN: NodeId = NodeId(1);
const CLUSTER_ID: u64 = 7;
const LOG_OPTIONS: WalOptions = WalOptions { segment_bytes: 4 << 10 };

/// The entries of a log, each with the configuration after it.
struct History(Vec<(raftpb::Entry, Configuration)>);

/// What is left of a history.
#[derive(Debug)]
struct Remains {
    /// The log goes on after this entry, whose snapshot is lost.
    base: u64,
    /// The log's commit index.
    commit: u64,
    /// Whether the log has the members of that snapshot.
    has_note: bool,
    /// A snapshot of which the log does not know.
    file: Option<u64>,
    /// Whether the member is configured with its founders.
    has_founders: bool,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let founders = (1..=drill.within(1..=2)).map(NodeId);
    let mut history = History(Vec::new());
    let founding = MembershipChange::found(founders.clone());
    history.append(Some(&founding), Configuration::of_voters(founders), drill);
    while drill.next_step(STEPS) {
        history.extend(drill);
        let last = history.0.len() as u64;
        let base = drill.pick(&[0, 1, last / 2, last - 2, last - 1, last]);
        let remains = Remains {
            base,
            has_note: drill.one_in(2),
            file: Some(drill.within(base + 1..=last + 1))
                .filter(|it| *it <= last && drill.one_in(3)),
            // They tell the members only if no later change is lost.
            has_founders: base == 1 && drill.one_in(2),
            commit: drill.pick(&[base, base.max(last - 1), last, last]),
        };
        drill.note(|| format!("a member starts from {remains:?}"));
        history.check(&remains)?;
    }
    history.check_metadata(drill)
}

impl History {
    fn extend(&mut self, drill: &mut Drill) {
        let before = self.at(self.0.len() as u64).configuration;
        let mut change = MembershipChange::leave();
        for id in [2, 3].map(NodeId).into_iter().filter(|_| !before.is_joint()) {
            let addition = drill.pick(&[Change::AddVoter(id), Change::AddLearner(id)]);
            let removal = before.contains(id).then_some(Change::Remove(id));
            change.changes.extend(drill.pick(&[Some(addition), removal, removal, removal]));
            change.transition = drill.pick(&[Transition::Auto, Transition::JointExplicit]);
        }
        match before.changed_by(&change).ok().filter(|_| !drill.one_in(4)) {
            Some(after) => self.append(Some(&change), after, drill),
            None => self.append(None, before, drill),
        }
    }

    fn append(
        &mut self,
        change: Option<&MembershipChange>,
        after: Configuration,
        drill: &mut Drill,
    ) {
        let index = self.0.len() as u64 + 1;
        drill.note(|| format!("after entry {index} the members are {after}"));
        let mut entry = raftpb::Entry { term: 1, index, ..Default::default() };
        if let Some(change) = change {
            entry.r#type = raftpb::EntryType::EntryConfChangeV2 as i32;
            entry.data = Some(to_message(change).encode_to_vec().into());
        }
        self.0.push((entry, after));
    }

    fn check(&self, remains: &Remains) -> Checked {
        let mut disk = self.write(remains).expect("the disk works");
        // A snapshot is committed, and a removal counts only once it is.
        let committed = remains.commit.max(remains.file.unwrap_or(1));
        let is_alone =
            self.0[committed as usize - 1..].iter().all(|(_, group)| group.members() == [OWN]);
        let files_tell = remains.base == 0 || remains.has_note || remains.file.is_some();
        let truth = if is_alone { Peers::Absent } else { Peers::Present };
        let expected = if files_tell { truth } else { Peers::Unknown };
        same("peers-on-disk", peers_on(&disk), expected)?;
        if remains.base == 0 {
            return Ok(());
        }
        let founders = remains.has_founders.then(|| self.at(1).configuration.voters);
        let config = Config { wal: LOG_OPTIONS, ..Config::new(OWN, CLUSTER_ID, founders, 0) };
        let starts = !(is_alone && (files_tell || remains.has_founders));
        for _ in 0..2 {
            let found = match Member::start(config.clone(), &mut disk, Time(0)) {
                Ok(_) => Ok(true),
                Err(RecoveryError::NothingLeft(_)) => Ok(false),
                Err(error) => Err(error.to_string()),
            };
            same("starts-empty", found, Ok(starts))?;
        }
        // The member may have noted its founders.
        let found = Some(peers_on(&disk)).filter(|it| !(remains.has_founders && *it == truth));
        same("peers-on-disk-after-start", found.unwrap_or(expected), expected)
    }

    fn write(&self, remains: &Remains) -> Result<MemDisk, WalError> {
        let layout = Layout::default();
        let mut disk = MemDisk::new();
        disk.create_dir(&layout.member)?;
        snap::prepare(&mut disk, &layout.snapshots)?;
        let owner = Metadata { node_id: OWN.0, cluster_id: CLUSTER_ID }.encode_to_vec();
        let mut log = Wal::create(&mut disk, &layout.wal, owner.into(), LOG_OPTIONS)?;
        if remains.base > 0 {
            let members = remains.has_note.then(|| to_metadata(&self.at(remains.base)).conf_state);
            log.append_snapshot(&walpb::Snapshot {
                index: remains.base,
                term: 1,
                conf_state: members,
            });
        }
        let hard_state = raftpb::HardState { term: 1, vote: 0, commit: remains.commit };
        log.append(Some(hard_state), self.0[remains.base as usize..].iter().map(|it| &it.0));
        DiskOp::execute_all(&log.take_ops(), &mut disk)?;
        if let Some(index) = remains.file {
            let file = raftpb::Snapshot { data: None, metadata: to_metadata(&self.at(index)) };
            DiskOp::execute_all(&snap::write_ops(&layout.snapshots, &file), &mut disk)?;
        }
        Ok(disk)
    }

    /// etcd names the members of a snapshot in any order.
    fn check_metadata(&self, drill: &mut Drill) -> Checked {
        let snapshot = self.at(drill.within(1..=self.0.len() as u64));
        let mut metadata = to_metadata(&snapshot);
        metadata.conf_state.voters.reverse();
        same("decoded-snapshot", from_metadata(metadata), snapshot)
    }

    fn at(&self, index: u64) -> Snapshot {
        let configuration = self.0[index as usize - 1].1.clone();
        Snapshot { index: LogIndex(index), term: Term(1), configuration }
    }
}

fn peers_on(disk: &MemDisk) -> Peers {
    RecoveryPreview::of(disk, &mut disk.clone(), &Layout::default()).expect("the disk works").peers
}

fn to_message(change: &MembershipChange) -> raftpb::ConfChangeV2 {
    let changes = change.changes.iter().map(|change| {
        let kind = match change {
            Change::AddVoter(_) => ConfChangeType::ConfChangeAddNode,
            Change::AddLearner(_) => ConfChangeType::ConfChangeAddLearnerNode,
            Change::Remove(_) => ConfChangeType::ConfChangeRemoveNode,
        };
        raftpb::ConfChangeSingle { r#type: kind as i32, node_id: change.member().0 }
    });
    let transition = match change.transition {
        Transition::Auto => ConfChangeTransition::Auto,
        Transition::Joint => ConfChangeTransition::JointImplicit,
        Transition::JointExplicit => ConfChangeTransition::JointExplicit,
    };
    raftpb::ConfChangeV2 {
        transition: transition as i32,
        changes: changes.collect(),
        context: None,
    }
}
