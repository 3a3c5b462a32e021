//! Ranks the events of a trace by their relevance to a failure, and chooses the best few.
//!
//! Nearly every event happens before the failure, so the happens-before relation says little. The
//! search knows nothing about the system, and gives weight to events for these reasons:
//!
//! - the failure shows in them: the last step, or the steps that answered the refuting operations;
//! - they brought a [fact](super::extract_facts) of the violation to a node, or dealt with it last;
//! - they are the last unusual steps of a node that the violation names;
//! - they are faults, or lost something to one;
//! - they repeat without end in a run that has stopped making progress.
//!
//! An event's score is its weight times its surprise: how unusual it is in this run. The search
//! takes the best event, which then passes weight on to its cause and to the origins of its facts.
//! The search stops when no score is above `MIN_SCORE`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_history::Step;

use super::causal_links::{CausalLinks, nodes_of};
use super::describe_event::Sentence;
use super::extract_facts::{self, Fact};
#[allow(clippy::wildcard_imports, reason = "the module holds only the numbers of this search")]
use super::relevance_weights::*;
use super::symptom::{self, steps_of};
use crate::Finding;
use crate::trace::{Entity, Kind};

/// An explanation has at most this many events.
pub(super) const MAX_STEPS: usize = 15;

/// The positions of the events that explain a finding, the best first; each with the number of times
/// that its node has taken such a step, if it is part of an endless repetition.
pub(super) fn choose(
    links: &CausalLinks<'_>,
    sentences: &[Sentence],
    finding: &Finding,
    about: &[Entity],
) -> Vec<(usize, Option<usize>)> {
    let end = symptom::end(links, finding);
    let index = Index::new(links, &sentences[..end]);
    let mut search = Search {
        links,
        sentences,
        index: &index,
        weights: vec![0.0; end],
        suspects: BTreeSet::new(),
        repetitions: BTreeMap::new(),
        credits: BTreeMap::new(),
        chosen: Vec::new(),
    };
    search.start(finding, about);
    while search.chosen.len() < MAX_STEPS
        && let Some((position, score)) = search.best().filter(|(_, score)| *score > MIN_SCORE)
    {
        search.take(position, score.min(1.0) * PASSED_SHARE);
    }
    search
        .chosen
        .iter()
        .map(|position| (*position, search.repetitions.get(position).copied()))
        .collect()
}

/// The facts and frequencies of the events up to the failure.
struct Index {
    /// For each event, its facts.
    facts: Vec<Vec<Fact>>,
    /// For each fact and node, the steps that name it.
    mentions: BTreeMap<Fact, BTreeMap<u32, Vec<usize>>>,
    /// For each event, its pattern: the first event with the same topics and words, apart from
    /// numbers and names.
    patterns: Vec<usize>,
    /// For each event, how unusual it is: from 0 to 1.
    surprise: Vec<f64>,
}

impl Index {
    fn new(links: &CausalLinks<'_>, sentences: &[Sentence]) -> Index {
        let mut index = Index {
            facts: Vec::new(),
            mentions: BTreeMap::new(),
            patterns: Vec::new(),
            surprise: Vec::new(),
        };
        let (mut patterns, mut counts, mut clauses) =
            (BTreeMap::new(), BTreeMap::new(), Vec::new());
        for (position, sentence) in sentences.iter().enumerate() {
            let event = &links.events[position];
            let parts = sentence.clauses.iter().chain(&sentence.marks);
            let parts =
                Vec::from_iter(parts.map(|it| extract_facts::of_entities(&it.about, links)));
            let words = |facts: &Vec<Fact>| {
                Vec::from_iter(facts.iter().filter(|it| matches!(it, Fact::Word(_))).cloned())
            };
            let mut worded: Vec<Vec<Fact>> = parts.iter().map(words).collect();
            worded.dedup();
            worded.iter().for_each(|clause| *counts.entry(clause.clone()).or_insert(0_u32) += 1);
            let pattern = *patterns.entry(worded.clone()).or_insert(position);
            index.patterns.push(pattern);
            clauses.push(worded);
            let mut named = parts.concat();
            for (field, before) in &links.changes[position] {
                named.extend(extract_facts::of_change(field, before, event.field(field)));
            }
            named.sort_unstable();
            named.dedup();
            for (fact, node) in named.iter().zip(event.node.iter().cycle()) {
                index
                    .mentions
                    .entry(fact.clone())
                    .or_default()
                    .entry(*node)
                    .or_default()
                    .push(position);
            }
            index.facts.push(named);
        }
        let mut alike = vec![0_u32; sentences.len()];
        index.patterns.iter().for_each(|pattern| alike[*pattern] += 1);
        for (position, worded) in clauses.iter().enumerate() {
            // A rare combination of common clauses counts as partly unusual.
            let rarest = worded.iter().map(|clause| counts[clause]).min().unwrap_or(1);
            let usual = f64::from(rarest).powf(RAREST_CLAUSE_SHARE)
                * f64::from(alike[index.patterns[position]]).powf(1.0 - RAREST_CLAUSE_SHARE);
            let effect = if worded.is_empty() { 0.0 } else { effect(links, position) };
            index.surprise.push(effect * usual.powf(-RARITY_EXPONENT));
        }
        index
    }

    /// Spreads `weight` along `steps`. It decays after each step, by `part` times the step's
    /// surprise.
    fn fade(
        &self,
        steps: impl Iterator<Item = usize>,
        weight: f64,
        part: f64,
    ) -> impl Iterator<Item = (usize, f64)> {
        steps.scan(weight, move |left, step| {
            let weight = std::mem::replace(left, *left * (1.0 - part * self.surprise[step]));
            (weight > 0.001).then_some((step, weight))
        })
    }
}

/// The size of an event's effect, from 0 to 1.
fn effect(links: &CausalLinks<'_>, position: usize) -> f64 {
    let event = &links.events[position];
    let is_message = matches!(event.kind, Kind::Message { .. });
    match (&event.kind, event.node) {
        (Kind::Fault { .. }, _) => 1.0,
        (_, None) => 0.0,
        (kind, _) if kind.ends_process() || event.error.is_some() => 1.0,
        (Kind::Boot { incarnation, .. }, _) => {
            if *incarnation > 1 {
                1.0
            } else {
                FIRST_BOOT_EFFECT
            }
        }
        // The server's step at the other end of the message carries the same information.
        (_, Some(node)) if !links.is_server(node) && is_message == event.sent.is_empty() => {
            CLIENT_EFFECT
        }
        (_, Some(node)) if !links.is_server(node) && is_message => CLIENT_REACTION_EFFECT,
        _ if links.observed.contains_key(&position) => 1.0,
        (_, Some(node)) if !links.is_server(node) => 0.0,
        _ if !only_sends(links, position) => 1.0,
        _ if !event.sent.is_empty() => SENDING_EFFECT,
        _ if is_message => IGNORING_EFFECT,
        _ => IDLE_EFFECT,
    }
}

/// Whether a step has no effect other than sending messages.
fn only_sends(links: &CausalLinks<'_>, position: usize) -> bool {
    let event = &links.events[position];
    links.changes[position].is_empty()
        && event.error.is_none()
        && event.disk.is_empty()
        && event.output.is_empty()
        && event.notes.is_empty()
        && event.marks.is_empty()
}

struct Search<'a> {
    links: &'a CausalLinks<'a>,
    sentences: &'a [Sentence],
    index: &'a Index,
    /// For each event, the weight that it has received from the failure and the chosen events.
    weights: Vec<f64>,
    /// For each fact, the weight that each event has received for mentioning it.
    credits: BTreeMap<Fact, Vec<(usize, f64)>>,
    /// The nodes that the failure is about.
    suspects: BTreeSet<u32>,
    /// The last steps of an endless repetition, and how often each was taken.
    repetitions: BTreeMap<usize, usize>,
    chosen: Vec<usize>,
}

impl Search<'_> {
    /// Chooses the steps in which the failure shows, and weights the others by the finding's facts.
    fn start(&mut self, finding: &Finding, about: &[Entity]) {
        let links = self.links;
        let end = self.weights.len();
        let mut violation = extract_facts::of_entities(about, links);
        // `revision 4` is not about entry 4, if the run speaks of revisions at all.
        let known = Vec::from_iter(violation.iter().filter_map(|fact| match fact {
            Fact::Numbered(_, number) if self.index.mentions.contains_key(fact) => {
                Some(Fact::Number(*number))
            }
            _ => None,
        }));
        violation.retain(|fact| !known.contains(fact));
        let is_named = |node: &u32| {
            let mut name = extract_facts::of_text(&links.name(*node)).into_iter();
            name.any(|it| {
                matches!(it, Fact::Name(_) | Fact::Numbered(..)) && violation.contains(&it)
            })
        };
        self.suspects = links.nodes.iter().copied().filter(is_named).collect();
        let mut anchors = self.answering_steps(finding);
        let mut earlier = 1.0;
        if anchors.is_empty() {
            anchors.extend(self.failing_step(finding));
            if anchors.iter().all(|last| {
                let answers = links.events[*last].sent.iter().any(|sent| !links.is_server(sent.to));
                only_sends(links, *last)
                    && !answers
                    && self.index.surprise[*last] < MAX_ROUTINE_SURPRISE
            }) && self.weigh_repetitions()
            {
                earlier = BEFORE_REPETITION_FACTOR;
            }
        }
        if finding.operations.is_empty() {
            anchors.extend(self.quoted_output(about));
        }
        let suspects = self.suspects.clone();
        self.follow(&violation, end, &suspects, earlier * VIOLATION_WEIGHT);
        for node in &links.nodes {
            self.look_back(*node, end, earlier * RECENT_STEP_WEIGHT * self.suspicion(*node));
        }
        self.weigh_faults();
        for position in anchors {
            self.take(position, ANCHOR_WEIGHT);
        }
    }

    fn suspicion(&self, node: u32) -> f64 {
        if self.suspects.is_empty() || self.suspects.contains(&node) {
            1.0
        } else {
            UNSUSPECTED_FACTOR
        }
    }

    /// The client's step with the wrong answer, and the steps that answered the refuting
    /// operations. A wrong notification of a watch comes with the one before it.
    fn answering_steps(&mut self, finding: &Finding) -> Vec<usize> {
        let (links, mut anchors, mut seen) = (self.links, Vec::new(), BTreeSet::new());
        let mut shown: Vec<_> = steps_of(links, finding).collect();
        shown.sort_by_key(|(position, id, _)| (finding.wrong == Some(*id), *position));
        if let Some(((_, watch, Step::Watch(_)), earlier)) = shown.split_last() {
            let before =
                earlier.iter().rfind(|it| it.1 == *watch && matches!(it.2, Step::Watch(_)));
            anchors.extend(before.map(|(position, ..)| *position));
        }
        for (position, id, step) in shown.into_iter().rev() {
            let is_answer = matches!(links.events[position].kind, Kind::Message { .. })
                && !matches!(step, Step::Invoke(_));
            let answered = links.causes[position].filter(|_| is_answer);
            if seen.is_empty() {
                anchors.push(position);
                let steps = [position].into_iter().chain(answered);
                self.suspects.extend(steps.filter_map(|step| links.events[step].node));
            }
            if seen.insert(id) && anchors.len() < 6 {
                anchors.push(answered.unwrap_or(position));
            }
        }
        anchors
    }

    /// The step that printed the text which the failure quotes, as the last words of a node.
    fn quoted_output(&self, about: &[Entity]) -> Option<usize> {
        let texts =
            Vec::from_iter(about.iter().filter(|it| matches!(it, Entity::Text(_))).cloned());
        let quoted = extract_facts::of_entities(&texts, self.links);
        let shared =
            |at: &usize| quoted.iter().filter(|it| self.index.facts[*at].contains(it)).count();
        let printing = (0..self.weights.len()).filter(|at| {
            let event = &self.links.events[*at];
            !event.output.is_empty() && event.node.is_some_and(|it| self.suspects.contains(&it))
        });
        printing.max_by_key(shared).filter(|at| shared(at) * 2 > quoted.len())
    }

    /// The last step, unless the failure was detected later, or the step is routine and its node is
    /// no suspect.
    fn failing_step(&mut self, finding: &Finding) -> Option<usize> {
        let events = &self.links.events[..self.weights.len()];
        let mut steps =
            (0..events.len()).rev().filter(|at| !self.sentences[*at].clauses.is_empty());
        let (last, node) = steps.find_map(|at| Some((at, events[at].node?)))?;
        let is_at_once = finding.at.is_none_or(|at| at == events[last].time);
        let is_involved = self.suspects.is_empty()
            || self.suspects.contains(&node)
            || self.index.surprise[last] > MAX_ROUTINE_SURPRISE;
        (is_at_once && is_involved).then(|| {
            self.suspects.insert(node);
            last
        })
    }

    /// Returns whether the run is stuck: nearly nothing new has happened in its last quarter. If
    /// so, weights one of each kind of repeated step, and favours the kinds that few nodes take.
    fn weigh_repetitions(&mut self) -> bool {
        let (events, patterns) = (&self.links.events[..self.weights.len()], &self.index.patterns);
        let since = events.last().map_or(0, |last| last.time - last.time / 4);
        let first = events.partition_point(|event| event.time < since);
        let mut repeated: BTreeMap<usize, BTreeMap<u32, (usize, usize)>> = BTreeMap::new();
        let steps = || (0..events.len()).filter_map(|at| Some((at, events[at].node?)));
        let new = steps().filter(|(at, _)| *at >= first && patterns[*at] >= first).count();
        if new * 20 >= events.len() - first {
            return false;
        }
        // The very last round may be incomplete.
        let complete = since + events.last().map_or(0, |last| last.time / 5);
        for (position, node) in steps() {
            let (last, count) =
                repeated.entry(patterns[position]).or_default().entry(node).or_default();
            *last = if events[position].time <= complete { position } else { *last };
            *count += 1;
        }
        for nodes in repeated.values_mut() {
            nodes.retain(|_, (last, count)| *last >= first && *count >= 3);
            for (node, (last, count)) in &*nodes {
                let share = self.suspicion(*node).powf(REPETITION_SUSPICION_EXPONENT)
                    / (nodes.len() as f64).powf(REPEATING_NODES_EXPONENT);
                // A step that changes its node's state may be progress.
                let share = share
                    * if self.links.changes[*last].is_empty() || !self.links.is_server(*node) {
                        1.0
                    } else {
                        PROGRESS_FACTOR
                    };
                self.weights[*last] +=
                    REPETITION_WEIGHT * share * (*count as f64).powf(REPETITION_COUNT_EXPONENT);
                self.repetitions.insert(*last, *count);
            }
        }
        true
    }

    /// Weights all faults, since shrinking keeps only those that matter. Later faults weigh more.
    fn weigh_faults(&mut self) {
        let (links, mut weight) = (self.links, FAULT_WEIGHT);
        let events = &links.events[..self.weights.len()];
        for (position, event) in events.iter().enumerate().rev() {
            let nodes = match &event.kind {
                Kind::Fault { fault, .. } if !links.is_shown_by_a_step(position) => nodes_of(fault),
                Kind::Damage { .. } => Vec::from_iter(event.node),
                kind if kind.ends_process() || event.error.is_some() => Vec::from_iter(event.node),
                _ => continue,
            };
            let is_near = nodes.is_empty() || nodes.iter().any(|node| self.suspects.contains(node));
            self.weights[position] += weight * if is_near { 1.0 } else { UNSUSPECTED_FAULT_FACTOR };
            weight *= EARLIER_FAULT_FACTOR;
        }
    }

    /// Weighs the last unusual steps of a node before `end`.
    fn look_back(&mut self, node: u32, end: usize, weight: f64) {
        let steps = (0..end).rev().filter(|at| self.links.events[*at].node == Some(node));
        for (step, weight) in self.index.fade(steps, weight, RECENT_STEP_DECAY) {
            self.weights[step] += weight;
        }
    }

    /// Weighs the steps before `end` that mention these facts first or last at a node.
    fn follow(&mut self, facts: &[Fact], end: usize, nodes: &BTreeSet<u32>, weight: f64) {
        for fact in facts {
            let weight = weight
                * match fact {
                    Fact::Numbered(..) => 1.0,
                    Fact::Name(_) => NAME_FACTOR,
                    Fact::Number(_) => NUMBER_FACTOR,
                    Fact::Word(_) => WORD_FACTOR,
                };
            for (node, steps) in self.index.mentions.get(fact).into_iter().flatten() {
                let steps = &steps[..steps.partition_point(|step| *step < end)];
                let Some(first) = steps.first() else { continue };
                let near =
                    if nodes.is_empty() || nodes.contains(node) { 1.0 } else { OTHER_NODE_FACTOR };
                let weight = weight * near * (steps.len() as f64).powf(-COMMON_FACT_EXPONENT);
                let last = self.index.fade(steps.iter().rev().copied(), weight, MENTION_DECAY);
                for (step, weight) in last.chain([(*first, weight * FIRST_MENTION_SHARE)]) {
                    // A common step counts as unusual if few steps mention this fact.
                    let rarity =
                        effect(self.links, step) * (steps.len() as f64).powf(-RARITY_EXPONENT);
                    let is_specific = matches!(fact, Fact::Numbered(..) | Fact::Name(_));
                    let weight = weight
                        * if is_specific {
                            (rarity / self.index.surprise[step].max(1e-9)).max(1.0).powf(
                                if end == self.weights.len() {
                                    RARE_FACT_EXPONENT
                                } else {
                                    PASSED_RARE_FACT_EXPONENT
                                },
                            )
                        } else {
                            1.0
                        };
                    self.weights[step] += weight;
                    self.credits.entry(fact.clone()).or_default().push((step, weight));
                }
            }
        }
    }

    /// The event to choose next, and its score. The pattern of a chosen event scores less.
    fn best(&self) -> Option<(usize, f64)> {
        let Index { patterns, surprise, .. } = self.index;
        let score = |position: usize| {
            let alike =
                self.chosen.iter().filter(|chosen| patterns[**chosen] == patterns[position]);
            let repeat = if self.repetitions.contains_key(&position) {
                ALIKE_REPETITION_FACTOR
            } else {
                ALIKE_FACTOR
            };
            alike.fold(self.weights[position] * surprise[position], |score, _| score * repeat)
        };
        let open = (0..self.weights.len())
            .filter(|at| self.weights[*at] > 0.0 && !self.chosen.contains(at));
        open.map(|position| (position, score(position)))
            .max_by(|one, other| one.1.total_cmp(&other.1))
    }

    /// Chooses an event, and passes `weight` on to its causes and consequences.
    fn take(&mut self, position: usize, weight: f64) {
        let (links, event) = (self.links, &self.links.events[position]);
        if !self.chosen.contains(&position) {
            self.chosen.push(position);
        }
        // Other steps with the same facts lose weight, except those at another suspect.
        for fact in &self.index.facts[position] {
            for (step, credit) in self.credits.get_mut(fact).into_iter().flatten() {
                let node = links.events[*step].node;
                if node != event.node && node.is_some_and(|node| self.suspects.contains(&node)) {
                    continue;
                }
                self.weights[*step] -= *credit * EXPLAINED_SHARE;
                *credit *= 1.0 - EXPLAINED_SHARE;
            }
        }
        let (mut step, mut passed) = (position, weight * CAUSE_FACTOR);
        while let Some(cause) =
            links.causes[step].filter(|cause| passed > 0.01 && links.events[*cause].node.is_some())
        {
            // Most timers are armed again and again by steps that have nothing to do with them.
            if matches!(links.events[step].kind, Kind::Timer { .. }) {
                passed *= TIMER_FACTOR;
            }
            self.weights[cause] += passed;
            (step, passed) = (cause, passed * CAUSE_CHAIN_FACTOR);
        }
        for (_, arrival) in links.arrived.range((position, 0)..(position + 1, 0)) {
            // The steps that received the event's messages.
            self.weights
                .get_mut(*arrival)
                .into_iter()
                .for_each(|it| *it += weight * ARRIVAL_FACTOR);
        }
        for (origin, _) in links.undone.iter().filter(|(_, (taken_in, _))| *taken_in == position) {
            self.weights[*origin] += weight * UNDONE_FACTOR;
        }
        if let Some(node) = event.node.filter(|_| event.kind.ends_process()) {
            // The node's restart, and its last steps before it went down.
            let start =
                (position..self.weights.len()).find(|at| links.causes[*at] == Some(position));
            start.into_iter().for_each(|start| self.weights[start] += weight * RESTART_FACTOR);
            self.look_back(node, position, weight * BEFORE_CRASH_FACTOR);
        }
        let facts = self.index.facts[position].iter();
        let facts = Vec::from_iter(
            facts.filter(|it| matches!(it, Fact::Name(_) | Fact::Numbered(..))).cloned(),
        );
        let weight = weight * FACTS_FACTOR / (facts.len() as f64).max(1.0).sqrt();
        self.follow(&facts, position, &event.node.into_iter().collect(), weight);
    }
}
