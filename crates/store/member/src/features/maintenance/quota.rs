//! Enforces the store's quota.
//!
//! The quota bounds the replicated state. A member that exceeds it refuses writes that need space,
//! and raises the alarm NOSPACE through the log. From that entry on every member refuses such
//! writes. So an entry's outcome depends only on the log, never on one member's disk.
//!
//! Dead records do not count, since it is the member's own choice when it merges them away. It does
//! so eagerly while its files exceed the quota, for which the operator has reserved the disk.

use crate::action_queue::Actions;
use crate::api::alarms::{Alarm, AlarmKind, AlarmRequest};
use crate::api::error::Error;
use crate::api::leases::LeaseRequest;
use crate::api::request::Request;
use crate::core::Core;
use crate::time::Time;

/// A snapshot has all leases in one message of at most 64 MiB, and each takes up to 23 bytes there.
/// The rest is for the list of the store's files.
const MAX_LEASES: usize = 2_000_000;

/// Tracks whether the alarm NOSPACE has to be raised.
#[derive(Debug, Default)]
pub(crate) struct Quota {
    /// A write needed space while there was none. Without such a write a member stays full
    /// silently, and a disarmed alarm stays away.
    needs_alarm: bool,
    /// When the alarm was last proposed. The proposal may have been lost.
    raised: Option<Time>,
}

impl Quota {
    /// Refuses a request that needs space where there is none.
    pub(crate) fn check(
        &mut self,
        request: &Request,
        core: &mut Core,
        actions: &mut Actions,
    ) -> Result<(), Error> {
        if request.needs_space() && core.is_full() {
            self.needs_alarm = true;
            self.raise_alarm_if_full(core, actions);
            return Err(Error::NoSpace);
        }
        // Other writes still have room, so this raises no alarm.
        let is_grant = matches!(request, Request::Lease(LeaseRequest::Grant { .. }));
        if is_grant && core.state.store.leases().len() >= MAX_LEASES {
            return Err(Error::NoSpace);
        }
        Ok(())
    }

    /// Checks the quota after writes that need space were applied. Entries that are replayed after
    /// a start do not count, or a disarmed alarm would come back.
    pub(crate) fn writes_were_applied(&mut self, core: &mut Core, actions: &mut Actions) {
        if core.state.is_caught_up() && core.is_full() {
            self.needs_alarm = true;
            self.raise_alarm_if_full(core, actions);
        }
    }

    /// Makes a store with large files free space eagerly, and proposes the alarm until it is active.
    pub(crate) fn raise_alarm_if_full(&mut self, core: &mut Core, actions: &mut Actions) {
        let alarm = Alarm { member: core.config.id, kind: AlarmKind::NoSpace };
        let is_full = core.is_full();
        let store = &mut core.state.store;
        store.save_space(core.config.quota_bytes.is_some_and(|quota| store.file_bytes() > quota));
        if !self.needs_alarm {
            return;
        }
        if core.state.cluster.alarms.is_active(alarm) || !is_full {
            *self = Quota::default();
            return;
        }
        let retry_ns = core.config.read_retry_ns;
        if self.raised.is_none_or(|raised| raised.after(retry_ns) <= core.now) {
            self.raised = Some(core.now);
            actions.propose(Request::Alarm(AlarmRequest::Activate(alarm)));
        }
    }
}
