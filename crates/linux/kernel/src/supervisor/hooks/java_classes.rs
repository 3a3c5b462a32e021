//! Chooses the classes that get hooks, and remembers their places.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_frames::java;

use super::HookEvent;
use crate::bytecode::{Class, Site};
use crate::kernel::features::name_of;
use crate::places::{CodeFile, Place, SourceLine};

/// Those of all JVMs of a run.
#[derive(Clone, Debug, Default)]
pub(in crate::supervisor) struct JavaClasses {
    classes: Vec<Arc<HookedClass>>,
    /// The position of each by a hash of its file, since a server loads it again at each start.
    numbers: BTreeMap<u64, u16>,
    /// The same by a hash of its name.
    numbers_by_name: BTreeMap<u64, u16>,
}

#[derive(Debug)]
struct HookedClass {
    /// With dots, as in a stack trace.
    name: String,
    source: String,
    sites: Vec<Site>,
    file: Vec<u8>,
}

impl JavaClasses {
    /// The file with its hooks, if the class is the project's. `origin` is its folder or archive.
    pub(in crate::supervisor) fn instrument(
        &mut self,
        file: &[u8],
        loader: &str,
        origin: &str,
    ) -> Option<Vec<u8>> {
        let is_watched = |name: &str| java::is_of_project(name, loader, origin);
        // Most are ruled out whatever their names, which saves parsing them.
        let class = is_watched("").then(|| Class::parse(file))?;
        let mut class = class.filter(|class| is_watched(class.name()))?;
        let next = u16::try_from(self.classes.len()).ok()?;
        let number = *self.numbers.entry(name_of(file)).or_insert(next);
        if number == next {
            let sites = class.hook_accesses(number);
            let name = class.name().replace('/', ".");
            let source = class.source().unwrap_or_else(|| format!("{}.class", class.name()));
            self.numbers_by_name.insert(name_of(name.as_str()), number);
            self.classes.push(HookedClass { name, source, sites, file: class.to_bytes() }.into());
        }
        Some(self.classes[usize::from(number)].file.clone())
    }

    /// The path of a class's source, if the class is the project's.
    pub(super) fn source_of(&self, name: &str) -> Option<&str> {
        Some(&self.classes[usize::from(*self.numbers_by_name.get(&name_of(name))?)].source)
    }

    pub(super) fn event(&self, class: u64, place: u64) -> Option<HookEvent> {
        let class = self.classes.get(class as usize)?;
        let site = class.sites.get(place as usize)?;
        let place = Place { file: class.clone(), number: place as u32, call: None };
        Some(HookEvent { place, access: site.access, target: Some(site.target) })
    }

    pub(in crate::supervisor) fn is_empty(&self) -> bool {
        self.classes.is_empty()
    }
}

impl CodeFile for HookedClass {
    fn name(&self) -> &str {
        &self.name
    }

    fn is_hooked(&self) -> bool {
        true
    }

    fn source(&self, number: u32) -> SourceLine {
        let site = &self.sites[number as usize];
        let function = self.name.rsplit('.').next().map(|it| format!("{it}.{}", site.method));
        SourceLine { function, path: self.source.clone(), line: site.line }
    }

    fn places_around(&self, number: u32) -> Vec<u32> {
        let method = &self.sites[number as usize].method;
        let around = self.sites.iter().zip(0..).filter(|(site, _)| site.method == *method);
        around.map(|(_, number)| number).collect()
    }
}
