//! The JVM's stacks and classes. Its frames have no paths, so their packages have to decide.

use crate::frame::{Frame, Origin};
use crate::text::{contains_any, starts_with_any};
use crate::thread_stack::ThreadStack;

/// The packages and modules of the JDK, of test frameworks and of assertion libraries.
#[rustfmt::skip]
const PLATFORM: [&str; 11] = [
    "java.", "jdk.", "sun.", "junit.", "org.junit.", "org.testng.", "org.hamcrest.", "org.assertj.",
    "org.mockito.", "org.awaitility.", "org.apache.maven.surefire.",
];
/// Reports skip these too, and the [`TOOL_PACKAGES`].
const LIBRARIES: [&str; 2] = ["javax.", "com.sun."];

// The rest decides which classes get hooks and probes.

/// The beginnings of the signatures of the loaders for a build tool's own classes and plugins.
const TOOL_LOADERS: [&str; 2] = ["Lorg/codehaus/plexus/", "Lorg/gradle/"];
/// Parts of the paths at which build tools keep a project's dependencies.
const DEPENDENCY_FOLDERS: [&str; 5] =
    ["/.m2/", "/maven-repo/", "/.gradle/", "/.ivy2/", "/coursier/"];
/// The packages of tools for building, testing and logging, and of other languages' libraries.
#[rustfmt::skip]
const TOOL_PACKAGES: [&str; 21] = [
    "ch/qos/logback/", "junit/", "kotlin/", "net/bytebuddy/", "org/apache/log4j/",
    "org/apache/logging/", "org/apache/maven/", "org/apache/tools/ant/", "org/assertj/",
    "org/codehaus/plexus/", "org/gradle/", "org/hamcrest/", "org/jacoco/", "org/junit/",
    "org/mockito/", "org/objenesis/", "org/opentest4j/", "org/slf4j/", "org/testng/",
    "quorate/junit/", "scala/",
];
/// Parts of the paths at which an installed system has its archives.
const LIBRARY_FOLDERS: [&str; 4] = ["/lib/", "/libs/", "/jars/", "/usr/share/"];
/// Gradle leaves the project's own archive here.
const GRADLE_OUTPUT: &str = "/build/libs/";
/// Spring Boot's launcher lies beside the project's classes, and is loaded before them.
const LAUNCHER_PACKAGE: &str = "org/springframework/";
/// A package that begins like this has its owner's name only in its second part.
const DOMAINS: [&str; 4] = ["com/", "io/", "net/", "org/"];

/// Reads `at method(place)`. JUnit's console leaves out the `at`, and loggers append the archive.
pub(crate) fn frame(line: &str) -> Option<Frame<'_>> {
    let text = line.strip_prefix([' ', '\t'])?.trim_start().trim_start_matches("at ");
    let (function, rest) = text.rsplit_once('(')?;
    // JavaScript has a space before the bracket, and may have brackets in its paths.
    if function.ends_with(' ') || rest.contains(")/") {
        return None;
    }
    let place = rest.strip_suffix(')').or(rest.ends_with(']').then_some(rest))?;
    Some(Frame { function, place: place.to_owned(), origin: origin(function) })
}

fn origin(function: &str) -> Origin {
    // The name of a loader or a module may come first, as in `app//org.junit.Assert.fail`.
    let method = function.rsplit('/').next().unwrap_or_default();
    if starts_with_any(function, &PLATFORM) {
        Origin::Platform
    } else if function.contains("$$Lambda")
        || starts_with_any(method, &LIBRARIES)
        || starts_with_any(&method.replace('.', "/"), &TOOL_PACKAGES)
    {
        Origin::Library
    } else {
        Origin::Project
    }
}

pub(crate) fn thread(heading: &str, stack: &[&str]) -> Option<ThreadStack> {
    let (name, _) = heading.strip_prefix('"')?.rsplit_once("\" #")?;
    let state = stack.first()?.trim().strip_prefix("java.lang.Thread.State: ")?;
    let state = state.to_lowercase().replace(['(', ')'], "");
    let frames = stack.iter().copied().filter(|line| line.starts_with("\tat ")).filter_map(frame);
    Some(ThreadStack::new(&format!("thread \"{name}\""), &state, frames))
}

/// Whether a class gets hooks. `location` is its folder or archive.
///
/// A folder has what was just compiled, even if the project is one of the tools.
pub fn is_of_project(class: &str, loader: &str, location: &str) -> bool {
    if starts_with_any(loader, &TOOL_LOADERS) {
        false
    } else if is_archive(location) {
        !contains_any(location, &DEPENDENCY_FOLDERS) && !starts_with_any(class, &TOOL_PACKAGES)
    } else {
        location.ends_with('/') || location.ends_with(".java")
    }
}

pub fn is_archive(location: &str) -> bool {
    location.contains(".jar")
}

/// The lines of such an archive get no probes.
pub fn is_installed_archive(location: &str) -> bool {
    is_archive(location)
        && !location.contains(GRADLE_OUTPUT)
        && contains_any(location, &LIBRARY_FOLDERS)
}

/// The start of a class's package that names its owner, such as `com/shop/`. `None` for a launcher.
pub fn owner_of(class: &str) -> Option<String> {
    let parts = 1 + usize::from(starts_with_any(class, &DOMAINS));
    let owner = class.split_inclusive('/').take(parts).filter(|it| it.ends_with('/'));
    (!class.starts_with(LAUNCHER_PACKAGE)).then(|| owner.collect())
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
