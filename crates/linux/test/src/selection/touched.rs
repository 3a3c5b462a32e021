//! Finds the tests that a changed definition stands for, among those that a program has listed.

use std::collections::BTreeSet;
use std::path::PathBuf;

use quorate_run_core::plan::test_harness::HarnessKind;
use regex_lite::{Regex, escape};

use super::changes::{SourceFile, is_named_for_tests};
use super::listing::{Listing, words_of};
use super::outline::{ANY_TEXT, Kind, Names, Outline};
use super::source_lines::{Language, is_misread};
use super::{Likeness, Matches};
use crate::findings::ListedTest;
use crate::target::Target;

/// Vitest begins a name with the test's project and file.
const VITEST_PREFIX: &str = r"(?:.*\.[cm]?[jt]sx? > )?";

#[derive(Debug)]
pub(super) struct Touched {
    file: PathBuf,
    language: Language,
    /// That of a class of Java, with its last dot.
    package: String,
    /// There are none for a whole file of JavaScript or Python.
    names: Names,
    /// Otherwise it may have tests that its source does not show, such as inherited ones.
    pub(super) is_test: bool,
}

/// A file with the outlines of its two versions.
struct Comparison<'a> {
    file: &'a SourceFile,
    is_test_file: bool,
    old: Outline,
    new: Outline,
    /// The changed helpers of other files that it can name.
    changed_elsewhere: BTreeSet<String>,
}

/// The definitions of these files that have changed, and may stand for tests.
pub(super) fn all_in(files: &[SourceFile]) -> Vec<Touched> {
    let mut all = Vec::from_iter(files.iter().map(Comparison::of));
    // A helper may use one of a third file.
    let mut unfollowed = BTreeSet::from_iter(0..all.len());
    while let Some(changed) = unfollowed.pop_first() {
        let helpers = all[changed].changed_helpers();
        for (at, user) in all.iter_mut().enumerate() {
            if !helpers.is_subset(&user.changed_elsewhere)
                && files[changed].shares_helpers_with(&user.file.path)
            {
                user.changed_elsewhere.extend(helpers.iter().cloned());
                unfollowed.insert(at);
            }
        }
    }
    all.iter().flat_map(Comparison::touched).collect()
}

impl<'a> Comparison<'a> {
    fn of(file: &'a SourceFile) -> Comparison<'a> {
        Comparison {
            file,
            is_test_file: is_named_for_tests(&file.path),
            old: Outline::of(&file.old_text, file.language),
            new: Outline::of(&file.text, file.language),
            changed_elsewhere: BTreeSet::new(),
        }
    }

    /// Rust has the product in the same file.
    fn is_test_code(&self, names: &Names) -> bool {
        let modules = names.split_last().map_or(&[][..], |(_, modules)| modules);
        self.file.language != Language::Rust
            || self.is_test_file
            || modules.iter().any(|it| it.contains("test"))
    }

    fn changes(&self) -> BTreeSet<&Names> {
        self.new.changes_since(&self.old, &self.changed_elsewhere, |it| self.is_test_code(it))
    }

    /// Those at the top of the file. Unchanged code does not use a new one.
    fn changed_helpers(&self) -> BTreeSet<String> {
        let is_old_helper = |names: &&Names| {
            names.len() == 1 && self.old.0.get(*names).is_some_and(|it| it.kind == Kind::Helper)
        };
        let mut helpers = self.new.deleted_since(&self.old);
        helpers.retain(|names| names.len() == 1);
        helpers.extend(self.changes().into_iter().filter(is_old_helper));
        helpers.into_iter().map(|names| names[0].clone()).collect()
    }

    fn touched(&self) -> Vec<Touched> {
        let SourceFile { path, language, text, .. } = self.file;
        let package = text.lines().find_map(|line| line.strip_prefix("package "));
        let package = package.map(|it| format!("{}.", it.trim().trim_end_matches(';')));
        let of = |names, is_test| Touched {
            file: path.canonicalize().unwrap_or_else(|_| path.clone()),
            language: *language,
            package: package.clone().unwrap_or_default(),
            names,
            is_test,
        };
        let mut touched = Vec::new();
        for names in self.changes() {
            let definition = &self.new.0[names];
            let is_test = definition.kind == Kind::Test
                && (self.is_test_code(names) || definition.code.starts_with('#'));
            let may_have_tests = match language {
                Language::Go | Language::Rust => false,
                // pytest also collects values, as in `TestCart = CartMachine.TestCase`.
                Language::Python => self.is_test_file || definition.code.contains(">>> "),
                _ => definition.kind == Kind::Group && self.is_test_file,
            };
            if !names.is_empty() && (is_test || may_have_tests) {
                touched.push(of(names.clone(), is_test));
            }
        }
        touched.extend(self.may_hide_changed_tests().then(|| of(Names::new(), false)));
        touched
    }

    /// A script can make tests in any way, as by a shared suite, or be one itself. Its file then
    /// stands for those that the outline has missed.
    fn may_hide_changed_tests(&self) -> bool {
        let SourceFile { language, text, old_text, .. } = self.file;
        let shows_tests = self.new.0.values().any(|it| it.kind == Kind::Test);
        let changes = self.changes();
        let is_whole_changed = changes.iter().any(|names| names.is_empty());
        self.is_test_file
            && !text.trim().is_empty()
            && text != old_text
            && match language {
                Language::JavaScript => {
                    is_whole_changed
                        || !changes.is_empty() && (!shows_tests || is_misread(text, *language))
                }
                Language::Python => !changes.is_empty() && !shows_tests,
                _ => false,
            }
    }
}

impl Touched {
    pub(super) fn name(&self) -> String {
        let here = std::env::current_dir().unwrap_or_default();
        let file = self.file.strip_prefix(here).unwrap_or(&self.file);
        format!("{} in {}", self.names.join(" > "), file.display())
    }

    pub(super) fn java_class(&self) -> String {
        let classes = &self.names[..self.names.len() - usize::from(self.is_test)];
        format!("{}{}", self.package, classes.join("$"))
    }

    pub(super) fn may_be_in(&self, target: &Target) -> bool {
        let is_of_rust = target.harness.is_some_and(|it| it.kind == HarnessKind::Libtest)
            || target.only_test.is_some();
        // A runner starts the program of a package in that one's folder.
        match self.language {
            Language::Go if target.package.is_some() => {
                target.is_of_go() && self.file.parent() == Some(&target.directory)
            }
            Language::Rust if target.package.is_some() => {
                is_of_rust && self.file.starts_with(&target.directory)
            }
            Language::Go => !is_of_rust,
            Language::Rust => !target.is_of_go(),
            _ => target.harness.is_none() && target.package.is_none(),
        }
    }

    pub(super) fn matches(&self, target: &Target, listing: &Listing) -> Matches {
        let titles =
            (self.language == Language::JavaScript).then(|| self.title_patterns()).flatten();
        let likeness = |test: &ListedTest| match self.language {
            Language::Go => (test.name == self.names[0]).then_some(Likeness::Same),
            Language::Rust => self.likeness_in_rust(&test.name, target),
            Language::Python | Language::JavaScript if self.names.is_empty() => {
                // A runner may give a test the file of the shared suite that has made it.
                let otherwise = self.is_run_by_its_name().then_some(Likeness::SameGroup);
                self.is_file_of(test).then_some(Likeness::Same).or(otherwise)
            }
            Language::Python => self.likeness_in_python(test),
            Language::Java => {
                let name = test.name.split(['(', '[']).next().unwrap_or_default();
                let own = words_of(&format!("{}{}", self.package, self.names.join(".")));
                words_of(name).starts_with(&own).then_some(Likeness::Same)
            }
            Language::JavaScript => {
                let patterns = titles.iter().flatten().filter(|_| self.is_file_of(test));
                patterns.filter(|(it, _)| it.is_match(&test.name)).map(|(_, it)| *it).max()
            }
        };
        listing.tests.iter().enumerate().filter_map(|(at, it)| Some((at, likeness(it)?))).collect()
    }

    /// Runners look for such names, unlike those of the helpers in a folder of tests.
    fn is_run_by_its_name(&self) -> bool {
        let stem = self.file.file_stem().unwrap_or_default().to_string_lossy().to_lowercase();
        stem.starts_with("test_")
            || [".test", ".spec", "_test", "-test"].iter().any(|it| stem.ends_with(it))
    }

    fn is_file_of(&self, test: &ListedTest) -> bool {
        test.file.as_ref() == Some(&self.file)
    }

    /// A name has the modules of the file, then those within it, and then perhaps a macro's cases.
    fn likeness_in_rust(&self, test: &str, target: &Target) -> Option<Likeness> {
        let parts = Vec::from_iter(test.split("::"));
        let start = parts.windows(self.names.len()).position(|it| it == self.names)?;
        let mut module = self.file.with_extension("");
        if module.ends_with("mod") || module.ends_with("main") {
            module.pop();
        }
        let stem = module.file_name()?.to_string_lossy().replace('-', "_");
        let binary = target.package.as_deref().and_then(|it| it.rsplit_once("::"));
        let is_root = match binary {
            Some((_, binary)) => binary.replace('-', "_").ends_with(&stem) || stem == "src",
            None => stem == "lib" || stem == "src",
        };
        let is_in_file = match start {
            0 => is_root,
            _ => module.ends_with(PathBuf::from_iter(&parts[..start])),
        };
        // A manifest or `#[path]` may put a file anywhere.
        let may_be_elsewhere = start == 0 || self.names.len() > 1;
        is_in_file.then_some(Likeness::Same).or(may_be_elsewhere.then_some(Likeness::SameTitle))
    }

    fn likeness_in_python(&self, test: &ListedTest) -> Option<Likeness> {
        let parts = Vec::from_iter(test.name.split('[').next()?.split("::").skip(1));
        let is_doctest = parts.first()?.ends_with(&format!(".{}", self.names.join(".")));
        let is_within = parts.get(..self.names.len()).is_some_and(|it| it == self.names);
        if self.is_file_of(test) && (is_doctest || is_within) {
            return Some(Likeness::Same);
        }
        // A method may run only in the subclasses that other files have.
        let is_method = self.is_test && self.names.len() > 1 && parts.len() > 1;
        (is_method && self.names.last()? == parts.last()?).then_some(Likeness::SameTitle)
    }

    /// A function of the project's own may add blocks that the source does not show.
    fn title_patterns(&self) -> Option<[(Regex, Likeness); 2]> {
        let pattern = |title: &String| escape(title).replace(ANY_TEXT, ".*");
        let titles = Vec::from_iter(self.names.iter().map(pattern));
        let end = if self.is_test { "$" } else { " > " };
        let whole = format!("(?s)^{VITEST_PREFIX}{}{end}", titles.join(" > "));
        let last = format!("(?s)(?:^| > ){}{end}", titles.last()?);
        Some([
            (Regex::new(&whole).ok()?, Likeness::Same),
            (Regex::new(&last).ok()?, Likeness::SameTitle),
        ])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file(name: &str, old_text: &str, text: &str) -> SourceFile {
        let path = PathBuf::from("/shop").join(name);
        let language = Language::of(&path).unwrap();
        SourceFile { path, language, old_text: old_text.to_owned(), text: text.to_owned() }
    }

    fn touched_tests(files: &[SourceFile]) -> Vec<String> {
        all_in(files).iter().filter(|it| it.is_test).map(|it| it.names.join(" > ")).collect()
    }

    #[test]
    fn a_deleted_fixture_touches_its_users() {
        let fixture = "@pytest.fixture\ndef db():\n    return 2\n";
        let tests = "def test_a(db): pass\ndef test_b(): pass\n";
        let own = [file("test_a.py", &format!("{fixture}{tests}"), tests)];
        assert_eq!(touched_tests(&own), ["test_a"]);
        let shared = [file("conftest.py", fixture, ""), file("test_a.py", tests, tests)];
        assert_eq!(touched_tests(&shared), ["test_a"]);
    }

    #[test]
    fn a_deleted_override_touches_the_tests_of_its_class() {
        let new = "def test_b(): pass\nclass TestA(Base):\n    def test_a(self): self.check()\n";
        let old = format!("{new}    def value(self): return 2\n");
        assert_eq!(touched_tests(&[file("test_a.py", &old, new)]), ["TestA > test_a"]);
    }

    #[test]
    fn a_line_that_leaves_its_block_is_a_change_in_python() {
        for old in [
            "def test_a():\n    with lock:\n        read()\n        write()\n",
            "for size in SIZES:\n    read()\n    write()\ndef test_a(): pass\n",
        ] {
            let new = old.replace("    write", "write");
            assert_eq!(touched_tests(&[file("test_a.py", old, &new)]), ["test_a"]);
        }
    }

    #[test]
    fn a_regular_expression_opens_no_comment_and_no_string() {
        for regex in ["/[/*]/", "/`/g", r"/\/*$/"] {
            let old = format!("test('a', () => {{\n  'a'.split({regex});\n}});\n");
            let new = format!("{old}test('b', () => {{}});\n/* The `end`. */\n");
            assert_eq!(touched_tests(&[file("a.test.js", &old, &new)]), ["b"], "{regex}");
        }
    }

    #[test]
    fn a_change_of_a_misread_file_touches_all_its_tests() {
        let old = "test('a', () => {\n  render(<p>src/*</p>);\n});\n";
        let new = format!("{old}test('b', () => {{}});\n");
        assert!(all_in(&[file("a.test.jsx", old, old)]).is_empty());
        let touched = all_in(&[file("a.test.jsx", old, &new)]);
        let listed = ["/shop/a.test.jsx", "/shop/other.test.jsx"]
            .map(|path| ListedTest { name: "b".to_owned(), file: Some(PathBuf::from(path)) });
        let listing = Listing::new(listed.to_vec(), false);
        let found = touched.iter().flat_map(|it| it.matches(&Target::default(), &listing));
        assert_eq!(super::super::best_of(found.collect()), [0]);
    }
}
