//! The things that an event or a failure is about, as data.
//!
//! An explanation connects a failure with the steps that are about the same things. The code that
//! words an event or a failure names them here, so that its words can change freely.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::excerpt::excerpt;

/// A request or an answer names at most this many entities, the first ones. A read of many keys
/// would otherwise be connected with every write.
const MAX_ENTITIES_OF_DATA: usize = 16;
/// A range of entries stands for at most so many, the last ones.
const MAX_ENTRIES_OF_RANGE: usize = 16;
/// Longer keys and values are shortened, as in the sentences that quote them.
const MAX_TEXT_CHARS: usize = 160;

/// Something that an event or a failure is about.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Entity {
    /// An identifier of what happens, such as `vote`, `power-loss` or an invariant's name. Events
    /// with the same topics are of one kind.
    Topic(String),
    /// A node.
    Node(u32),
    /// The entries of a log from the first to the last.
    Entries(u64, u64),
    /// A leader's term.
    Term(u64),
    /// A store's revision.
    Revision(u64),
    /// A lease.
    Lease(u64),
    /// Any other number.
    Number(u64),
    /// The path of a file.
    File(String),
    /// Text that is not quorate's: a key, a value, a payload, or a line that a program printed.
    Text(String),
    /// The code with which a program has exited.
    ExitCode(i32),
}

/// What one of a step's notes is about.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Annotation {
    /// The position of the note among those of its step.
    pub note: usize,
    /// Its entities.
    pub about: Vec<Entity>,
    /// The note without the request that it quotes, for a sentence that has quoted that already.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub short: Option<String>,
}

impl Entity {
    /// The topic of a failure that a test runner reports in the last lines of the trace. Stored traces
    /// have this name, so it belongs to their format.
    #[doc(hidden)]
    pub const FAILED_TEST: &str = "TestFailed";

    /// The topic of this name.
    #[must_use]
    pub fn topic(name: &str) -> Entity {
        Entity::Topic(name.to_owned())
    }

    /// Text that is not quorate's.
    #[must_use]
    pub fn text(text: impl Into<String>) -> Entity {
        Entity::Text(text.into())
    }

    /// Its words and values, as a program would print them.
    #[doc(hidden)]
    pub fn to_text(&self) -> Cow<'_, str> {
        match self {
            Entity::Topic(text) | Entity::File(text) | Entity::Text(text) => text.into(),
            Entity::Node(node) => format!("n{node}").into(),
            Entity::Entries(first, last) => {
                let entries = (*first..=*last).rev().take(MAX_ENTRIES_OF_RANGE);
                entries.map(|entry| format!("entry {entry} ")).collect()
            }
            Entity::Term(term) => format!("term {term}").into(),
            Entity::Revision(revision) => format!("revision {revision}").into(),
            Entity::Lease(lease) => format!("lease {lease}").into(),
            Entity::ExitCode(code) => format!("exit code {code}").into(),
            Entity::Number(number) => number.to_string().into(),
        }
    }

    /// The entities of a request or an answer of a history, by the fields of that format.
    pub fn of_operation(part: &impl Serialize) -> Vec<Entity> {
        let mut entities = Vec::new();
        collect("", &serde_json::to_value(part).unwrap_or_default(), &mut entities);
        entities
    }
}

fn collect(field: &str, value: &Value, entities: &mut Vec<Entity>) {
    let entity = match (field, value) {
        (_, Value::Object(fields)) => {
            return fields.iter().for_each(|(field, value)| collect(field, value, entities));
        }
        (_, Value::Array(items)) => {
            return items.iter().for_each(|item| collect(field, item, entities));
        }
        (_, Value::String(text)) => Some(Entity::Text(excerpt(text, MAX_TEXT_CHARS))),
        ("succeeded", Value::Bool(false)) => Some(Entity::topic("failed")),
        ("revision" | "at" | "start", _) => value.as_u64().map(Entity::Revision),
        ("lease" | "id", _) => {
            value.as_i64().filter(|id| *id != 0).map(|id| Entity::Lease(id.unsigned_abs()))
        }
        ("value" | "old" | "new", _) => value.as_u64().map(Entity::Number),
        _ => None,
    };
    if entities.len() < MAX_ENTITIES_OF_DATA {
        entities.extend(entity.filter(|entity| !entities.contains(entity)));
    }
}
