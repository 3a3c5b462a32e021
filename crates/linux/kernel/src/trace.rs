//! Collects the events of a run, if they are wanted.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use nix::errno::Errno;
use quorate_world::trace::capture::Connection;
use quorate_world::trace::{DiskAction, DiskOperation, DiskOutcome, Kind, TraceEvent};
use quorate_world::{NodeId, WorldTime};

use crate::DATA_DIRECTORY;
use crate::capture::Capture;
use crate::written_bytes::WrittenBytes;

const SYSTEM_FOLDERS: [&str; 3] = ["/proc/", "/sys/", "/etc/"];
/// Parts of the paths at which Python, pytest and the JVM keep files for themselves.
const RUNTIME_CACHES: [&str; 4] =
    ["__pycache__", ".pytest_cache", "pytest-cache-files", "hsperfdata_"];

#[derive(Clone, Debug)]
pub struct Trace {
    events: Option<Vec<TraceEvent>>,
    steps: u64,
    pub(crate) capture: Option<Capture>,
    /// If it is set, only about this many events are kept from the beginning and from the end.
    pub max_events_at_each_end: Option<usize>,
    /// Whether files that lie on no disk, such as those in `/tmp`, are traced too.
    pub has_all_files: bool,
    /// Whether the bytes of writes to files are kept.
    pub has_written_bytes: bool,
    written: WrittenBytes,
    /// When each port was first bound by its number.
    pub named_ports: BTreeMap<u16, WorldTime>,
}

impl Trace {
    pub(crate) fn new(is_on: bool) -> Trace {
        Trace {
            events: is_on.then(Vec::new),
            steps: 0,
            capture: is_on.then(Capture::default),
            max_events_at_each_end: None,
            has_all_files: false,
            has_written_bytes: false,
            written: WrittenBytes::default(),
            named_ports: BTreeMap::new(),
        }
    }

    pub(crate) fn is_on(&self) -> bool {
        self.events.is_some()
    }

    /// Whether the operations on a file are traced.
    pub(crate) fn has_file(&self, is_on_disk: bool) -> bool {
        self.is_on() && (is_on_disk || self.has_all_files)
    }

    pub(crate) fn bind(&mut self, now: WorldTime, port: u16) {
        if self.is_on() {
            self.named_ports.entry(port).or_insert(now);
        }
    }

    pub fn take(&mut self) -> Vec<TraceEvent> {
        self.events.take().unwrap_or_default()
    }

    pub fn take_connections(&mut self) -> Vec<Arc<Connection>> {
        self.capture.take().unwrap_or_default().connections
    }

    /// The beginnings of the latest writes to files, each with its step.
    pub fn take_written_bytes(&mut self) -> Vec<(u64, Arc<[u8]>)> {
        std::mem::take(&mut self.written).writes.into()
    }

    /// Keeps the bytes of a write, if it has entered the trace as this step.
    pub(crate) fn add_written_bytes(&mut self, step: u64, bytes: &[u8]) {
        if self.has_written_bytes && step < self.steps {
            self.written.add(step, bytes);
        }
    }

    pub(crate) fn next_step(&self) -> u64 {
        self.steps
    }

    pub(crate) fn last_step(&self) -> u64 {
        self.steps.saturating_sub(1)
    }

    /// Adds an event that belongs to no node.
    pub fn event(&mut self, now: WorldTime, kind: impl FnOnce() -> Kind) {
        if let Some(events) = &mut self.events {
            events.push(TraceEvent::of_world(now.as_nanos(), kind()));
        }
    }

    pub fn step(
        &mut self,
        now: WorldTime,
        node: NodeId,
        kind: Kind,
        fill: impl FnOnce(&mut TraceEvent),
    ) {
        let Some(events) = &mut self.events else { return };
        let mut step = TraceEvent::of_node(now.as_nanos(), self.steps, node.0, kind);
        fill(&mut step);
        events.push(step.compacted());
        self.steps += 1;
        if let Some(kept) = self.max_events_at_each_end.filter(|kept| events.len() > 3 * kept) {
            let text = "some steps are left out here, since there are too many".to_owned();
            let gap = TraceEvent::of_world(events[kept].time, Kind::Note { text });
            events.splice(kept..events.len() - kept, [gap]);
            // A stream cannot be decoded without its middle, and keeping that would lift the limit.
            self.capture = None;
        }
    }

    pub(crate) fn disk(
        &mut self,
        now: WorldTime,
        node: NodeId,
        mut operation: DiskOperation,
        failure: Option<Errno>,
    ) {
        if let Some(errno) = failure {
            operation.fate = Some(DiskOutcome::Failed);
            operation.error = Some(format!("{errno:?}"));
        } else if is_housekeeping(&operation) {
            return;
        }
        self.step(now, node, Kind::Run, |step| step.disk.push(operation));
    }
}

/// Whether a runtime only looks at the system, loads a library, or keeps a cache of its own. Each
/// start repeats that, and it would bury the program's own files in every view of the trace, not
/// only in a report's steps.
fn is_housekeeping(operation: &DiskOperation) -> bool {
    let is_of_system = SYSTEM_FOLDERS.iter().any(|folder| operation.path.starts_with(folder));
    let is_library = Path::new(&operation.path).extension().is_some_and(|it| it == "so");
    operation.action == DiskAction::Read && (is_of_system || is_library)
        || RUNTIME_CACHES.iter().any(|name| operation.path.contains(name))
}

/// A path as the trace has it: from the data directory on.
pub(crate) fn shown_path(path: &Path) -> String {
    match path.strip_prefix(DATA_DIRECTORY) {
        Ok(relative) if relative.as_os_str().is_empty() => ".".to_owned(),
        relative => relative.unwrap_or(path).display().to_string(),
    }
}
