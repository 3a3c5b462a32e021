use quorate_history::{History, OperationId};

use super::*;
use crate::Finding;
use crate::trace::replica::{MemberRecord, Replica};
use crate::trace::{Kind, TraceEvent};

/// One member takes a step each 10 ns. It commits in step 7, and enters a new term in step 101.
fn trace(steps: u64) -> Vec<TraceEvent> {
    let step = |step| {
        let mut event = TraceEvent::of_node(step * 10, step, 0, Kind::message(1, step));
        let replica = match step {
            0 => Some(Replica::default()),
            7 => Some(Replica { commit: 1, ..Replica::default() }),
            101 => Some(Replica { commit: 1, term: 2, ..Replica::default() }),
            _ => None,
        };
        event.member = Some(Box::new(MemberRecord { replica, ..MemberRecord::default() }));
        event
    };
    (0..steps).map(step).collect()
}

fn times(trace: &[TraceEvent]) -> StepTimes {
    PackedEvents::default().times_with(trace)
}

#[test]
fn packed_events_come_back_as_they_were() {
    let whole = trace(300);
    let mut packed = PackedEvents::default();
    whole[..200].chunks(100).for_each(|block| packed.extend(block.iter().cloned()));
    assert_eq!(Vec::from_iter(packed.events_with(&whole[200..])), whole);
    assert!(packed.lines_with(&whole[200..]).eq(PackedEvents::default().lines_with(&whole)));
    assert_eq!(packed.times_with(&whole[200..]).time_of(250), 2_500);
}

#[test]
fn outside_its_window_a_trace_keeps_crashes_elections_samples_and_its_end() {
    let mut whole = trace(200);
    whole[30].kind = Kind::Crash;
    let cut = Window::of(70..73).cut(whole.iter().cloned());
    let steps = Vec::from_iter(cut.iter().map(|event| event.step.map_or(-1, |step| step as i64)));
    assert_eq!(steps, [0, 30, 64, -1, 70, 71, 72, -1, 101, 128, 192, 199]);
    assert_eq!(cut[4..7], whole[70..73]);
    assert_eq!(cut[1].member, whole[7].member, "a change that is left out shows in the next step");
    assert_eq!(Window::of(0..200).cut(whole.iter().cloned()), whole);
}

#[test]
fn the_window_of_a_wrong_answer_leads_up_to_it_and_has_its_operations() {
    let history = r#"{"format":"quorate-history","version":1,"model":"register"}
{"time":50,"client":1,"id":1,"type":"invoke","op":{"f":"read","key":"k"}}
{"time":150000,"client":1,"id":1,"type":"ok","result":{"value":1}}"#;
    let history = History::read(history.as_bytes()).expect("it is well formed");
    let finding =
        Finding { operations: vec![OperationId(1)], at: Some(300_000), ..Finding::default() };
    let focus = Focus::of(Some(&finding), &history);
    let whole = trace(30_000);
    let window = times(&whole).window(focus.clone()).expect("it is long");
    assert_eq!(window.steps, 6_001..16_001);
    assert!(window.cut(whole.iter().cloned()).contains(&whole[5]));

    let twin = times(&whole[..20_000]).window_beside(&times(&whole), Some(&window));
    assert_eq!(twin.expect("it begins with the failing run's").steps.start, 6_001);
    assert!(times(&whole[..20_000]).window(focus).is_none(), "a shorter trace is whole");
}
