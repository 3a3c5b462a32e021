//! Quiet periods, which a program asks for by running `$ANTITHESIS_STOP_FAULTS SECONDS`.
//!
//! All faults end, and the nodes that are down start again. What the plan has for the period is left
//! out and not postponed, since the plan's times also name its checkpoints and branches.

use quorate_engine::{EventQueue, Nanos, WorldTime};

use super::agenda::{Phase, ScheduledEvent};
use super::context::{Context, RunResult};
use super::parts::Parts;

/// The variable that has the path of the script.
pub(super) const VARIABLE: &str = "ANTITHESIS_STOP_FAULTS";
/// The name of the script's message, whose value is the number of seconds as a text.
pub(super) const MESSAGE: &str = "quorate_stop_faults";

/// No thread runs between a write of the script and the handling of its line. So the faults are
/// over when the script ends.
pub(super) const SCRIPT: &str = r#"#!/bin/sh
case $#:${1-} in
1: | 1:. | 1:*[!0-9.]* | 1:*.*.*) ;;
1:*) echo "{\"quorate_stop_faults\": \"$1\"}" >>/run/sdk.jsonl; exit ;;
esac
echo "usage: \$ANTITHESIS_STOP_FAULTS SECONDS" >&2
exit 2
"#;

/// Periods that overlap end with the last of them.
pub(super) fn begin(cx: &mut Context<'_>, parts: &mut Parts, lasts: Nanos) -> RunResult {
    let end = cx.now().saturating_add(lasts);
    if cx.phase() > Phase::Faults || lasts == Nanos::ZERO || end <= *cx.quiet_until {
        return Ok(());
    }
    *cx.quiet_until = end;
    cx.supervisor.breakpoints().stalls.quiet_until = end;
    cx.after(lasts, ScheduledEvent::QuietPeriodOver);
    cx.count("quiet_period", 1);
    cx.note(|| format!("no faults are injected for {lasts}, as a program has asked"));
    release_nodes(cx);
    parts.faults.end_all(cx, &mut parts.nodes, &mut *parts.clients)
}

pub(super) fn handle_end(cx: &mut Context<'_>, parts: &Parts) {
    if cx.may_disrupt() {
        cx.note(|| "the quiet period is over".to_owned());
    }
    parts.faults.announce_targets(cx);
}

/// Brings forward the starts of the nodes and programs that actions have stopped.
fn release_nodes(cx: &mut Context<'_>) {
    let mut earlier = std::mem::replace(cx.agenda, EventQueue::new());
    while let Some((time, event)) = earlier.pop_until(WorldTime::from_nanos(u64::MAX)) {
        let time = if matches!(event, ScheduledEvent::Release(..)) { cx.now() } else { time };
        cx.agenda.push(time, event);
    }
}
