//! Brings about the overlaps that single random steps would hardly ever make. The details are still
//! drawn, and the usual checks judge the outcome.

use quorate_drill_kit::Checked;
use quorate_member::{Input, LeaseRequest, Request, StreamRequest, Timer};
use quorate_mvcc::StreamId;

use super::actions::{Action, Feature, Turn};
use super::facts::TICK;
use super::judged_cluster::Fault;
use super::requests;
use crate::harness::Traffic;
use crate::harness::{Judged, SECOND, describe, get, grant, id_of, put, revoke};

pub(super) fn provoke(turn: &mut Turn<'_>, feature: Feature, favours_leases: bool) -> Checked {
    match (turn.drill.below(12), favours_leases) {
        (0, _) | (1, false) => stall_transfer(turn),
        (2, _) | (3, false) => steady_load(turn, favours_leases),
        (3..=7, true) => overtake_query(turn),
        (8 | 9, true) => race_with_expiry(turn, feature),
        (10 | 11, true) => meet_new_leader(turn),
        _ => fall_behind(turn, feature),
    }
}

/// Clients come to a member that lags, with what they have learnt at another. It then catches up
/// one message at a time, or by a snapshot.
fn fall_behind(turn: &mut Turn<'_>, feature: Feature) -> Checked {
    let (elsewhere, here) = match feature {
        Feature::Auth => (Action::LogIn, Action::Watch),
        Feature::Compaction => (Action::Compact, Action::Read),
        Feature::Alarms => (Action::ToggleAlarm, Action::Watch),
        _ => (Action::Write, Action::Write),
    };
    let losses = if turn.judged.cluster.nodes[0].config.snapshot_keep == 0 { 6 } else { 1 };
    let fault = turn.drill.weighted(&[
        (4, Fault::Delay(Traffic::Entries)),
        (losses, Fault::Loss(Traffic::Entries)),
        (1, Fault::HeldWork),
    ]);
    turn.take(Action::Watch)?;
    strike_only(turn, fault);
    for _ in 0..turn.drill.within(2..=4) {
        at_another(turn).take(elsewhere)?;
        at_another(turn).ask(requests::root(), put("other", "v"))?;
        turn.judged.settle()?;
        let any = turn.drill.pick(&[Action::Read, Action::Write, Action::QueryLease]);
        [here, any, Action::Read].into_iter().try_for_each(|action| turn.take(action))?;
        turn.judged.settle()?;
    }
    // Small reads that become ready together exceed a step too.
    if turn.drill.one_in(3) {
        turn.note(|| "the lagging member gets 20 small reads".to_owned());
        (0..20).try_for_each(|it| {
            turn.judged.request(turn.node, requests::root(), get(requests::key(it)))
        })?;
    }
    let last = turn.drill.pick(&[Action::Transfer, Action::Wait, Action::Write]);
    at_another(turn).take(last)?;
    turn.judged.settle()?;
    release_slowly(turn, None)
}

/// Requests meet a leader that hands over to a member which does not answer.
fn stall_transfer(turn: &mut Turn<'_>) -> Checked {
    let fault = turn.drill.pick(&[Fault::Loss(Traffic::All), Fault::Delay(Traffic::All)]);
    strike_only(turn, fault);
    let transfer = Request::TransferLeadership(id_of(turn.node));
    at_another(turn).ask(requests::root(), transfer)?;
    turn.judged.settle()?;
    turn.take(Action::Read)?;
    for action in [Action::Write, Action::QueryLease, Action::Write, Action::Wait, Action::Wait] {
        at_another(turn).take(action)?;
    }
    turn.take(Action::Heal)
}

/// The leader's answers to some queries arrive in the middle of a later long write.
fn overtake_query(turn: &mut Turn<'_>) -> Checked {
    let node = turn.node;
    let fill = requests::fill(turn.drill, &turn.judged.log.model);
    strike_only(turn, Fault::Delay(Traffic::RequestsIn));
    turn.ask(requests::root(), fill)?;
    turn.judged.settle()?;
    (0..3).try_for_each(|_| turn.take(Action::QueryLease))?;
    turn.judged.settle()?;
    turn.judged.faults.push((node, Fault::HeldWork));
    let delete = requests::large_delete(turn.drill, &turn.judged.log.model);
    turn.ask(requests::root(), delete)?;
    turn.judged.settle()?;
    (0..turn.drill.within(1..=6))
        .try_for_each(|_| turn.judged.fire_early(node, Timer::Compaction))?;
    turn.note(|| format!("the work of n{node} is held after some steps, and the answers arrive"));
    turn.judged.faults.remove(0);
    if turn.judged.judges[node].state.is_in_long_write {
        turn.drill.mark("leases-drill:query-in-long-write");
    }
    turn.take(Action::Read)
}

/// Requests come faster than any timer fires, during a fault and after it. A deadline or a retry that
/// each of them pushes back never comes. A held disk completes one batch for each, and so stays behind.
fn steady_load(turn: &mut Turn<'_>, favours_leases: bool) -> Checked {
    let is_disk_slow = favours_leases && !turn.drill.one_in(3);
    if is_disk_slow {
        turn.node = turn.judged.cluster.leader().unwrap_or(turn.node);
        turn.take(Action::Grant)?;
        strike_only(turn, Fault::HeldDisk);
    } else {
        let traffic =
            turn.drill.pick(&[Traffic::RequestsIn, Traffic::RequestsOut, Traffic::Entries]);
        turn.take(Action::Watch)?;
        strike_only(turn, Fault::Loss(traffic));
    }
    let node = turn.node;
    let renewal = Request::Lease(LeaseRequest::KeepAlive(turn.judged.lease_ids[0]));
    let write = put("other", "v");
    let request =
        if is_disk_slow { write } else { turn.drill.pick(&[write, get("other"), renewal]) };
    let heals_at = turn.drill.within(1..=12);
    turn.note(|| format!("n{node} gets {} five times a second", describe(&request)));
    // If authentication is on, this stream waits in vain for the entry that has issued its token.
    let on_stream = |request| Input::Watch { stream: StreamId(7), request };
    for request in [
        StreamRequest::Close,
        StreamRequest::Room(1 << 40),
        StreamRequest::Identify(format!("unknown.{}", u32::MAX)),
    ] {
        turn.judged.input(node, on_stream(request))?;
    }
    for round in 0..22 {
        if round == heals_at && !is_disk_slow {
            turn.note(|| "the fault ends".to_owned());
            turn.judged.faults.clear();
        }
        turn.judged.request(node, requests::root(), request.clone())?;
        turn.judged.input(node, on_stream(StreamRequest::Progress))?;
        turn.judged.advance(SECOND / 5)?;
        turn.judged.complete_batch(node)?;
    }
    turn.take(Action::Heal)
}

/// Faults, renewals, revocations, new grants and new leaders meet in the last second of one lease.
fn race_with_expiry(turn: &mut Turn<'_>, feature: Feature) -> Checked {
    use Action::{Grant, QueryLease, Reorder, Revoke, Strike, ToggleAlarm, Transfer, Write};
    let others = turn.judged.lease_ids.split_off(1);
    let id = turn.judged.lease_ids[0];
    turn.ask(requests::root(), revoke(id))?;
    turn.ask(requests::root(), grant(Some(id), 2))?;
    turn.judged.settle()?;
    let leader = turn.judged.cluster.leader().unwrap_or(turn.node);
    let nodes = [leader, turn.node];
    let other = if feature == Feature::Alarms { ToggleAlarm } else { Write };
    turn.node = leader;
    let healthy_ticks = turn.drill.below(8);
    turn.judged.advance(TICK * healthy_ticks)?;
    if turn.drill.one_in(2) {
        turn.take(Strike)?;
    } else {
        strike_only(turn, Fault::Delay(Traffic::Entries));
    }
    turn.judged.advance(TICK * (turn.drill.within(7..=10) - healthy_ticks))?;
    for _ in 0..turn.drill.below(8) {
        turn.node = turn.drill.pick(&nodes);
        let action = turn.drill.pick(&[
            QueryLease, QueryLease, QueryLease, Revoke, Grant, Grant, Transfer, Reorder, other,
        ]);
        turn.take(action)?;
        turn.judged.advance(TICK / 2 * turn.drill.below(3))?;
    }
    turn.judged.lease_ids.extend(others);
    release_slowly(turn, Some(&Request::Lease(LeaseRequest::KeepAlive(id))))
}

/// Holders reach a new leader before its periodic tasks have seen their leases.
fn meet_new_leader(turn: &mut Turn<'_>) -> Checked {
    [Action::Grant, Action::Heal].into_iter().try_for_each(|it| turn.take(it))?;
    turn.judged.settle()?;
    turn.take(Action::Transfer)?;
    turn.judged.advance(TICK / 4)?;
    [Action::Grant, Action::QueryLease, Action::QueryLease]
        .into_iter()
        .try_for_each(|it| turn.take(it))?;
    turn.judged.advance(2 * SECOND)
}

/// Delivers the delayed messages singly, each maybe followed by a request, and ends all faults.
fn release_slowly(turn: &mut Turn<'_>, request: Option<&Request>) -> Checked {
    turn.note(|| "the delayed messages arrive one by one, and the faults end".to_owned());
    for (number, message) in
        std::mem::take(&mut turn.judged.cluster.messages).into_iter().enumerate()
    {
        turn.judged.deliver(message)?;
        if let Some(request) = request.filter(|_| number < 6 && turn.drill.one_in(2)) {
            turn.ask(requests::root(), request.clone())?;
        }
        turn.judged.settle()?;
    }
    turn.judged.recover()
}

fn strike_only(turn: &mut Turn<'_>, fault: Fault) {
    let node = turn.node;
    turn.note(|| format!("the only fault is {fault:?} at n{node}"));
    turn.judged.faults = vec![(node, fault)];
}

fn at_another<'a>(turn: &'a mut Turn<'_>) -> Turn<'a> {
    let node = (turn.node + turn.drill.pick(&[1, 2])) % turn.judged.judges.len();
    Turn { drill: turn.drill, judged: turn.judged, node }
}
