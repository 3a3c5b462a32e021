//! What the questions about a failure are asked of.

use std::collections::{BTreeMap, BTreeSet};

use super::causal_past::last_influence;
use crate::explanation::causal_links::CausalLinks;
use crate::explanation::observation::{Category, Observation};
use crate::explanation::{symptom, tokens};
use crate::trace::{Entity, Kind};
use crate::{Comparison, Finding};

/// The answer to a question, the most telling step first.
pub(super) type Steps<'a> = Vec<&'a Observation>;

/// A failing run up to its failure, and its twin.
pub(crate) struct Evidence<'a> {
    pub(super) links: &'a CausalLinks<'a>,
    pub(super) finding: &'a Finding,
    pub(super) about: &'a [Entity],
    /// The number of events up to the failure.
    pub(super) end: usize,
    /// The observations that can have led to the failure.
    pub(super) steps: Steps<'a>,
    /// The nodes at which the failure shows.
    pub(super) failing_nodes: Vec<u32>,
    pub(super) twin: Option<TwinEvidence<'a>>,
    /// The nodes whose operations the history has.
    clients: BTreeSet<u32>,
    /// What a node does again and again without an effect, such as its health check or a heartbeat.
    periodic: BTreeSet<(&'a str, &'a str)>,
}

/// The twin's steps, and how they compare with those of the failing run.
#[derive(Clone, Copy)]
pub(crate) struct TwinEvidence<'a> {
    pub(crate) steps: &'a [Observation],
    pub(crate) comparison: &'a Comparison,
}

impl TwinEvidence<'_> {
    /// Whether a step of either run lies before the two part.
    pub(super) fn shares(self, step: &Observation) -> bool {
        step.position < self.comparison.shared
    }

    pub(super) fn lacks(self, step_of_failing: &Observation) -> bool {
        self.comparison.only_failing.contains(&step_of_failing.position)
    }

    pub(super) fn alone_has(self, step_of_twin: &Observation) -> bool {
        self.comparison.only_passing.contains(&step_of_twin.position)
    }
}

impl<'a> Evidence<'a> {
    pub(crate) fn new(
        links: &'a CausalLinks<'a>,
        all: &'a [Observation],
        finding: &'a Finding,
        about: &'a [Entity],
        twin: Option<TwinEvidence<'a>>,
    ) -> Evidence<'a> {
        let end = symptom::end(links, finding);
        let failing_nodes = failing_nodes(links, finding, about);
        let mut steps = Vec::from_iter(all.iter().take_while(|it| it.position < end));
        // An invariant of state machines looks at all nodes at once, and needs no message.
        if !failing_nodes.is_empty() && (links.has_machines() || !finding.operations.is_empty()) {
            keep_possible_causes(&mut steps, &last_influence(links, &failing_nodes, end));
        }
        drop_report_of_failure(&mut steps, about, &failing_nodes);
        let operations = all.iter().filter(|it| it.category == Category::Operation);
        let clients = operations.filter_map(|it| it.node).collect();
        let periodic = periodic_identities(links, all);
        Evidence { links, finding, about, end, steps, failing_nodes, twin, clients, periodic }
    }

    /// Whether another step tells more clearly what a client does here: of programs that of the
    /// operation, and of state machines that of the server.
    pub(super) fn repeats_an_operation(&self, step: &Observation) -> bool {
        match step.category {
            Category::Request => step.nodes().any(|it| self.clients.contains(&it)),
            Category::Transition | Category::Operation => {
                !self.links.has_machines() && step.node.is_some_and(|it| !self.links.is_server(it))
            }
            _ => false,
        }
    }

    /// Whether a step only passes on what another one shows: to a client, or to a replica.
    pub(super) fn is_echo(&self, step: &Observation) -> bool {
        self.repeats_an_operation(step) || step.is_between_replicas
    }

    /// Whether a step shows the system's own logic at work.
    pub(super) fn is_work(&self, step: &Observation) -> bool {
        !self.is_echo(step) && !self.is_periodic(step)
    }

    pub(super) fn is_periodic(&self, step: &Observation) -> bool {
        self.periodic.contains(&step.identity())
    }

    pub(super) fn at(&self, position: usize) -> Option<&'a Observation> {
        let index = self.steps.binary_search_by_key(&position, |it| it.position).ok()?;
        Some(self.steps[index])
    }

    /// The steps before a position, the latest first.
    pub(super) fn before(&self, position: usize) -> impl Iterator<Item = &'a Observation> {
        self.steps[..self.steps.partition_point(|it| it.position < position)].iter().rev().copied()
    }

    /// Like [`Evidence::before`], but not the start of the cluster, which ends with a run's first note.
    pub(super) fn work_before(&self, position: usize) -> impl Iterator<Item = &'a Observation> {
        let ready = self.links.events.iter().position(|it| matches!(it.kind, Kind::Note { .. }));
        let ready = ready.filter(|ready| *ready < position).unwrap_or(0);
        self.before(position).filter(move |it| it.ended_at.unwrap_or(it.position) >= ready)
    }

    pub(super) fn after(&self, position: usize) -> impl Iterator<Item = &'a Observation> {
        self.steps[self.steps.partition_point(|it| it.position <= position)..].iter().copied()
    }

    pub(super) fn faults(&self) -> impl DoubleEndedIterator<Item = &'a Observation> {
        self.all_of(Category::Fault)
    }

    pub(super) fn all_of(
        &self,
        category: Category,
    ) -> impl DoubleEndedIterator<Item = &'a Observation> {
        self.steps.iter().copied().filter(move |it| it.category == category)
    }

    /// The fault at which the two runs part.
    pub(super) fn deciding_fault(&self) -> Option<&'a Observation> {
        let twin = self.twin?;
        self.faults().find(|it| !twin.shares(it))
    }
}

/// The nodes that a failure names, and the clients of its operations.
fn failing_nodes(links: &CausalLinks<'_>, finding: &Finding, about: &[Entity]) -> Vec<u32> {
    let clients = symptom::steps_of(links, finding).filter_map(|it| links.events[it.0].node);
    let named = about.iter().filter_map(|entity| match entity {
        Entity::Node(node) => Some(*node),
        _ => None,
    });
    let mut nodes = Vec::from_iter(named.chain(clients));
    if nodes.is_empty() && !links.has_machines() {
        // A user's invariant has only words.
        nodes.extend(links.nodes.iter().filter(|node| has_word(about, &links.name(**node))));
    }
    nodes
}

fn has_word(about: &[Entity], word: &str) -> bool {
    about.iter().any(|entity| tokens::of(&entity.to_text()).any(|it| it == word))
}

fn periodic_identities<'a>(
    links: &CausalLinks<'_>,
    all: &'a [Observation],
) -> BTreeSet<(&'a str, &'a str)> {
    let mut seen = BTreeSet::new();
    let idle = all.iter().filter(|it| is_idle(links, it)).map(Observation::identity);
    idle.filter(|identity| !seen.insert(*identity)).collect()
}

fn is_idle(links: &CausalLinks<'_>, step: &Observation) -> bool {
    match step.category {
        Category::Step => step.targets.is_empty(),
        Category::Transition => links.only_sends(step.position),
        // A machine asks itself in a health check, unless it is the only one.
        Category::Request => links.nodes.len() > 1 && step.targets.first() == step.node.as_ref(),
        _ => false,
    }
}

/// Leaves out what a node did after its last influence on the failure. But silence is a cause too,
/// so a node that had any influence keeps its troubles, and one that was struck keeps everything.
/// Files stay as well: another machine may share them.
fn keep_possible_causes(steps: &mut Steps<'_>, last_influence: &BTreeMap<u32, usize>) {
    let faults = steps.iter().filter(|it| it.category == Category::Fault);
    let struck = Vec::from_iter(BTreeSet::from_iter(faults.flat_map(|it| it.nodes())));
    steps.retain(|step| {
        let mut influences = step.nodes().filter_map(|node| last_influence.get(&node));
        step.node.is_none()
            || step.involves(&struck)
            || step.is_on_disk()
            || influences.any(|last| step.position <= *last || step.is_trouble)
    });
}

/// Leaves out the lines in which a program reports the failure, since the heading has them: the
/// one that it printed before it ended, or all that a test's runner printed last.
fn drop_report_of_failure(steps: &mut Steps<'_>, about: &[Entity], failing_nodes: &[u32]) {
    if about.contains(&Entity::topic(Entity::FAILED_TEST)) {
        let report = steps.iter().rev().take_while(|it| it.category == Category::Output).count();
        return steps.truncate(steps.len() - report);
    }
    let mut own = (0..steps.len()).rev().filter(|at| steps[*at].involves(failing_nodes));
    if let Some((end, line)) = own.next().zip(own.next())
        && steps[end].category == Category::Lifecycle
        && about.contains(&Entity::text(steps[line].action.trim()))
    {
        steps.remove(line);
    }
}

/// Only the first `count` steps of each kind.
pub(super) fn few_of_each_kind<'a>(
    steps: impl IntoIterator<Item = &'a Observation>,
    count: usize,
) -> impl Iterator<Item = &'a Observation> {
    few_of_each(steps, count, Observation::kind)
}

/// Only the first `count` steps with each key.
pub(super) fn few_of_each<'a, K: Ord>(
    steps: impl IntoIterator<Item = &'a Observation>,
    count: usize,
    key: impl Fn(&'a Observation) -> K,
) -> impl Iterator<Item = &'a Observation> {
    let mut seen = BTreeMap::new();
    steps.into_iter().filter(move |step| {
        let times = seen.entry(key(step)).or_insert(0);
        *times += 1;
        *times <= count
    })
}
