//! Chooses the fault points of a start, and the order in which to try them.
//!
//! A start has hundreds of operations, and a campaign may have time for five. A kill leaves all
//! that was done before it, so a point matters by the half-done work that the next start would
//! find. Each kind of such [`Window`] takes turns with the others, and within a kind each family of
//! files does. So neither a thousand copied files nor a thousand commits hide one key.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;

use quorate_engine::NodeId;
use quorate_engine::campaign::{BranchPoint, PointClass, PointName};
use quorate_linux::fault_points::{FileOperation, OperationFilter, OperationKind};
use quorate_linux::kernel::start_log::{StartEntry, StartStep};
use quorate_linux::path_shapes::shape_of;
use quorate_linux::request_points::RequestPoint;

use crate::plan::requests::{is_read, name_of_request, verb_of};
use crate::plan::start_fault::EXIT;

/// Each costs a start, so only a long campaign gets through this many.
const MAX_POINTS: usize = 200;
/// By convention, no program counts on the contents of files with such a name or extension, or in
/// such a folder.
const DISPOSABLE_NAMES: [&str; 5] = ["log", "logs", "cache", ".cache", "__pycache__"];

/// What a kill just before a step leaves behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Window {
    /// A file that has its final name, but no contents.
    EmptyFile,
    /// Some transactions of a database, but not the next.
    BetweenCommits,
    /// A job's whole work, which is then done again.
    FinishedJob,
    /// Some files and folders, which may be taken for a sign that all are there.
    BetweenFiles,
    /// A lock, or a temporary file.
    Leftover,
    /// A part of a file, or of a transaction. MySQL does not roll back a change of a table.
    PartialChange,
    /// What another point leaves too, or what should not matter.
    Other,
}

impl Window {
    /// It gets one turn in this many. The numbers were chosen by judgement.
    fn period(self) -> usize {
        match self {
            Window::EmptyFile | Window::BetweenCommits => 1,
            Window::FinishedJob | Window::BetweenFiles => 2,
            Window::Leftover | Window::PartialChange => 3,
            Window::Other => 30,
        }
    }
}

/// The likeliest first.
pub(super) fn choose(log: &[&StartEntry]) -> Vec<(PointName, BranchPoint)> {
    let files = Files::of(log);
    let mut transactions = OpenTransactions::default();
    let mut windows = BTreeMap::<Window, BTreeMap<_, Vec<usize>>>::new();
    for (position, entry) in log.iter().enumerate() {
        let (window, family) = match &entry.step {
            StartStep::File(operation) => (files.window_before(operation), family_of(operation)),
            StartStep::Answer(point) => {
                (transactions.window_after(entry.node, point), verb_of(point).to_owned())
            }
            StartStep::Exit => (Window::FinishedJob, String::new()),
        };
        windows.entry(window).or_default().entry((entry.node, family)).or_default().push(position);
    }
    let mut turns = Vec::new();
    for (window, families) in windows {
        let positions = take_turns(families.into_values()).into_iter().zip(1..);
        turns.extend(positions.map(|(position, turn)| (turn * window.period(), window, position)));
    }
    turns.sort_unstable();
    turns.truncate(MAX_POINTS);
    turns.into_iter().map(|(.., it)| (name_of(log[it], &log[..it]), log[it].at)).collect()
}

/// One of each family, then a second of each, and so on.
fn take_turns(families: impl Iterator<Item = Vec<usize>>) -> Vec<usize> {
    let mut all = Vec::from_iter(families.flat_map(|it| bisected(&it).into_iter().enumerate()));
    all.sort_unstable();
    all.into_iter().map(|(_, position)| position).collect()
}

/// The middle, then the middles of both halves, and so on. So the widest window is met first.
fn bisected(items: &[usize]) -> Vec<usize> {
    let mut order = Vec::new();
    let mut parts = VecDeque::from([items]);
    while let Some(part) = parts.pop_front() {
        if let (before, [middle, after @ ..]) = part.split_at(part.len() / 2) {
            order.push(*middle);
            parts.extend([before, after]);
        }
    }
    order
}

/// One program mostly makes the files with one extension in one way.
fn family_of(operation: &FileOperation) -> String {
    let extension = shape_of(operation.path.extension().unwrap_or_default().as_ref());
    format!("{}/{}/{extension}", operation.program, operation.kind.name())
}

fn name_of(entry: &StartEntry, earlier: &[&StartEntry]) -> PointName {
    let earlier = earlier.iter().map(|it| &it.step);
    let (mut name, repeats) = match &entry.step {
        StartStep::File(operation) => {
            let shape = shape_of(&operation.path);
            let name = PointName::new(entry.node, operation.kind.name(), &shape);
            let filter = OperationFilter { kind: Some(operation.kind), path: Some(shape) };
            (
                name,
                earlier
                    .filter(|it| matches!(it, StartStep::File(it) if it.node == entry.node && filter.accepts(it)))
                    .count(),
            )
        }
        StartStep::Answer(point) => {
            let filter = point.filter();
            let repeats =
                earlier.filter(|it| matches!(it, StartStep::Answer(it) if filter.accepts(it)));
            (name_of_request(point), repeats.count())
        }
        StartStep::Exit => (PointName::new(entry.node, EXIT, ""), 0),
    };
    name.occurrence = Some(repeats as u32 + 1);
    name.with_class(PointClass::Start)
}

/// The callers that have begun a transaction of SQL or Redis, and not ended it.
#[derive(Default)]
struct OpenTransactions(BTreeSet<NodeId>);

impl OpenTransactions {
    fn window_after(&mut self, caller: NodeId, request: &RequestPoint) -> Window {
        match verb_of(request) {
            "BEGIN" | "START" | "MULTI" => _ = self.0.insert(caller),
            "COMMIT" | "END" | "ROLLBACK" | "EXEC" | "DISCARD" => _ = self.0.remove(&caller),
            _ => {}
        }
        if is_read(request) {
            Window::Other
        } else if self.0.contains(&caller) {
            Window::PartialChange
        } else {
            Window::BetweenCommits
        }
    }
}

/// What the whole start does to each file, by its inode.
#[derive(Default)]
struct Files {
    /// Those that are renamed or removed.
    temporary: BTreeSet<(NodeId, u64)>,
    syncs: BTreeMap<(NodeId, u64), usize>,
}

impl Files {
    fn of(log: &[&StartEntry]) -> Files {
        let mut files = Files::default();
        for entry in log {
            let StartStep::File(operation) = &entry.step else { continue };
            let file = (entry.node, operation.inode);
            match operation.kind {
                OperationKind::Rename | OperationKind::Remove => _ = files.temporary.insert(file),
                OperationKind::Sync => *files.syncs.entry(file).or_default() += 1,
                _ => {}
            }
        }
        files
    }

    fn window_before(&self, operation: &FileOperation) -> Window {
        use OperationKind::{
            Create, CreateFolder, Link, Remove, RemoveFolder, Rename, Symlink, Sync, Write,
        };
        let file = (operation.node, operation.inode);
        // A database survives a kill amid a transaction, so only its commits matter.
        let is_database = self.syncs.get(&file).is_some_and(|count| *count > 1);
        let is_temporary = self.temporary.contains(&file);
        match operation.kind {
            _ if is_disposable(&operation.path) => Window::Other,
            // Such a log need not be synced at each commit.
            Write if is_write_ahead_log(&operation.path) => Window::BetweenCommits,
            Sync if is_database && !is_temporary => Window::BetweenCommits,
            Remove if is_database => Window::Other,
            Rename | Remove | RemoveFolder => Window::Leftover,
            _ if is_temporary => Window::Other,
            Write if operation.old_len == 0 && !is_database => Window::EmptyFile,
            Write => Window::PartialChange,
            Create | CreateFolder | Link | Symlink => Window::BetweenFiles,
            _ => Window::Other,
        }
    }
}

fn is_write_ahead_log(path: &Path) -> bool {
    path.as_os_str().as_encoded_bytes().ends_with(b"wal")
}

fn is_disposable(path: &Path) -> bool {
    let mut names = path.iter().chain(path.extension());
    names.any(|name| DISPOSABLE_NAMES.iter().any(|it| name.eq_ignore_ascii_case(it)))
}
