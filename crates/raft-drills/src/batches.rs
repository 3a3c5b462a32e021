//! A driver may handle several events before it polls, and may stop polling at any effect.
//!
//! So two copies of a member get the same events. One is drained after each, and its twin is polled
//! at random. The twin has to give the same answers in the same order, except acknowledgements of
//! entries that were replaced meanwhile. In the end both disks have to be equal.

use quorate_drill::Checked;
use quorate_raft::{AppendOutcome, Body, Effect, Event, Message, NodeId, Role};

use super::driver::Driver;
use super::events;
use super::node::{Node, is_flow_controlled};
use quorate_drill::Drill;
use quorate_drill::verdict::{require_of, same};

const MAX_EVENTS: u64 = 8;

struct Twin {
    driver: Driver,
    /// The effects that it has not handed out yet.
    due: Vec<Effect>,
}

pub(super) fn compare(drill: &mut Drill, mut node: Node, ids: &[NodeId]) -> Checked {
    drill.note(|| format!("a copy of {} gets a batch:", node.duties.id));
    let mut twin = Twin { driver: node.driver.clone(), due: Vec::new() };
    let max_polls = drill.pick(&[0, 1, 1, 2, 4]);
    for _ in 0..drill.within(2..=MAX_EVENTS) {
        let event = match events::invented(drill, &node, ids) {
            // These refer to effects that the twin may not have handed out.
            Event::Persisted(_) | Event::Timer(_) | Event::Compact { .. } => None,
            event => Some(event).filter(|_| node.duties.leads() != drill.one_in(4)),
        };
        let event = event.unwrap_or_else(|| events::of_leader(drill, &node.duties, ids));
        // A notice is handed out first, so polling it leaves a write in the queue.
        let notice = Event::Propose { sizes: Vec::new().into() };
        for event in [Some(event), drill.one_in(2).then_some(notice)].into_iter().flatten() {
            twin.driver.raft.handle(event.clone());
            for effect in node.step(drill, event)? {
                twin.expect(drill, effect);
            }
        }
        if let Some(&Effect::SetTimer(outdated)) = drill.any(&twin.due) {
            twin.driver.raft.handle(Event::Timer(outdated));
        }
        // A follower's decisions do not depend on the speed of its disk.
        if node.duties.role == Role::Follower && drill.one_in(3) {
            twin.complete_writes();
        }
        let polls = drill.within(0..=max_polls);
        drill.note(|| format!("its twin is polled {polls} times"));
        twin.poll(polls)?;
    }
    twin.poll(u64::MAX)?;
    same("handed-out-in-batch", twin.driver.raft.view().applying.0, twin.driver.applied)?;
    while let Some(id) = node.driver.writes.last().map(|it| it.id) {
        for effect in node.step(drill, Event::Persisted(id))? {
            twin.expect(drill, effect);
        }
        twin.complete_writes();
        twin.poll(u64::MAX)?;
    }
    require_of(twin.due.is_empty(), "lost-in-batch", &twin.due)?;
    let [found, due] =
        [&twin.driver, &node.driver].map(|Driver { disk, applied, raft, .. }| {
            (disk.hard.term, disk.hard.vote, applied, raft.leader(), &disk.log)
        });
    same("state-after-batch", found, due)
}

impl Twin {
    fn expect(&mut self, drill: &mut Drill, effect: Effect) {
        let first_replaced = match &effect {
            Effect::Persist { snapshot: Some(_), .. } => 1,
            Effect::Persist { entries: Some(range), .. } => range.first.0,
            Effect::SetTimer(_) if self.due.contains(&effect) => return,
            _ => return self.due.extend(comparable(effect)),
        };
        let is_void = |effect: &mut Effect| match effect {
            Effect::Send { message: Message { body: Body::AppendReply(outcome), .. }, .. } => {
                matches!(outcome, AppendOutcome::Accepted { matched } if matched.0 >= first_replaced)
            }
            _ => false,
        };
        if self.due.extract_if(.., is_void).count() > 0 {
            drill.mark("raft-drill:replaced-within-batch");
        }
    }

    fn poll(&mut self, count: u64) -> Checked {
        for _ in 0..count {
            let Some(effect) = self.driver.poll(u64::MAX)? else { break };
            let Some(effect) = comparable(effect) else { continue };
            let first_of_kind = self.due.iter().position(|due| match (due, &effect) {
                (Effect::SetTimer(_), _) | (_, Effect::SetTimer(_)) => *due == effect,
                _ => matches!(due, Effect::Send { .. }) == matches!(effect, Effect::Send { .. }),
            });
            same("effect-of-batch", Some(effect), first_of_kind.map(|at| self.due.remove(at)))?;
        }
        Ok(())
    }

    fn complete_writes(&mut self) {
        if let Some(id) = self.driver.writes.last().map(|it| it.id) {
            self.driver.complete(id);
            self.driver.raft.handle(Event::Persisted(id));
        }
    }
}

/// The effect without the write that it waits for, unless a batch may merge it with others.
fn comparable(effect: Effect) -> Option<Effect> {
    match effect {
        Effect::Persist { .. } | Effect::Commit(_) | Effect::Restore(_) => None,
        Effect::Send { message, .. } if is_flow_controlled(&message) => None,
        Effect::Send { message, .. } => Some(Effect::Send { message, after: None }),
        other => Some(other),
    }
}
