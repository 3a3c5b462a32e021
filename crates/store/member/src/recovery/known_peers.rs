//! Finds out from a member's files, which may be damaged, whether it has peers to repair them from.
//!
//! It goes by the newest snapshot that the log names or whose file is intact, or else by the
//! founders, and then applies the later changes in the log. [`peers`] says who counts among the
//! members of these groups.
//!
//! # Limits
//! In a cluster that grew from one member, that member does not start if it has lost all its
//! records of the others.

use std::collections::{BTreeMap, BTreeSet};

use quorate_proto::raftpb;
use quorate_raft::{Change, Configuration, LogIndex, MembershipChange, NodeId};
use quorate_vfs::Disk;
use quorate_wal::{Contents, SnapshotId, salvage};

use super::confirmed_reads::read_snapshots;
use super::error::RecoveryError;
use crate::codec::conf_change;
use crate::config::Config;
use crate::layout::Layout;
use crate::peers;

/// Whether a member has peers, according to its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Peers {
    /// The member is the only one in its cluster.
    Absent,
    /// The cluster has other members.
    Present,
    /// The files do not say. Recovery then waits for peers.
    Unknown,
}

impl Peers {
    pub(super) fn of(
        config: &Config,
        disk: &dyn Disk,
        contents: &Contents,
        layout: &Layout,
    ) -> Result<Peers, RecoveryError> {
        Peers::after(last_members(disk, contents, layout)?, config, disk, contents, layout)
    }

    /// Like [`Peers::of`], for a caller that has the [`last_members`].
    pub(super) fn after(
        last: Option<(u64, raftpb::ConfState)>,
        config: &Config,
        disk: &dyn Disk,
        contents: &Contents,
        layout: &Layout,
    ) -> Result<Peers, RecoveryError> {
        if !knows_founders(config, last.is_some(), contents) {
            return Ok(Peers::Unknown);
        }
        let peers = Peers::among(config, last.clone(), contents.entries(), contents);
        let has_holes =
            !contents.damage().is_empty() || contents.doubtful_up_to(SnapshotId::BEGINNING) > 0;
        if peers != Peers::Absent || !has_holes {
            return Ok(peers);
        }
        // The entry that adds a peer may lie between two holes, or in a segment that an earlier start
        // has set aside. Of two entries with one index, the later has replaced the earlier.
        let newest = last.as_ref().map_or(0, |(index, _)| *index);
        let salvaged = salvage(disk, &layout.wal, contents.metadata(), newest)?;
        let entries = contents.entries().chain(salvaged.iter().map(|it| &it.entry));
        let entries = BTreeMap::from_iter(entries.map(|entry| (entry.index, entry)));
        Ok(Peers::among(config, last, entries.into_values(), contents))
    }

    fn among<'a>(
        config: &Config,
        last: Option<(u64, raftpb::ConfState)>,
        entries: impl Iterator<Item = &'a raftpb::Entry>,
        contents: &Contents,
    ) -> Peers {
        match peers::members_among(groups(config, last, entries), LogIndex(contents.committed())) {
            members if members.is_empty() => Peers::Unknown,
            members if members == BTreeSet::from([config.id]) => Peers::Absent,
            _ => Peers::Present,
        }
    }
}

/// Whether the member is alone, or will be once its log is committed. The disk may lack the commit
/// index that says so, and then no peer answers. So such a member helps itself where it can.
pub(super) fn may_be_alone(
    config: &Config,
    last: Option<(u64, raftpb::ConfState)>,
    contents: &Contents,
) -> bool {
    knows_founders(config, last.is_some(), contents)
        && groups(config, last, contents.entries())
            .last()
            .is_some_and(|(_, group)| *group == [config.id])
}

/// The index and configuration of the newest snapshot that the log records or that has an intact
/// file.
pub(super) fn last_members(
    disk: &dyn Disk,
    contents: &Contents,
    layout: &Layout,
) -> Result<Option<(u64, raftpb::ConfState)>, RecoveryError> {
    let noted = contents.snapshots().iter();
    let noted = noted.filter_map(|noted| Some((noted.index, noted.conf_state.clone()?)));
    let newest = read_snapshots(disk, layout, |_| true)?.snapshot;
    let file =
        newest.map(|raftpb::Snapshot { metadata, .. }| (metadata.index, metadata.conf_state));
    Ok(noted.chain(file).max_by_key(|(index, _)| *index))
}

/// Whether the membership at the log's beginning is known: from a snapshot, the configured
/// founders, or the first entry.
fn knows_founders(config: &Config, has_snapshot: bool, contents: &Contents) -> bool {
    has_snapshot || config.founders.is_some() || contents.entries().any(|entry| entry.index == 1)
}

/// The [`base_members`], and the members after each later change that is intact. A voter that a
/// joint configuration removes stays a member until that configuration ends.
fn groups<'a>(
    config: &Config,
    last: Option<(u64, raftpb::ConfState)>,
    entries: impl Iterator<Item = &'a raftpb::Entry>,
) -> Vec<(LogIndex, Vec<NodeId>)> {
    // Lost entries can make Raft reject a later change, so this only tells the outgoing voters.
    let mut group = match &last {
        Some((1.., state)) => conf_change::from_conf_state(state.clone()),
        _ => Configuration::of_voters(config.founders.iter().flatten().copied()),
    };
    let newest = last.as_ref().map_or(0, |(index, _)| *index);
    let mut members = BTreeSet::from_iter(base_members(config, last.as_ref()));
    let mut groups = vec![(LogIndex(newest), Vec::from_iter(members.clone()))];
    for entry in entries.filter(|entry| entry.index > newest) {
        if entry.r#type != raftpb::EntryType::EntryConfChangeV2 as i32 {
            continue;
        }
        let change = conf_change::decode(&entry.data.clone().unwrap_or_default());
        let Ok(change) = change else { continue };
        // Every change either ends a joint configuration or follows its end.
        if let Ok(next) = group.changed_by(&MembershipChange::leave()) {
            members.retain(|id| next.contains(*id) || !group.contains(*id));
            group = next;
        }
        group = group.changed_by(&change).unwrap_or(group);
        for change in change.changes {
            match change {
                Change::AddVoter(id) | Change::AddLearner(id) => members.insert(id),
                Change::Remove(id) => members.remove(&id),
            };
        }
        let all = &members | &BTreeSet::from_iter(group.outgoing.iter().copied());
        groups.push((LogIndex(entry.index), Vec::from_iter(all)));
    }
    groups
}

/// The [members of the last snapshot](last_members), or else the configured founders.
fn base_members(config: &Config, last: Option<&(u64, raftpb::ConfState)>) -> Vec<NodeId> {
    match last {
        Some((_, state)) => conf_change::from_conf_state(state.clone()).members(),
        None => config.founders.clone().unwrap_or_default(),
    }
}
