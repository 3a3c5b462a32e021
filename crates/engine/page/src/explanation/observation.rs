//! The events of a run that mean something to a reader, in a form in which they can be compared
//! within the run and with those of another.

use quorate_history::Step;

use super::causal_links::{CausalLinks, nodes_of};
use super::describe_event::Sentence;
use super::tokens;
use crate::trace::{Answer, DiskAction, Entity, Exchange, Kind, is_informative, tells_of_trouble};

/// An event that a report could show.
#[derive(Debug)]
pub(crate) struct Observation {
    /// The event's position in its trace.
    pub(super) position: usize,
    pub(super) time: u64,
    pub(super) category: Category,
    /// The node that takes the step; `None` for a fault.
    pub(super) node: Option<u32>,
    /// The nodes that it asks, or that a fault strikes.
    pub(super) targets: Vec<u32>,
    /// The connection of a request.
    pub(super) connection: Option<u64>,
    /// The position of the event in which the answer to a request has arrived.
    pub(super) ended_at: Option<usize>,
    /// Whether a request goes to another replica of its sender's service.
    pub(super) is_between_replicas: bool,
    /// What the node does, with all its values. Of an exchange it is the request.
    pub(super) action: String,
    /// The answer to that request.
    pub(super) answer: String,
    /// The action without its values, which is the same at each replica of a service.
    pub(super) shape: String,
    /// The answer without its values.
    pub(super) outcome: String,
    /// Whether it is an error, a warning, or the loss of something.
    pub(super) is_trouble: bool,
}

/// The kinds of observations. Of two that are equally unusual, the earlier kind tells more.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Category {
    /// A fault begins, or strikes a process or a disk.
    Fault,
    /// A process starts again, or ends by itself.
    Lifecycle,
    Request,
    /// A file is created, renamed or removed.
    FileName,
    Output,
    /// A client learns the outcome of an operation.
    Operation,
    /// A step of a state machine, which tells of its input and of all that it does about it.
    Transition,
    /// Any other step.
    Step,
    /// A file is written or synced.
    FileData,
}

impl Observation {
    pub(super) fn involves(&self, nodes: &[u32]) -> bool {
        self.nodes().any(|node| nodes.contains(&node))
    }

    pub(super) fn is_at(&self, nodes: &[u32]) -> bool {
        self.node.is_some_and(|node| nodes.contains(&node))
    }

    pub(super) fn nodes(&self) -> impl Iterator<Item = u32> {
        self.node.into_iter().chain(self.targets.iter().copied())
    }

    /// Observations of one kind differ only in their values.
    pub(super) fn kind(&self) -> (&str, &str) {
        (&self.shape, &self.outcome)
    }

    /// Observations with one identity do the very same, though perhaps with another answer.
    pub(super) fn identity(&self) -> (&str, &str) {
        (&self.shape, &self.action)
    }

    pub(super) fn tokens(&self) -> impl Iterator<Item = &str> {
        tokens::of(&self.action).chain(tokens::of(&self.answer))
    }

    pub(super) fn is_on_disk(&self) -> bool {
        matches!(self.category, Category::FileName | Category::FileData)
    }
}

/// The observations of a trace, in its order.
pub(super) fn of_run(links: &CausalLinks<'_>, sentences: &[Sentence]) -> Vec<Observation> {
    let described = sentences.iter().enumerate().filter(|(_, it)| !it.clauses.is_empty());
    described.filter_map(|(position, sentence)| observe(links, position, sentence)).collect()
}

fn observe(links: &CausalLinks<'_>, position: usize, sentence: &Sentence) -> Option<Observation> {
    let event = &links.events[position];
    let mut observation = Observation {
        position,
        time: event.time,
        category: category(links, position)?,
        node: event.node,
        targets: Vec::new(),
        connection: None,
        ended_at: None,
        is_between_replicas: false,
        action: String::new(),
        answer: String::new(),
        shape: event.node.map(|node| service_of(links, node)).unwrap_or_default(),
        outcome: String::new(),
        is_trouble: event.error.is_some(),
    };
    if let Kind::Fault { fault, .. } = &event.kind {
        observation.targets = nodes_of(fault);
    }
    if event.exchanges.is_empty() {
        let entities =
            sentence.clauses.iter().chain(&sentence.marks).flat_map(|clause| &clause.about);
        entities.for_each(|entity| observation.add_entity(entity));
        observation.is_trouble |= !event.output.is_empty() && tells_of_trouble(&observation.action);
    }
    event.exchanges.iter().for_each(|exchange| observation.add_exchange(exchange, links));
    Some(observation)
}

impl Observation {
    fn add_entity(&mut self, entity: &Entity) {
        match entity {
            Entity::Topic(topic) => self.shape.extend([" ", topic]),
            Entity::Node(node) => self.targets.push(*node),
            Entity::Text(text) | Entity::File(text) => self.add_text(text),
            number => self.action.extend([" ", &number.to_text()]),
        }
    }

    fn add_text(&mut self, text: &str) {
        self.action.extend([" ", text]);
        let shape = tokens::shape(text);
        // The length of a list or a pipeline makes no other kind of step.
        if !self.shape.contains(&shape) {
            self.shape.extend([" ", &shape]);
        }
    }

    fn add_exchange(&mut self, exchange: &Exchange, links: &CausalLinks<'_>) {
        if self.connection.replace(exchange.connection).is_none() {
            self.targets.push(exchange.to);
            let service = service_of(links, exchange.to);
            self.is_between_replicas = self.node != Some(exchange.to) && self.shape == service;
            self.shape.extend([" ", &service]);
        }
        self.add_text(&exchange.request);
        self.ended_at = exchange.completed_in.and_then(|step| links.position_of(step));
        let (answer, has_failed) = match &exchange.answer {
            Answer::Ok(answer) => (answer.as_str(), exchange.is_answer_lost()),
            Answer::Error(error) | Answer::Missing(error) => (error.as_str(), true),
            Answer::NotExpected => ("", false),
            Answer::Pending => ("pending", false),
        };
        self.is_trouble |= has_failed;
        self.answer.extend([" ", answer]);
        // `UPDATE 0` and `UPDATE 1` are different outcomes, and not the same with another value.
        let is_zero = tokens::of(answer).find(|it| tokens::is_value(it)) == Some("0");
        self.outcome = format!("{} {is_zero} {}", tokens::shape(answer), self.is_trouble);
    }
}

/// The name that the replicas of a service have in common.
fn service_of(links: &CausalLinks<'_>, node: u32) -> String {
    links.name(node).replace(|it: char| it.is_ascii_digit(), "")
}

/// `None` for an event that means nothing by itself, such as a packet.
fn category(links: &CausalLinks<'_>, position: usize) -> Option<Category> {
    let event = &links.events[position];
    let names_a_file =
        |action| matches!(action, DiskAction::Create | DiskAction::Rename | DiskAction::Remove);
    Some(match &event.kind {
        Kind::Fault { .. } if links.is_shown_by_a_step(position) => return None,
        Kind::Fault { .. }
        | Kind::Damage { .. }
        | Kind::Crash
        | Kind::PowerLoss
        | Kind::Replaced => Category::Fault,
        _ if event.node.is_none() => return None,
        _ if event.disk.iter().any(|it| it.fate.is_some() || it.requested.is_some()) => {
            Category::Fault
        }
        Kind::Boot { incarnation: 2.., .. } | Kind::Halt => Category::Lifecycle,
        _ if event.error.is_some() => Category::Lifecycle,
        _ if event.exchanges.iter().any(|it| !it.is_opaque) => Category::Request,
        _ if !event.exchanges.is_empty() || links.is_packet(position) => return None,
        _ if links.observed.contains_key(&position) => {
            links.observed[&position].iter().find(|(_, it)| !matches!(it, Step::Invoke(_)))?;
            Category::Operation
        }
        _ if links.has_machines() && event.disk.iter().any(|it| names_a_file(it.action)) => {
            Category::FileName
        }
        _ if links.has_machines() && !event.disk.is_empty() => Category::FileData,
        _ if event.output.iter().any(|line| is_informative(line.text())) => Category::Output,
        Kind::Run | Kind::Operation { .. }
            if links.has_machines()
                && event.notes.is_empty()
                && event.sent.is_empty()
                && event.marks.is_empty() =>
        {
            return None;
        }
        Kind::Run | Kind::Boot { .. } if links.has_machines() && event.sent.is_empty() => {
            Category::Step
        }
        _ => Category::Transition,
    })
}
