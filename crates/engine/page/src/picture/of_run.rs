//! Makes the picture of a run from its trace. Each event is a frame.

use std::collections::BTreeMap;

use quorate_history::{EventKind, History, Step};
use serde_json::Value;

use super::{Cut, During, Fault, Message, Operation, Picture, State, Violation};
use crate::explanation::causal_links::{CausalLinks, nodes_of};
use crate::explanation::{DescribedRun, Explanation, symptom};
use crate::trace::replica::Replica;
use crate::trace::{Entity, Kind, TraceEvent};
use crate::{Finding, TracedRun, Wording};

/// More operations would push the cluster off the first screen. The wrong one always stays.
const MAX_OPERATIONS: usize = 4;

/// `None` unless the trace has the states of Raft members.
pub(crate) fn of(
    run: &TracedRun<'_>,
    described: &DescribedRun<'_>,
    explanation: &Explanation,
) -> Option<Picture> {
    let links = &described.links;
    let members = run.events.iter().filter_map(|it| it.node.filter(|_| it.member.is_some()));
    let members = members.max()? + 1;
    let mut picture = Picture::new((0..members).map(|node| links.name(node)).collect());
    picture.names.extend((members..=*links.nodes.last()?).map(|node| links.name(node)));
    picture.is_timed = true;
    for (frame, event) in run.events.iter().enumerate() {
        let text = described.sentences[frame].without_output().unwrap_or_default();
        picture.add_event(frame, event, &text);
    }
    picture.add_messages(links);
    picture.add_faults(links);
    picture.add_outsiders(run.history, run.events);
    let finding = run.finding.as_ref().filter(|finding| !finding.is_sound);
    picture.violation = finding.map(|finding| violation(finding, links, members));
    picture.cause = explanation.steps.iter().map(|it| (it.position, it.text.clone())).collect();
    Some(picture)
}

impl Picture {
    fn add_event(&mut self, frame: usize, event: &TraceEvent, text: &str) {
        self.frames.time.push(event.time);
        self.frames.step.push(event.step);
        self.frames.node.push(event.node);
        self.frames.text.push(self.texts.intern(text));
        self.frames.clock.push(event.member.as_ref().map_or(0, |it| it.clock_offset / 1_000));
        let Some(states) = event.node.and_then(|node| self.members.get_mut(node as usize)) else {
            return;
        };
        let before = || states.last().map(|state| state.replica.clone()).unwrap_or_default();
        let changed = event.member.as_ref().and_then(|record| record.replica.clone());
        let state = match event.kind {
            Kind::Replaced => Some((true, Replica::default())),
            _ if event.kind.ends_process() => Some((true, before())),
            _ => changed.map(|replica| (false, replica)),
        };
        states.extend(state.map(|(is_down, replica)| State { since: frame, is_down, replica }));
        let term = states.last().map_or(0, |state| state.replica.term);
        for (index, request) in event.member.iter().flat_map(|record| &record.requests) {
            self.requests.insert(format!("{index}/{term}"), self.texts.intern(request));
        }
    }

    fn add_messages(&mut self, links: &CausalLinks<'_>) {
        let mut dropped = BTreeMap::new();
        for (frame, event) in links.events.iter().enumerate() {
            if let Kind::Dropped { from, to, number, .. } = event.kind {
                dropped.entry((from, to, number)).or_insert(frame);
            }
        }
        let gaps = frames_after_gaps(links.events);
        for (begins, event) in links.events.iter().enumerate() {
            let next_gap = gaps.get(gaps.partition_point(|gap| *gap <= begins)).copied();
            let from = event.node.unwrap_or_default();
            for (index, sent) in event.sent.iter().enumerate() {
                let (to, number) = (sent.to, sent.number);
                let arrived = links.arrived.get(&(begins, index)).copied();
                let is_lost = links.undelivered.contains_key(&(begins, index));
                let ends = arrived
                    .or_else(|| dropped.get(&(from, to, number)).copied())
                    .or_else(|| is_lost.then_some(begins + 1))
                    // A process that dies loses the messages that wait for it. And an arrival may
                    // be among the steps that a window leaves out.
                    .or_else(|| self.next_end_of(to, begins).into_iter().chain(next_gap).min())
                    .unwrap_or(links.events.len());
                let text = self.texts.intern(sent.text.as_deref().unwrap_or_default());
                let in_flight = During { begins, ends };
                let is_lost = is_lost && arrived.is_none();
                self.messages.push(Message { from, to, number, text, is_lost, in_flight });
            }
        }
    }

    fn next_end_of(&self, node: u32, after: usize) -> Option<usize> {
        let states = self.members.get(node as usize)?;
        states.iter().find(|state| state.is_down && state.since > after).map(|state| state.since)
    }

    fn add_faults(&mut self, links: &CausalLinks<'_>) {
        let healed = links.events.iter().enumerate().filter_map(|(frame, it)| match &it.kind {
            Kind::Healed { nodes } => Some((frame, nodes)),
            _ => None,
        });
        let healed = Vec::from_iter(healed);
        for (begins, event) in links.events.iter().enumerate() {
            let Kind::Fault { fault, text } = &event.kind else { continue };
            let lasts = !fault["for_ns"].is_null() || !fault["down_for_ns"].is_null();
            let usual_end = if lasts { links.events.len() } else { begins + 1 };
            let over = links.fault_ends.get(&begins).copied().unwrap_or(usual_end);
            let while_unhealed = |nodes: &[u32]| {
                let all = healed.iter().find(|it| nodes.iter().all(|node| it.1.contains(node)));
                During { begins, ends: all.map_or(over, |it| over.min(it.0).max(begins + 1)) }
            };
            let nodes = nodes_of(fault);
            let pauses = nodes.first().copied().filter(|_| fault["kind"] == "pause");
            self.faults.push(Fault { text: text.clone(), pauses, active: while_unhealed(&nodes) });
            for (from, to) in blocked_links(fault) {
                self.add_cut(from, to, while_unhealed(&[from, to]));
            }
        }
    }

    /// The links that stay cut after the faults are only in the history.
    fn add_outsiders(&mut self, history: &History, events: &[TraceEvent]) {
        let frame_of = |kind: &str| {
            history.events().iter().find_map(|event| match &event.kind {
                EventKind::Fault(fault) if fault["kind"] == kind => {
                    Some((events.partition_point(|it| it.time < event.time.0), fault))
                }
                _ => None,
            })
        };
        let Some((begins, fault)) = frame_of("links_cut") else { return };
        let ends = frame_of("links_restored").map_or(events.len(), |(frame, _)| frame);
        for link in fault["links"].as_array().into_iter().flatten() {
            if let [from, to] = numbers(link)[..] {
                self.add_cut(from, to, During { begins, ends });
            }
        }
    }

    fn add_cut(&mut self, from: u32, to: u32, cut: During) {
        if (from.max(to) as usize) < self.members.len() {
            self.cuts.push(Cut { from, to, cut });
        }
    }
}

/// The frames before which steps are missing.
fn frames_after_gaps(events: &[TraceEvent]) -> Vec<usize> {
    let steps = events.iter().enumerate().filter_map(|(frame, event)| Some((frame, event.step?)));
    let pairs = steps.clone().zip(steps.skip(1));
    pairs.filter(|((_, one), (_, next))| next.abs_diff(*one) > 1).map(|(_, next)| next.0).collect()
}

fn numbers(list: &Value) -> Vec<u32> {
    let all = list.as_array().into_iter().flatten();
    all.filter_map(|number| u32::try_from(number.as_u64()?).ok()).collect()
}

/// The senders and receivers between which a fault lets nothing pass.
fn blocked_links(fault: &Value) -> Vec<(u32, u32)> {
    let mut sides = Vec::new();
    if fault["kind"] == "one_way" {
        sides.push((numbers(&fault["from"]), numbers(&fault["to"])));
    }
    let groups = fault["groups"].as_array().map_or(&[][..], Vec::as_slice);
    for one in groups {
        let others = groups.iter().filter(|other| *other != one).flat_map(numbers);
        sides.push((numbers(one), others.collect()));
    }
    let links = |(senders, receivers): &(Vec<u32>, Vec<u32>)| {
        Vec::from_iter(senders.iter().flat_map(|from| receivers.iter().map(|to| (*from, *to))))
    };
    sides.iter().flat_map(links).collect()
}

/// A wrong answer is shown when the member gives it, and any other violation when it is noticed.
fn violation(finding: &Finding, links: &CausalLinks<'_>, members: u32) -> Violation {
    let operations = operations(finding, links);
    let wrong = operations.iter().find(|it| it.is_wrong).and_then(|it| it.answer.as_ref());
    let answered = wrong.and_then(|(frame, _)| links.causes[*frame]);
    let frame = answered.unwrap_or_else(|| symptom::end(links, finding).saturating_sub(1));
    let mut violation = Violation { frame, operations, ..Violation::default() };
    for entity in links.events.last().into_iter().flat_map(|event| &event.failure) {
        match entity {
            Entity::Node(node) => violation.members.push(*node),
            Entity::Entries(first, last) => violation.entries.push((*first, *last)),
            _ => {}
        }
    }
    violation.members.retain(|node| *node < members);
    if answered.is_some() || violation.members.is_empty() {
        violation.members.extend(links.events[frame].node.filter(|node| *node < members));
    }
    violation
}

/// The finding's operations, in the order in which they began.
fn operations(finding: &Finding, links: &CausalLinks<'_>) -> Vec<Operation> {
    let mut by_id = BTreeMap::new();
    for (frame, id, step) in symptom::steps_of(links, finding) {
        let event = &links.events[frame];
        let answer = match step {
            Step::Invoke(op) => {
                let operation = Operation {
                    client: links.name(event.node.unwrap_or_default()),
                    member: event.sent.last().map(|sent| sent.to),
                    request: Wording::Plain.request(op),
                    asked: frame,
                    answer: None,
                    is_wrong: finding.wrong == Some(id),
                };
                by_id.insert(id, operation);
                continue;
            }
            Step::Ok(answer) => Wording::Plain.answer(answer),
            Step::Watch(news) => Wording::Plain.watch_response(news),
            Step::Fail(error) | Step::Info(error) => error.to_string(),
        };
        by_id.entry(id).and_modify(|it: &mut Operation| it.answer = Some((frame, answer)));
    }
    let mut all = Vec::from_iter(by_id.into_values());
    // If no answer is wrong by itself, the last one has made the contradiction.
    let last = all.iter_mut().max_by_key(|it| it.answer.as_ref().map(|(frame, _)| *frame));
    if let Some(last) = last.filter(|_| finding.wrong.is_none()) {
        last.is_wrong = true;
    }
    all.sort_by_key(|operation| !operation.is_wrong);
    all.truncate(MAX_OPERATIONS);
    all.sort_by_key(|operation| operation.asked);
    all
}
