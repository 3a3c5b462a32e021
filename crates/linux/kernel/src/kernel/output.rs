//! Cuts what a job prints into lines.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_world::WorldTime;
use serde::de::IgnoredAny;

use super::ids::{JobId, ProcessId, ThreadId};
use super::notices::{Execution, Notice, OutputStream};

/// A longer line is reported in parts.
pub(crate) const MAX_LINE_BYTES: usize = 64 << 20;

/// What all programs of a run may print together. A failing run keeps all of it.
const MAX_BYTES: usize = 512 << 20;
const MAX_LINES: usize = 2_000_000;

/// How much the programs of a run have printed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Printed {
    pub(super) bytes: usize,
    lines: usize,
}

impl Printed {
    /// The error names the limit that these bytes exceed.
    pub(crate) fn add(&mut self, bytes: &[u8]) -> Result<(), String> {
        self.bytes += bytes.len();
        self.lines += memchr::memchr_iter(b'\n', bytes).count();
        match (self.bytes > MAX_BYTES, self.lines > MAX_LINES) {
            (true, _) => Err(format!("{} MiB", MAX_BYTES >> 20)),
            (_, true) => Err(format!("{} million lines", MAX_LINES / 1_000_000)),
            _ => Ok(()),
        }
    }
}

/// A job's standard output or error.
#[derive(Clone, Debug)]
pub(crate) struct Output {
    pub(super) job: JobId,
    pub(super) stream: OutputStream,
    /// Whether it answers `isatty` as a terminal does. Otherwise it looks like a pipe.
    pub(crate) is_terminal: bool,
    /// The line that is not complete yet.
    line: Vec<u8>,
    /// When that has last grown.
    written: WorldTime,
    /// The program that has written last.
    pub(crate) writer: Option<Arc<Execution>>,
    /// Whether a process that might have completed it has been killed since.
    pub(super) is_cut: bool,
}

/// What a running job has printed since its last newline.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnfinishedLine {
    pub job: JobId,
    pub stream: OutputStream,
    pub text: String,
    /// When it has last grown.
    pub written: WorldTime,
    pub writer: Option<Arc<Execution>>,
}

impl Output {
    pub(crate) fn new(job: JobId, stream: OutputStream) -> Output {
        Output {
            job,
            stream,
            is_terminal: false,
            line: Vec::new(),
            written: WorldTime::ZERO,
            writer: None,
            is_cut: false,
        }
    }

    pub(crate) fn write(
        &mut self,
        bytes: &[u8],
        now: WorldTime,
        notices: &mut impl Extend<Notice>,
    ) {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let begins = self.line.is_empty();
            self.line.extend_from_slice(part);
            self.written = now;
            self.is_cut = false;
            if part.ends_with(b"\n") || self.line.len() > MAX_LINE_BYTES {
                notices.extend(self.flush());
            } else if begins && self.stream != OutputStream::Assertions {
                notices.extend([Notice::LineBegun { job: self.job }]);
            }
        }
    }

    pub(super) fn unfinished_line(&self) -> Option<UnfinishedLine> {
        let Output { job, stream, written, .. } = *self;
        let text = || String::from_utf8_lossy(&self.line).trim_end_matches(['\n', '\r']).to_owned();
        (!self.line.is_empty()).then(|| UnfinishedLine {
            job,
            stream,
            text: text(),
            written,
            writer: self.writer.clone(),
        })
    }

    pub(crate) fn flush(&mut self) -> Option<Notice> {
        let UnfinishedLine { job, stream, text: line, writer, .. } = self.unfinished_line()?;
        self.line = Vec::new();
        Some(match self.is_cut {
            true => Notice::CutLine { job, stream, line },
            false => Notice::Output { job, stream, line, writer },
        })
    }
}

/// Makes lines of what is written to a file of assertions.
#[derive(Clone, Debug)]
pub(crate) struct Tee {
    job: JobId,
    /// An SDK may write a line in many parts, without a lock. The first threads of all processes
    /// have one entry, since a script may let several programs write one line.
    by_thread: BTreeMap<Option<ThreadId>, Output>,
}

impl Tee {
    pub(super) fn new(job: JobId) -> Tee {
        Tee { job, by_thread: BTreeMap::new() }
    }

    pub(crate) fn output_of(&mut self, process: ProcessId, thread: ThreadId) -> &mut Output {
        let output = self.by_thread.entry(Some(thread).filter(|it| *it != process.first_thread()));
        output.or_insert_with(|| Output::new(self.job, OutputStream::Assertions))
    }

    /// The last lines that lack only their newline. A process may have ended within the others.
    pub(super) fn close(self) -> impl Iterator<Item = Notice> {
        let is_whole = |it: &Output| serde_json::from_slice::<IgnoredAny>(&it.line).is_ok();
        self.by_thread.into_values().filter(is_whole).filter_map(|mut output| output.flush())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_reported_whole_however_they_are_written() {
        let (job, stream) = (JobId(1), OutputStream::Error);
        let (mut output, mut notices) = (Output::new(job, stream), Vec::new());
        for part in ["on", "e\r\ntwo\nth", "ree"] {
            output.write(part.as_bytes(), WorldTime::ZERO, &mut notices);
        }
        notices.extend(output.flush());
        let line = |line: &str| Notice::Output { job, stream, line: line.to_owned(), writer: None };
        let begun = || Notice::LineBegun { job };
        assert_eq!(notices, [begun(), line("one"), line("two"), begun(), line("three")]);
    }

    #[test]
    fn many_short_lines_reach_a_limit() {
        let (mut printed, lines) = (Printed::default(), "y\n".repeat(MAX_LINES));
        assert_eq!(printed.add(lines.as_bytes()), Ok(()));
        assert_eq!(printed.add(b"y\n"), Err("2 million lines".to_owned()));
    }
}
