//! Tells a service that cannot start from one that restarts until its dependency is up.
//!
//! Both fail again and again with the same error. But the second one looks for its dependency, on
//! the network or in a volume. If a start neither does that nor changes a file, the next one finds
//! all as it was.

use quorate_engine::{NodeId, WorldTime};
use quorate_linux::container::{Volume, VolumeSource};
use quorate_linux::kernel::ExitStatus;

use super::plan_of;
use crate::failures::early_exit::{EarlyExit, Symptom};
use crate::simulation::agenda::Phase;
use crate::simulation::context::{Context, RunResult};
use crate::simulation::jobs::Job;
use crate::simulation::nodes::Nodes;

/// The first start may fill caches, and a second could fail by the same bad luck.
const MIN_STARTS: u32 = 3;

/// How the starts of a service have ended.
#[derive(Clone, Debug, Default)]
pub(super) struct RestartLoop {
    /// With the error that it has printed.
    first_end: Option<(ExitStatus, String)>,
    equal_ends: u32,
    /// Of the last start.
    had_side_effects: bool,
}

impl RestartLoop {
    pub(super) fn note_end(
        &mut self,
        cx: &Context<'_>,
        job: &Job,
        status: ExitStatus,
        started: Option<WorldTime>,
    ) {
        // A line of a log has the time.
        let error = job.last_lines.reason().unwrap_or_default().replace(char::is_numeric, "");
        let end = (status, error);
        self.equal_ends += u32::from(*self.first_end.get_or_insert_with(|| end.clone()) == end);
        self.had_side_effects = cx.kernel.world.observations.last_side_effect(job.node) >= started;
    }
}

impl Nodes {
    /// Fails if a service could only go on restarting until `start_timeout`.
    pub(super) fn require_no_restart_loop(&self, cx: &Context<'_>) -> RunResult {
        // After a fault, a service may rightly wait for a stale lock to expire.
        let is_undisturbed = cx.phase() == Phase::Starting && cx.checks.interruption.is_none();
        if !is_undisturbed {
            return Ok(());
        }
        for id in cx.plan.node_ids() {
            let Some(failure) = self.repeated_failure(cx, id) else { continue };
            if !self.may_wait_for_file(cx, id) {
                let text = format!(
                    "{} cannot start, and ends with {failure}\n  All its {} starts have ended so. \
                     The last one used no network and changed no file, so it waits for no other \
                     service. Correct its command or its image. If it waits for time to pass, give it \
                     a policy with a limit, such as `restart: on-failure:20`.",
                    cx.plan.name_of(id),
                    self[id].programs[0].starts,
                );
                return Err(EarlyExit::NotReady(Symptom::new(text).on([id])));
            }
        }
        Ok(())
    }

    /// The failure with which every start of a service has ended, so that no fault has ended one.
    fn repeated_failure(&self, cx: &Context<'_>, id: NodeId) -> Option<&str> {
        let service = self[id].service.as_ref()?;
        let starts = self[id].programs[0].starts;
        let is_repeated = starts >= MIN_STARTS
            && service.restart_loop.equal_ends == starts
            && !service.restart_loop.had_side_effects
            // A policy with a limit ends the loop itself, and that failure has another name.
            && plan_of(cx, id).restart.is_unlimited();
        service.last_failure.as_deref().filter(|_| is_repeated)
    }

    /// Whether another container may write to one of its volumes, or may have since its last start.
    fn may_wait_for_file(&self, cx: &Context<'_>, id: NodeId) -> bool {
        let started = self[id].service.as_ref().and_then(|service| service.started);
        let writers = cx.plan.node_ids().filter(|other| {
            let is_done =
                self[*other].has_finished() || self.repeated_failure(cx, *other).is_some();
            !is_done || cx.kernel.world.observations.last_side_effect(*other) >= started
        });
        let own = volumes_of(cx, id);
        let mut written = writers.flat_map(|it| volumes_of(cx, it)).filter(|it| !it.is_read_only);
        written.any(|volume| own.iter().any(|it| overlap(&it.source, &volume.source)))
    }
}

fn volumes_of(cx: &Context<'_>, id: NodeId) -> Vec<Volume> {
    let container = cx.plan.container_of(id);
    container.map(|it| it.machine_in(&cx.plan.project.directory).volumes).unwrap_or_default()
}

fn overlap(one: &VolumeSource, other: &VolumeSource) -> bool {
    match (one, other) {
        (VolumeSource::Disk { name, .. }, VolumeSource::Disk { name: other, .. }) => name == other,
        (VolumeSource::Bind { path }, VolumeSource::Bind { path: other }) => {
            path.starts_with(other) || other.starts_with(path)
        }
        _ => false,
    }
}
