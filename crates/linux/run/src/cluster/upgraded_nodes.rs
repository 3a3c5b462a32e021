//! What an upgrade makes of each node.

use super::description::Description;
use super::node_specs::{ContainerChange, NodeContainer, UpgradeSpec};
use crate::plan::NodePlan;
use crate::plan::containers::ServicePlan;

impl Description {
    pub(crate) fn has_upgrade(&self) -> bool {
        self.groups.iter().any(|group| group.upgrade.is_some())
    }

    pub(super) fn add_new_versions(&self, nodes: &mut [NodePlan]) {
        let places = self.groups.iter().flat_map(|it| (0..it.count()).map(move |at| (it, at)));
        for (node, (group, position)) in nodes.iter_mut().zip(places) {
            let Some(spec) = &group.upgrade else { continue };
            let mut new = with_settings(node, spec);
            match spec.containers.get(position as usize) {
                None | Some(ContainerChange::Keep) => {}
                Some(ContainerChange::Replace(container)) => set_container(&mut new, container),
                Some(ContainerChange::Add) => make_absent(node),
                Some(ContainerChange::Remove) => make_absent(&mut new),
            }
            node.upgraded = (new != *node).then(|| Box::new(new));
        }
    }
}

fn with_settings(old: &NodePlan, spec: &UpgradeSpec) -> NodePlan {
    let mut new = old.clone();
    new.command = spec.command.clone().or(new.command);
    new.ready = spec.ready.clone().or(new.ready);
    new.environment.extend(spec.environment.clone());
    new
}

fn set_container(node: &mut NodePlan, new: &NodeContainer) {
    node.image.clone_from(&new.image);
    node.container = Some(new.container.clone());
    node.service = node.service.take().zip(new.service.clone()).map(|(old, new)| ServicePlan {
        is_spared: old.is_spared,
        is_spared_at_start: old.is_spared_at_start && new.is_spared_at_start,
        // A job stays one, even if no service waits for it any more.
        is_job: new.is_job || old.is_job && !new.is_daemon,
        ..new
    });
}

/// Its machine has no volumes then, which it could fill from its image, or leave without power.
fn make_absent(node: &mut NodePlan) {
    node.is_absent = true;
    if let Some(container) = &mut node.container {
        container.machine.volumes.clear();
    }
}
