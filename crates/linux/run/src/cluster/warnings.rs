//! Finds what is valid in a description, but probably not meant.

use quorate_engine::document::Misfit;
use quorate_engine::nemesis::NoiseSpec;

use super::description::Description;
use super::fault_tables::FaultTables;
use super::node_specs::Group;
use super::validate::{Checked, require};

impl Description {
    /// It has to have been [checked](Description::check).
    pub(crate) fn warnings(&self) -> Vec<Misfit> {
        let mut warnings = self.check_placeholders().unwrap_or_default();
        for kind in self.faults.iter().flat_map(FaultTables::kinds) {
            let strikes = require(
                !self.leaves_out(kind),
                &format!("faults.{kind}"),
                "these faults are never injected, since `leave_out` has their kind",
                "remove one of the two",
            );
            warnings.extend(strikes.err());
        }
        warnings.extend(self.check_link_faults(&self.node_plans()).err());
        for group in &self.groups {
            warnings.extend(self.check_start_has_fault(group).err());
            warnings.extend(check_faults_of_upgraded_job(group).err());
        }
        let noise = self.faults.as_ref().and_then(|faults| faults.of_engine().noise);
        let strikes = require(
            noise.as_ref().is_none_or(has_effect),
            "faults.noise",
            "this noise changes no packet",
            "set `loss`, `duplicate`, `reorder`, `replay` or `delay`",
        );
        warnings.extend(strikes.err());
        warnings
    }
}

/// Such a job keeps its faults as a service does, but no action chooses a job.
fn check_faults_of_upgraded_job(group: &Group) -> Checked {
    group.faults.iter().flat_map(FaultTables::of_actions).try_for_each(|faults| {
        require(
            !group.is_job() || group.upgrade.is_none(),
            &format!("{}.faults.{}", group.path(), faults.kind),
            "these faults are never injected into a job that an upgrade runs",
            "list `crash` instead",
        )
    })
}

fn has_effect(noise: &NoiseSpec) -> bool {
    let shares = [noise.loss, noise.duplicate, noise.reorder, noise.replay];
    shares.iter().any(|share| share.most.0 > 0) || noise.delay.most.as_nanos() > 0
}
