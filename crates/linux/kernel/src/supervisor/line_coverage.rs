//! Watches the project's own lines in compiled programs, and finds the source files for all lines
//! that a campaign has executed.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use quorate_coverage::{FileCoverage, LineHits, SourceCoverage};
use quorate_world::NodeId;

use super::code_map::Code;
use crate::binary::{Binary, OwnLines};
use crate::project_files::ProjectFiles;
use crate::tracee::Tracee;

/// Only the lines that no run has reached have breakpoints, so a campaign pays for each about once.
#[derive(Clone, Debug)]
pub struct LineWatch {
    project: Arc<ProjectFiles>,
    /// It has the ids of the lines that earlier runs have reached.
    known: Arc<BTreeSet<u64>>,
    /// The machines below this one are watched.
    pub(super) machines: NodeId,
    pub(super) hits: LineHits,
}

impl LineWatch {
    /// `directory` is the project's folder.
    pub fn new(directory: &Path, known: Arc<BTreeSet<u64>>, machines: NodeId) -> LineWatch {
        LineWatch {
            project: ProjectFiles::at(directory),
            known,
            machines,
            hits: LineHits::default(),
        }
    }

    /// Returns the offsets that need a breakpoint. It removes those of a checkpoint whose lines are
    /// known by now, so the caller has to set all breakpoints of other kinds afterwards.
    pub(super) fn watch(&mut self, code: &mut Code, tracee: &Tracee) -> Vec<u32> {
        let lines = self.lines_of(&code.binary);
        let mut wanted = self.unknown_offsets(&lines);
        let earlier = std::mem::replace(&mut code.line_breakpoints, wanted.as_slice().into());
        let stale = earlier.iter().filter(|it| wanted.binary_search(it).is_err());
        let original = |at: &u32| code.address_of(*at).zip(code.binary.byte_at(*at));
        tracee.write_code_bytes(&Vec::from_iter(stale.filter_map(original)));
        wanted.retain(|it| earlier.binary_search(it).is_err());
        code.lines = Some(lines);
        wanted
    }

    /// The project's lines in a binary, which counts as watched from now on.
    pub(super) fn lines_of(&mut self, binary: &Binary) -> Arc<OwnLines> {
        let lines = binary.own_lines(&self.project);
        if !lines.probes.is_empty() {
            self.hits.programs.insert(binary.path.display().to_string());
        }
        lines
    }

    /// Where the lines begin that no run has reached, in order.
    pub(super) fn unknown_offsets(&self, lines: &OwnLines) -> Vec<u32> {
        let is_known = |id| self.known.contains(id) || self.hits.ids.contains(id);
        lines.probes.iter().filter(|(_, id)| !is_known(id)).map(|(offset, _)| *offset).collect()
    }
}

/// Code whose source cannot be found is not the project's.
pub fn source_coverage(directory: &Path, hits: &LineHits) -> SourceCoverage {
    let project = ProjectFiles::at(directory);
    let mut sources = SourceCoverage::default();
    let mut files = Vec::new();
    for binary in hits.programs.iter().filter_map(|path| Binary::at(path.as_ref())) {
        let lines = binary.own_lines(&project);
        // No id fits a program that has been built anew since the runs.
        if lines.probes.iter().any(|(_, id)| hits.ids.contains(id)) {
            sources.programs.insert(binary.name.clone());
            files.extend(lines.coverage(|id| hits.ids.contains(&id)));
        }
    }
    let scripts = hits.scripts.iter().map(|(path, it)| (project.original_of(path.as_ref()), it));
    let classes = hits.classes.iter().map(|(path, it)| (project.source_of(path.as_ref(), it), it));
    files.extend(
        scripts.chain(classes).filter_map(|(path, it)| Some((path?, FileCoverage::clone(it)))),
    );
    for mut file in files.into_iter().filter_map(|(path, it)| project.describe(&path, it)) {
        if let Some(shown) = hits.shown_paths.get(&file.name) {
            file.name.clone_from(shown);
        }
        sources.add_file(file);
    }
    sources
}
