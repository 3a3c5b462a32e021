//! The tables `[faults.KIND]` of a cluster or a group: those of the engine's kinds that can strike
//! any program, those of the kinds that are carried out as actions, and those of requests.

use quorate_engine::Nanos;
use quorate_engine::nemesis::{
    ClockDriftSpec, ClockJumpSpec, DiskErrorSpec, DiskFullSpec, DownSpec, FaultsSpec, NoiseSpec,
    OneWaySpec, PartitionSpec, PauseSpec, SlowDiskSpec, SlowLinkSpec,
};
use quorate_engine::quantity::Within;
use quorate_linux::request_points::RequestFault;
use serde::Deserialize;

use crate::plan::{KILL, RESET, RESTART};

/// An entry has the name of a table and its type. An arrow leads to the engine's table, if the
/// engine draws that kind.
macro_rules! tables {
    ($($(#[doc = $doc:literal])+ $field:ident: $table:ty $(=> $of_engine:ident)?;)+) => {
        #[derive(Clone, Debug, Default, Deserialize)]
        #[cfg_attr(test, derive(schemars::JsonSchema))]
        #[serde(deny_unknown_fields)]
        pub struct FaultTables {
            $($(#[doc = $doc])+ $field: Option<$table>,)+
        }

        impl FaultTables {
            pub(super) fn of_engine(&self) -> FaultsSpec {
                let own = self.clone();
                let mut faults = FaultsSpec::default();
                $($(faults.$of_engine = own.$field;)?)+
                faults
            }

            /// Without the tables that `count = 0` turns off.
            pub(super) fn enabled(&self) -> FaultTables {
                let own = self.clone();
                FaultTables { $($field: own.$field.filter(|table| table.count.most > 0),)+ }
            }
        }
    };
}

tables! {
    /// Kills a node's processes, and restarts them later. Unsynced writes survive, so this tests
    /// recovery from work that was interrupted.
    crash: DownSpec => crash;
    /// Cuts a node's power. Unsynced data and file names survive or are lost at random, so this
    /// finds a missing `fsync`.
    power_loss: DownSpec => power_loss;
    /// Freezes a node's processes while its clock keeps running, like a long garbage collection.
    /// This finds a node that acts on an expired lease or leadership.
    pause: PauseSpec => pause;
    /// Stops a node with SIGTERM, and restarts it later. This tests graceful shutdown.
    restart: StopSpec;
    /// Kills one `program` of a node, while its other programs keep running. `count` applies to
    /// each program, and once more to its child processes where `kill_children` holds.
    kill: StopSpec;
    /// Splits the nodes into sides that cannot reach each other. This finds split brains and stale
    /// reads. It needs two nodes, or one and a client.
    partition: PartitionSpec => partition;
    /// Drops the packets in one direction only, so that nodes disagree about who is reachable. It
    /// needs two nodes, or one and a client.
    one_way: OneWaySpec => one_way;
    /// Slows down one direction of one link, so that messages arrive when they are out of date. It
    /// needs two nodes, or one and a client.
    slow_link: SlowLinkSpec => slow_link;
    /// Degrades the whole network for a while. This tests timeouts and retries.
    noise: NoiseSpec => noise;
    /// Resets all connections of a node. This tests reconnection, and retries of requests that may
    /// already have taken effect.
    reset: ResetSpec;
    /// Sets a node's clock forward or back. This finds code that orders events, or measures
    /// durations, by the wall clock.
    clock_jump: ClockJumpSpec => clock_jump;
    /// Makes a node's clock run faster or slower. This tests the safety margin of leases.
    clock_drift: ClockDriftSpec => clock_drift;
    /// Makes a node's disk several times slower, so that the node falls behind.
    slow_disk: SlowDiskSpec => slow_disk;
    /// Fails one of a disk's next writes. This finds errors that are ignored.
    write_error: DiskErrorSpec => write_error;
    /// Fails a disk's next sync, and loses part of the data that it should have made durable. This
    /// finds code that ignores or merely retries a failed `fsync`.
    sync_error: DiskErrorSpec => sync_error;
    /// Fills a node's disk for a while. This tests how the node handles `ENOSPC`.
    disk_full: DiskFullSpec => disk_full;
    /// Resets a connection just before a [request](../guides/faults.md#make-requests-fail) arrives.
    /// This finds a caller that takes a failed request for done.
    lost_request: ResetSpec;
    /// Resets a connection just before an answer arrives. This finds a retry that does the work
    /// twice.
    lost_answer: ResetSpec;
    /// Delays an answer. This finds a caller that mishandles its timeout, or takes the answer for
    /// that of its next request.
    late_answer: LastingRequestSpec;
    /// Answers a request and its repeats with 503, or with `UNAVAILABLE` in gRPC. The server does not
    /// see them.
    unavailable: LastingRequestSpec;
    /// Answers a request and its repeats with 429, or with `RESOURCE_EXHAUSTED` in gRPC. The server
    /// does not see them.
    too_many_requests: LastingRequestSpec;
}

/// `[faults.restart]` and `[faults.kill]`
#[derive(Clone, Copy, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
struct StopSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    count: Within<u32>,
    /// How long the node or program stays down.
    ///
    /// Default: up to three times `time_unit`.
    #[serde(alias = "lasts")]
    #[cfg_attr(test, schemars(extend("x-alias" = "lasts")))]
    down: Option<Within<Nanos>>,
}

/// `[faults.reset]`, `[faults.lost_request]` and `[faults.lost_answer]`
#[derive(Clone, Copy, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
struct ResetSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    count: Within<u32>,
}

/// `[faults.late_answer]`, `[faults.unavailable]` and `[faults.too_many_requests]`
#[derive(Clone, Copy, Debug, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
struct LastingRequestSpec {
    /// How many of these faults a run has.
    ///
    /// Default: `"1..3"`.
    #[serde(default = "few")]
    count: Within<u32>,
    /// How late the answer is, or for how long the request's repeats get the error too.
    ///
    /// Default: up to six times `time_unit`.
    lasts: Option<Within<Nanos>>,
}

pub(super) fn few() -> Within<u32> {
    Within::new(1, 3)
}

/// Faults of a kind that is carried out as an action.
#[derive(Clone, Copy, Debug)]
pub(super) struct ActionFaults {
    pub(super) kind: &'static str,
    pub(super) count: Within<u32>,
    /// Without it they last as long as in the default mixture.
    pub(super) down: Option<Within<Nanos>>,
}

/// Faults of a kind that waits for a request.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequestFaults {
    pub(super) fault: RequestFault,
    pub(super) count: Within<u32>,
    pub(super) lasts: Option<Within<Nanos>>,
}

impl FaultTables {
    pub(super) fn of_actions(&self) -> Vec<ActionFaults> {
        let stop = |kind, spec: Option<StopSpec>| {
            spec.map(|StopSpec { count, down }| ActionFaults { kind, count, down })
        };
        let reset = self.reset.map(|it| ActionFaults { kind: RESET, count: it.count, down: None });
        [reset, stop(RESTART, self.restart), stop(KILL, self.kill)].into_iter().flatten().collect()
    }

    pub(super) fn of_requests(&self) -> Vec<RequestFaults> {
        let tables = [
            (RequestFault::LostRequest, self.lost_request.map(|it| (it.count, None))),
            (RequestFault::LostAnswer, self.lost_answer.map(|it| (it.count, None))),
            (RequestFault::LateAnswer, self.late_answer.map(|it| (it.count, it.lasts))),
            (RequestFault::Unavailable, self.unavailable.map(|it| (it.count, it.lasts))),
            (RequestFault::TooManyRequests, self.too_many_requests.map(|it| (it.count, it.lasts))),
        ];
        tables
            .into_iter()
            .filter_map(|(fault, table)| {
                table.map(|(count, lasts)| RequestFaults { fault, count, lasts })
            })
            .collect()
    }

    /// The names of the kinds that have a table.
    pub(super) fn kinds(&self) -> Vec<&'static str> {
        let of_engine = self.of_engine().kinds().into_iter().map(|kind| kind.name());
        let of_actions = self.of_actions().into_iter().map(|faults| faults.kind);
        let of_requests = self.of_requests().into_iter().map(|faults| faults.fault.name());
        of_engine.chain(of_actions).chain(of_requests).collect()
    }
}
