//! How a drill begins: its members, their limits and their disks, from the whole legal ranges.

use std::collections::BTreeSet;

use quorate_drill_kit::Drill;
use quorate_raft::{Configuration, LogIndex, MembershipChange, NodeId, Options, Snapshot, Term};

use crate::harness::{Disk, Node};

/// Terms and indexes start below this, which leaves them room to grow.
const MAX_COUNTER: u64 = 1 << 63;
/// An entry has up to so many units of bytes.
const MAX_UNITS: u64 = 4;

pub(crate) struct Setting {
    pub(crate) ids: Vec<NodeId>,
    /// Sizes and most limits are a few times this, so that sums often meet a limit exactly.
    pub(crate) unit: u64,
    /// What precedes all logs.
    pub(crate) origin: Snapshot,
    founders: Vec<NodeId>,
    lease_reads: bool,
}

impl Setting {
    pub(crate) fn draw(drill: &mut Drill) -> Setting {
        let machines = drill.weighted(&[(6, 2), (16, 3), (12, 4), (8, 5), (1, 7), (1, 11)]);
        let has_large_ids = drill.one_in(4);
        let mut ids = BTreeSet::new();
        while ids.len() < machines {
            let next = ids.len() as u64 + 1;
            ids.insert(NodeId(if has_large_ids { drill.magnitude(0..=u64::MAX) } else { next }));
        }
        let ids = Vec::from_iter(ids);
        let mut founders = ids.clone();
        if drill.one_in(2) {
            founders.remove(drill.below(machines as u64) as usize);
        }
        let mut origin = Snapshot::default();
        if drill.one_in(2) {
            origin.configuration = Configuration::of_voters(founders.iter().rev().copied());
            if !drill.one_in(4) {
                origin.index = LogIndex(draw_counter(drill, 20));
                origin.term = Term(draw_counter(drill, 4));
            }
        }
        let largest = u64::from(u32::MAX) / MAX_UNITS;
        let any = drill.magnitude(1..=largest);
        let unit = drill.pick(&[1, 1, any, largest]);
        drill.note(|| {
            let group = Configuration::of_voters(founders.clone());
            format!("the group of {group} begins after entry {}/{}", origin.index, origin.term)
        });
        Setting { ids, unit, origin, founders, lease_reads: drill.one_in(2) }
    }

    /// The same for a group of only the first two members.
    pub(crate) fn of_pair(&self) -> Setting {
        let ids = self.ids[..2].to_vec();
        let origin =
            Snapshot { configuration: Configuration::of_voters(ids.clone()), ..self.origin };
        Setting { founders: ids.clone(), ids, origin, ..*self }
    }

    /// Whether an empty disk can learn the group from a log or a snapshot.
    pub(crate) fn admits_joiners(&self) -> bool {
        self.origin.configuration.voters.is_empty() || self.origin.index.0 > 0
    }

    pub(crate) fn draw_node(&self, drill: &mut Drill, id: NodeId) -> Node {
        let disk = if !self.founders.contains(&id) && self.admits_joiners() {
            Disk::after(&Snapshot::default())
        } else if self.origin.configuration.voters.is_empty() {
            let listed = self.founders.iter().rev().chain(&self.founders).copied();
            Disk::of_founder(&MembershipChange::found(listed), 1)
        } else {
            Disk::after(&self.origin)
        };
        Node::new(id, self.draw_options(drill), disk, 0)
    }

    fn draw_options(&self, drill: &mut Drill) -> Options {
        if drill.one_in(5) {
            return Options { lease_reads: self.lease_reads, ..Options::default() };
        }
        let mut limit = |usual: &[u64], unit: u64| match drill.one_in(4) {
            true => drill.magnitude(1..=u64::MAX),
            false => drill.pick(usual) * unit,
        };
        Options {
            max_entries_per_message: limit(&[1, 2, 3, 100], 1) as usize,
            max_bytes_per_message: limit(&[0, 4, 7, 100], self.unit),
            max_inflight_messages: limit(&[1, 2, 4, 16], 1) as usize,
            max_inflight_bytes: limit(&[0, 5, 10, 40, 1000], self.unit),
            max_uncommitted_bytes: limit(&[0, 6, 20, 1000, 1000], self.unit),
            priority: limit(&[0, 1, 2], 1) as u32,
            lease_reads: self.lease_reads,
        }
    }

    pub(crate) fn draw_size(&self, drill: &mut Drill) -> u32 {
        (drill.within(0..=MAX_UNITS) * self.unit) as u32
    }
}

/// Any term or index, and often one that is at most `lead` below the end of a narrower type.
fn draw_counter(drill: &mut Drill, lead: u64) -> u64 {
    match drill.one_in(2) {
        true => drill.magnitude(1..=MAX_COUNTER),
        false => (1 << drill.pick(&[8, 16, 31, 32, 32, 63])) - drill.within(1..=lead),
    }
}
