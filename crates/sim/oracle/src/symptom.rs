//! What a check has seen to be wrong: a name for campaigns, and words for people.

use std::fmt;

use quorate_trace::Entity;

use crate::mention::{self, About};

/// One way in which a check can fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Symptom {
    /// The name of the condition that did not hold, such as `no-leader`. Campaigns group and shrink
    /// failures by it, so it has no values.
    pub case: String,
    /// What was seen, as a part of a message.
    pub text: String,
    /// What it is about. The explanation of the failure looks for the steps that are about the same.
    pub about: Vec<Entity>,
}

impl Symptom {
    pub fn new(case: &str, text: impl Into<String>) -> Symptom {
        Symptom { case: case.to_owned(), text: text.into(), about: Vec::new() }
    }

    /// The same symptom, which is about these values too.
    pub fn about(mut self, about: About<'_>) -> Symptom {
        self.about.extend(mention::entities(about));
        self
    }

    /// The same symptom in a situation that tells it from its other appearances. `describe` adds
    /// the situation to the text.
    pub fn within(self, situation: &str, describe: impl FnOnce(String) -> String) -> Symptom {
        Symptom { case: format!("{situation}/{}", self.case), text: describe(self.text), ..self }
    }
}

impl fmt::Display for Symptom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}
