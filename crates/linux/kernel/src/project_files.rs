//! Finds the source files of the tested project on the host.
//!
//! A program that was built in an image, or on another machine, names its sources by paths that do
//! not exist here. So they are looked up by the ends of those paths.

use std::collections::{BTreeMap, VecDeque};
use std::ffi::{OsStr, OsString};
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

use quorate_coverage::{FileCoverage, SourceFile};
use quorate_frames::files;
use quorate_image::CACHE_FOLDER;

/// The folder may be a whole home. Listing this many entries takes a fraction of a second.
const MAX_ENTRIES: usize = 100_000;
/// A function's name stands at most this far from its first line of code, as a rule.
const NAME_DISTANCE_LINES: usize = 6;

static KNOWN: Mutex<BTreeMap<PathBuf, Arc<ProjectFiles>>> = Mutex::new(BTreeMap::new());

#[derive(Debug)]
pub(crate) struct ProjectFiles {
    /// The folder in which commands start.
    pub(crate) directory: PathBuf,
    /// The git repository around it, or else the same.
    root: PathBuf,
    by_name: OnceLock<BTreeMap<OsString, Vec<PathBuf>>>,
}

impl ProjectFiles {
    pub(crate) fn at(directory: &Path) -> Arc<ProjectFiles> {
        let new = || {
            let root = directory.ancestors().find(|it| it.join(".git").exists());
            let root = root.unwrap_or(directory).to_owned();
            Arc::new(ProjectFiles {
                directory: directory.to_owned(),
                root,
                by_name: OnceLock::new(),
            })
        };
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        Arc::clone(known.entry(directory.to_owned()).or_insert_with(new))
    }

    /// A quick test of a path that a compiler has recorded, before its lines are read.
    pub(crate) fn may_have(&self, recorded: &str) -> bool {
        let path = Path::new(recorded);
        files::may_be_source_of(&self.root, recorded)
            && (is_here(path) || !self.named_like(path).is_empty())
    }

    /// The file from which code with these lines and functions was compiled.
    pub(crate) fn source_of(&self, recorded: &Path, code: &FileCoverage) -> Option<PathBuf> {
        if is_here(recorded) {
            return recorded.canonicalize().ok();
        }
        let rank = |path: &PathBuf| {
            let fit = fitting_functions(&String::from_utf8_lossy(&fs::read(path).ok()?), code)?;
            let common = common_end(path, recorded);
            // Every program of Go has a `main` in a `main.go`.
            let is_plausible = common > 1 || fit > 1 || fit == 1 && code.functions.len() == 1;
            is_plausible.then(|| (fit, common, path.clone()))
        };
        self.named_like(recorded).iter().filter_map(rank).max().map(|(.., path)| path)
    }

    /// The project's file of which a script is a copy, as in an image; or else the script itself.
    /// `None` for a part of an installed package.
    pub(crate) fn original_of(&self, script: &Path) -> Option<PathBuf> {
        let script = script.canonicalize().ok().filter(|it| it.is_file() && !is_installed(it))?;
        if script.strip_prefix(&self.directory).is_ok_and(|it| !it.iter().any(is_skipped)) {
            return Some(script);
        }
        let text = fs::read(&script).ok()?;
        let equal =
            self.named_like(&script).iter().filter(|it| fs::read(it).is_ok_and(|own| own == text));
        Some(equal.max_by_key(|it| common_end(it, &script)).cloned().unwrap_or(script))
    }

    /// `None` if the file has no code.
    pub(crate) fn describe(&self, path: &Path, mut coverage: FileCoverage) -> Option<SourceFile> {
        let text = fs::read(path).ok()?;
        // An empty module of Python has a line, and Kotlin numbers inlined code beyond the end.
        // Whether a lone brace has code, and on which path, is up to the compiler.
        let lines = Vec::from_iter(text.split_inclusive(|byte| *byte == b'\n'));
        let has_code = |line: u32| {
            lines.get((line as usize).wrapping_sub(1)).is_some_and(|it| it.trim_ascii() != b"}")
        };
        coverage.lines.retain(|line, _| has_code(*line));
        coverage.functions.retain(|line, _| has_code(*line));
        let name = path.strip_prefix(&self.directory).or(path.strip_prefix(&self.root));
        let name = within_image(path).or(name.ok()).unwrap_or(path).display().to_string();
        (!coverage.lines.is_empty())
            .then(|| SourceFile::new(name, path.display().to_string(), &text, coverage))
    }

    fn named_like(&self, path: &Path) -> &[PathBuf] {
        let by_name = self.by_name.get_or_init(|| self.list());
        path.file_name().and_then(|name| by_name.get(name)).map_or(&[], Vec::as_slice)
    }

    /// Goes level by level, so that one large folder does not use up the limit. It follows no links.
    fn list(&self) -> BTreeMap<OsString, Vec<PathBuf>> {
        let mut by_name = BTreeMap::<_, Vec<_>>::new();
        let mut folders = VecDeque::from([self.directory.clone()]);
        folders.extend((self.root != self.directory).then(|| self.root.clone()));
        let mut count = 0;
        while let Some(folder) = folders.pop_front().filter(|_| count < MAX_ENTRIES) {
            let mut entries = Vec::from_iter(fs::read_dir(folder).into_iter().flatten().flatten());
            entries.sort_by_cached_key(fs::DirEntry::file_name);
            count += entries.len();
            for entry in entries.iter().filter(|it| !is_skipped(&it.file_name())) {
                match entry.file_type() {
                    Ok(kind) if kind.is_dir() && entry.path() != self.directory => {
                        folders.push_back(entry.path())
                    }
                    Ok(kind) if kind.is_file() => {
                        by_name.entry(entry.file_name()).or_default().push(entry.path())
                    }
                    _ => {}
                }
            }
        }
        by_name
    }
}

fn is_here(path: &Path) -> bool {
    path.is_absolute() && path.is_file()
}

/// pip lists the files of each package in a `RECORD` beside it, in whichever folder it installs.
fn is_installed(script: &Path) -> bool {
    script.ancestors().skip(1).any(|folder| {
        let entry = format!("{},", script.strip_prefix(folder).unwrap_or(script).display());
        let beside = fs::read_dir(folder).into_iter().flatten().flatten().map(|it| it.path());
        let packages = beside.filter(|it| it.extension().is_some_and(|end| end == "dist-info"));
        let mut records = packages.flat_map(|it| fs::read_to_string(it.join("RECORD")));
        records.any(|record| record.lines().any(|line| line.starts_with(&entry)))
    })
}

/// The path of a file in its image, if it lies in the cache of those.
fn within_image(path: &Path) -> Option<&Path> {
    let mut parts = path.iter();
    parts.find(|part| *part == CACHE_FOLDER)?;
    parts.find(|part| *part == "root")?;
    Some(parts.as_path())
}

fn is_skipped(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(b".")
        || name == CACHE_FOLDER
        || files::is_foreign_folder(name)
}

/// The number of parts that two paths have in common at their ends.
fn common_end(one: &Path, other: &Path) -> usize {
    one.iter().rev().zip(other.iter().rev()).take_while(|(one, other)| one == other).count()
}

/// How many of the code's functions a text has at their lines; `None` if it lacks most. Compilers
/// and macros make up some functions, so not all have to be there.
fn fitting_functions(text: &str, code: &FileCoverage) -> Option<usize> {
    let lines = Vec::from_iter(text.lines());
    let fits = |line: u32, name: &str| {
        let first = (line as usize).saturating_sub(1 + NAME_DISTANCE_LINES);
        let mut near = lines.iter().skip(first).take(1 + 2 * NAME_DISTANCE_LINES);
        near.any(|text| text.contains(plain_name(name)))
    };
    let count = code.functions.iter().filter(|(line, (name, _))| fits(**line, name)).count();
    (2 * count >= code.functions.len()).then_some(count)
}

/// A function's name as its definition has it: the last word outside of all brackets.
fn plain_name(name: &str) -> &str {
    let mut depth = 0;
    let is_separator = |letter: char| {
        depth += i32::from("(<[".contains(letter)) - i32::from(")>]".contains(letter));
        depth > 0 || !(letter.is_alphanumeric() || letter == '_')
    };
    let words = name.split(is_separator).filter(|word| !["", "const"].contains(word));
    // The depth is only right from the front.
    words.fold(name, |_, word| word)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_script_of_an_image_is_the_projects_copy_unless_pip_has_installed_it() {
        let folder = tempfile::tempdir().unwrap();
        let at = |path| folder.path().canonicalize().unwrap().join(path);
        for (path, text) in [
            ("project/api/app.py", "serve()"),
            ("project/worker/app.py", "work()"),
            ("project/images-1/root/app.py", "serve()"),
            ("image/app.py", "serve()"),
            ("image/only_here.py", "pass"),
            ("image/web/app.py", "route()"),
            ("image/web-1.0.dist-info/RECORD", "web/app.py,,"),
        ] {
            quorate_base::files::write(&at(path), text.as_bytes()).unwrap();
        }
        let original = |path| ProjectFiles::at(&at("project")).original_of(&at(path));
        assert_eq!(original("image/app.py"), Some(at("project/api/app.py")));
        assert_eq!(original("image/only_here.py"), Some(at("image/only_here.py")));
        assert_eq!(original("project/images-1/root/app.py"), Some(at("project/api/app.py")));
        assert_eq!(original("image/web/app.py"), None);
    }

    #[test]
    fn a_source_is_told_from_others_of_its_name_by_its_functions() {
        let folder = tempfile::tempdir().unwrap();
        for (service, function) in [("api", "serve"), ("worker", "charge")] {
            fs::create_dir(folder.path().join(service)).unwrap();
            let text = format!("func main() {{}}\nfunc (s *S) {function}() {{}}\n");
            fs::write(folder.path().join(service).join("main.go"), text).unwrap();
        }
        let source_with = |function| {
            let mut code = FileCoverage::default();
            code.add_function(1, "main.main", false);
            code.add_function(2, function, false);
            ProjectFiles::at(folder.path()).source_of("/built/elsewhere/main.go".as_ref(), &code)
        };
        assert_eq!(source_with("main.(*S).serve"), Some(folder.path().join("api/main.go")));
        assert_eq!(source_with("main.(*S).charge"), Some(folder.path().join("worker/main.go")));
        assert_eq!(source_with("main.foreign"), None);
    }
}
