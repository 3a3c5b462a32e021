//! Reads histories in any format, encoding and compression. This module owns the files; the crate
//! `history` parses them.
#![expect(clippy::disallowed_methods, clippy::disallowed_types, reason = "histories are files")]

use std::cell::RefCell;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind, Read};
use std::path::{Path, PathBuf};

use quorate_base::Error;
use quorate_base::program_name::quorate;
use quorate_base::user_text::shell_path;
use quorate_history::{
    Event, FileFormat, Header, History, Problem, ReadError, Reader, Remarks, ReportFile,
    WorkloadKind,
};

use crate::decompress_and_decode::decode;
use crate::jepsen_store;
use crate::memory_budget::MemoryBudget;
use crate::unchecked_input_notes::{notes, report_lines};

const READ_BUFFER_BYTES: usize = 1 << 18;

/// Smaller files are read as a whole at once.
pub(crate) const MIN_STREAMING_BYTES: u64 = 16 << 20;

/// The name of the file in messages.
pub fn name_of(file: &Path) -> String {
    if file == Path::new("-") { "standard input".to_owned() } else { file.display().to_string() }
}

/// Reads a history from a file, from standard input (`-`), or from the folder of a report; in the
/// format that the content shows, unless one is given.
///
/// # Errors
/// If it is no history, has no operation, or does not fit into the free memory.
pub fn read(file: &Path, format: Option<FileFormat>) -> Result<History, Error> {
    read_as(file, format, None)
}

/// Like [`read`], for a history of a workload that the file does not name.
///
/// # Errors
/// Like [`read`], and if the operations are not the workload's.
pub fn read_as(
    file: &Path,
    format: Option<FileFormat>,
    workload: Option<WorkloadKind>,
) -> Result<History, Error> {
    read_noting(file, format, workload, MemoryBudget::free(), &mut Remarks::default())
}

/// Like [`read_as`], and also returns a line for each part that was skipped, moved or assumed.
///
/// # Errors
/// Like [`read_as`].
pub fn read_with_notes(
    file: &Path,
    format: Option<FileFormat>,
    workload: Option<WorkloadKind>,
) -> Result<(History, Vec<String>), Error> {
    let (name, mut remarks) = (name_of(file), Remarks::default());
    let history = read_noting(file, format, workload, MemoryBudget::free(), &mut remarks)?;
    let mut all = notes(&name, &remarks, false);
    all.extend(
        report_lines(&remarks).iter().map(|(label, text)| format!("{name}: {label} {text}")),
    );
    Ok((history, all))
}

/// Like [`read_as`], and adds remarks about the parts that were not read.
pub(crate) fn read_noting(
    file: &Path,
    format: Option<FileFormat>,
    workload: Option<WorkloadKind>,
    budget: MemoryBudget,
    remarks: &mut Remarks,
) -> Result<History, Error> {
    let name = name_of(file);
    if file == Path::new("-") {
        return read_from(&name, io::stdin().lock(), format, workload, budget, remarks);
    }
    if file.is_dir() {
        let report = read_report(file, format, budget, remarks)?;
        return as_workload(&name, report, workload);
    }
    let open = File::open(file).and_then(|open| budget.after(open.metadata()?.len()).map(|_| open));
    let open = open.map_err(|error| Error::unreadable(file, &error))?;
    read_from(
        &name,
        BufReader::with_capacity(READ_BUFFER_BYTES, open),
        format,
        workload,
        budget,
        remarks,
    )
    .map_err(|error| jepsen_store::refusal(file).unwrap_or(error))
}

/// Reinterprets a parsed history as the workload that the caller chose.
pub(crate) fn as_workload(
    name: &str,
    history: History,
    workload: Option<WorkloadKind>,
) -> Result<History, Error> {
    let Some(workload) = workload else { return Ok(history) };
    let misfit =
        || Error::with_remedy(format!("{name} is no history of {workload}"), "leave --model out");
    history.judged_as(workload).ok_or_else(misfit)
}

/// Streams the events of a large file in our own format, with its header. Returns `None` for any
/// other file; [`read`] reports what is wrong with it. `remarks` are complete once the events end.
pub(crate) fn stream(
    file: &Path,
    remarks: &RefCell<Remarks>,
) -> Option<(Header, impl Iterator<Item = Result<Event, Error>>)> {
    let open = File::open(file).ok()?;
    let is_large =
        open.metadata().is_ok_and(|data| data.is_file() && data.len() >= MIN_STREAMING_BYTES);
    let input = is_large.then(|| BufReader::with_capacity(READ_BUFFER_BYTES, open))?;
    let mut reader = Reader::new(decode(input, MemoryBudget::UNLIMITED).ok()?).ok()?;
    // Only linearizability is judged while reading.
    let header = reader.header().clone();
    if header.consistency().is_some()
        || header.own_rules().is_some()
        || !header.not_judged().is_empty()
    {
        return None;
    }
    let name = name_of(file);
    let events = std::iter::from_fn(move || {
        let event = reader.next();
        if event.is_none() {
            remarks.replace(reader.remarks().clone());
        }
        Some(event?.map_err(|error| in_file(&name, &error)))
    });
    Some((header, events))
}

pub(crate) fn read_from(
    name: &str,
    input: impl BufRead,
    format: Option<FileFormat>,
    workload: Option<WorkloadKind>,
    budget: MemoryBudget,
    remarks: &mut Remarks,
) -> Result<History, Error> {
    let input =
        decode(input, budget).map_err(|error| Error::unreadable(Path::new(name), &error))?;
    let history = History::read_as(input, format, workload, name, remarks);
    let history = history.map_err(|error| in_file(name, &error))?;
    // The import turns the dequeues of a queue that never had an element into notes.
    if history.operations() > 0 || history.header().workload() == Some(WorkloadKind::Queue) {
        return Ok(history);
    }
    // An empty history cannot be judged.
    let (what, remedy) = match format {
        Some(format) => (
            format!("{name} holds no operation, read as {}", format.name()),
            "leave --input-format out, and the content shows the format",
        ),
        None if history.header().source.get("format").is_some_and(|it| it == "jepsen-log") => (
            format!("{name} holds no operation"),
            "check that the test got to its operations; if it logs none, name its history.edn",
        ),
        None if !history.events().is_empty() => (
            format!("{name} holds no operation, only faults or notes"),
            "name the history of a run in which clients have made requests",
        ),
        None => (
            format!("{name} holds no operation"),
            "check that the file is a history, and is not truncated",
        ),
    };
    Err(Error::with_remedy(what, remedy))
}

/// Reads a report of etcd's robustness tests from a folder.
fn read_report(
    folder: &Path,
    format: Option<FileFormat>,
    budget: MemoryBudget,
    remarks: &mut Remarks,
) -> Result<History, Error> {
    let name = folder.display();
    if let Some(format) = format.filter(|f| *f != FileFormat::EtcdReport) {
        let what = format!("{name} is a folder, and {} is the format of a file", format.name());
        return Err(Error::with_remedy(what, "name the file, or leave --input-format out"));
    }
    let files = report_files(folder, budget).map_err(|error| Error::unreadable(folder, &error))?;
    if files.is_empty() {
        return Err(Error::with_remedy(
            format!(
                "{name} is a folder, and no report of etcd's robustness tests, in which there are \
                 files like client-1/operations.json"
            ),
            match history_below(folder) {
                Some(file) => {
                    format!("name a file, as in: {} check {}", quorate(), shell_path(file))
                }
                None => {
                    "there is no history in it either: name another folder, or a file".to_owned()
                }
            },
        ));
    }
    History::read_report_noting(&files, &name.to_string(), remarks)
        .map_err(|error| in_file(&folder.join(error.file).display().to_string(), &error.error))
}

/// Whether a folder has a report of etcd's robustness tests.
pub fn is_report(folder: &Path) -> bool {
    report_files(folder, MemoryBudget::free()).is_ok_and(|files| !files.is_empty())
}

/// A file that looks like a history, in a folder or in one of its folders; there may be none.
pub fn history_below(folder: &Path) -> Option<PathBuf> {
    history_in(folder).or_else(|| {
        let entries = fs::read_dir(folder).ok()?;
        let mut folders: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
        folders.sort();
        folders.iter().find_map(|folder| history_in(folder))
    })
}

/// The file that looks like a history in a folder; Jepsen's names come first.
fn history_in(folder: &Path) -> Option<PathBuf> {
    let jepsens = [
        "history.edn",
        "history.txt",
        "jepsen.log",
        "history.jsonl",
        "history.json",
        "latest/history.edn",
    ];
    let named = jepsens.into_iter().map(|name| folder.join(name)).find(|file| file.is_file());
    let with_ending = |ending: &str| {
        let files = fs::read_dir(folder).ok()?.flatten().map(|file| file.path());
        files.filter(|file| file.extension().is_some_and(|own| own == ending)).min()
    };
    named.or_else(|| ["jsonl", "edn", "log", "json"].into_iter().find_map(with_ending))
}

fn report_files(folder: &Path, mut budget: MemoryBudget) -> io::Result<Vec<ReportFile>> {
    let mut clients: Vec<PathBuf> = Vec::new();
    for entry in fs::read_dir(folder)? {
        let name = entry?.file_name();
        if name.to_str().is_some_and(|name| name.starts_with("client-")) {
            clients.push(name.into());
        }
    }
    // By number: client-2 comes before client-10.
    clients.sort_by_key(|client| (client.as_os_str().len(), client.clone()));
    let mut files = Vec::new();
    for client in clients {
        for kind in ["operations.json", "watch.json"] {
            let name = client.join(kind);
            match read_text(&folder.join(&name), &mut budget) {
                Ok(text) => files.push(ReportFile { name: name.display().to_string(), text }),
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                Err(error) => {
                    let what = format!("{}: {error}", name.display());
                    return Err(io::Error::new(error.kind(), what));
                }
            }
        }
    }
    Ok(files)
}

/// Reads a whole file in any encoding, and charges it to the budget.
fn read_text(file: &Path, budget: &mut MemoryBudget) -> io::Result<String> {
    let mut text = String::new();
    decode(BufReader::new(File::open(file)?), *budget)?.read_to_string(&mut text)?;
    *budget = budget.after(text.len() as u64)?;
    Ok(text)
}

fn in_file(name: &str, error: &ReadError) -> Error {
    match error {
        ReadError::Line { line, column, problem } => {
            let column = column.map_or(String::new(), |column| format!("{column}:"));
            let what = format!("{name}:{line}:{column} {problem}");
            match problem {
                Problem::UnknownFormat => {
                    Error::with_remedy(what, "if it is one of them, say which with --input-format")
                }
                _ => Error::new(what),
            }
        }
        ReadError::Io { source, .. } if source.kind() == ErrorKind::OutOfMemory => {
            Error::unreadable(Path::new(name), source)
        }
        other => Error::new(format!("{name}: {other}")),
    }
}
