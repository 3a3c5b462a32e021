//! Which version each node runs, and since when.

use quorate_engine::{NodeId, WorldTime};
use quorate_history::user_text::printable;

use crate::plan::{Plan, Version};

/// The replacements so far, in their order.
#[derive(Clone, Debug, Default)]
pub(super) struct Versions(Vec<Change>);

#[derive(Clone, Copy, Debug)]
struct Change {
    node: NodeId,
    version: Version,
    at: WorldTime,
}

impl Versions {
    pub(super) fn of(&self, node: NodeId) -> Version {
        self.0.iter().rfind(|it| it.node == node).map_or(Version::Old, |it| it.version)
    }

    pub(super) fn set(&mut self, node: NodeId, version: Version, at: WorldTime) {
        self.0.push(Change { node, version, at });
    }

    /// Further lines for the message of a failure.
    pub(super) fn lines(&self, plan: &Plan) -> String {
        if !plan.is_upgradable() {
            return String::new();
        } else if self.0.is_empty() {
            return "\n  Nothing had been upgraded: only the old version has run.".to_owned();
        }
        let mut text = "\n  The versions that have run:".to_owned();
        let mut unchanged = Vec::new();
        for id in plan.node_ids() {
            let name = plan.name_of(id);
            match plan.nodes[id.index()].upgraded {
                Some(_) => {
                    text += &format!("\n    {name}: {}", printable(&self.history_of(plan, id)))
                }
                None => unchanged.push(name),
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
        for change in self.0.iter().filter(|it| it.node == id) {
            let at = WorldTime::from_millis(change.at.since(WorldTime::ZERO).as_millis());
            text += &format!(", from {at} on {}", describe(change.version));
        }
        text
    }
}
