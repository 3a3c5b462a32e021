//! Finds the tests that a changed definition stands for, among those that a program has listed.

use std::path::{Path, PathBuf};

use quorate_run_core::plan::test_harness::HarnessKind;
use regex_lite::{Regex, escape};

use super::changes::ChangedFile;
use super::listing::{Listing, words_of};
use super::outline::{ANY_TEXT, Kind, Names, Outline};
use super::source_lines::Language;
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
    names: Names,
    /// Otherwise it may have tests that its source does not show, such as inherited ones.
    pub(super) is_test: bool,
}

impl Touched {
    pub(super) fn all_in(file: &ChangedFile) -> Vec<Touched> {
        let ChangedFile { path, language, old_text, text } = file;
        let language = *language;
        let outline = Outline::of(text, language);
        let is_test_file = is_named_for_tests(path);
        // Rust has the product in the same file.
        let is_test_code = |names: &Names| {
            let modules = names.split_last().map_or(&[][..], |(_, modules)| modules);
            language != Language::Rust
                || is_test_file
                || modules.iter().any(|it| it.contains("test"))
        };
        let package = text.lines().find_map(|line| line.strip_prefix("package "));
        let package = package.map(|it| format!("{}.", it.trim().trim_end_matches(';')));
        let mut touched = Vec::new();
        for names in outline.changes_since(&Outline::of(old_text, language), is_test_code) {
            let definition = &outline.0[names];
            let is_test = definition.kind == Kind::Test
                && (is_test_code(names) || definition.code.starts_with('#'));
            let may_have_tests = match language {
                Language::Go | Language::Rust => false,
                Language::Python if definition.code.contains(">>> ") => true,
                _ => definition.kind == Kind::Group && is_test_file,
            };
            if !names.is_empty() && (is_test || may_have_tests) {
                touched.push(Touched {
                    file: path.canonicalize().unwrap_or_else(|_| path.clone()),
                    language,
                    package: package.clone().unwrap_or_default(),
                    names: names.clone(),
                    is_test,
                });
            }
        }
        touched
    }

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

/// By its own name, or by that of one of the two folders above it.
fn is_named_for_tests(file: &Path) -> bool {
    let mut names = file.iter().rev().take(3).map(|it| it.to_string_lossy().to_lowercase());
    names.next().is_some_and(|name| name.contains("test") || name.contains("spec"))
        || names.any(|folder| ["test", "tests", "__tests__", "spec"].contains(&folder.as_str()))
}
