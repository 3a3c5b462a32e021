//! Puts what a campaign has covered into words: the project's own files first, then the programs
//! whose sources are unknown, and the libraries last.
//!
//! A line is reached if any run began to execute it, even if only during the start. With `--pool`,
//! compiled lines that the other campaign reached in the same build count too. Standard libraries,
//! dependencies and clients that record a history are left out. Code that was built elsewhere is
//! matched to the project's files: scripts by their contents, and compiled code by the names of its
//! files and functions.
//!
//! # Limits
//!
//! A run measures at most 262,144 lines of Java, and an implicit constructor counts as a function.

use std::cmp::Reverse;
use std::fmt;

use quorate_base::counts::{count, plural};
use quorate_base::user_text::printable;
use quorate_engine::campaign::{Coverage, Search, SourceCoverage, SourceFile};
use serde_json::{Value, json};

/// A summary names this many files, programs, and unreached parts of a file.
const MAX_FILES: usize = 3;
const MAX_PROGRAMS: usize = 2;
const MAX_PARTS: usize = 5;
/// Beside the project's files, a program that enters fewer functions is taken for a tool like `env`.
const MIN_SERVER_FUNCTIONS: u64 = 50;

/// The coverage of all scenarios of a campaign.
#[derive(Debug)]
pub struct Covered {
    /// Those with the most unreached lines come first.
    pub files: Vec<SourceFile>,
    unmeasured: Vec<SourceFile>,
    /// Those with the most functions reached come first.
    pub programs: Vec<Coverage>,
    /// Shared libraries, tools, and the project's programs with all that is linked into them.
    pub libraries: Vec<Coverage>,
}

impl Covered {
    pub fn of<'a>(searches: impl IntoIterator<Item = &'a Search>) -> Covered {
        let mut sources = SourceCoverage::default();
        let mut binaries = Vec::new();
        for search in searches {
            sources.add(search.sources());
            binaries.extend_from_slice(search.coverage());
        }
        binaries.sort_by_key(|it| Reverse(it.reached()));
        let is_library = |it: &Coverage| {
            it.program.split('.').skip(1).any(|part| part == "so")
                || sources.programs.contains(&it.program)
                || !sources.files.is_empty() && it.reached() < MIN_SERVER_FUNCTIONS
        };
        let (libraries, programs) = binaries.into_iter().partition(is_library);
        sources.files.sort_by_cached_key(|it| Reverse(Share::of_lines([it]).unreached()));
        let (unmeasured, files) =
            sources.files.into_iter().partition(|it| it.coverage.is_unmeasured);
        Covered { files, unmeasured, programs, libraries }
    }

    /// One line about all of the project's files.
    pub fn total(&self) -> Option<String> {
        let name = match &self.files[..] {
            [] => return None,
            [only] => printable(&only.name).to_string(),
            all => plural(all.len() as u64, "file"),
        };
        Some(format!(
            "{name}: {}, {}",
            Share::of_lines(&self.files),
            Share::of_functions(&self.files)
        ))
    }

    /// Says which files have no figures, and why.
    pub fn unmeasured(&self) -> Option<String> {
        let files = plural(self.unmeasured.len() as u64, "file");
        (!self.unmeasured.is_empty())
            .then(|| format!("not measured: {files} of Python, since the program traces itself"))
    }

    /// The summary's lines about the project's files.
    pub fn own_lines(&self, is_verbose: bool) -> Vec<String> {
        let limit = |most| if is_verbose { usize::MAX } else { most };
        let of_file = |file: &SourceFile| {
            let parts = unreached_parts(file, limit(MAX_PARTS))?;
            let place =
                if self.files.len() > 1 { format!(" in {}", file.name) } else { String::new() };
            Some(printable(&format!("never reached{place}: {parts}")).to_string())
        };
        let files = self.files.iter().filter_map(of_file).take(limit(MAX_FILES));
        self.total().into_iter().chain(files).chain(self.unmeasured()).collect()
    }

    /// The summary's line about all other code.
    pub(super) fn other_code(&self) -> Option<String> {
        let entered = self.programs.iter().filter(|it| it.reached() > 0).take(MAX_PROGRAMS);
        let text = |it: &Coverage| {
            format!(
                "{} of {} of {}",
                count(it.reached()),
                plural(it.functions, "function"),
                it.program
            )
        };
        let mut texts = Vec::from_iter(entered.map(text));
        let in_libraries =
            self.libraries.iter().map(Coverage::reached).fold(0, u64::saturating_add);
        if in_libraries > 0 {
            texts
                .push(format!("{} in libraries and linked code", plural(in_libraries, "function")));
        }
        (!texts.is_empty()).then(|| texts.join(", "))
    }

    pub(super) fn files_to_json(&self) -> Value {
        let of_file = |file: &SourceFile| {
            let lines = Share::of_lines([file]);
            let functions = Share::of_functions([file]);
            json!({
                "file": file.name,
                "lines": lines.all,
                "lines_reached": lines.reached,
                "functions": functions.all,
                "functions_reached": functions.reached,
            })
        };
        self.files.iter().map(of_file).collect()
    }
}

/// How many lines or functions were reached, of how many.
#[derive(Clone, Copy, Debug)]
pub struct Share {
    pub reached: u64,
    pub all: u64,
    unit: &'static str,
}

impl Share {
    pub fn of_lines<'a>(files: impl IntoIterator<Item = &'a SourceFile>) -> Share {
        Share::of("line", files.into_iter().flat_map(|it| it.coverage.lines.values().copied()))
    }

    pub fn of_functions<'a>(files: impl IntoIterator<Item = &'a SourceFile>) -> Share {
        let functions = files.into_iter().flat_map(|it| it.coverage.functions.values());
        Share::of("function", functions.map(|(_, is_reached)| *is_reached))
    }

    fn of(unit: &'static str, items: impl Iterator<Item = bool>) -> Share {
        let mut share = Share { reached: 0, all: 0, unit };
        for is_reached in items {
            share.reached += u64::from(is_reached);
            share.all += 1;
        }
        share
    }

    pub fn unreached(self) -> u64 {
        self.all - self.reached
    }
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", count(self.reached), plural(self.all, self.unit))
    }
}

/// Names up to `most` functions, and as many ranges of lines; `None` if all was reached.
pub fn unreached_parts(file: &SourceFile, most: usize) -> Option<String> {
    let functions = file.coverage.functions.values().filter(|(_, is_reached)| !is_reached);
    let functions = Vec::from_iter(functions.map(|(name, _)| name.clone()));
    let lines = Vec::from_iter(&file.coverage.lines);
    let range = |run: &[(&u32, &bool)]| match run {
        [(only, false)] => Some(only.to_string()),
        [(first, false), .., (last, _)] => Some(format!("{first}-{last}")),
        _ => None,
    };
    let ranges = lines.chunk_by(|one, next| one.1 == next.1).filter_map(range).collect();
    let list = |unit: &str, number: u64, mut items: Vec<String>| {
        let more = if items.len() > most { ", …" } else { "" };
        let ending = if number > 1 { "s" } else { "" };
        items.truncate(most);
        (number > 0).then(|| format!("{unit}{ending} {}{more}", items.join(", ")))
    };
    let lists = [
        list("line", Share::of_lines([file]).unreached(), ranges),
        list("function", functions.len() as u64, functions),
    ];
    lists.into_iter().flatten().reduce(|lines, functions| format!("{lines}; {functions}"))
}
