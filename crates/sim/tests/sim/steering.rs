//! Interventions leave the past of a run as it was, and a correct store survives them.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_sim::engine::campaign::subject::{RunFor, Schedule as _, Store as _};
use quorate_sim::engine::campaign::{Expected, Outcome, Program, repro};
use quorate_sim::engine::trace::{Kind, TraceEvent};
use quorate_sim::engine::{NodeId, NoiseSeed, Stream, WorldTime};
use quorate_sim::scenario::Scenario;
use quorate_sim::schedule::{Intervention, Schedule, Steered};
use quorate_sim::{Seed, generate};
use serde_json::{Value, json};

fn traced(schedule: &Steered) -> Outcome {
    Arc::new(schedule.clone()).run(RunFor::Trace).expect("it is valid")
}

fn parse(intervention: Value) -> Intervention {
    serde_json::from_value(intervention).expect("it is one")
}

/// One of the things that the page offers, right after this event.
fn draw(after: &TraceEvent, members: u64, stream: &mut Stream) -> Vec<Intervention> {
    let micros = after.time / 1_000 + 1;
    let node = stream.below(members);
    let other = (node + 1 + stream.below(members - 1)) % members;
    let others = Vec::from_iter((0..members).filter(|member| *member != node));
    let nanos = *stream.pick(&[10, 100, 1_000]) * 1_000_000_i64;
    let fault = |mut fields: Value| {
        fields["at_ns"] = json!(micros * 1_000);
        json!({ "fault": fields })
    };
    let line = |kind: &str, words: String| json!({ kind: format!("{micros}us {words}") });
    let crash = fault(json!({ "kind": "crash", "node": node, "down_for_ns": nanos }));
    let rot = fault(json!({ "kind": "bit_rot", "node": node, "files": "log", "bits": 64 }));
    let drops = after.sent.iter().map(|sent| {
        json!({ "drop": { "at_ns": micros * 1_000, "from": after.node, "to": sent.to, "number": sent.number } })
    });
    let choices = [
        vec![crash.clone()],
        vec![crash, rot],
        vec![fault(json!({ "kind": "power_loss", "nodes": [node], "down_for_ns": nanos }))],
        vec![fault(json!({ "kind": "pause", "node": node, "for_ns": nanos }))],
        vec![fault(json!({ "kind": "partition", "groups": [[node], others], "for_ns": nanos }))],
        vec![fault(json!({ "kind": "clock_jump", "node": node, "by_ns": nanos }))],
        vec![fault(json!({ "kind": "clock_jump", "node": node, "by_ns": -nanos }))],
        drops.collect(),
        vec![line("request", format!("n{node} put k0 v1"))],
        vec![line("request", format!("n{node} get k0"))],
        vec![line("change", format!("add-voter n{node}"))],
        vec![line("change", format!("add-learner n{node}"))],
        vec![line("change", format!("remove n{node}"))],
        vec![line("change", format!("change +n{other} -n{node}"))],
        vec![line("change", format!("transfer n{node}"))],
    ];
    stream.pick(&choices).iter().cloned().map(parse).collect()
}

#[test]
fn the_past_stays_as_it_was_and_a_correct_store_survives() {
    let scenarios = Scenario::shipped();
    for seed in (quorate_testing::seed()..).take(quorate_testing::size(12, 400)) {
        let mut stream = Stream::new(NoiseSeed(seed), "steering", 0, 0);
        let plan = match seed % 4 {
            0 => Schedule::quiet("quiet"),
            _ => generate(stream.pick(&scenarios), Seed(seed)),
        };
        let members = u64::from(plan.cluster.member_nodes());
        let heal_at = plan.phases.heal_at.as_nanos();
        let mut schedule = Steered::from(plan);
        let mut before = traced(&schedule);
        for _ in 0..if members > 1 { 3 } else { 0 } {
            let early = before.trace.partition_point(|event| event.time + 1_000 < heal_at);
            let past = stream.below(early as u64) as usize;
            schedule.interventions.extend(draw(&before.trace[past], members, &mut stream));
            let after = traced(&schedule);
            let name = format!("{} {seed}: {:?}", schedule.plan.scenario, schedule.interventions);
            assert_eq!(after.failure, None, "{name}");
            let differs = (0..=past).find(|at| after.trace[*at] != before.trace[*at]);
            assert_eq!(differs.map(|at| before.trace[at].step), None, "{name}");
            before = after;
        }
    }
}

#[test]
fn a_run_that_traces_only_a_window_is_the_same_and_shows_the_same_there() {
    let seed = Seed(quorate_testing::seed());
    let scenario = Scenario::find("crash-loop").expect("it is shipped");
    let schedule = Steered::from(generate(&scenario, seed));
    let whole = traced(&schedule);
    let window = whole.events / 3..whole.events / 2;
    let part = schedule.run_for_window(window.clone()).expect("it is valid");
    assert_eq!(part.trace_hash, whole.trace_hash, "{seed}");
    let recorded = part.trace.iter().filter(|event| event.step.is_some()).count();
    assert!((recorded as u64) < whole.events / 2, "{seed}");
    let shown = |run: &Outcome| {
        let (mut replicas, mut steps) = (BTreeMap::new(), Vec::new());
        for event in &run.trace {
            let changed = event.member.as_ref().and_then(|record| record.replica.clone());
            replicas.extend(changed.map(|replica| (event.node, replica)));
            if event.step.is_some_and(|step| window.contains(&step)) {
                let replica = event.member.as_ref().map(|_| replicas[&event.node].clone());
                steps.push((event.kind.clone(), event.sent.clone(), event.state.clone(), replica));
            }
        }
        (steps, run.trace.iter().rev().find_map(|event| event.step))
    };
    assert!(shown(&part) == shown(&whole), "{seed}");
}

#[test]
fn a_dropped_message_does_not_arrive() {
    let mut schedule = Steered::from(Schedule::quiet("quiet"));
    let before = traced(&schedule);
    let sender = before.trace.iter().find(|event| !event.sent.is_empty()).expect("members talk");
    let (from, sent) = (sender.node.expect("it is a step"), &sender.sent[0]);
    let arrives = |outcome: &Outcome| {
        outcome.trace.iter().any(|event| {
            matches!(event.kind, Kind::Message { from: by, number, .. }
                if (by, event.node, number) == (from, Some(sent.to), sent.number))
        })
    };
    schedule.interventions.push(Intervention::Drop {
        at: WorldTime::from_nanos(sender.time + 1),
        from: NodeId(from),
        to: NodeId(sent.to),
        number: sent.number,
    });
    assert!(arrives(&before) && !arrives(&traced(&schedule)));
}

#[test]
fn a_steered_change_makes_a_joint_configuration_and_its_file_repeats_it() {
    let mut schedule = Steered::from(Schedule::quiet("quiet"));
    schedule.interventions.push(parse(json!({ "change": "1000000us change +n3 -n0" })));
    let outcome = traced(&schedule);
    let replicas = outcome.trace.iter().filter_map(|event| event.member.as_ref()?.replica.as_ref());
    let mut groups = replicas.map(|it| (&it.group.outgoing[..], &it.group.voters[..]));
    assert!(groups.any(|group| group == (&[0, 1, 2], &[1, 2, 3])));
    assert!(groups.any(|group| group == (&[], &[1, 2, 3])));

    let text = schedule.to_text(&Expected::new(None, outcome.trace_hash, &Program::default()));
    let (read, _) = repro::decode::<Steered>("repro.toml", &text).expect(&text);
    assert_eq!(read, schedule);
}

#[test]
fn an_impossible_intervention_is_refused_with_the_reason() {
    for (intervention, reason) in [
        (json!({ "request": "5us n5 get k0" }), "there is no n5: name one of n0 to n4"),
        (json!({ "change": "9000000us remove n0" }), "from 8 s on, the cluster has to recover"),
        (json!({ "fault": { "at_ns": 5, "kind": "sync_error", "node": 7 } }), "no node n7"),
        (json!({ "drop": { "at_ns": 5, "from": 0, "to": 99, "number": 0 } }), "there is no n99"),
    ] {
        let schedule =
            Steered { interventions: vec![parse(intervention)], plan: Schedule::quiet("quiet") };
        let error = Arc::new(schedule).run(RunFor::Verdict).expect_err(reason).to_string();
        assert!(error.contains(reason), "{error}");
    }
}
