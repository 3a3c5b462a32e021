//! Joins the halves of calls to lines, and sends each line once.
//!
//! A run that finds an endless turn begins again, and its last few steps then go otherwise. So a
//! line is held until its step is certain, and a later attempt is silent up to that step.

use std::collections::VecDeque;
use std::sync::mpsc::SyncSender;

use crate::kernel::ids::ThreadId;
use crate::strace_line::StraceLine;

#[derive(Debug)]
pub(super) enum Part {
    Whole,
    /// The first half of a call that waits.
    Unfinished,
    Resumed {
        name: String,
    },
}

#[derive(Debug)]
pub(super) struct Printer {
    lines: SyncSender<StraceLine>,
    /// Each with its step and its thread. The `tid` of a line is unique only in its container.
    held: VecDeque<(u64, ThreadId, Part, StraceLine)>,
    released_before: u64,
    /// A first half, which shares its line with the second if nothing comes between them.
    unfinished: Option<(ThreadId, StraceLine)>,
    pub(super) is_reader_gone: bool,
}

impl Printer {
    pub(super) fn new(lines: SyncSender<StraceLine>) -> Printer {
        Printer {
            lines,
            held: VecDeque::new(),
            released_before: 0,
            unfinished: None,
            is_reader_gone: false,
        }
    }

    pub(super) fn push(&mut self, step: u64, thread: ThreadId, part: Part, line: StraceLine) {
        if step >= self.released_before {
            self.held.push_back((step, thread, part, line));
        }
    }

    pub(super) fn release_before(&mut self, step: u64) {
        self.released_before = self.released_before.max(step);
        while self.held.front().is_some_and(|(own, ..)| *own < step)
            && let Some((_, thread, part, line)) = self.held.pop_front()
        {
            self.print(thread, part, line);
        }
    }

    pub(super) fn begin_again(&mut self) {
        self.held.clear();
    }

    pub(super) fn finish(mut self) {
        self.release_before(u64::MAX);
        self.send_unfinished();
    }

    fn print(&mut self, thread: ThreadId, part: Part, line: StraceLine) {
        if matches!(part, Part::Resumed { .. })
            && let Some((_, first)) = self.unfinished.take_if(|(own, _)| *own == thread)
        {
            return self.send(StraceLine { text: first.text + &line.text, ..first });
        }
        self.send_unfinished();
        match part {
            Part::Whole => self.send(line),
            Part::Unfinished => self.unfinished = Some((thread, line)),
            Part::Resumed { name } => {
                self.send(StraceLine {
                    text: format!("<... {name} resumed>{}", line.text),
                    ..line
                });
            }
        }
    }

    fn send_unfinished(&mut self) {
        if let Some((_, line)) = self.unfinished.take() {
            self.send(StraceLine { text: line.text + " <unfinished ...>", ..line });
        }
    }

    fn send(&mut self, line: StraceLine) {
        self.is_reader_gone = self.lines.send(line).is_err();
    }
}
