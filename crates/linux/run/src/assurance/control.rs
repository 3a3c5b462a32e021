//! Makes the run with destroyed data, and says whether the user's check has noticed that.

use quorate_base::advice::Setting;
use quorate_engine::Seed;
use quorate_engine::campaign::Standing;
use quorate_engine::campaign::doubt::CONTROL;

use super::{Statement, doubts};
use crate::cluster::{Cluster, ControlSetting};
use crate::findings::{ClusterFindings, Control, ControlResult};
use crate::simulation::run_control;

const MISSED: &str = "the check noticed nothing: a run passes with the nodes' data destroyed. Have it \
    read back what was written, or set `control` to \"skip\"";

impl Cluster {
    /// Returns what to add to the findings of a campaign without failures that began at a seed. It
    /// makes a run only if those still lack one. The result depends on nothing else, so each shard
    /// has it without waiting for another.
    #[doc(hidden)]
    #[must_use]
    pub fn make_control(&self, from: Seed, findings: &ClusterFindings) -> ClusterFindings {
        let setting = self.description.control;
        let is_made =
            findings.control.as_ref().is_some_and(|it| it.result > ControlResult::Interrupted);
        if setting == ControlSetting::Skip || !findings.has_check || is_made {
            return ClusterFindings::default();
        }
        let result = run_control(self.plan(from));
        let is_required = setting == ControlSetting::Error
            || setting == ControlSetting::Auto && result == ControlResult::Missed;
        let control = Control { result, is_required };
        ClusterFindings { control: Some(control), ..ClusterFindings::default() }
    }
}

pub(super) fn statement(findings: &ClusterFindings) -> Option<Statement> {
    let Control { result, is_required } = findings.control.as_ref()?;
    let doubt = if *is_required { Standing::Missing } else { Standing::Caveat };
    Some(match result {
        ControlResult::NoData => (
            doubt,
            "the check is untried: the nodes write nothing to their disks during the workload, and a \
             run passes if they all start anew. If they should, see that it goes to {data} or a \
             volume; otherwise set `control` to \"skip\""
                .to_owned(),
        ),
        ControlResult::Noticed(violation) => {
            (Standing::Shown, format!("with the nodes' data destroyed, a run fails ({violation})"))
        }
        ControlResult::Interrupted => {
            let advice = Setting::RESUME.name().map(|resume| format!("; {resume} makes it"));
            (doubt, format!("it was interrupted{}", advice.unwrap_or_default()))
        }
        ControlResult::Inconclusive(reason) => {
            (doubt, format!("the check is untried on destroyed data: {reason}"))
        }
        ControlResult::Missed if *is_required => doubts::doubt(MISSED, CONTROL, findings),
        ControlResult::Missed => (doubt, MISSED.to_owned()),
    })
}
