//! The parts of a plan that describe an upgrade: the two versions of a node, and the steps that
//! replace one by the other.
//!
//! An upgrade and a rollback are procedures, which the code calls *rollouts*. Each of their steps
//! is a [`Replacement`].
//!
//! A container stops as with `docker compose stop`. Its successor has the same volumes, a fresh
//! writable layer, and a new host name unless the file sets one. A rollback gives it its first host
//! name again. Every job runs again, and an unchanged one keeps its container. The workload goes on
//! until the rollout is over, however long that takes.
//!
//! Beside their order, the strategies differ in two ways:
//!
//! - Under `recreate`, a service with `depends_on.restart` restarts with its dependency. Under
//!   `rolling` it keeps running.
//! - Under `recreate`, the services that the next version lacks are removed first. Under `rolling`
//!   they are removed last, or just before an added one that takes over their volume.
//!
//! # Limits
//!
//! - Docker would replace a container whose image has the same contents under another name. Here it
//!   is kept.
//! - Test templates come only from services that both versions have, and a command that the new
//!   image lacks aborts the campaign.

use std::fmt;

use quorate_engine::upgrade::Strategy;
use quorate_engine::{Nanos, NodeId};
use serde::{Deserialize, Serialize};

use super::containers::ServicePlan;
use super::{ActionStep, NodePlan, Plan, ScheduledAction};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Version {
    Old,
    New,
}

/// A node stops, starts in a version, and gets ready. One that has only one version is left alone,
/// unless it is a job that is done or has to restart with another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Replacement {
    pub(crate) node: NodeId,
    pub(crate) version: Version,
    /// How long the clients then work with this mixture of versions.
    #[serde(rename = "pause_ns")]
    pub(crate) pause: Nanos,
}

impl Version {
    /// The name of the rollout that leads to it.
    pub(crate) fn rollout_name(self) -> &'static str {
        match self {
            Version::Old => "rollback",
            Version::New => "upgrade",
        }
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Version::Old => "the old version",
            Version::New => "the new version",
        })
    }
}

impl NodePlan {
    pub(crate) fn in_version(&self, version: Version) -> &NodePlan {
        self.upgraded.as_deref().filter(|_| version == Version::New).unwrap_or(self)
    }

    /// The node itself, and what an upgrade makes of it.
    pub(crate) fn versions(&self) -> impl Iterator<Item = &NodePlan> {
        std::iter::once(self).chain(self.upgraded.as_deref())
    }

    /// Such as `the new version (shop:2)`.
    pub(crate) fn describe_version(&self, version: Version) -> String {
        match &self.in_version(version).image {
            Some(image) => format!("{version} ({})", image.name),
            None => version.to_string(),
        }
    }

    /// Whether a run can put its new version in its place.
    pub(super) fn fits_upgrade(&self) -> bool {
        self.upgraded.as_ref().is_none_or(|new| {
            new.upgraded.is_none()
                && new.container.is_some() == self.container.is_some()
                && new.service.is_some() == self.service.is_some()
                && new.programs().len() == self.programs().len()
        })
    }
}

impl ScheduledAction {
    /// The version to which it leads, if it is a rollout.
    pub(crate) fn rolls_out(&self) -> Option<Version> {
        self.replacements().next().map(|it| it.version)
    }

    pub(crate) fn replacements(&self) -> impl DoubleEndedIterator<Item = Replacement> {
        self.steps.iter().filter_map(|step| match step {
            ActionStep::Replace(replacement) => Some(*replacement),
            ActionStep::Operate(_) => None,
        })
    }
}

impl Plan {
    /// Whether a node has two versions.
    pub(crate) fn is_upgradable(&self) -> bool {
        self.nodes.iter().any(|node| node.upgraded.is_some())
    }

    pub(crate) fn rollout_to(&self, version: Version) -> Option<&ScheduledAction> {
        self.actions.iter().find(|action| action.rolls_out() == Some(version))
    }

    /// That of its upgrade, and of its rollback.
    pub(crate) fn strategy(&self) -> Option<Strategy> {
        self.actions.iter().find(|it| it.rolls_out().is_some()).map(|it| it.strategy)
    }

    pub(crate) fn has_two_versions_of(&self, node: NodeId) -> bool {
        self.nodes[node.index()].upgraded.is_some()
    }

    /// Whether a node depends on another in a version.
    pub(crate) fn depends_on(&self, node: NodeId, other: NodeId, version: Version) -> bool {
        let found = self.service_and_group(node, other, version);
        found.is_some_and(|(service, group)| service.depends_on_in(version).contains_key(group))
    }

    /// Whether Compose stops a node before it replaces another one by this version.
    pub(crate) fn restarts_with(&self, node: NodeId, other: NodeId, version: Version) -> bool {
        let is_replaced = self.has_two_versions_of(other)
            && self.nodes[other.index()].versions().all(|it| !it.is_absent);
        let found = self.service_and_group(node, other, version).filter(|_| is_replaced);
        found.is_some_and(|(service, group)| service.restarts_with_in(version).contains(group))
    }

    /// Whether the strategy `recreate` restarts a node on the way to a version.
    pub(crate) fn restarts_with_any(&self, node: NodeId, version: Version) -> bool {
        self.node_ids().any(|other| self.restarts_with(node, other, version))
    }

    /// Whether its upgrade or its rollback does so.
    pub(crate) fn may_restart_with_others(&self, node: NodeId) -> bool {
        self.strategy() == Some(Strategy::Recreate)
            && [Version::Old, Version::New].into_iter().any(|it| self.restarts_with_any(node, it))
    }

    fn service_and_group(
        &self,
        node: NodeId,
        other: NodeId,
        version: Version,
    ) -> Option<(&ServicePlan, &String)> {
        let service = self.nodes[node.index()].in_version(version).service.as_ref();
        service.zip(self.nodes[other.index()].group.as_ref())
    }

    pub(crate) fn describe_action(&self, action: &ScheduledAction) -> String {
        match action.rolls_out() {
            None => action.describe(&self.name_of(action.node)),
            Some(Version::New) => {
                let changed = action.replacements().filter(|it| self.has_two_versions_of(it.node));
                let names = Vec::from_iter(changed.map(|it| self.name_of(it.node)));
                let between = if action.strategy.is_rolling() { ", then " } else { ", " };
                format!("upgrade {} ({})", names.join(between), action.strategy)
            }
            Some(Version::Old) if action.interrupts => {
                "roll back, without waiting for the rest of the upgrade".to_owned()
            }
            Some(Version::Old) => "roll back, once the upgrade is complete".to_owned(),
        }
    }
}
