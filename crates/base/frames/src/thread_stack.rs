//! Where a thread stands, in any language.

use crate::frame::Frame;
use crate::text::contains_any;

/// In the words of Go and Java.
const BLOCKED_STATES: [&str; 3] = ["Mutex.", "chan send", "blocked"];

/// A thread, and the frames of the project's own code in its stack.
#[derive(Debug, PartialEq, Eq)]
pub struct ThreadStack {
    pub name: String,
    /// What it waits for.
    pub state: String,
    /// Each is `function (file:line)`, and the innermost comes first.
    pub frames: Vec<String>,
}

impl ThreadStack {
    pub(crate) fn new<'a>(
        name: &str,
        state: &str,
        frames: impl Iterator<Item = Frame<'a>>,
    ) -> ThreadStack {
        let frames = frames.filter(Frame::is_own).map(|it| it.to_string()).collect();
        ThreadStack { name: name.to_owned(), state: state.to_owned(), frames }
    }

    /// Whether it waits for a lock or for room in a channel, as no idle thread does.
    pub fn is_blocked(&self) -> bool {
        contains_any(&self.state, &BLOCKED_STATES)
    }

    /// The test that the thread runs, by the conventions for their names.
    pub fn test(&self) -> Option<&str> {
        let (function, _) = self.frames.last()?.split_once(" (")?;
        let (owner, name) = function.rsplit_once('.').unwrap_or(("", function));
        if name.starts_with("Test") && name != "TestMain"
            || owner.is_empty() && name.starts_with("test")
        {
            return Some(name);
        }
        let is_method = owner.trim_end_matches('s').ends_with("Test") && !name.contains('$');
        is_method.then_some(function)
    }
}
