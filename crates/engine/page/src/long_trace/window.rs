//! Chooses the steps of a long trace that are shown in full, and makes an outline of the rest.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use quorate_history::{EventKind, History, Step};

use crate::Finding;
use crate::trace::replica::Replica;
use crate::trace::{Kind, TraceEvent};

/// A trace with at most this many steps is shown whole.
pub const MAX_WHOLE_STEPS: u64 = 25_000;
/// A page has this many consecutive steps of a longer one.
pub const WINDOW_STEPS: u64 = 10_000;
/// Elsewhere, one in this many steps shows how the members go on.
const STEPS_PER_SAMPLE: u64 = 64;

/// When the steps of a trace happened. It need not have all of them.
#[derive(Clone, Debug, Default)]
pub struct StepTimes {
    /// Numbers and times, which both ascend.
    steps: Vec<(u64, u64)>,
    has_members: bool,
}

/// What a window has to show.
#[derive(Clone, Debug, Default)]
pub struct Focus {
    /// The time of most interest.
    pub at: u64,
    /// The steps at these times stay, wherever the window is.
    moments: BTreeSet<u64>,
}

/// The steps that are shown in full.
#[derive(Clone, Debug)]
pub struct Window {
    /// Their numbers.
    pub steps: Range<u64>,
    moments: BTreeSet<u64>,
}

impl Focus {
    /// Where a finding shows, and the events of its operations; the beginning of a run that passes.
    #[must_use]
    pub fn of(finding: Option<&Finding>, history: &History) -> Focus {
        let Some(finding) = finding.filter(|finding| !finding.is_sound) else {
            return Focus::default();
        };
        let noticed = finding.at.unwrap_or(u64::MAX);
        let until = finding.valid_until.unwrap_or(noticed);
        let moments = history.events().iter().filter_map(|event| {
            let EventKind::Operation { id, step, .. } = &event.kind else { return None };
            // A watch goes on after its wrong notification.
            let is_late = matches!(step, Step::Watch(_)) && event.time.0 > until;
            (finding.operations.contains(id) && !is_late).then_some(event.time.0)
        });
        let moments = BTreeSet::from_iter(moments);
        Focus { at: moments.last().copied().unwrap_or(noticed), moments }
    }
}

impl StepTimes {
    /// Notes the next event.
    pub fn add(&mut self, event: &TraceEvent) {
        self.steps.extend(event.step.map(|step| (step, event.time)));
        self.has_members |= event.member.is_some();
    }

    /// Whether the trace needs a window. Those of other systems have small events, and their
    /// explanations search all of them.
    #[must_use]
    pub fn is_long(&self) -> bool {
        self.has_members && self.count() > MAX_WHOLE_STEPS
    }

    /// The window of a page, if the trace needs one. Causes precede a failure, so most of it does.
    #[must_use]
    pub fn window(&self, focus: Focus) -> Option<Window> {
        let steps = self.around(focus.at, WINDOW_STEPS * 9 / 10, WINDOW_STEPS);
        self.is_long().then_some(Window { steps, moments: focus.moments })
    }

    /// The window of this run as the twin of another, if either needs one. Both begin at the same
    /// time, so that they are equal for as long as the runs are.
    #[must_use]
    pub fn window_beside(&self, failing: &StepTimes, theirs: Option<&Window>) -> Option<Window> {
        if theirs.is_none() && !self.is_long() {
            return None;
        }
        let shown = theirs.map_or(0..failing.count(), |window| window.steps.clone());
        let first = self.first_at(failing.time_of(shown.start));
        // The twin may take more steps for the same time, and is shown for a little longer.
        let count = WINDOW_STEPS.max((shown.end - shown.start) * 5 / 4);
        let moments = theirs.map(|window| window.moments.clone()).unwrap_or_default();
        Some(Window { steps: first..first + count, moments })
    }

    /// About `count` steps, of which `before` precede the time if the trace has enough after it.
    #[must_use]
    pub fn around(&self, time: u64, before: u64, count: u64) -> Range<u64> {
        let next = self.first_at(time.saturating_add(1));
        let first = next.saturating_sub(before).min(self.count().saturating_sub(count));
        // A twin's window can only begin with the first step of a time.
        self.first_at(self.time_of(first)).min(first)..first + count
    }

    /// The time of the first known step from this one on; `u64::MAX` after the last.
    #[must_use]
    pub fn time_of(&self, step: u64) -> u64 {
        let at = self.steps.partition_point(|(number, _)| *number < step);
        self.steps.get(at).map_or(u64::MAX, |(_, time)| *time)
    }

    fn first_at(&self, time: u64) -> u64 {
        let at = self.steps.partition_point(|(_, own)| *own < time);
        self.steps.get(at).map_or(self.count(), |(number, _)| *number)
    }

    fn count(&self) -> u64 {
        self.steps.last().map_or(0, |(number, _)| number.saturating_add(1))
    }
}

impl Window {
    /// A window with these steps.
    #[must_use]
    pub const fn of(steps: Range<u64>) -> Window {
        Window { steps, moments: BTreeSet::new() }
    }

    /// Whether the step lies within the window, or is one of the samples outside.
    #[must_use]
    pub fn needs(&self, step: u64) -> bool {
        self.steps.contains(&step) || step.is_multiple_of(STEPS_PER_SAMPLE)
    }

    /// The events within the window. Of the others it keeps the faults, the starts and ends of
    /// processes, the elections, samples of the members' states, and the last one.
    pub fn cut(&self, events: impl Iterator<Item = TraceEvent>) -> Vec<TraceEvent> {
        let mut kept = Vec::new();
        let mut members = Members::default();
        let mut is_within = self.steps.start == 0;
        let mut events = events.peekable();
        while let Some(mut event) = events.next() {
            if event.step.is_some_and(|step| self.steps.contains(&step) != is_within) {
                is_within = !is_within;
                let side = if is_within { "before" } else { "after" };
                let text = format!(
                    "this run is long, so {side} this only faults, elections and a few other steps \
                     are shown; 'quorate view --at TIME' shows another part in full"
                );
                kept.push(TraceEvent::of_world(event.time, Kind::Note { text }));
            }
            let is_turn = members.note(&event);
            let is_whole = is_within
                || is_turn
                || !is_routine(&event)
                || self.moments.contains(&event.time)
                || events.peek().is_none();
            if !is_whole {
                let Some(sample) = self.sample(event) else { continue };
                event = sample;
            }
            members.catch_up(&mut event);
            kept.push(event);
        }
        kept
    }

    /// Only the state after a member's step, since its messages would lead nowhere.
    fn sample(&self, event: TraceEvent) -> Option<TraceEvent> {
        let step = event.step.filter(|step| self.needs(*step))?;
        let mut sample = TraceEvent::of_node(event.time, step, event.node?, Kind::Run);
        sample.member = Some(event.member?);
        sample.state = event.state;
        Some(sample)
    }
}

fn is_routine(event: &TraceEvent) -> bool {
    use Kind::{Disk, Dropped, Message, Timer};
    matches!(event.kind, Message { .. } | Timer { .. } | Disk { .. } | Dropped { .. })
        && event.error.is_none()
}

/// An event has a member's replica only if its step changed it, and that event may be left out.
#[derive(Default)]
struct Members {
    latest: BTreeMap<u32, Replica>,
    /// The members whose latest replica no kept event has.
    unshown: BTreeSet<u32>,
}

impl Members {
    /// Returns whether the event changes a member's role, term, vote or group.
    fn note(&mut self, event: &TraceEvent) -> bool {
        let replica = event.member.as_ref().and_then(|record| record.replica.as_ref());
        let Some((node, now)) = event.node.zip(replica) else { return false };
        self.unshown.insert(node);
        self.latest.insert(node, now.clone()).is_none_or(|before| {
            (before.role, before.term, before.vote, &before.group)
                != (now.role, now.term, now.vote, &now.group)
        })
    }

    /// Gives an event that is kept the changes of those that were not.
    fn catch_up(&mut self, event: &mut TraceEvent) {
        if let Some((node, record)) = event.node.zip(event.member.as_mut())
            && self.unshown.remove(&node)
        {
            record.replica = self.latest.get(&node).cloned();
        }
    }
}
