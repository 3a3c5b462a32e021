//! Timers run when somebody relies on them, and no steady input can put them off.

use quorate_drill_kit::Checked;
use quorate_raft::TimerKind::{Election, Heartbeat, Jitter};
use quorate_raft::{Body, Effect, RaftEvent};

use super::ObservedStep;

pub(super) fn judge(step: &ObservedStep<'_>) -> Checked {
    let ObservedStep { node, view, before, .. } = step;
    let runs = |timer| node.timer(timer).is_some();
    let will_wake = match node.leads() {
        true => runs(Election) && runs(Heartbeat),
        false => runs(Election) || runs(Jitter),
    };
    ensure!(will_wake, "no-timer", "a member is left without a timer that it needs");

    let has_voted = view.vote.is_some() && (step.has_new_term() || before.vote.is_none());
    let has_new_role = view.role != before.role;
    if step.is_addressed_by_leader() || has_voted || (has_new_role && node.leads()) {
        ensure!(step.sets(Election), "timeout-kept", "the election timeout does not begin anew");
    } else if step.sets(Election) || step.sets(Jitter) {
        let has_cause = has_new_role || step.has_new_term() || may_restart_timeout(step);
        ensure!(has_cause, "timeout-put-off", "the election timeout is put off without a cause");
    }
    if node.leads() && !has_new_role && step.sets(Heartbeat) {
        let is_beat = |body: &Body| matches!(body, Body::Heartbeat { .. });
        let reaches_all = view.progress.iter().all(|peer| step.sends(peer.id, is_beat));
        ensure!(reaches_all, "heartbeat-put-off", "the heartbeat for a follower is put off");
    }
    // Otherwise a slow disk would depose a leader, and a write would take two syncs in a row.
    for effect in step.effects {
        if let Effect::Send { message, after: Some(_) } = effect
            && let Body::Append { .. } | Body::Heartbeat { .. } | Body::HeartbeatReply { .. } =
                message.body
        {
            let has_cause = view.durable.term < message.term;
            ensure!(
                has_cause,
                "waits-for-disk",
                "a message waits for a write that it does not need"
            );
        }
    }
    Ok(())
}

fn may_restart_timeout(step: &ObservedStep<'_>) -> bool {
    let grants = |body: &Body| {
        matches!(
            body,
            Body::RequestVoteReply { granted: true } | Body::PreVoteReply { granted: true, .. }
        )
    };
    match (step.event, step.heard) {
        (RaftEvent::Timer(Election), _) => true,
        (RaftEvent::Timer(Jitter), _) => step.before.has_timed_out,
        (RaftEvent::Transfer { .. }, _) => step.view.transfer != step.before.transfer,
        (_, Some((_, Body::Commit { .. } | Body::ReadIndexReply { .. } | Body::TimeoutNow))) => {
            true
        }
        (_, Some((from, _))) => step.sends(from, grants),
        _ => false,
    }
}
