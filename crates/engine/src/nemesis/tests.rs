//! Tests of the default swarm. quorate-sim's tests of generated schedules cover the single kinds.

use std::collections::BTreeSet;

use super::*;
use crate::{Fault, WorldTime};

const UNIT: Nanos = Nanos::from_millis(100);

fn swarm() -> Nemesis {
    Nemesis::swarm(UNIT, UNIT * 30)
}

fn faults(nemesis: &Nemesis) -> Vec<ScheduledFault> {
    (0..400).flat_map(|seed| nemesis.draw(Seed(seed), 3, 0).faults).collect()
}

#[test]
fn the_swarm_draws_worlds_that_are_possible_at_any_scale_and_survive_a_file() {
    for unit in [Nanos::from_micros(50), UNIT, Nanos::from_secs(100)] {
        let mut nemesis = Nemesis::swarm(unit, unit * 30);
        nemesis.moments = vec!["sync".to_owned()];
        assert_eq!(nemesis.check(), Ok(()));
        for (seed, servers) in (0..100).zip([1, 2, 3, 5].into_iter().cycle()) {
            let plan = nemesis.draw(Seed(seed), servers, 2);
            plan.config(1).check().expect("it is a world");
            let has_disk: Vec<bool> = plan.nodes.iter().map(|node| node.has_disk).collect();
            for fault in &plan.faults {
                assert_eq!(fault.check(WorldTime::ZERO, &has_disk), Ok(()));
                assert!(fault.at < WorldTime::ZERO + plan.fault_time, "{fault}");
            }
            let text = toml::to_string(&plan).expect("it is data");
            assert_eq!(toml::from_str(&text), Ok(plan));
        }
    }
}

#[test]
fn partitions_have_two_sides_or_a_bridge_and_lengths_of_several_magnitudes() {
    let (mut magnitudes, mut bridges) = (BTreeSet::new(), 0);
    for scheduled in faults(&swarm()) {
        match &scheduled.fault {
            Fault::Partition { groups, lasts } => {
                assert!(groups.len() > 1 && !groups.iter().any(Vec::is_empty), "{scheduled}");
                bridges += usize::from(groups.concat().len() < 3);
                magnitudes.insert(lasts.as_millis().max(1).ilog10());
            }
            Fault::OneWay { from, to, .. } => assert!(!from.is_empty() && !to.is_empty()),
            _ => {}
        }
    }
    assert!(bridges > 0 && magnitudes.len() >= 3, "{bridges}, {magnitudes:?}");
}

#[test]
fn kinds_are_left_out_and_weighed() {
    let count = |nemesis: &Nemesis, kind: FaultKind| {
        faults(nemesis).iter().filter(|it| it.fault.kind() == kind.name()).count()
    };
    let mut changed = swarm();
    changed.faults.leave_out(FaultKind::Pause);
    changed.faults.weigh(FaultKind::ClockJump, 5);
    for kind in swarm().faults.kinds() {
        assert!(count(&swarm(), kind) > 0, "{kind:?}");
    }
    assert_eq!(count(&changed, FaultKind::Pause), 0);
    assert!(count(&changed, FaultKind::ClockJump) > 2 * count(&swarm(), FaultKind::ClockJump));
}

#[test]
fn faults_wait_only_for_moments_that_the_system_has() {
    let awaited = |nemesis: &Nemesis| -> BTreeSet<String> {
        faults(nemesis).into_iter().filter_map(|fault| Some(fault.on?.moment)).collect()
    };
    let mut nemesis = swarm();
    assert_eq!(awaited(&nemesis), BTreeSet::new());
    nemesis.moments = vec!["rename".to_owned(), "sync".to_owned()];
    assert_eq!(Vec::from_iter(awaited(&nemesis)), nemesis.moments);
    nemesis.triggers = toml::from_str("share = '50%'\nmoments = 'snyc'").ok();
    let misfit = nemesis.check().expect_err("there is no such moment");
    assert!(misfit.path == "triggers.moments" && misfit.remedy.contains("'sync'?"), "{misfit:?}");
}

#[test]
fn connections_lose_nothing_by_chance() {
    for plan in (0..100).map(|seed| swarm().over_connections().draw(Seed(seed), 3, 1)) {
        let NetworkConfig { loss_ppm, duplicate_ppm, replay_ppm, connections, .. } = plan.network;
        assert_eq!((loss_ppm, duplicate_ppm, replay_ppm, connections), (0, 0, 0, true));
        for scheduled in plan.faults {
            if let Fault::Noise { noise, .. } = scheduled.fault {
                assert_eq!(noise, crate::Noise { delay: noise.delay, ..Default::default() });
            }
        }
    }
}

#[test]
fn noise_without_another_effect_loses_messages_by_default() {
    for (table, loses) in
        [("", true), ("count = 2", true), ("delay = '1ms'", false), ("loss = '0%'", false)]
    {
        let noise: NoiseSpec = crate::document::read("noise.toml", table).expect(table);
        assert_eq!(noise.loss.most.0 > 0, loses, "{table}");
    }
}
