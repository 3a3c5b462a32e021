//! The panics and the exceptions that wait for the end of their program. That end has more to say, and
//! may have an excuse.

use quorate_engine::campaign::Failure;
use quorate_engine::trace::Entity;
use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_linux::kernel::{JobId, OutputStream};

use crate::failures::early_exit::quote;

/// A little more than a command gets to end with one of its processes.
pub(super) const TIME_TO_END: Nanos = Nanos::from_millis(2_500);

/// The oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct PendingErrors(pub(super) Vec<Uncaught>);

#[derive(Clone, Debug)]
pub(super) struct Uncaught {
    pub(super) job: JobId,
    pub(super) node: NodeId,
    pub(super) at: WorldTime,
    /// As they were printed. A panic has its message in a second one.
    pub(super) lines: Vec<String>,
    /// The error in one line. That of a panic lacks the name of its thread, which varies.
    pub(super) text: String,
    /// The stream on which the message of a panic is about to come.
    pub(super) awaits_message: Option<OutputStream>,
    pub(super) fails_run: bool,
    pub(super) follows_disk_error: bool,
}

impl PendingErrors {
    /// A node has ended with an excuse, which is also one for the error that it has ended of.
    pub(super) fn excuse_end(&mut self, node: NodeId, now: WorldTime) {
        let is_last_words =
            |it: &Uncaught| it.follows_disk_error || now.since(it.at) <= TIME_TO_END;
        self.0.retain(|it| it.node != node || !is_last_words(it));
    }

    /// A service has given up its start, and is started again. Programs in Rust do that by a panic if
    /// a service that they need is not there yet.
    pub(super) fn excuse_failed_start(&mut self, node: NodeId, now: WorldTime) {
        for error in self.0.iter_mut().filter(|it| it.node == node) {
            error.fails_run &= now.since(error.at) > TIME_TO_END;
        }
    }

    /// A failure is set aside, and with it the errors that it quotes.
    pub(super) fn set_aside_with(&mut self, failure: &Failure) {
        let quotes = |line: &String| {
            let is_quote = |it: &Entity| matches!(it, Entity::Text(text) if text.contains(line));
            failure.about.iter().any(is_quote) || failure.message.contains(line)
        };
        self.0.retain(|error| !error.lines.iter().all(quotes));
    }
}

impl Uncaught {
    pub(super) fn add_message(&mut self, line: &str) {
        self.awaits_message = None;
        self.lines.push(quote(line));
        self.text.extend([" ", &quote(line)]);
    }
}
