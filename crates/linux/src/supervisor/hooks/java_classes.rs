//! Chooses the classes that get hooks, and remembers their places.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::Event;
use crate::bytecode::{Class, Site};
use crate::kernel::features::name_of;
use crate::places::{CodeFile, Place, SourceLine};

/// The beginnings of the signatures of the loaders for a build tool's own classes and plugins.
const TOOL_LOADERS: [&str; 2] = ["Lorg/codehaus/plexus/", "Lorg/gradle/"];
/// Parts of the paths at which build tools keep a project's dependencies.
const DEPENDENCY_FOLDERS: [&str; 5] =
    ["/.m2/", "/maven-repo/", "/.gradle/", "/.ivy2/", "/coursier/"];
/// The packages of tools for building, testing and logging, and of other languages' libraries.
const TOOL_PACKAGES: [&str; 20] = [
    "ch/qos/logback/",
    "junit/",
    "kotlin/",
    "net/bytebuddy/",
    "org/apache/log4j/",
    "org/apache/logging/",
    "org/apache/maven/",
    "org/apache/tools/ant/",
    "org/assertj/",
    "org/codehaus/plexus/",
    "org/gradle/",
    "org/hamcrest/",
    "org/jacoco/",
    "org/junit/",
    "org/mockito/",
    "org/objenesis/",
    "org/opentest4j/",
    "org/slf4j/",
    "org/testng/",
    "scala/",
];

/// Those of all JVMs of a run.
#[derive(Clone, Debug, Default)]
pub(in crate::supervisor) struct JavaClasses {
    classes: Vec<Arc<HookedClass>>,
    /// The position of each by a hash of its file, since a server loads it again at each start.
    numbers: BTreeMap<u64, u16>,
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
        let is_watched = |name: &str| is_of_project(name, loader, origin);
        // Most are ruled out whatever their names, which saves parsing them.
        let class = is_watched("").then(|| Class::parse(file))?;
        let mut class = class.filter(|class| is_watched(class.name()))?;
        let next = u16::try_from(self.classes.len()).ok()?;
        let number = *self.numbers.entry(name_of(file)).or_insert(next);
        if number == next {
            let sites = class.hook_accesses(number);
            let name = class.name().replace('/', ".");
            let source = class.source().unwrap_or_else(|| format!("{}.class", class.name()));
            self.classes.push(HookedClass { name, source, sites, file: class.to_bytes() }.into());
        }
        Some(self.classes[usize::from(number)].file.clone())
    }

    pub(super) fn event(&self, class: u64, place: u64) -> Option<Event> {
        let class = self.classes.get(class as usize)?;
        let site = class.sites.get(place as usize)?;
        let place = Place { file: class.clone(), number: place as u32, call: None };
        Some(Event { place, access: site.access, target: Some(site.target) })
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

/// A folder has what was just compiled, even if the project is one of the tools.
pub(super) fn is_of_project(class: &str, loader: &str, origin: &str) -> bool {
    if TOOL_LOADERS.iter().any(|it| loader.starts_with(it)) {
        false
    } else if origin.contains(".jar") {
        !DEPENDENCY_FOLDERS.iter().any(|it| origin.contains(it))
            && !TOOL_PACKAGES.iter().any(|it| class.starts_with(it))
    } else {
        origin.ends_with('/') || origin.ends_with(".java")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const APP: &str = "Ljdk/internal/loader/ClassLoaders$AppClassLoader;";
    const MAVEN: &str = "Lorg/codehaus/plexus/classworlds/realm/ClassRealm;";

    #[test]
    fn the_project_gets_hooks_and_its_tools_and_dependencies_do_not() {
        assert!(is_of_project("shop/Seat", APP, "/app/target/classes/"));
        assert!(is_of_project("shop/Seat", APP, "/app/shop.jar"));
        assert!(is_of_project("org/junit/Assert", APP, "/app/target/classes/"));
        assert!(!is_of_project("org/junit/Assert", APP, "/app/lib/junit.jar"));
        assert!(!is_of_project("cache/Lru", APP, "/home/ada/.m2/repository/cache.jar"));
        assert!(!is_of_project("com/google/inject/Key", MAVEN, "/usr/share/java/guice.jar"));
        assert!(!is_of_project("com/sun/tools/javac/Main", APP, "/jdk.compiler"));
    }
}
