//! The tables `[[triggered]]`: faults that wait for something that a node does.

use quorate_engine::nemesis::FaultKind;
use quorate_engine::quantity::Within;
use quorate_engine::{Fault, Nanos, NodeId, ScheduledFault, Stream, Trigger, WorldTime};
use quorate_linux::fault_points::{OperationKind, PointFault};
use quorate_linux::request_points::{RequestFault, RequestFilter, Route};
use serde::Deserialize;

use super::disruptions::once;
use crate::plan::FaultTrigger;

/// A usual sync then takes a tenth of a second, which timeouts begin to notice.
const SLOW_DISK_FACTOR: u32 = 100;

/// A fault that every run has, at a moment.
#[derive(Clone, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct TriggeredSpec {
    /// The kind of fault to inject. A slow disk takes 100 times as long. Those from `"lost_request"`
    /// on need `request`.
    ///
    /// Default: `"crash"`.
    #[serde(default = "crash")]
    pub(crate) fault: TriggeredKind,
    /// The trigger point just after which the fault is injected:
    ///
    /// - `"create"`, `"write"`, `"rename"`, `"remove"`: that operation on a file in `{data}`.
    /// - `"sync"`: a sync in `{data}` has begun.
    /// - `"synced"`: such a sync has finished, but its caller has not continued yet.
    /// - `"send"`, `"receive"`: the node sends or reads bytes on the network.
    /// - `"output"`: the node prints a line.
    /// - `"output:REGEX"`: the node prints a line that matches the regular expression.
    ///
    /// Default: `"send"`.
    pub(crate) on: Option<String>,
    /// Instead of `on`: the operation on a file just before which the fault is injected. A crash or
    /// a power loss leaves the operation undone, and a `write_error` or `sync_error` fails that very
    /// call. `pause` and `slow_disk` need `on`.
    ///
    /// `"truncate"` includes opening a file with `O_TRUNC`, and `"sync-all"` is `sync` or `syncfs`.
    pub(crate) before: Option<String>,
    /// Counts only the operations on files whose path ends with these names, such as `"wal/*.log"`.
    /// A `*` stands for any part of one name. A rename counts under its new name.
    pub(crate) path: Option<String>,
    /// Instead of `on`: the [request](../guides/faults.md#make-requests-fail) at which the fault is
    /// injected, by its shape, such as `"POST /charges"` or `"INSERT orders"`. A `*` stands for any
    /// text.
    pub(crate) request: Option<String>,
    /// Counts only the requests from the group or service with this name.
    pub(crate) caller: Option<String>,
    /// Counts only the requests to the group or service with this name.
    pub(crate) callee: Option<String>,
    /// The occurrence of the trigger point at which the fault is injected, counted from 1. Give a
    /// range, so that different runs try different ones.
    ///
    /// Default: `1`.
    #[serde(default = "once")]
    pub(crate) times: Within<u32>,
    /// When to start counting occurrences, measured from the start of the faults. Use it to let the
    /// system build up some state first.
    ///
    /// Default: `"0s"`.
    #[serde(default = "at_once")]
    pub(crate) after: Within<Nanos>,
    /// How long the node stays down or paused, its disk full or slow, an answer late, or a request
    /// refused.
    ///
    /// Default: one `time_unit`.
    #[serde(alias = "down")]
    #[cfg_attr(test, schemars(extend("x-alias" = "down")))]
    pub(crate) lasts: Option<Within<Nanos>>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub(crate) enum TriggeredKind {
    Crash,
    Pause,
    PowerLoss,
    DiskFull,
    SlowDisk,
    WriteError,
    SyncError,
    LostRequest,
    LostAnswer,
    LateAnswer,
    Unavailable,
    TooManyRequests,
    CallerCrashBefore,
    CallerCrashAfter,
    CalleeCrashBefore,
    CalleeCrashAfter,
    CalleePowerLoss,
}

fn crash() -> TriggeredKind {
    TriggeredKind::Crash
}

fn at_once() -> Within<Nanos> {
    Within::exactly(Nanos::ZERO)
}

impl TriggeredKind {
    pub(super) fn at_request(self) -> Option<RequestFault> {
        Some(match self {
            TriggeredKind::LostRequest => RequestFault::LostRequest,
            TriggeredKind::LostAnswer => RequestFault::LostAnswer,
            TriggeredKind::LateAnswer => RequestFault::LateAnswer,
            TriggeredKind::Unavailable => RequestFault::Unavailable,
            TriggeredKind::TooManyRequests => RequestFault::TooManyRequests,
            TriggeredKind::CallerCrashBefore => RequestFault::CallerCrashBefore,
            TriggeredKind::CallerCrashAfter => RequestFault::CallerCrashAfter,
            TriggeredKind::CalleeCrashBefore => RequestFault::CalleeCrashBefore,
            TriggeredKind::CalleeCrashAfter => RequestFault::CalleeCrashAfter,
            TriggeredKind::CalleePowerLoss => RequestFault::CalleePowerLoss,
            _ => return None,
        })
    }

    /// `None` for a fault at a request.
    pub(super) fn of_engine(self) -> Option<FaultKind> {
        Some(match self {
            TriggeredKind::Crash => FaultKind::Crash,
            TriggeredKind::Pause => FaultKind::Pause,
            TriggeredKind::PowerLoss => FaultKind::PowerLoss,
            TriggeredKind::DiskFull => FaultKind::DiskFull,
            TriggeredKind::SlowDisk => FaultKind::SlowDisk,
            TriggeredKind::WriteError => FaultKind::WriteError,
            TriggeredKind::SyncError => FaultKind::SyncError,
            _ => return None,
        })
    }

    /// `None` if it cannot be injected before such an operation.
    pub(super) fn before(self, operation: OperationKind) -> Option<PointFault> {
        match self {
            TriggeredKind::Crash => Some(PointFault::Kill),
            TriggeredKind::PowerLoss => Some(PointFault::PowerLoss),
            TriggeredKind::DiskFull => Some(PointFault::DiskFull),
            TriggeredKind::WriteError if !operation.is_sync() => Some(PointFault::IoError),
            TriggeredKind::SyncError if operation.is_sync() => Some(PointFault::IoError),
            _ => None,
        }
    }
}

impl TriggeredSpec {
    /// By default one that every server reaches, even one without files.
    pub(super) fn moment(&self) -> &str {
        self.on.as_deref().unwrap_or("send")
    }

    /// `None` if it has `before` or `request`.
    pub(super) fn draw_fault(&self, unit: Nanos, stream: &mut Stream) -> Option<ScheduledFault> {
        if self.before.is_some() {
            return None;
        }
        let lasts = self.lasts.map_or(unit, |lasts| lasts.draw(stream));
        // A placeholder: the node that reaches the moment replaces it.
        let node = NodeId(0);
        let fault = match self.fault {
            TriggeredKind::Crash => Fault::Crash { node, down_for: lasts },
            TriggeredKind::Pause => Fault::Pause { node, lasts },
            TriggeredKind::PowerLoss => Fault::PowerLoss { nodes: vec![node], down_for: lasts },
            TriggeredKind::DiskFull => Fault::DiskFull { node, lasts },
            TriggeredKind::SlowDisk => Fault::SlowDisk { node, factor: SLOW_DISK_FACTOR, lasts },
            TriggeredKind::WriteError => Fault::WriteError { node },
            TriggeredKind::SyncError => Fault::SyncError { node },
            _ => return None,
        };
        let moment = match &self.path {
            Some(path) => format!("{}:{path}", self.moment()),
            None => self.moment().to_owned(),
        };
        let on = Some(Trigger { moment, times: self.times.draw(stream) });
        Some(ScheduledFault { at: WorldTime::ZERO + self.after.draw(stream), on, fault })
    }

    /// `None` unless it has `request`.
    pub(super) fn draw_request_trigger(
        &self,
        routes: Vec<Route>,
        unit: Nanos,
        stream: &mut Stream,
    ) -> Option<FaultTrigger> {
        let filter = RequestFilter { routes, shape: self.request.clone()? };
        let at = WorldTime::ZERO + self.after.draw(stream);
        let lasts = self.lasts.map_or(unit, |lasts| lasts.draw(stream));
        let trigger = FaultTrigger::at_request(at, filter, self.fault.at_request()?, lasts);
        Some(FaultTrigger { times: self.times.draw(stream), ..trigger })
    }

    /// `None` unless it has `before`.
    pub(super) fn draw_trigger(&self, unit: Nanos, stream: &mut Stream) -> Option<FaultTrigger> {
        let operation = OperationKind::named(self.before.as_ref()?)?;
        let fault = self.fault.before(operation)?;
        let lasts = self.lasts.map_or(unit, |lasts| lasts.draw(stream));
        Some(FaultTrigger {
            at: WorldTime::ZERO + self.after.draw(stream),
            node: None,
            operation: Some(operation),
            path: self.path.clone(),
            request: None,
            times: self.times.draw(stream),
            fault,
            lasts: (fault != PointFault::IoError).then_some(lasts),
            loss: None,
            onset: None,
            may_repeat_kill: false,
        })
    }
}
