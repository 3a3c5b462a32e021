//! Which version each node runs, and since when.

use quorate_base::user_text::printable;
use quorate_engine::{NodeId, WorldTime};

use crate::plan::{Plan, Version};

/// The replacements so far, in their order.
#[derive(Clone, Debug, Default)]
pub(super) struct Versions(Vec<Change>);

#[derive(Clone, Copy, Debug)]
struct Change {
    node: NodeId,
    version: Version,
    /// `None` if the node has gone on running.
    at: Option<WorldTime>,
}

impl Versions {
    pub(super) fn of(&self, node: NodeId) -> Version {
        self.0.iter().rfind(|it| it.node == node).map_or(Version::Old, |it| it.version)
    }

    pub(super) fn set(&mut self, node: NodeId, version: Version, at: WorldTime) {
        self.0.push(Change { node, version, at: Some(at) });
    }

    /// A node that keeps running has the dependencies of this version from now on.
    pub(super) fn keep(&mut self, node: NodeId, version: Version) {
        self.0.push(Change { node, version, at: None });
    }

    /// The versions in which a node has started anew, with the times in whole milliseconds.
    fn starts_of(&self, node: NodeId) -> impl Iterator<Item = (Version, WorldTime)> {
        self.0.iter().filter(move |it| it.node == node).filter_map(|it| {
            Some((it.version, WorldTime::from_millis(it.at?.since(WorldTime::ZERO).as_millis())))
        })
    }

    /// Further lines for the message of a failure.
    pub(super) fn lines(&self, plan: &Plan) -> String {
        if !plan.is_upgradable() {
            return String::new();
        } else if self.0.is_empty() {
            return "\n  Nothing had been upgraded: only the old version has run.".to_owned();
        }
        let strategy = plan.strategy().unwrap_or_default();
        let meaning = strategy.meaning();
        let mut text = format!("\n  The upgrade's strategy is {strategy}: {meaning}.");
        text += "\n  The versions that have run:";
        let mut unchanged = Vec::new();
        for id in plan.node_ids() {
            let name = plan.name_of(id);
            if plan.has_two_versions_of(id) {
                text += &format!("\n    {name}: {}", printable(&self.history_of(plan, id)));
            } else if let Some((_, at)) = self.starts_of(id).last() {
                text +=
                    &format!("\n    {name}: the same in both versions, started again from {at} on");
            } else {
                unchanged.push(name);
            }
        }
        if !unchanged.is_empty() {
            text += &format!("\n    {}: the same in both versions", unchanged.join(", "));
        }
        text
    }

    fn history_of(&self, plan: &Plan, id: NodeId) -> String {
        let node = &plan.nodes[id.index()];
        let describe = |version| match node.in_version(version).is_absent {
            true => "none".to_owned(),
            false => node.describe_version(version),
        };
        let mut text = describe(Version::Old);
        for (version, at) in self.starts_of(id) {
            text += &format!(", from {at} on {}", describe(version));
        }
        text
    }
}
