//! Tells the code whose threads may stall from the standard library and from test tools.

use super::api::{Name, Object};
use crate::events::hash;
use crate::global::Global;

/// The beginnings of the names of installed packages that run tests, and are not their subject. All
/// others are watched, since the project itself may be installed.
const TOOLS: [&str; 13] = [
    "_distutils_hack",
    "_pytest",
    "_virtualenv",
    "coverage/",
    "execnet/",
    "hypothesis/",
    "iniconfig/",
    "nose2/",
    "pluggy/",
    "pygments/",
    "pytest",
    "tox/",
    "xdist/",
];
const CACHE_SLOTS: usize = 4096;

pub(super) static CO_FILENAME: Name = Name::new(c"co_filename");
/// The addresses of files' names, each with the answer in its lowest bit.
static CACHE: [Global<u64>; CACHE_SLOTS] = [const { Global::new(0) }; CACHE_SLOTS];

pub(super) fn is_watched(code: &Object) -> bool {
    let Some(file) = code.get(&CO_FILENAME) else { return false };
    let slot = &CACHE[hash(file.address()) as usize % CACHE_SLOTS];
    if slot.get() & !1 != file.address() {
        let is_watched =
            file.to_text().and_then(|it| it.to_str().ok()).is_some_and(is_watched_file);
        slot.set(file.address() | u64::from(is_watched));
        // No other string may get this address.
        file.leak();
    }
    slot.get() & 1 == 1
}

fn is_watched_file(path: &str) -> bool {
    let installed = path.rsplit_once("/site-packages/").or(path.rsplit_once("/dist-packages/"));
    match installed {
        Some((_, name)) => !TOOLS.iter().any(|tool| name.starts_with(tool)),
        None => !["/lib/python3", "/lib64/python3", "<frozen ", "/bin/pytest"]
            .iter()
            .any(|it| path.contains(it)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_project_is_watched_wherever_it_lies_and_tools_only_as_the_project() {
        assert!(is_watched_file("tests/test_seat.py"));
        assert!(is_watched_file("/app/.venv/lib/python3.12/site-packages/seats/book.py"));
        assert!(is_watched_file("/app/src/_pytest/main.py"));
        assert!(!is_watched_file("/usr/lib/python3/dist-packages/_pytest/main.py"));
        assert!(!is_watched_file("/usr/lib/python3.11/threading.py"));
        assert!(!is_watched_file("<frozen importlib._bootstrap>"));
    }
}
