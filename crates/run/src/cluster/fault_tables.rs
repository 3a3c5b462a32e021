//! The tables `[faults.KIND]` of a cluster or a group: those of the engine's kinds that can strike
//! any program, and those of the kinds that are carried out as actions.

use quorate_engine::Nanos;
use quorate_engine::nemesis::{
    ClockDriftSpec, ClockJumpSpec, DiskErrorSpec, DiskFullSpec, DownSpec, FaultsSpec, NoiseSpec,
    OneWaySpec, PartitionSpec, PauseSpec, SlowDiskSpec, SlowLinkSpec,
};
use quorate_engine::quantity::Within;
use serde::Deserialize;

use super::disruptions::{KILL, RESET, RESTART};

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct FaultTables {
    crash: Option<DownSpec>,
    power_loss: Option<DownSpec>,
    pause: Option<PauseSpec>,
    restart: Option<StopSpec>,
    kill: Option<StopSpec>,
    partition: Option<PartitionSpec>,
    one_way: Option<OneWaySpec>,
    slow_link: Option<SlowLinkSpec>,
    noise: Option<NoiseSpec>,
    reset: Option<ResetSpec>,
    clock_jump: Option<ClockJumpSpec>,
    clock_drift: Option<ClockDriftSpec>,
    slow_disk: Option<SlowDiskSpec>,
    write_error: Option<DiskErrorSpec>,
    sync_error: Option<DiskErrorSpec>,
    disk_full: Option<DiskFullSpec>,
}

/// `[faults.restart]` and `[faults.kill]`
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct StopSpec {
    count: Within<u32>,
    #[serde(alias = "lasts")]
    down: Option<Within<Nanos>>,
}

/// `[faults.reset]`
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct ResetSpec {
    count: Within<u32>,
}

/// Faults of a kind that is carried out as an action.
#[derive(Clone, Copy, Debug)]
pub(super) struct ActionFaults {
    pub(super) kind: &'static str,
    pub(super) count: Within<u32>,
    /// Without it they last as long as in the default mixture.
    pub(super) down: Option<Within<Nanos>>,
}

impl FaultTables {
    pub(super) fn of_engine(&self) -> FaultsSpec {
        let own = self.clone();
        let mut faults = FaultsSpec::default();
        faults.crash = own.crash;
        faults.power_loss = own.power_loss;
        faults.pause = own.pause;
        faults.partition = own.partition;
        faults.one_way = own.one_way;
        faults.slow_link = own.slow_link;
        faults.noise = own.noise;
        faults.clock_jump = own.clock_jump;
        faults.clock_drift = own.clock_drift;
        faults.slow_disk = own.slow_disk;
        faults.write_error = own.write_error;
        faults.sync_error = own.sync_error;
        faults.disk_full = own.disk_full;
        faults
    }

    pub(super) fn of_actions(&self) -> Vec<ActionFaults> {
        let stop = |kind, spec: Option<StopSpec>| {
            spec.map(|StopSpec { count, down }| ActionFaults { kind, count, down })
        };
        let reset = self.reset.map(|it| ActionFaults { kind: RESET, count: it.count, down: None });
        [reset, stop(RESTART, self.restart), stop(KILL, self.kill)].into_iter().flatten().collect()
    }

    /// The names of the kinds that have a table.
    pub(super) fn kinds(&self) -> Vec<&'static str> {
        let of_engine = self.of_engine().kinds().into_iter().map(|kind| kind.name());
        of_engine.chain(self.of_actions().into_iter().map(|faults| faults.kind)).collect()
    }
}
