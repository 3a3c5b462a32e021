//! The fault that interrupts the first start of a node, or a job.

use quorate_engine::{Count, NodeId};
use quorate_linux::fault_points::PointFault;
use quorate_linux::request_points::RequestFault;
use serde::{Deserialize, Serialize};

use super::triggers::FaultTrigger;

/// The name of such faults in `leave_out`, and of their count.
pub(crate) const INTERRUPTED_START: &str = Count::InterruptedStart.name();
/// The operation of the fault point at which a job has done its work, but has not ended.
pub(crate) const EXIT: &str = "exit";

/// A start does the same things in the same order in most runs, but at other times. So the trigger
/// counts from the first instruction, and still finds its place after shrinking or a new build.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct StartFault {
    /// Whether it waits for the successful end of its node's program, and for no operation.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) at_exit: bool,
    pub(crate) trigger: FaultTrigger,
}

/// Whether the search may interrupt a node's first start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum InterruptStart {
    #[default]
    Never,
    UnlessStock,
    Always,
}

impl StartFault {
    /// The number of its trigger, beside those of the plan's list.
    pub(crate) const TRIGGER_NUMBER: usize = u32::MAX as usize;
    /// At a request, the caller dies when the work is done. To die before it is to die after the
    /// previous one.
    pub(crate) const AT_REQUEST: PointFault = PointFault::AtRequest(RequestFault::CallerCrashAfter);

    pub(crate) fn describe(&self, name_of: impl Fn(NodeId) -> String) -> String {
        let node = &self.trigger.node.map(&name_of).unwrap_or_default();
        match self.at_exit {
            true => self.trigger.describe_at(node, "exits", "with 0"),
            false => self
                .trigger
                .describe_request(name_of)
                .unwrap_or_else(|| self.trigger.describe(node)),
        }
    }

    pub(crate) fn is_valid(&self) -> bool {
        let FaultTrigger { node, at, times, fault, .. } = self.trigger;
        let fits_exit = times == 1 && matches!(fault, PointFault::Kill | PointFault::PowerLoss);
        let fits_request = self.trigger.request.is_none() || fault == StartFault::AT_REQUEST;
        node.is_some() && fits_request && at.as_nanos() == 0 && (fits_exit || !self.at_exit)
    }
}

impl InterruptStart {
    pub(crate) fn is_never(&self) -> bool {
        *self == InterruptStart::Never
    }
}
