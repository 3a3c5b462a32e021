//! Saves a report's room: a loop becomes one step, and so does a series of operations on a disk.

use std::collections::BTreeSet;

use super::evidence::{Evidence, Steps};
use super::writes::DecidingWrite;
use crate::explanation::differences::MAX_OCCASIONAL;
use crate::explanation::observation::{Category, Observation};
use crate::trace::Kind;

/// Two copies of a step show that it was retried, and a third adds nothing.
const MAX_COPIES: usize = 2;
/// A step that succeeds counts as a loop only after so many rounds.
const MIN_ROUNDS_OF_LOOP: usize = 10;
/// At most so many operations of a disk, before and after a chosen one, join its step.
const MAX_JOINED_OPERATIONS: usize = 40;

/// A step of an explanation.
#[derive(Debug)]
pub(crate) struct Chosen {
    pub(crate) position: usize,
    /// The events that its sentence tells of, in their order.
    pub(crate) events: Vec<usize>,
    /// How often its node has taken such a step, if it repeats without end.
    pub(crate) times: Option<usize>,
    /// Of a deciding write, where its text has what the failure is about.
    pub(crate) offset: Option<usize>,
}

impl Chosen {
    pub(super) fn single(position: usize) -> Chosen {
        Chosen { position, events: vec![position], times: None, offset: None }
    }
}

/// The ranked steps, without those that an earlier one stands for.
pub(super) fn fold(
    evidence: &Evidence<'_>,
    ranked: Steps<'_>,
    writes: &[DecidingWrite<'_>],
) -> impl Iterator<Item = Chosen> {
    let mut shown = Steps::new();
    let mut covered = BTreeSet::new();
    ranked.into_iter().filter_map(move |step| {
        let times = rounds_of_loop(evidence, step);
        let allowed = if times.is_some() { 1 } else { max_copies(step.category) };
        let copies = shown.iter().filter(|it| is_copy(it, step)).count();
        if covered.contains(&step.position) || copies >= allowed {
            return None;
        }
        // A step quotes only one write, so each deciding one needs its own.
        let events = with_adjacent_disk_operations(evidence, step, |at| {
            !covered.contains(at) && writes.iter().all(|it| it.step.position != *at)
        });
        let offset = writes.iter().find(|it| it.step.position == step.position).map(|it| it.offset);
        covered.extend(events.iter().copied());
        shown.push(step);
        Some(Chosen { position: step.position, events, times, offset })
    })
}

fn max_copies(category: Category) -> usize {
    match category {
        // Each crash, start or write changes the state anew, though it reads like the last.
        Category::Fault | Category::Lifecycle | Category::FileData => usize::MAX,
        _ => MAX_COPIES,
    }
}

fn is_copy(one: &Observation, other: &Observation) -> bool {
    one.nodes().eq(other.nodes())
        && one.identity() == other.identity()
        && one.answer == other.answer
        && one.outcome == other.outcome
}

/// How often a step repeats, if that may be a sign of a loop.
fn rounds_of_loop(evidence: &Evidence<'_>, step: &Observation) -> Option<usize> {
    let rounds = copies_between_faults(evidence, step);
    let keeps_failing = step.is_trouble && rounds > MAX_OCCASIONAL;
    // Healthy programs poll too. That is suspect only once the system should have recovered.
    let should_progress = match evidence.faults().next_back() {
        Some(last) => last.position <= step.position,
        None => step.category == Category::Transition,
    };
    let is_stuck = should_progress && rounds >= MIN_ROUNDS_OF_LOOP;
    ((keeps_failing || is_stuck) && !step.is_on_disk()).then_some(rounds)
}

/// Beyond another fault, the same step may have another reason.
fn copies_between_faults(evidence: &Evidence<'_>, step: &Observation) -> usize {
    let is_no_fault = |it: &&Observation| it.category != Category::Fault || is_copy(it, step);
    let earlier = evidence.before(step.position).take_while(is_no_fault);
    let later = evidence.after(step.position).take_while(is_no_fault);
    1 + earlier.chain(later).filter(|it| is_copy(it, step)).count()
}

/// A node's operations on its disk belong together until it does anything else, or a fault strikes.
fn with_adjacent_disk_operations(
    evidence: &Evidence<'_>,
    step: &Observation,
    may_join: impl Fn(&usize) -> bool,
) -> Vec<usize> {
    if !step.is_on_disk() {
        return vec![step.position];
    }
    let earlier = (0..step.position).rev().take_while(&may_join);
    let later = (step.position + 1..evidence.end).take_while(&may_join);
    let mut joined = leading_disk_operations(evidence, step.node, earlier);
    joined.reverse();
    joined.push(step.position);
    joined.extend(leading_disk_operations(evidence, step.node, later));
    joined
}

fn leading_disk_operations(
    evidence: &Evidence<'_>,
    node: Option<u32>,
    positions: impl Iterator<Item = usize>,
) -> Vec<usize> {
    let events = evidence.links.events;
    positions
        .filter(|at| match events[*at].kind {
            Kind::Fault { .. } => true,
            // A packet arrives whatever the program is doing.
            Kind::Message { .. } => false,
            _ => events[*at].node == node,
        })
        .take_while(|at| evidence.at(*at).is_some_and(Observation::is_on_disk))
        .take(MAX_JOINED_OPERATIONS)
        .collect()
}
