//! Invariant 16: The group in force at a member is the latest one in its log, committed or not, and
//! the snapshot's if the log has none (§6). So the group changes back when the log is truncated,
//! and a restart does not change it.

use quorate_oracle::consensus::GroupId;
use quorate_oracle::consensus::quorum::Group;
use quorate_raft::Configuration;

use crate::invariants::shadow_logs::{Change, ShadowCluster, update_checks};
use crate::invariants::{Checked, Invariant, ensure};

pub(crate) const NAME: &str = update_checks::CONFIGURATION_FROM_LOG;
pub(crate) const STATEMENT: &str =
    "the group in force is the latest one in the log, else the snapshot's";

/// Each member's configuration and its log's group, when they last compared equal.
#[derive(Debug)]
pub(crate) struct ConfigurationFromLog {
    found_right: Vec<(Configuration, GroupId)>,
}

impl Invariant for ConfigurationFromLog {
    #[inline]
    fn check(&mut self, change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
        let found_right = &mut self.found_right[change.member];
        // Usually neither has changed, which is cheaper to test than converting the configuration.
        if found_right.1 == change.group && found_right.0 == *change.configuration {
            return Ok(());
        }
        compare(change, shadow)?;
        *found_right = (change.configuration.clone(), change.group);
        Ok(())
    }
}

impl ConfigurationFromLog {
    pub(crate) fn new(members: usize) -> ConfigurationFromLog {
        ConfigurationFromLog { found_right: vec![Default::default(); members] }
    }
}

fn compare(change: &Change<'_>, shadow: &ShadowCluster) -> Checked {
    let (claimed, in_force) = (Group::of(change.configuration), shadow.groups.get(change.group));
    ensure(
        claimed == in_force.group,
        NAME,
        "other-group",
        &[&change.member, &in_force.since],
        || {
            format!(
                "n{} uses the group {claimed}, but its log says {} since entry {}",
                change.member, in_force.group, in_force.since
            )
        },
    )
}
