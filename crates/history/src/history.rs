//! A history in memory: its header and its events. Every constructor checks that the operations are
//! well formed: a client has one open at a time, a completion follows its invocation, and time
//! never goes back.

use quorate_history_events::well_formed::Validator;
use serde_json::{Map, Value as Json};

use crate::{ClientId, Event, EventKind, Model, Problem, Step, Time};

/// The key of the clients' names in a header's source.
const CLIENT_NAMES: &str = "client_names";

/// A history's first line.
#[derive(Clone, Debug, PartialEq)]
pub struct Header {
    /// What kind of store the history is about.
    pub model: Model,
    /// Where the history comes from, in free form: scenario, seed, commit, foreign file.
    pub source: Map<String, Json>,
}

impl Header {
    /// What reports call a client: its name in `source.client_names`, or else `client 7`.
    #[must_use]
    pub fn client_name(&self, client: ClientId) -> String {
        let name = self.client_names().and_then(|names| names.get(&client.to_string())?.as_str());
        name.map_or_else(|| format!("client {client}"), str::to_owned)
    }

    /// The names of clients by their numbers, if the history has any.
    #[doc(hidden)]
    #[must_use]
    pub fn client_names(&self) -> Option<&Map<String, Json>> {
        self.source.get(CLIENT_NAMES)?.as_object()
    }
}

/// The location of an event in the file that it was read from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct EventLocation {
    /// The line, counted from 1.
    pub line: u32,
    /// The event's number in the file, such as Jepsen's `:index`.
    pub index: Option<u32>,
    /// Whether the file gives the event's time. Otherwise [`Event::time`] gives only the order.
    pub is_timed: bool,
    /// Whether this event and the previous one come from the same event of the file.
    pub is_more: bool,
}

/// A whole history, well formed.
#[derive(Clone, Debug)]
pub struct History {
    header: Header,
    events: Vec<Event>,
    operations: usize,
    /// One location for each event, or none if the history was not read from a file. Events that
    /// were inserted later have the default location.
    locations: Vec<EventLocation>,
}

/// Ignores the events' locations.
impl PartialEq for History {
    fn eq(&self, other: &Self) -> bool {
        (&self.header, &self.events) == (&other.header, &other.events)
    }
}

impl History {
    /// Builds a history from its parts.
    ///
    /// # Errors
    /// The index of the first event that makes the history ill formed, and the reason.
    pub fn new(header: Header, events: Vec<Event>) -> Result<Self, (usize, Problem)> {
        let mut validator = Validator::new(header.model);
        for (index, event) in events.iter().enumerate() {
            validator.accept(event).map_err(|problem| (index, problem))?;
        }
        let operations = validator.operations();
        Ok(Self::from_checked(header, events, operations))
    }

    /// A history whose events were each accepted by a [`Validator`] (or recorded).
    pub(crate) const fn from_checked(
        header: Header,
        events: Vec<Event>,
        operations: usize,
    ) -> Self {
        Self { header, events, operations, locations: Vec::new() }
    }

    /// Sets the locations: one for each event, or none.
    pub(crate) fn with_locations(mut self, locations: Vec<EventLocation>) -> Self {
        self.locations = locations;
        self
    }

    /// The location in the file of the event with this index.
    #[must_use]
    pub fn location(&self, event: usize) -> Option<EventLocation> {
        self.locations.get(event).copied().filter(|location| location.line > 0)
    }

    /// How many of the file's events the first `events` events cover completely.
    #[must_use]
    pub fn in_file(&self, events: usize) -> usize {
        let is_none = |location: &&EventLocation| location.line == 0 || location.is_more;
        let is_cut = self.locations.get(events).is_some_and(|location| location.is_more);
        events - self.locations.iter().take(events).filter(is_none).count() - usize::from(is_cut)
    }

    /// How many operations were inserted before the file's, to give registers an initial value.
    #[must_use]
    pub fn operations_before(&self) -> usize {
        self.locations.iter().take_while(|location| location.line == 0).count() / 2
    }

    /// The first line.
    #[must_use]
    pub const fn header(&self) -> &Header {
        &self.header
    }

    /// What kind of store the history is about.
    #[must_use]
    pub const fn model(&self) -> Model {
        self.header.model
    }

    /// All events, in real-time order.
    #[must_use]
    pub fn events(&self) -> &[Event] {
        &self.events
    }

    /// How many operations were invoked.
    #[must_use]
    pub const fn operations(&self) -> usize {
        self.operations
    }

    /// The prefix with the first `events` events.
    ///
    /// # Panics
    /// If the history has fewer events.
    #[must_use]
    pub fn beginning(&self, events: usize) -> Self {
        let events = self.events[..events].to_vec();
        let is_invocation = |event: &&Event| {
            matches!(event.kind, EventKind::Operation { step: Step::Invoke(_), .. })
        };
        let operations = events.iter().filter(is_invocation).count();
        let locations = self.locations.iter().take(events.len()).copied().collect();
        Self { header: self.header.clone(), events, operations, locations }
    }

    /// Whether the events have locations in a file.
    #[must_use]
    pub const fn has_locations(&self) -> bool {
        !self.locations.is_empty()
    }

    /// Inserts faults, which are in the order of their times, into a recorded history. A simulator
    /// knows only afterwards which of them took effect, and when they ended.
    #[doc(hidden)]
    pub fn insert_faults(&mut self, faults: Vec<(Time, Json)>) {
        assert!(!self.has_locations(), "a file's events keep their places");
        let mut faults = faults.into_iter().peekable();
        let to_event = |(time, fault)| Event { time, kind: EventKind::Fault(fault) };
        let room = Vec::with_capacity(self.events.len() + faults.len());
        for event in std::mem::replace(&mut self.events, room) {
            while let Some(fault) = faults.next_if(|(time, _)| *time < event.time) {
                self.events.push(to_event(fault));
            }
            self.events.push(event);
        }
        self.events.extend(faults.map(to_event));
    }

    /// Gives clients the [names](Header::client_name) by which reports call them.
    #[doc(hidden)]
    pub fn name_clients(&mut self, names: Vec<(ClientId, String)>) {
        let names = names.into_iter().map(|(client, name)| (client.to_string(), Json::from(name)));
        self.header.source.insert(CLIENT_NAMES.to_owned(), names.collect());
    }

    pub(crate) const fn source_mut(&mut self) -> &mut Map<String, Json> {
        &mut self.header.source
    }

    pub(crate) fn locations(&self) -> &[EventLocation] {
        &self.locations
    }

    /// The parts, to build another history from.
    #[must_use]
    pub fn into_parts(self) -> (Header, Vec<Event>) {
        (self.header, self.events)
    }
}
