//! The description of an operation in its parts, from which sentences of other forms are built.

use std::fmt;

/// This text follows an operation whose outcome is unknown.
pub const NO_ANSWER: &str = ", no answer";

/// An operation in words: `cas 2 → 3 failed`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Phrase {
    /// What was done: `cas`. It is the whole description if that has no single object.
    pub verb: String,
    /// The values: `2 → 3`.
    pub object: Option<String>,
    /// How the operation ended.
    pub ending: Ending,
}

/// What a [`Phrase`] says about the end of its operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// Nothing: it succeeded, or only its request is described.
    Plain,
    /// It had no effect.
    Failed,
    /// Its outcome is unknown.
    NoAnswer,
}

impl Phrase {
    pub(super) fn new(verb: &str, object: String) -> Phrase {
        Phrase { object: Some(object), ..Phrase::whole(verb) }
    }

    pub(super) fn whole(text: impl Into<String>) -> Phrase {
        Phrase { verb: text.into(), object: None, ending: Ending::Plain }
    }

    /// The phrase without its ending: `cas 2 → 3`.
    #[must_use]
    pub fn action(&self) -> String {
        match &self.object {
            Some(object) => format!("{} {object}", self.verb),
            None => self.verb.clone(),
        }
    }

    /// The action with a key after its verb: `cas x 2 → 3`.
    pub(super) fn with_key(self, key: &str) -> String {
        Phrase { verb: format!("{} {key}", self.verb), ..self }.action()
    }
}

impl fmt::Display for Phrase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ending = match self.ending {
            Ending::Plain => "",
            Ending::Failed => " failed",
            Ending::NoAnswer => NO_ANSWER,
        };
        write!(f, "{}{ending}", self.action())
    }
}
