//! Puts another version of a node in its place.

use quorate_engine::NodeId;

use super::{Node, Nodes};
use crate::failures::early_exit::EarlyExit;
use crate::plan::Version;
use crate::simulation::context::{Context, RunResult};

impl Nodes {
    /// Whether a rolling step has work to do. A job that is done runs again in the upgrade, changed or
    /// not. A rollback leaves the data as they are, and an old migration may rightly refuse a schema
    /// that it does not know.
    pub(in crate::simulation) fn needs_replacement(
        &self,
        cx: &Context<'_>,
        id: NodeId,
        version: Version,
    ) -> bool {
        let is_finished_job = self[id].has_finished() && !cx.node(id).is_absent;
        let has_new_work =
            version == Version::New && !cx.plan.nodes[id.index()].in_version(version).is_absent;
        cx.versions.of(id) != version
            && if is_finished_job { has_new_work } else { cx.plan.has_two_versions_of(id) }
    }

    /// The node has stopped. Whatever keeps it down also holds for its successor. One that has
    /// only one version keeps its container, with the files in it.
    pub(in crate::simulation) fn replace(
        &mut self,
        cx: &mut Context<'_>,
        id: NodeId,
        version: Version,
    ) -> RunResult {
        let old_plan = cx.node(id);
        cx.versions.set(id, version, cx.kernel.now());
        let plan = cx.node(id);
        if let Some(container) = plan.container.as_ref().filter(|_| cx.plan.has_two_versions_of(id))
        {
            let directory = &cx.plan.project.directory;
            let image = plan.image.as_ref().map(|image| image.open(directory));
            let image = image.transpose().map_err(EarlyExit::CannotRun)?;
            cx.kernel.replace_container(id, container.machine_in(directory), image);
            cx.jobs.remove_all_on(id);
        }
        let old = &self[id];
        let mut new = Node {
            prepare: old.prepare.clone(),
            holds: old.holds,
            shows_readiness: old.shows_readiness,
            is_stock: old.is_stock,
            is_lost: old.is_lost,
            service: old.service.as_ref().map(|service| service.successor(old_plan, plan)),
            ..Node::new(plan)
        };
        for (program, before) in new.programs.iter_mut().zip(&old.programs) {
            program.starts = before.starts;
            program.holds = before.holds;
        }
        self.all[id.index()] = new;
        Ok(())
    }

    /// The new version has got ready.
    pub(in crate::simulation) fn end_replacement(&mut self, cx: &mut Context<'_>, id: NodeId) {
        // The first files of an added server are durable, like those of the others.
        let is_added_server = cx.plan.nodes[id.index()].is_absent && !self[id].has_finished();
        if is_added_server && !cx.plan.machines.strict_disks {
            cx.kernel.storage[id.index()].write_back();
        }
        if let Some(service) = &mut self.all[id.index()].service {
            service.introduction = None;
        }
    }

    /// The node that keeps this one from starting, or else this one.
    pub(in crate::simulation) fn first_awaited_by(&self, cx: &Context<'_>, id: NodeId) -> NodeId {
        self.awaited_dependency(cx, id).filter(|other| self.is_late(*other)).unwrap_or(id)
    }
}
