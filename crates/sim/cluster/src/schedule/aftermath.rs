//! How far damage may go, and what stays wrong with a cluster after its faults.

use quorate_engine::{Nanos, NodeId};
use serde::{Deserialize, Serialize};

use super::{Aim, Rollback};

/// Any leader has stepped down long before.
const MAX_ROLLBACK_TIME: Nanos = Nanos::from_secs(3_600);

/// What the faults may leave behind. By default that is nothing which a cluster has to overcome.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct Aftermath {
    /// Whether damage may hit any number of members. Otherwise it leaves a quorum of disks alone,
    /// so that the cluster has to recover.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub unlimited_damage: bool,
    /// Whether removed members stop, as servers do. Otherwise they keep sending.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub removed_members_stop: bool,
    /// When the faults end before their time, and which member then suffers what lasts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub aim: Option<Aim>,
    /// The disk that hangs once the faults are over.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hung_disk: Option<HungDisk>,
    /// The members that start from old or empty disks at the end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollback: Option<Rollback>,
    /// The members that run half connected if they are [absent](super::Phases::absent). All other
    /// absent members are down.
    #[serde(rename = "outsider", skip_serializing_if = "Vec::is_empty")]
    pub outsiders: Vec<Outsider>,
}

/// A disk that hangs, as far as the others are a quorum without its member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HungDisk {
    /// Whether it is the leader's disk, if there is a leader.
    pub prefers_leader: bool,
    /// Whose disk it is otherwise.
    pub node: NodeId,
    /// What hangs.
    pub part: DiskPart,
}

/// A part of a member's disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum DiskPart {
    /// All writes.
    BothQueues,
    /// All writes but those of the log.
    StoreQueue,
    /// The reads that the page cache does not answer.
    Reads,
}

/// A member that is half connected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Outsider {
    /// The member.
    pub node: NodeId,
    /// The senders and receivers of its links that are cut.
    pub cut: Vec<(NodeId, NodeId)>,
}

impl Aftermath {
    /// The links that are cut while this member is absent. If there are none, it is down.
    pub(crate) fn links_cut_without(&self, node: NodeId) -> &[(NodeId, NodeId)] {
        self.outsiders.iter().find(|it| it.node == node).map_or(&[], |it| &it.cut)
    }

    /// Forgets the last of the members and spares.
    pub(crate) fn remove_node(&mut self, gone: NodeId) {
        if let Some(hung) = &mut self.hung_disk {
            hung.node.0 %= gone.0;
        }
        if let Some(rollback) = &mut self.rollback {
            rollback.first.0 %= gone.0;
        }
        if let Some(last_copy) = self.aim.as_mut().and_then(|aim| aim.last_copy.as_mut()) {
            last_copy.keeper.0 %= gone.0;
        }
        self.outsiders.retain_mut(|outsider| {
            outsider.cut.retain(|(from, to)| *from != gone && *to != gone);
            !outsider.cut.is_empty()
        });
    }

    /// `nodes` is the number of members and spares.
    pub(super) fn check(&self, nodes: u32) -> Result<(), String> {
        let mut named = Vec::from_iter(self.hung_disk.map(|hung| hung.node));
        if let Some(rollback) = self.rollback {
            if rollback.down_for > MAX_ROLLBACK_TIME {
                return Err(format!(
                    "aftermath.rollback.down_for_ns: give at most {MAX_ROLLBACK_TIME}"
                ));
            }
            named.push(rollback.first);
        }
        if let Some(aim) = &self.aim {
            aim.check()?;
            named.extend(aim.last_copy.map(|last_copy| last_copy.keeper));
        }
        for &Outsider { node, ref cut } in &self.outsiders {
            named.push(node);
            for &(from, to) in cut {
                if (from == node) == (to == node) {
                    return Err(format!(
                        "aftermath.outsider: the link from {from} to {to} does not connect {node} \
                         with another member: name {node} at one of its ends"
                    ));
                }
                named.extend([from, to]);
            }
        }
        match named.into_iter().find(|node| node.0 >= nodes) {
            Some(node) => Err(format!(
                "aftermath names {node}, but members and spares are n0 to n{}",
                nodes - 1
            )),
            None => Ok(()),
        }
    }
}
