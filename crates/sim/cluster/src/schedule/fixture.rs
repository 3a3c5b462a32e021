//! A schedule for this crate's unit tests. Those of whole runs draw theirs in `quorate-sim`.

use quorate_engine::{DiskConfig, Nanos, NetworkConfig, Seed};

use super::{
    ClusterPlan, FORMAT, Floors, LimitsPlan, OperatorPlan, Phases, Schedule, SnapshotPlan,
};

/// Three members with a scenario's default settings, and no clients or faults.
pub(crate) fn three_members() -> Schedule {
    Schedule {
        format: FORMAT,
        scenario: "test".to_owned(),
        seed: Seed(1),
        noise_seed: Seed(1),
        cluster: ClusterPlan {
            members: 3,
            spares: 0,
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
        clocks: Vec::new(),
        clients: Vec::new(),
        watchers: Vec::new(),
        lockers: Vec::new(),
        operator: OperatorPlan::default(),
        faults: Vec::new(),
    }
}
