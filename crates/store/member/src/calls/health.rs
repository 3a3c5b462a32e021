//! Decides whether a member is healthy, for load balancers and for Kubernetes.
//!
//! A probe must not wait for a member that hangs. So the driver takes the [`Vitals`] itself, with a
//! timeout.

use super::maintenance::can_read;
use super::{CallError, Driver};
use crate::api::alarms::AlarmKind;
use crate::member::Member;

/// What a probe has to know of a member.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Vitals {
    /// The kind of each active alarm.
    pub alarms: Vec<AlarmKind>,
    /// Whether the member has no vote.
    pub is_learner: bool,
    /// See [`Member::is_disk_stalled`].
    pub is_disk_stalled: bool,
    /// Whether it has caught up since its start.
    pub is_caught_up: bool,
    /// Whether it knows a leader, even one that it does not hear.
    pub knows_leader: bool,
}

/// One of etcd's checks in `/livez` and `/readyz`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Check {
    /// No member has the alarm CORRUPT.
    DataCorruption,
    /// The member can read its own store.
    SerializableRead,
    /// It can read what the cluster has committed.
    LinearizableRead,
    /// It has a vote.
    NonLearner,
}

/// Why a member is not healthy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ailment {
    /// This alarm is active.
    Alarm(AlarmKind),
    /// The member has no vote.
    Learner,
    /// It knows no leader.
    NoLeader,
    /// Its disk does not answer.
    DiskStalled,
    /// A read has failed.
    Read(CallError),
}

impl Vitals {
    /// The present state of a member.
    #[must_use]
    pub fn of(member: &Member) -> Vitals {
        let view = member.view();
        Vitals {
            alarms: member.cluster_state().alarms().list(None).map(|alarm| alarm.kind).collect(),
            is_learner: !view.configuration.is_voter(view.id),
            is_disk_stalled: member.is_disk_stalled(),
            is_caught_up: member.revision().is_some(),
            knows_leader: view.leader.is_some(),
        }
    }

    /// The verdict of gRPC's health service.
    #[must_use]
    pub fn is_serving(&self) -> bool {
        !self.is_disk_stalled
    }

    /// Runs one check.
    ///
    /// # Errors
    /// Why it fails.
    pub async fn check(&self, driver: &mut impl Driver, check: Check) -> Result<(), Ailment> {
        match check {
            Check::DataCorruption if self.alarms.contains(&AlarmKind::Corrupt) => {
                Err(Ailment::Alarm(AlarmKind::Corrupt))
            }
            Check::NonLearner if self.is_learner => Err(Ailment::Learner),
            Check::DataCorruption | Check::NonLearner => Ok(()),
            // A read from memory would still succeed.
            _ if self.is_disk_stalled => Err(Ailment::DiskStalled),
            // Liveness probes run this check. A member that has started reads nothing until it has
            // heard of a leader, and another restart would not help it.
            Check::SerializableRead if !self.is_caught_up => Ok(()),
            Check::SerializableRead => can_read(driver, true).await.map_err(Ailment::Read),
            Check::LinearizableRead => can_read(driver, false).await.map_err(Ailment::Read),
        }
    }

    /// The verdict of `/health`, whose client may excuse alarms, and be content with a serializable
    /// read.
    ///
    /// # Errors
    /// Why the member is not healthy.
    pub async fn health(
        &self,
        driver: &mut impl Driver,
        is_excused: impl Fn(AlarmKind) -> bool,
        serializable: bool,
    ) -> Result<(), Ailment> {
        if let Some(alarm) = self.alarms.iter().find(|alarm| !is_excused(**alarm)) {
            return Err(Ailment::Alarm(*alarm));
        }
        if serializable {
            return self.check(driver, Check::SerializableRead).await;
        }
        // A stalled member has no leader while it hands over, but the cause to name is its disk.
        if !self.knows_leader && !self.is_disk_stalled {
            return Err(Ailment::NoLeader);
        }
        self.check(driver, Check::LinearizableRead).await
    }
}
