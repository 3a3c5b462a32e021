//! Reads the `trace.jsonl` of a run's folder, and of a long one only what a window keeps.
#![expect(clippy::disallowed_types, reason = "it reads a run's file")]

use std::fs::File;
use std::io::{BufRead as _, BufReader};
use std::path::{Path, PathBuf};

use quorate_base::{Error, files};
use quorate_page::long_trace::{StepTimes, Window};
use quorate_page::trace::TraceEvent;

/// An event has at most one request or answer, and the state of one member.
pub const MAX_TRACE_LINE_MIB: u64 = 32;

#[derive(Default)]
pub(crate) struct TraceFile {
    path: PathBuf,
    pub(crate) times: StepTimes,
    /// The time of the last event.
    pub(crate) end: Option<u64>,
    /// `None` if they would take too much memory, so that each use reads the file again.
    events: Option<Vec<TraceEvent>>,
}

impl TraceFile {
    /// It is empty if the folder has no trace.
    pub(crate) fn in_folder(folder: &Path) -> Result<TraceFile, Error> {
        let path = folder.join("trace.jsonl");
        let (mut times, mut end, mut events) = (StepTimes::default(), None, Some(Vec::new()));
        for event in read(&path) {
            let event = event?;
            times.add(&event);
            end = Some(event.time);
            match &mut events {
                Some(events) if !times.is_long() => events.push(event),
                _ => events = None,
            }
        }
        Ok(TraceFile { path, times, end, events })
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.end.is_none()
    }

    /// All events, or what a window keeps of them.
    pub(crate) fn into_events(self, window: Option<&Window>) -> Result<Vec<TraceEvent>, Error> {
        match (self.events, window) {
            (Some(events), None) => Ok(events),
            (None, None) => read(&self.path).collect(),
            (_, Some(window)) => {
                let mut ended = Ok(());
                let events = read(&self.path).map_while(|it| it.map_err(|it| ended = Err(it)).ok());
                let kept = window.cut(events);
                ended.map(|()| kept)
            }
        }
    }
}

fn read(path: &Path) -> impl Iterator<Item = Result<TraceEvent, Error>> {
    let failed = |error: &dyn std::fmt::Display| Error::new(format!("{}: {error}", path.display()));
    lines(path).map(move |line| {
        let line = line.map_err(|error| failed(&error))?;
        serde_json::from_str(&line).map(TraceEvent::compacted).map_err(|error| failed(&error))
    })
}

/// A file that an editor has saved in another encoding is decoded whole.
fn lines(path: &Path) -> Box<dyn Iterator<Item = std::io::Result<String>>> {
    if let Ok(mut file) = File::open(path).map(BufReader::new)
        && file.fill_buf().is_ok_and(|start| start.starts_with(b"{\""))
    {
        return Box::new(files::lines_within(file, MAX_TRACE_LINE_MIB));
    }
    let text = files::read(path).unwrap_or_default();
    Box::new(Vec::from_iter(text.lines().map(|line| Ok(line.to_owned()))).into_iter())
}
