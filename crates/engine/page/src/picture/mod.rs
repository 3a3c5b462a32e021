//! The picture of a Raft cluster at each step: members against log indexes, and the network between
//! them. A run, a model's counterexample and a failed obligation of the proof all make one.
//!
//! A *frame* is the cluster after one step. This module has the data, and the scripts beside it draw
//! a frame.

mod of_run;

use std::collections::BTreeMap;
use std::io::{self, Write};

use serde::Serialize;

pub(crate) use self::of_run::of as of_run;
use crate::string_table::StringTable;
use crate::trace::replica::Replica;
use crate::{THEME, template};

pub(crate) const STYLE: &str = include_str!("picture.css");
/// The scripts that show a [`Picture`], after `common.js`.
pub(crate) const SCRIPT: &str = concat!(
    include_str!("frames.js"),
    include_str!("logs.js"),
    include_str!("network.js"),
    include_str!("player.js"),
    include_str!("picture.js"),
);

/// A cluster through time. Frames and texts are known by their indexes.
#[derive(Debug, Default, Serialize)]
pub struct Picture {
    /// The names of the nodes, of which the members are the first.
    names: Vec<String>,
    /// Whether the frames have times and clocks, and not only an order.
    is_timed: bool,
    frames: Frames,
    texts: StringTable,
    /// The states of each member, in the order of time.
    members: Vec<Vec<State>>,
    /// In the order in which they were sent.
    messages: Vec<Message>,
    faults: Vec<Fault>,
    cuts: Vec<Cut>,
    /// The requests of entries in words, by `index/term`.
    requests: BTreeMap<String, u32>,
    violation: Option<Violation>,
    /// The frames that explain the violation, each with a sentence.
    cause: Vec<(usize, String)>,
}

/// Columns with an entry for each frame.
#[derive(Debug, Default, Serialize)]
struct Frames {
    time: Vec<u64>,
    step: Vec<Option<u64>>,
    node: Vec<Option<u32>>,
    text: Vec<u32>,
    /// By how many microseconds the clock of the node is ahead.
    clock: Vec<i64>,
}

#[derive(Debug, Serialize)]
struct State {
    since: usize,
    /// If so, `replica` is what it had before.
    is_down: bool,
    #[serde(flatten)]
    replica: Replica,
}

/// The frames from `begins` to the last one before `ends`.
#[derive(Clone, Copy, Debug, Serialize)]
struct During {
    begins: usize,
    ends: usize,
}

#[derive(Debug, Serialize)]
struct Message {
    from: u32,
    to: u32,
    /// Its number on that link.
    number: u64,
    text: u32,
    is_lost: bool,
    #[serde(flatten)]
    in_flight: During,
}

#[derive(Debug, Serialize)]
struct Fault {
    text: String,
    /// The member that it pauses.
    pauses: Option<u32>,
    #[serde(flatten)]
    active: During,
}

/// A link between members that carries nothing in this direction.
#[derive(Debug, Serialize)]
struct Cut {
    from: u32,
    to: u32,
    #[serde(flatten)]
    cut: During,
}

/// What contradicts what, and the frame that shows it best.
#[derive(Debug, Default, Serialize)]
struct Violation {
    frame: usize,
    members: Vec<u32>,
    /// Ranges of log indexes.
    entries: Vec<(u64, u64)>,
    operations: Vec<Operation>,
}

#[derive(Debug, Serialize)]
struct Operation {
    client: String,
    /// The member that the client has asked.
    member: Option<u32>,
    request: String,
    /// The frame in which it did so.
    asked: usize,
    /// The frame of the answer, and the answer in words.
    answer: Option<(usize, String)>,
    is_wrong: bool,
}

/// What a page says above its picture.
#[derive(Clone, Debug, Default, Serialize)]
pub struct Caption {
    /// What the picture is of.
    pub title: String,
    /// The verdict, and then what was expected and any details.
    pub sentences: Vec<String>,
    /// Whether nothing is wrong.
    pub is_sound: bool,
}

impl Picture {
    /// A picture without frames, of members with these names, and without time.
    #[must_use]
    pub fn new(names: Vec<String>) -> Picture {
        Picture { members: names.iter().map(|_| Vec::new()).collect(), names, ..Picture::default() }
    }

    /// Adds a frame: a step in words, all members after it, and the senders, receivers and texts of
    /// the messages that are in flight then.
    pub fn push(&mut self, step: &str, members: Vec<Replica>, messages: &[(u32, u32, String)]) {
        let frame = self.frames.time.len();
        self.frames.time.push(frame as u64);
        self.frames.step.push(Some(frame as u64));
        self.frames.node.push(None);
        self.frames.text.push(self.texts.intern(step));
        self.frames.clock.push(0);
        for (states, replica) in self.members.iter_mut().zip(members) {
            if states.last().is_none_or(|before| before.replica != replica) {
                states.push(State { since: frame, is_down: false, replica });
            }
        }
        for (from, to, text) in messages {
            let in_flight = During { begins: frame, ends: frame + 1 };
            let text = self.texts.intern(text);
            let message =
                Message { from: *from, to: *to, number: 0, text, is_lost: false, in_flight };
            self.messages.push(message);
        }
        self.cause.push((frame, step.to_owned()));
    }

    /// Says that the links from these senders to these receivers carry nothing in the last frame.
    pub fn cut(&mut self, links: &[(u32, u32)]) {
        let ends = self.frames.time.len();
        let cut = During { begins: ends.saturating_sub(1), ends };
        self.cuts.extend(links.iter().map(|&(from, to)| Cut { from, to, cut }));
    }

    /// Says that the last frame violates a property, and which members show that.
    pub fn end_with_violation(&mut self, members: Vec<u32>) {
        let frame = self.frames.time.len().saturating_sub(1);
        self.violation = Some(Violation { frame, members, ..Violation::default() });
    }

    /// Writes a page that has only this picture, and opens from disk.
    ///
    /// # Errors
    /// If `out` cannot be written.
    pub fn write_page(&self, caption: &Caption, out: &mut impl Write) -> io::Result<()> {
        let data = template::pack(&serde_json::json!({ "caption": caption, "picture": self }))?;
        write_bare_page(&caption.title, "", &data, include_str!("alone.js"), out)
    }
}

/// Writes the page around a picture, whose `script` has to bring the data and show it.
///
/// # Errors
/// If `out` cannot be written.
pub fn write_scripted_page(
    title: &str,
    style: &str,
    script: &str,
    out: &mut impl Write,
) -> io::Result<()> {
    write_bare_page(title, style, "", script, out)
}

fn write_bare_page(
    title: &str,
    style: &str,
    data: &str,
    script: &str,
    out: &mut impl Write,
) -> io::Result<()> {
    let parts = [
        ("TITLE", &*template::escaped(title)),
        ("STYLE", &[THEME, include_str!("../page.css"), STYLE, style].concat()),
        ("DATA", data),
        ("SCRIPT", &[include_str!("../common.js"), SCRIPT, script].concat()),
    ];
    template::fill(include_str!("alone.html"), &parts, out)
}
