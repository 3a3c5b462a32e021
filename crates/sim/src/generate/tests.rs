//! Tests of the entries that every generated schedule has, and of those that a change leaves alone.

use std::collections::BTreeSet;

use super::*;
use crate::engine::{Fault, ScheduledFault, WorldTime};
use crate::schedule::{Action, ClientPlan, Key, Moment, ROOT, Value};

fn scenario(text: &str) -> Scenario {
    Scenario::read("test.toml", &format!("about = 'a test'\n{text}")).expect("it is right")
}

fn values(schedule: &Schedule) -> Vec<Value> {
    let operations = schedule.clients.iter().flat_map(|client| &client.operations);
    let value = |operation: &crate::schedule::PlannedOperation| match operation.action {
        Action::Put(_, value)
        | Action::CompareAndSwap(_, value)
        | Action::WriteBoth(_, _, value) => Some(value),
        _ => None,
    };
    operations.filter_map(value).collect()
}

#[test]
fn the_same_seed_gives_the_same_schedule_and_another_seed_another() {
    for scenario in Scenario::shipped() {
        let schedule = generate(&scenario, Seed(7));
        assert_eq!(schedule, generate(&scenario, Seed(7)));
        assert_ne!(schedule.faults, generate(&scenario, Seed(8)).faults, "{}", scenario.name());
        assert_ne!(schedule.noise_seed, generate(&scenario, Seed(8)).noise_seed);
    }
}

#[test]
fn a_schedule_survives_being_written_and_read() {
    for scenario in Scenario::shipped() {
        let schedule = generate(&scenario, Seed(u64::MAX));
        let text = toml::to_string(&schedule).expect("a schedule is a document");
        assert_eq!(toml::from_str::<Schedule>(&text).as_ref(), Ok(&schedule));
    }
}

#[test]
fn values_are_unique_and_keys_in_an_operation_differ_and_stand_in_order() {
    let scenario = scenario("[workload]\nkeys = 12\n[workload.weights]\ndelete-range = 20");
    let mut ranges = 0;
    for seed in 0..20 {
        let schedule = generate(&scenario, Seed(seed));
        let values = values(&schedule);
        let different: BTreeSet<Value> = values.iter().copied().collect();
        assert_eq!(different.len(), values.len());
        for operation in schedule.clients.iter().flat_map(|client| &client.operations) {
            match operation.action {
                Action::DeleteRange(from, to) => {
                    ranges += 1;
                    assert!(from.bytes() < to.bytes(), "{operation} deletes nothing");
                }
                Action::WriteBoth(one, other, _) | Action::ReadBoth(one, other) => {
                    assert_ne!(one, other, "{operation}");
                }
                _ => {}
            }
        }
    }
    assert!(ranges > 100, "{ranges} ranges prove little");
}

#[test]
fn clients_have_operations_until_the_tail_ends() {
    for scenario in Scenario::shipped() {
        for seed in 0..10 {
            let schedule = generate(&scenario, Seed(seed));
            // The administrator is done at some time. Holders of leases do nothing if the clocks
            // cannot be trusted.
            let is_root = |client: &&ClientPlan| client.user.as_deref() == Some(ROOT);
            let is_idle = |client: &&ClientPlan| client.operations.is_empty() || client.is_aimed();
            let busy =
                schedule.clients.iter().filter(|client| !is_root(client) && !is_idle(client));
            // A random world may have a single client.
            let spec = scenario.spec();
            let may_be_one = scenario.specs().iter().any(|spec| spec.worlds.is_some());
            let fewest = if may_be_one { 1 } else { spec.cluster.clients.least.min(2) as usize };
            assert!(busy.clone().count() >= fewest, "{} {seed}", scenario.name());
            for client in busy {
                let thought = client
                    .operations
                    .iter()
                    .fold(Nanos::ZERO, |sum, operation| sum + operation.think);
                let end = schedule.phases.heal_at
                    + scenario.spec().workload.tail.min(Nanos::from_millis(1_500));
                assert!(thought > end, "{} {seed}: done at {thought}", scenario.name());
            }
        }
    }
}

#[test]
fn every_action_kind_of_fault_and_shape_of_partition_is_drawn() {
    let swarm = Scenario::find("swarm").expect("it is shipped");
    let mut actions = BTreeSet::new();
    let mut kinds = BTreeSet::new();
    let mut group_counts = BTreeSet::new();
    for seed in 0..60 {
        let schedule = generate(&swarm, Seed(seed));
        for operation in schedule.clients.iter().flat_map(|client| &client.operations) {
            let text = operation.action.to_string();
            actions.insert(text.split(' ').next().map(str::to_owned));
        }
        for fault in &schedule.faults {
            kinds.insert(fault.fault.kind());
            if let Fault::Partition { groups, .. } = &fault.fault {
                group_counts.insert(groups.len());
            }
        }
    }
    // Clients have twenty-six kinds of actions, and an administrator has twelve.
    assert_eq!(actions.len(), 38, "{actions:?}");
    assert_eq!(kinds.len(), 11, "{kinds:?}");
    let disks = Scenario::find("disk-faults").expect("it is shipped");
    let kinds: BTreeSet<&str> = (0..60)
        .flat_map(|seed| generate(&disks, Seed(seed)).faults)
        .map(|fault| fault.fault.kind())
        .collect();
    for kind in [
        "write_error",
        "sync_error",
        "disk_full",
        "bit_rot",
        "misdirected_write",
        "misdirected_read",
    ] {
        assert!(kinds.contains(kind), "{kind} is not drawn: {kinds:?}");
    }
    assert!(group_counts.contains(&2) && group_counts.contains(&5), "{group_counts:?}");
}

#[test]
fn faults_name_nodes_that_exist_and_begin_in_order_before_the_heal() {
    for scenario in Scenario::shipped() {
        for seed in 0..50 {
            let schedule = generate(&scenario, Seed(seed));
            let members = schedule.cluster.member_nodes() as usize;
            let mut has_disk = vec![true; members];
            has_disk.resize(members + schedule.clients.len(), false);
            for fault in &schedule.faults {
                assert_eq!(fault.check(WorldTime::ZERO, &has_disk), Ok(()));
                assert!(fault.at < WorldTime::ZERO + schedule.phases.heal_at);
            }
            assert!(schedule.faults.is_sorted_by_key(|fault| fault.at));
            assert_eq!(schedule.check(), Ok(()));
        }
    }
}

#[test]
fn every_shape_and_extent_fits_clusters_of_every_size() {
    for members in 1..=9 {
        let links = "[faults.partition]\ncount = 40\nlasts = '1s'\n[faults.one_way]\ncount = 20\n\
                     lasts = '1s'\n[faults.slow_link]\ncount = 5\nlasts = '1s'\nextra = '1ms'\n";
        let links = if members == 1 { "" } else { links };
        let scenario = scenario(&format!(
            "[cluster]\nmembers = {members}\n{links}[faults.crash]\ncount = 30\ndown = '1s'\n\
             victims = ['one', 'minority', 'majority', 'all']"
        ));
        let schedule = generate(&scenario, Seed(1));
        let world: Vec<bool> = vec![true; members + schedule.clients.len()];
        for fault in &schedule.faults {
            assert_eq!(fault.check(WorldTime::ZERO, &world), Ok(()));
            if let Fault::Partition { groups, .. } = &fault.fault {
                assert!(groups.iter().all(|group| !group.is_empty()), "{fault}");
            }
        }
    }
}

#[test]
fn a_process_that_dies_may_have_sent_its_last_messages_to_some_only() {
    let crash = "[triggers]\nshare = '50%'\n[faults.crash]\ncount = 20\ndown = '1s'\nhalf_sent = ";
    let faults = |share| generate(&scenario(&format!("{crash}{share}")), Seed(5)).faults;
    assert!(faults("'0%'").iter().all(|fault| fault.fault.kind() == "crash"));
    let all = faults("'100%'");
    assert!(all.iter().any(|fault| fault.on.is_some()));
    for pair in all.chunks(2) {
        let [ScheduledFault { fault: Fault::Crash { node, .. }, .. }, lost] = pair else {
            panic!("no crash and its lost messages: {pair:?}");
        };
        let Fault::OneWay { from, to, .. } = &lost.fault else {
            panic!("no lost messages: {lost}")
        };
        assert_eq!((from, &pair[0].at, &pair[0].on), (&vec![*node], &lost.at, &lost.on));
        assert!(!to.is_empty() && !to.contains(node));
    }
}

#[test]
fn another_kind_of_fault_or_weight_changes_no_other_draw() {
    let crash = "[faults.crash]\ncount = '1..5'\ndown = '10ms..1s'\n";
    let pause = "[faults.pause]\ncount = '1..5'\nlasts = '10ms..1s'\n";
    let one = generate(&scenario(crash), Seed(3));
    let both = generate(&scenario(&format!("{crash}{pause}")), Seed(3));
    let crashes = |schedule: &Schedule| {
        let mut faults = schedule.faults.clone();
        faults.retain(|fault| fault.fault.kind() == "crash");
        faults
    };
    assert!(both.faults.len() > one.faults.len());
    assert_eq!(crashes(&one), crashes(&both));
    assert_eq!((&one.clients, &one.clocks), (&both.clients, &both.clocks));
    let reweighted = generate(&scenario(&format!("{crash}[workload.weights]\nput = 90")), Seed(3));
    assert_eq!(one.faults, reweighted.faults);
    let times = |schedule: &Schedule| -> Vec<Nanos> {
        schedule.clients[0].operations.iter().map(|operation| operation.think).collect()
    };
    assert_eq!(times(&one), times(&reweighted));
}

#[test]
fn a_swarm_draws_subsets() {
    let swarm = Scenario::find("swarm").expect("it is shipped");
    let kinds = |seed| {
        let faults = generate(&swarm, Seed(seed)).faults;
        faults.iter().map(|fault| fault.fault.kind()).collect::<BTreeSet<_>>().len()
    };
    let counts: BTreeSet<usize> = (0..50).map(kinds).collect();
    assert!(counts.first() <= Some(&3) && counts.last() >= Some(&7), "{counts:?}");
}

#[test]
fn tables_about_the_cluster_change_no_faults_clients_or_clocks() {
    let faults = "[faults.crash]\ncount = '1..5'\ndown = '10ms..1s'\n[faults.partition]\ncount = 5\n\
                  lasts = '1s'\n[swarm]\n";
    let plain = generate(&scenario(faults), Seed(3));
    let tables = "[transfers]\ncount = '1..9'\n[snapshots]\n[limits]\n[leases]\nshare = '100%'";
    let all = generate(&scenario(&format!("{faults}{tables}")), Seed(3));
    assert_eq!((&plain.faults, &plain.clients), (&all.faults, &all.clients));
    assert_eq!((&plain.network, &plain.clocks), (&all.network, &all.clocks));
    assert_ne!(plain.cluster, all.cluster);
}

#[test]
fn scenarios_draw_different_runs_from_one_seed_and_a_mistake_changes_no_draw() {
    let drawn = |name: &str| generate(&Scenario::find(name).unwrap(), Seed(1));
    let noise_seeds = BTreeSet::from_iter(Scenario::shipped_names().map(|it| drawn(it).noise_seed));
    assert_eq!(noise_seeds.len(), Scenario::shipped_names().count());
    assert_eq!(Schedule { scenario: "dense".into(), ..drawn("dense+stale-read") }, drawn("dense"));
}

#[test]
fn most_runs_are_short_except_in_the_scenario_long() {
    let long_runs = |name| {
        let scenario = Scenario::find(name).unwrap();
        let lengths = (0..300).map(|seed| generate(&scenario, Seed(seed)).phases.heal_at);
        lengths.filter(|length| *length > Nanos::from_secs(2)).count()
    };
    assert!((1..30).contains(&long_runs("crash-loop")));
    assert!(long_runs("long") > 180);
}

#[test]
fn the_swarm_draws_runs_of_very_different_length_size_and_density() {
    let swarm = Scenario::find("swarm").unwrap();
    let schedules: Vec<Schedule> = (0..200).map(|seed| generate(&swarm, Seed(seed))).collect();
    let share = |is_so: &dyn Fn(&Schedule) -> bool| {
        schedules.iter().filter(|schedule| is_so(schedule)).count() * 100 / schedules.len()
    };
    let millis = |schedule: &Schedule| schedule.phases.heal_at.as_nanos() / 1_000_000;
    assert!(share(&|schedule| millis(schedule) < 1_000) > 10);
    assert!(share(&|schedule| millis(schedule) == 2_000) > 30);
    assert!(share(&|schedule| millis(schedule) > 2_000) > 1);
    assert!(share(&|schedule| schedule.network.base > Nanos::from_millis(5)) > 5);
    assert!(share(&|schedule| schedule.cluster.members == 2) > 3);
    let is_dense = |schedule: &Schedule| schedule.faults.len() as u64 * 100 > millis(schedule);
    assert!(share(&is_dense) > 5, "a fault each 100 ms at least");
    for schedule in &schedules {
        assert_eq!(schedule.check(), Ok(()));
    }
}

#[test]
fn names_are_odd_in_some_runs_and_ranges_stay_in_order() {
    let swarm = Scenario::find("swarm").unwrap();
    let (mut odd_keys, mut odd_leases) = (0, 0);
    for seed in 0..100 {
        let mut schedule = generate(&swarm, Seed(seed));
        let operations = schedule.clients.iter_mut().flat_map(|client| &mut client.operations);
        for planned in operations {
            if let Action::Lease(lease) = &mut planned.action {
                odd_leases += usize::from(lease.lease_mut().id() < 0);
            }
            let (keys, is_range) = planned.action.keys_mut();
            odd_keys += keys.iter().filter(|key| key.0 >= Key::ODD).count();
            assert!(!is_range || keys[0].bytes() < keys[1].bytes());
        }
    }
    assert!(odd_keys > 1_000 && odd_leases > 100, "{odd_keys} keys, {odd_leases} leases");
}

#[test]
fn leader_leases_are_drawn_with_the_bound_on_drift_that_clocks_keep_to() {
    let leases = "[leases]\nshare = '100%'\n[clocks]\ndrift = '1%'\n";
    let lease = |tables: &str| {
        let schedule = generate(&scenario(&format!("{leases}{tables}")), Seed(1));
        schedule.cluster.lease.map(|lease| lease.clock_drift_ppm)
    };
    assert_eq!(lease(""), Some(10_000));
    let drift = "[faults.clock_drift]\ncount = 1\nlasts = '1s'\ndrift = '2%'\n";
    assert_eq!(lease(drift), Some(30_000), "on top of the clock's own");
    assert_eq!(lease("[faults.clock_jump]\ncount = 1\nby = '1ms'\n"), Some(10_000));
    let never = generate(&scenario("[leases]\nshare = '0%'"), Seed(1));
    assert_eq!(never.cluster.lease, None);
    let wrong =
        "[leases]\nshare = '100%'\nbound = '0.1%'\n[faults.clock_jump]\ncount = 1\nby = '1ms'";
    let wrong = generate(&scenario(wrong), Seed(1)).cluster.lease;
    assert_eq!(wrong.map(|lease| lease.clock_drift_ppm), Some(1_000), "the scenario says so");
}

#[test]
fn limits_are_drawn_from_their_choices_and_default_to_those_of_a_real_cluster() {
    let limits = "[limits]\nentries_per_message = '1..3'\nbytes_per_message = ['1B..8B', '1MiB']\n\
                  priorities = '100%'";
    let mut small = 0;
    for seed in 0..40 {
        let cluster = generate(&scenario(limits), Seed(seed)).cluster;
        assert!((1..=3).contains(&cluster.limits.entries_per_message));
        let bytes = cluster.limits.bytes_per_message;
        assert!((1..=8).contains(&bytes) || bytes == 1 << 20, "{bytes}");
        small += u32::from(bytes <= 8);
        assert_eq!(cluster.priorities.len(), 5);
    }
    assert!((10..30).contains(&small), "{small} of 40 have small messages");
    let plain = generate(&scenario(""), Seed(1)).cluster;
    assert_eq!(plain.limits, crate::schedule::LimitsPlan::default());
    assert_eq!(plain.priorities, Vec::<u32>::new());
}

#[test]
fn damage_to_different_disks_is_not_planned_close_together() {
    let rot = "[faults.bit_rot]\ncount = 40\nfiles = 'log'\n[faults.write_error]\ncount = 40";
    let faults = generate(&scenario(rot), Seed(1)).faults;
    let damage: Vec<_> = faults.iter().filter(|planned| planned.fault.destroys()).collect();
    assert!((5..40).contains(&damage.len()), "{}", damage.len());
    for pair in damage.windows(2) {
        let apart = pair[1].at.since(pair[0].at) >= Nanos::from_millis(500);
        assert!(apart || pair[0].fault.disk() == pair[1].fault.disk(), "{} {}", pair[0], pair[1]);
    }
    assert_eq!(faults.len() - damage.len(), 40, "others stay");
}

#[test]
fn some_values_leave_whole_sectors_zero() {
    let scenario = scenario("");
    let values = values(&generate(&scenario, Seed(1)));
    let padded = values.iter().filter(|value| value.zeros > 0).count();
    assert!((values.len() / 48..values.len() / 12).contains(&padded), "{padded}");
    // Wherever the zeros begin, this many cover a sector.
    assert!(values.iter().filter(|value| value.zeros >= 2 * 512).count() > padded / 2);
}

#[test]
fn bit_rot_at_the_end_of_a_log_strikes_while_its_member_is_down() {
    let scenario = scenario(
        "[faults.crash]\ncount = '1..3'\ndown = '100ms'\n[faults.power_loss]\ncount = '1..2'\n\
         down = '50ms..200ms'\nvictims = ['minority']\n[faults.bit_rot]\ncount = '1..3'\n\
         files = ['log-end']",
    );
    let mut rots = 0;
    for seed in 0..20 {
        let faults = generate(&scenario, Seed(seed)).faults;
        for rot in faults.iter().filter(|planned| planned.fault.destroys()) {
            rots += 1;
            let is_down = |planned: &ScheduledFault| match &planned.fault {
                Fault::Crash { down_for, .. } | Fault::PowerLoss { down_for, .. } => {
                    let until = planned.at + *down_for;
                    planned.fault.nodes().contains(&rot.fault.nodes()[0])
                        && planned.at < rot.at
                        && rot.at < until
                }
                _ => false,
            };
            assert!(faults.iter().any(is_down), "{rot}");
        }
    }
    assert!(rots >= 20, "{rots}");
}

#[test]
fn some_runs_repeat_the_same_faults_at_one_member() {
    let swarm = Scenario::find("swarm").unwrap();
    let is_serial = |seed: &u64| {
        let mut faults = generate(&swarm, Seed(*seed)).faults;
        faults.retain(|it| {
            it.on.as_ref().is_none_or(|on| Moment::ALL.iter().any(|it| it.name() == on.moment))
        });
        // The very same fault strikes the same member again.
        let again = |(at, one): (usize, &ScheduledFault)| {
            let others = faults[at + 1..].iter();
            one.fault.duration().is_some() && others.clone().any(|other| other.fault == one.fault)
        };
        faults.iter().enumerate().any(again)
    };
    let serial = (0..200).filter(is_serial).count();
    assert!((10..100).contains(&serial), "{serial} of 200");
}

#[test]
fn in_some_runs_clients_look_after_alarms_only_now_and_then() {
    let swarm = Scenario::find("swarm").unwrap();
    let phases = (0..100).map(|seed| generate(&swarm, Seed(seed)).phases);
    let lasting: Vec<_> = phases.filter(|phases| phases.alarms_seen_every.is_some()).collect();
    assert!((10..50).contains(&lasting.len()), "{}", lasting.len());
    let phases = crate::schedule::Phases {
        heal_at: Nanos::from_secs(10),
        alarms_seen_every: Some(Nanos::from_secs(3)),
        ..lasting[0].clone()
    };
    let sees = |millis, quiet| phases.handles_alarms(Nanos::from_millis(millis), quiet);
    assert_eq!(
        [0, 199, 200, 2_999, 3_000].map(|at| sees(at, false)),
        [true, true, false, false, true]
    );
    assert!(sees(10_500, false) && !sees(10_500, true), "afterwards only where nobody writes");
    let phases = crate::schedule::Phases { alarms_seen_every: None, ..phases };
    assert!(phases.handles_alarms(Nanos::from_millis(200), true));
}

#[test]
fn in_some_runs_a_member_dies_at_a_moment_and_may_stay_down() {
    let scenario = |last_death| {
        let text = format!("[triggers]\nshare = '0%'\nlast_death = '{last_death}'");
        generate(&scenario(&text), Seed(1))
    };
    assert!(scenario("0%").faults.is_empty());
    let Schedule { phases, faults, .. } = scenario("100%");
    let Fault::Crash { down_for, .. } = &faults[0].fault else { panic!("{faults:?}") };
    assert!(faults.iter().all(|planned| planned.on.is_some()));
    assert!(faults[0].at < WorldTime::ZERO + phases.heal_at);
    assert!(faults[0].at + *down_for > WorldTime::ZERO + phases.heal_at);
    assert!(phases.stay_down && !phases.absent.is_empty());
}

#[test]
fn the_table_of_holds_has_the_states_of_a_member_in_their_order() {
    let states = crate::schedule::holds::STATES.map(|(state, ..)| state);
    assert_eq!(states, quorate_member::Member::TRANSIENT_STATES);
}

/// The first hundred schedules of a scenario with these tables.
fn with_tables(tables: &str) -> Vec<Schedule> {
    let scenario = Scenario::read("s.toml", &format!("about = 'a'\n{tables}")).unwrap();
    (0..100).map(|seed| generate(&scenario, Seed(seed))).collect()
}

#[test]
fn disks_and_work_are_delayed_and_a_disk_hangs_only_with_their_tables() {
    let troubles = |tables| {
        let all = with_tables(tables);
        let shares = |it: &Schedule| {
            let delays = it.disk_delays;
            delays.log.share + delays.store.share + delays.reads.share
        };
        [
            all.iter().any(|it| shares(it) > 0),
            all.iter().flat_map(|it| &it.tunings).any(|it| it.background_delay.is_some()),
            all.iter().any(|it| it.aftermath.hung_disk.is_some()),
        ]
    };
    assert_eq!(troubles(""), [false; 3]);
    assert_eq!(troubles("[delays]"), [true, true, false]);
    assert_eq!(troubles("[hung_disk]"), [false, false, true]);
}

#[test]
fn a_scenario_sets_the_aim() {
    assert!(with_tables("").iter().all(|it| it.aftermath.aim.is_none()));
    for schedule in with_tables("aim = { leader = '100%', states = ['joint'], rot = '100%' }") {
        let aim = schedule.aftermath.aim.expect("each run has one");
        assert!(aim.at_leader && aim.states == ["joint"] && aim.rot > 0, "{aim:?}");
    }
    let error = Scenario::read("s.toml", "about = 'a'\naim.states = ['asleep']").unwrap_err();
    assert!(error.to_string().contains("there is no state 'asleep'; name some of "), "{error}");
}

#[test]
fn each_shipped_scenario_delays_disks_and_lets_one_hang() {
    for scenario in Scenario::shipped() {
        let spec = scenario.spec();
        assert!(spec.delays.is_some() && spec.hung_disk.is_some(), "{}", scenario.name());
    }
}

#[test]
fn a_scenario_sets_the_steps_the_tunings_and_the_component() {
    let tables = "steps = { share = '100%', limit = 7 }\ntuning = { share = '0%', uncached_stores = '0%' }\n\
                  phases = { drills = 1, component = 'wal' }";
    for schedule in with_tables(tables) {
        assert_eq!(schedule.steps.map(|steps| steps.limit), Some(7));
        assert_eq!((schedule.tunings.len(), schedule.component.as_deref()), (0, Some("wal")));
    }
}

#[test]
fn members_differ_and_their_queues_are_short_only_in_schedules_with_limits() {
    let tunings =
        |tables| Vec::from_iter(with_tables(tables).into_iter().flat_map(|it| it.tunings));
    assert!(tunings("").windows(2).any(|pair| pair[0] != pair[1]));
    assert!(tunings("").iter().all(|it| it.max_waiting_requests.is_none()));
    assert!(tunings("[limits]").iter().any(|it| it.max_waiting_requests.is_some()));
}
