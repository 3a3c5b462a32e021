//! A cluster in which nothing happens until somebody steers it.

use quorate_engine::{DiskConfig, Nanos, NetworkConfig, Seed};

use super::{
    Aftermath, Checks, ClusterPlan, DiskDelays, Floors, Format, LimitsPlan, OperatorPlan, Phases,
    Schedule, SnapshotPlan,
};

/// Enough for a dozen elections. Each intervention runs all of it again.
const TIME_TO_STEER: Nanos = Nanos::from_secs(8);

impl Schedule {
    /// Three members and two spares with a scenario's default settings, and no clients or faults.
    #[doc(hidden)]
    pub fn quiet(scenario: &str) -> Schedule {
        let mut schedule = without_entries(scenario);
        // A person may damage any disk.
        schedule.aftermath.unlimited_damage = true;
        schedule.phases.heal_at = TIME_TO_STEER;
        // Every share of the runs has this seed, so the tie to the proof follows this one too.
        schedule.noise_seed = Seed(0);
        schedule
    }
}

pub(super) fn without_entries(scenario: &str) -> Schedule {
    Schedule {
        format: Format::PRESENT,
        scenario: scenario.to_owned(),
        seed: Seed(1),
        component: None,
        checks: Checks::default(),
        noise_seed: Seed(1),
        cluster: ClusterPlan {
            members: 3,
            spares: 2,
            election_timeout: Nanos::from_millis(150),
            heartbeat: Nanos::from_millis(30),
            request_timeout: Nanos::from_millis(300),
            read_retry: Nanos::from_millis(60),
            client_timeout: Nanos::from_millis(400),
            wal_segment_bytes: 64 << 10,
            priorities: Vec::new(),
            snapshots: SnapshotPlan::default(),
            limits: LimitsPlan::default(),
            lease: None,
            quota: None,
            token_ttl: None,
            retention: None,
        },
        phases: Phases {
            heal_at: Nanos::from_secs(4),
            live_within: Nanos::from_secs(10),
            event_budget: 1_000_000,
            absent: Vec::new(),
            stay_down: false,
            alarms_seen_every: None,
            quiet: false,
            altered: None,
            probes_leases: true,
            at_rest: Vec::new(),
            drills: 0,
        },
        floors: Floors::default(),
        network: NetworkConfig::default(),
        disk: DiskConfig::default(),
        regions: None,
        costs: None,
        disk_delays: DiskDelays::default(),
        steps: None,
        aftermath: Aftermath::default(),
        upgrades: Vec::new(),
        tunings: Vec::new(),
        clocks: Vec::new(),
        clients: Vec::new(),
        watchers: Vec::new(),
        lockers: Vec::new(),
        callers: Vec::new(),
        budgets: None,
        operator: OperatorPlan::default(),
        faults: Vec::new(),
    }
}
