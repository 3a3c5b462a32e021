//! The lines of the project's own source files within a binary, and the breakpoints that show which
//! of them run.
//!
//! The basic blocks of the search would not do for that. A thread may never return from a call amid
//! a block, and a table of jumps or an exception may lead into the middle of one.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash as _, Hasher as _};
use std::path::PathBuf;
use std::sync::{Arc, PoisonError};

use quorate_coverage::FileCoverage;
use quorate_world::DigestHasher;

use super::disassembly::ControlFlow;
use super::line_tables::{LineTable, Row};
use super::{Binary, Function, disassembly};
use crate::project_files::ProjectFiles;

/// Parts of the names of closures in Rust and C++, and of the wrappers that Go makes.
const UNNAMED: [&str; 6] = ["{closure", "{lambda", ".gowrap", ".deferwrap", "-range", ".cold"];

#[derive(Debug, Default)]
pub(crate) struct OwnLines {
    files: Vec<OwnFile>,
    /// The offset of each instruction at which a line begins, with the id of that line, in order.
    pub(crate) probes: Vec<(u32, u64)>,
}

#[derive(Debug, Default)]
struct OwnFile {
    path: PathBuf,
    /// The id of a line is this plus its number. It is another one in each build.
    first_id: u64,
    /// Its lines and functions, none of them reached.
    code: FileCoverage,
    /// The second line of each function by its first. Inlined code often lacks the first.
    bodies: BTreeMap<u32, u32>,
    /// For each line, the first lines of the functions that have code for it; 0 for another file's.
    compiled_into: BTreeMap<u32, BTreeSet<u32>>,
    /// Offsets with their lines.
    probes: Vec<(u32, u32)>,
}

impl Binary {
    pub(crate) fn own_lines(&self, project: &ProjectFiles) -> Arc<OwnLines> {
        let read = || match self.may_be_of_project() {
            true => Arc::new(OwnLines::of(self, project)),
            false => Arc::default(),
        };
        let mut known = self.own_lines.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(known.entry(project.directory.clone()).or_insert_with(read))
    }
}

impl OwnLines {
    fn of(binary: &Binary, project: &ProjectFiles) -> OwnLines {
        let is_wanted = |path: &str| project.may_have(path);
        let table = LineTable::of(binary, &is_wanted);
        let mut files = Vec::from_iter(table.files.iter().map(|_| OwnFile::default()));
        let wrappers = pointer_methods(binary);
        for function in &binary.contents().functions {
            let rows = rows_in(function, &table.rows);
            if rows.is_empty() {
                continue;
            }
            let flow = ControlFlow::of(binary.code(function), function.offset);
            add_function(&mut files, binary, function, rows, &flow);
            add_inlined_calls(&mut files, function, rows_in(function, &table.inlined), &flow);
            if let Some(wrapper) = wrappers.get(&function.symbol) {
                add_wrapper(&mut files, binary, function, rows, wrapper);
            }
        }
        let mut own = OwnLines::default();
        for (mut file, recorded) in files.into_iter().zip(&table.files) {
            let Some(path) = project.source_of(recorded.as_ref(), &file.code) else { continue };
            if binary.is_go() {
                file.drop_lines_lost_by_inlining();
            }
            let mut hasher = DigestHasher::new();
            (binary.checksum(), recorded, &file.probes).hash(&mut hasher);
            let first_id = hasher.finish() >> 1;
            let probes = std::mem::take(&mut file.probes);
            own.probes
                .extend(probes.into_iter().map(|(at, line)| (at, first_id + u64::from(line))));
            own.files.push(OwnFile { path, first_id, ..file });
        }
        own.probes.sort_unstable();
        own.probes.dedup();
        own
    }

    /// The ids of the lines that begin at an offset.
    pub(crate) fn ids_at(&self, offset: u32) -> impl Iterator<Item = u64> {
        let rest = &self.probes[self.probes.partition_point(|(at, _)| *at < offset)..];
        rest.iter().take_while(move |(at, _)| *at == offset).map(|(_, id)| *id)
    }

    /// Each file by its path, given which ids were reached.
    pub(crate) fn coverage(
        &self,
        is_reached: impl Fn(u64) -> bool,
    ) -> Vec<(PathBuf, FileCoverage)> {
        let of_file = |file: &OwnFile| {
            let has_run = |line: &u32| is_reached(file.first_id + u64::from(*line));
            let mut coverage = FileCoverage::default();
            for line in file.code.lines.keys() {
                coverage.add_line(*line, has_run(line));
            }
            for (line, (name, _)) in &file.code.functions {
                let is_entered = has_run(line) || file.bodies.get(line).is_some_and(has_run);
                coverage.add_function(*line, name, is_entered);
                coverage.add_line(*line, is_entered);
            }
            (file.path.clone(), coverage)
        };
        self.files.iter().map(of_file).collect()
    }
}

impl OwnFile {
    /// Go inlines in every ordinary build, and a line such as `return x` then leaves no instruction.
    /// The function's own copy has that line, but may never be called.
    fn drop_lines_lost_by_inlining(&mut self) {
        let compiled_into = std::mem::take(&mut self.compiled_into);
        let functions_of = |line: &u32| compiled_into.get(line).into_iter().flatten();
        // A function that begins at the second line is a closure, and no caller.
        let is_inlined = |first: &u32| {
            let body = self.bodies.get(first);
            body.is_some_and(|body| functions_of(body).any(|it| it != first && it != body))
        };
        self.code.lines.retain(|line, _| {
            functions_of(line).count() > 1 || !functions_of(line).any(is_inlined)
        });
    }
}

fn rows_in<'a>(function: &Function, rows: &'a [Row]) -> &'a [Row] {
    let position = |address| rows.partition_point(|row| row.address < address);
    &rows[position(function.address)..position(function.address + u64::from(function.len))]
}

/// A line that can have no breakpoint is left out, so that it is not called unreached.
fn add_function(
    files: &mut [OwnFile],
    binary: &Binary,
    function: &Function,
    rows: &[Row],
    flow: &ControlFlow,
) {
    let Some(first) = rows.first() else { return };
    for row in rows {
        let offset = function.offset + (row.address - function.address) as u32;
        if flow.can_break_at(offset) {
            files[row.file].code.add_line(row.line, false);
            let is_same_file = row.file == first.file && first.address == function.address;
            let into = files[row.file].compiled_into.entry(row.line).or_default();
            into.insert(if is_same_file { first.line } else { 0 });
            files[row.file].probes.push((offset, row.line));
            let entries = flow.side_entries(offset..offset.saturating_add(row.len));
            files[row.file].probes.extend(entries.map(|at| (at, row.line)));
        }
    }
    let name = binary.name_of(function);
    if first.address == function.address && flow.can_break_at(function.offset) && !is_unnamed(&name)
    {
        let file = &mut files[first.file];
        // Go puts the whole path of the package first.
        file.code.add_function(first.line, name.rsplit('/').next().unwrap_or_default(), false);
        let later = rows.iter().filter(|row| row.file == first.file && row.line > first.line);
        file.bodies.extend(later.map(|row| (first.line, row.line)).min());
    }
}

/// The line of an inlined call may own nothing but instructions on the callee's slow path. So the
/// callee's branches count for it. Other instructions do not, since the compiler moves them about.
fn add_inlined_calls(
    files: &mut [OwnFile],
    function: &Function,
    bodies: &[Row],
    flow: &ControlFlow,
) {
    for body in bodies {
        let offset = function.offset + (body.address - function.address) as u32;
        let branch = flow.first_branch(offset..offset.saturating_add(body.len));
        files[body.file].probes.extend(branch.map(|at| (at, body.line)));
    }
}

/// Go's methods `(*T).M` by the name `T.M`. If both exist, the first is a wrapper of the second.
fn pointer_methods(binary: &Binary) -> BTreeMap<String, &Function> {
    let value_name = |symbol: &str| {
        let (package, rest) = symbol.split_once(".(*")?;
        let (receiver, method) = rest.rsplit_once(").")?;
        Some(format!("{package}.{receiver}.{method}"))
    };
    if !binary.is_go() {
        return BTreeMap::new();
    }
    let functions = binary.contents().functions.iter();
    functions.filter_map(|it| Some((value_name(&it.symbol)?, it))).collect()
}

/// An interface calls a method through its wrapper, in which inlining may leave none of its lines.
/// Entering the wrapper reaches the method's first line, and all lines if it has no branch.
fn add_wrapper(
    files: &mut [OwnFile],
    binary: &Binary,
    method: &Function,
    rows: &[Row],
    wrapper: &Function,
) {
    if binary.hidden_byte(wrapper.offset).is_none() {
        return;
    }
    let is_straight = disassembly::blocks(binary.code(method), method.offset).len() == 1;
    for row in rows.iter().filter(|row| is_straight || row.address == method.address) {
        files[row.file].probes.push((wrapper.offset, row.line));
    }
}

/// A closure shares its first line with the function around it, so it does not count as a function.
fn is_unnamed(name: &str) -> bool {
    let is_of_go = name.split(".func").skip(1).any(|rest| rest.starts_with(char::is_numeric));
    is_of_go || UNNAMED.iter().any(|part| name.contains(part))
}
