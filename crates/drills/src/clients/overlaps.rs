//! Brings about the overlaps that single random steps would hardly ever make. The details are still
//! drawn, and the usual checks judge the outcome.

use quorate_drill::Checked;
use quorate_member::{Input, Request, Timer};

use super::actions::{Action, Feature, Turn};
use super::judged_cluster::{Fault, Traffic};
use super::requests;
use crate::member_harness::{get, id_of, node_of};

pub(super) fn provoke(turn: &mut Turn<'_>, feature: Feature, favours_leases: bool) -> Checked {
    match turn.drill.within(0..=4) {
        0 => stall_transfer(turn),
        1..=3 if favours_leases => overtake_query(turn),
        _ => fall_behind(turn, feature),
    }
}

/// Clients come to a member that lags, with what they have learnt at another. It then catches up
/// one message at a time, or by a snapshot.
fn fall_behind(turn: &mut Turn<'_>, feature: Feature) -> Checked {
    let (elsewhere, here) = match feature {
        Feature::Auth => (Action::LogIn, Action::Watch),
        Feature::Compaction => (Action::Compact, Action::Read),
        _ => (Action::Write, Action::Write),
    };
    let losses = if feature == Feature::Snapshots { 6 } else { 1 };
    let fault = turn.drill.weighted(&[
        (4, Fault::Delay(Traffic::Entries)),
        (losses, Fault::Loss(Traffic::Entries)),
        (1, Fault::HeldWork),
    ]);
    strike_only(turn, fault);
    for _ in 0..turn.drill.within(2..=4) {
        at_another(turn).take(elsewhere)?;
        turn.judged.settle()?;
        let any = turn.drill.pick(&[Action::Read, Action::Write, Action::QueryLease]);
        [here, any, Action::Read].into_iter().try_for_each(|action| turn.take(action))?;
        turn.judged.settle()?;
    }
    // Small reads that become ready together exceed a step too.
    for number in 0..turn.drill.pick(&[0, 0, 20]) {
        turn.ask(requests::root(), get(requests::key(number)))?;
    }
    let last = turn.drill.pick(&[Action::Transfer, Action::Wait, Action::Write]);
    at_another(turn).take(last)?;
    turn.judged.settle()?;
    turn.drill.note(|| "the delayed messages arrive one by one, and the fault ends".to_owned());
    for message in std::mem::take(&mut turn.judged.cluster.messages) {
        turn.judged.input(node_of(message.to()), Input::Peer(message))?;
        turn.judged.settle()?;
    }
    turn.judged.recover()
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
    (0..turn.drill.within(1..=6)).try_for_each(|_| turn.judged.fire(node, Timer::Compaction))?;
    turn.drill
        .note(|| format!("the work of n{node} is held after some steps, and the answers arrive"));
    turn.judged.faults.remove(0);
    if turn.judged.judges[node].condition.is_in_long_write {
        turn.drill.mark("leases-drill:query-in-long-write");
    }
    turn.take(Action::Read)
}

fn strike_only(turn: &mut Turn<'_>, fault: Fault) {
    let node = turn.node;
    turn.drill.note(|| format!("the only fault is {fault:?} at n{node}"));
    turn.judged.faults = vec![(node, fault)];
}

fn at_another<'a>(turn: &'a mut Turn<'_>) -> Turn<'a> {
    let node = (turn.node + turn.drill.pick(&[1, 2])) % turn.judged.judges.len();
    Turn { drill: turn.drill, judged: turn.judged, node }
}
