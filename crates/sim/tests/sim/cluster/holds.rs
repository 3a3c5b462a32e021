//! Transient states that are held open, and the requests and faults that are aimed at them.

use quorate_member::Member;
use quorate_sim::campaign::{feature_pairs, pairs};
use quorate_sim::engine::Trigger;
use quorate_sim::scenario::Scenario;
use quorate_sim::schedule::Moment;

use super::*;

fn waiting(moment: &str, fault: Fault) -> ScheduledFault {
    let on = Some(Trigger { moment: moment.to_owned(), times: 1 });
    ScheduledFault { at: WorldTime::ZERO, on, fault }
}

#[test]
fn requests_and_faults_meet_a_state_only_while_it_is_held() {
    for (state, input) in [("new-leader", "append-reply"), ("vote-writing", Fault::DISK_BATCH)] {
        let mut schedule = quiet();
        let operations = vec!["0us held compact 0".parse().expect("it is an operation")];
        schedule.clients.push(ClientPlan { user: None, operations });
        let crash = Fault::Crash { node: NodeId(0), down_for: Nanos::from_millis(50) };
        let mut crash = waiting("state-held", crash);
        crash.on.as_mut().expect("it waits").times = 3;
        schedule.faults.push(crash);
        let met = |schedule: &Schedule| {
            let outcome = run(&Arc::new(schedule.clone()), RunOptions::default()).expect("it runs");
            assert_eq!(outcome.failure, None);
            ["compact", "crash"]
                .map(|input| outcome.marks.contains_key(&*format!("during:{state}:{input}")))
        };
        assert_eq!(met(&schedule), [false; 2], "{state}");
        let (messages, lasts) = (input.to_owned(), Nanos::from_millis(400));
        let hold = Fault::Intercept { messages, to: vec![NodeId(0)], holds: true, lasts };
        schedule.faults.push(waiting(state, hold));
        assert_eq!(met(&schedule), [true; 2], "{state}");
    }
}

#[test]
fn a_few_runs_meet_most_states_and_count_each_pair() {
    let (dense, mut reached) = (Scenario::find("dense").expect("it is shipped"), BTreeMap::new());
    for seed in 1..=20 {
        let schedule = Arc::new(quorate_sim::generate(&dense, Seed(seed)));
        for (mark, count) in run(&schedule, RunOptions::default()).expect("it runs").marks {
            *reached.entry(mark.to_owned()).or_default() += count;
        }
    }
    assert!(pairs(&reached).all(|(.., runs)| runs <= 20));
    let is_met = |state: &&&str| pairs(&reached).any(|it| it.0 == **state && it.2 > 0);
    assert!(Member::TRANSIENT_STATES.iter().filter(is_met).count() > 20);
    let runs = |state, feature| {
        let mut pairs = feature_pairs(&reached).into_iter();
        pairs.find(|it| (it.0, it.1) == (state, feature)).map(|it| it.2)
    };
    let schedules = (1..=20).map(|seed| quorate_sim::generate(&dense, Seed(seed)));
    let with_lease = schedules.filter(|it| it.cluster.lease.is_some()).count() as u64;
    assert_eq!(runs("log-writing/leader", "lease-reads"), Some(with_lease));
    assert_eq!(runs("new-leader/learner", "lease-reads"), None);
}

#[test]
fn no_state_has_the_name_of_another_moment() {
    assert!(Moment::ALL.iter().all(|it| !Member::TRANSIENT_STATES.contains(&&*it.to_string())));
}
