//! Where the defaults for an application differ from those of a cluster file, which are made for
//! replicated stores.

use quorate_engine::Nanos;
use quorate_engine::nemesis::Nemesis;

use crate::cluster::{Description, FaultTables, Group, LINK_FAULTS};

/// A stock database may stop for good when its disk fails, and few applications promise to bear
/// wrong clocks. `faults` can still ask for these.
pub(super) const HARSH_FAULTS: [&str; 5] =
    ["write_error", "sync_error", "disk_full", "clock_jump", "clock_drift"];
/// The timeouts of applications are seconds, and a fault has to outlast them.
const TIME_UNIT: Nanos = Nanos::from_secs(1);
/// Docker may wait for a minute before it restarts a container.
const RECOVERY_TIMEOUT: Nanos = Nanos::from_secs(120);
/// What each service may add to the start, beside its health checks.
const START_OF_SERVICE: Nanos = Nanos::from_secs(20);
const MAX_RESTART_TIME: Nanos = Nanos::from_secs(3600);
const MAX_START_TIMEOUT: Nanos = Nanos::from_secs(900);

pub(super) fn description() -> Description {
    Description { time_unit: TIME_UNIT, ..Description::default() }
}

pub(super) fn choose_faults(description: &mut Description) {
    if description.has_default_faults() {
        description.leave_out.extend(HARSH_FAULTS.map(str::to_owned));
        description.has_random_request_faults = true;
    }
    // PostgreSQL never starts again if it is killed between making a lock file and filling it, and
    // its users cannot mend that. But whoever names the faults gets them at any time.
    let has_default_faults = description.has_default_faults();
    for group in &mut description.groups {
        group.is_application = group.containers.iter().any(|it| it.service.is_some());
        for service in group.containers.iter_mut().flat_map(|it| &mut it.service) {
            service.is_spared_at_start &= has_default_faults && group.faults.is_none();
        }
    }
    // The containers of one host share its clock.
    description.clocks.get_or_insert(Nemesis::calm(description.length).clocks);
    // A job that an upgrade runs meets the same faults as any service.
    for group in description.groups.iter_mut().filter(|it| it.is_job() && it.upgrade.is_none()) {
        group.faults_of_job = group.faults.replace(FaultTables::default());
        // A job is over before the faults, so a report should not name it in these either.
        group.leave_out.extend(LINK_FAULTS.map(str::to_owned));
    }
}

/// Leaves time for all services to start one after the other, each with all its health checks.
pub(super) fn start_timeout(groups: &[Group]) -> Nanos {
    let services = groups.iter().filter_map(|group| group.containers.first()?.service.as_ref());
    let times = services.map(|service| {
        let Some(check) = &service.health_check else { return START_OF_SERVICE };
        let checks = check.interval.as_nanos().saturating_mul(check.retries.into());
        (START_OF_SERVICE + check.start_period).saturating_add(Nanos::from_nanos(checks))
    });
    times.fold(Description::default().start_timeout, Nanos::saturating_add).min(MAX_START_TIMEOUT)
}

/// A stop may begin just before the faults end, and the start after it has its usual time.
pub(super) fn recovery_timeout(groups: &[Group]) -> Nanos {
    let services =
        groups.iter().flat_map(Group::containers_of_all_versions).flat_map(|it| &it.service);
    let times = services.map(|service| {
        service.stop_timeout
            + service.health_check.as_ref().map_or(Nanos::ZERO, |it| it.start_period)
    });
    RECOVERY_TIMEOUT + times.max().unwrap_or_default().min(MAX_RESTART_TIME)
}
