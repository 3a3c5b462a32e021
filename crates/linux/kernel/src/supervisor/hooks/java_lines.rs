//! Chooses the classes whose lines get probes, and keeps which of those have run.
//!
//! Probes are a part of the run, so the choice must not depend on whether the host has the sources.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_coverage::FileCoverage;
use quorate_frames::java;

use crate::bytecode::{Class, Probe};
use crate::kernel::features::name_of;

/// Those of all JVMs of a run.
#[derive(Clone, Debug, Default)]
pub(in crate::supervisor) struct JavaLines {
    /// By a hash of the file, since a server loads it again at each start.
    classes: BTreeMap<u64, Arc<ProbedClass>>,
    /// By the numbers of the probes.
    is_reached: Vec<bool>,
    /// The owner of the first class that was loaded from each archive. An archive may have all
    /// dependencies too, whose packages have other owners.
    owners: BTreeMap<String, String>,
}

#[derive(Debug)]
struct ProbedClass {
    /// The path of the source from the root of the packages, after the class's origin.
    source: String,
    first_probe: usize,
    probes: Vec<Probe>,
    file: Vec<u8>,
}

impl JavaLines {
    /// The file with its probes, if the class is the project's. `origin` is its folder or archive,
    /// and `image` tells apart the machines on which that path is another file.
    pub(in crate::supervisor) fn instrument(
        &mut self,
        file: &[u8],
        loader: &str,
        origin: &str,
        image: usize,
    ) -> Option<Vec<u8>> {
        if java::is_installed_archive(origin) || !java::is_of_project("", loader, origin) {
            return None;
        } else if let Some(known) = self.classes.get(&name_of((image, file))) {
            return Some(known.file.clone());
        }
        let mut class =
            Class::parse(file).filter(|it| java::is_of_project(it.name(), loader, origin))?;
        let place = format!("{image}/{origin}");
        if java::is_archive(origin) && !self.is_of_owner(class.name(), &place) {
            return None;
        }
        let source = format!("{place}/{}", class.source()?);
        let first_probe = self.is_reached.len();
        let probes = class.probe_lines(first_probe)?;
        self.is_reached.resize(first_probe + probes.len(), false);
        let probed = Arc::new(ProbedClass { source, first_probe, probes, file: class.to_bytes() });
        Some(self.classes.entry(name_of((image, file))).or_insert(probed).file.clone())
    }

    fn is_of_owner(&mut self, class: &str, archive: &str) -> bool {
        let Some(owner) = java::owner_of(class) else { return false };
        class.starts_with(self.owners.entry(archive.to_owned()).or_insert(owner).as_str())
    }

    pub(super) fn reach(&mut self, probe: u64) {
        if let Some(is_reached) = self.is_reached.get_mut(probe as usize) {
            *is_reached = true;
        }
    }

    pub(in crate::supervisor) fn coverage(&self) -> BTreeMap<String, Arc<FileCoverage>> {
        let mut all = BTreeMap::<String, Arc<FileCoverage>>::new();
        for class in self.classes.values() {
            let file = Arc::make_mut(all.entry(class.source.clone()).or_default());
            for (probe, is_reached) in
                class.probes.iter().zip(&self.is_reached[class.first_probe..])
            {
                file.add_line(probe.line, *is_reached);
                if let Some(name) = &probe.function {
                    file.add_function(probe.line, name, *is_reached);
                }
            }
        }
        all
    }
}
