//! A canary: a mistake as a unified diff, under a header that names the violations that have to report it.

use std::collections::BTreeMap;
use std::path::Path;

use diffy::patch_set::{FileOperation, ParseOptions, PatchKind, PatchSet};
use diffy::{Hunk, Line};

use crate::Error;
use crate::source_tree_copy::{self, Files};

/// One file of `tests/canaries/`.
#[derive(Clone, Debug, Default)]
pub(crate) struct Canary {
    /// Its path below `tests/canaries/`.
    pub(crate) file: String,
    /// The file's name without `.patch`.
    pub(crate) name: String,
    /// The part of the system in which it is planted.
    pub(crate) part: String,
    /// What is wrong with the patched code, in one sentence.
    pub(crate) mistake: String,
    /// The violations that may report it; none for a control, which must not be reported.
    pub(crate) violations: Vec<String>,
    /// The scenarios that run, in turns.
    pub(crate) scenarios: Vec<String>,
    /// The model whose default searches find it as well; empty if none do.
    pub(crate) model: String,
    /// The exit code of a report: 1, or 4 if it is liveness that is violated.
    pub(crate) exit_code: i32,
    diff: String,
}

/// The canaries and the independent mistakes, by name: the patches in `tests/canaries/` and its
/// folders.
pub(crate) fn load_all(root: &Path) -> Result<Vec<Canary>, Error> {
    let (folder, mut all) = (root.join("tests/canaries"), Vec::new());
    for file in source_tree_copy::walk(&folder)? {
        if let Some(stem) = file.strip_suffix(".patch") {
            let path = folder.join(&file);
            let text = std::fs::read_to_string(&path).map_err(Error::io("read", &path))?;
            all.push(Canary::parse(stem, &text)?);
        }
    }
    all.sort_by(|a, b| a.name.cmp(&b.name));
    Ok(all)
}

/// The canaries of the core and those of the server's shell.
pub(crate) fn load(root: &Path) -> Result<Vec<Canary>, Error> {
    Ok(load_all(root)?.into_iter().filter(|canary| !canary.is_independent()).collect())
}

/// Refuses patches that have the same name, or give the same code but for its layout and lines of comments.
pub(crate) fn refuse_repeats(all: &[Canary], files: &Files) -> Result<(), Error> {
    let (mut names, mut codes, mut repeats) = (BTreeMap::new(), BTreeMap::new(), String::new());
    let code = |(file, text): (String, String)| -> (String, String) {
        let lines = text.lines().filter(|line| !line.trim_start().starts_with("//"));
        (file, lines.flat_map(str::split_whitespace).collect())
    };
    for canary in all {
        let code = BTreeMap::from_iter(canary.apply(files)?.into_iter().map(code));
        let file = &canary.file;
        if let Some(other) = codes.insert(code, file) {
            repeats += &format!("\n  {other} and {file} make the same change: remove one");
        } else if let Some(other) = names.insert(&canary.name, file) {
            repeats += &format!("\n  {other} and {file} have the same name: rename one");
        }
    }
    if repeats.is_empty() { Ok(()) } else { Err(Error::Repeats(repeats)) }
}

/// Those of `canaries` called `names`, or all if there are no names.
pub(crate) fn choose(canaries: &[Canary], names: &[String]) -> Result<Vec<Canary>, Error> {
    let is_known = |name: &&String| canaries.iter().any(|canary| canary.name == **name);
    if let Some(name) = names.iter().find(|name| !is_known(name)) {
        let known: Vec<_> = canaries.iter().map(|canary| canary.name.as_str()).collect();
        return Err(Error::Unknown { name: name.clone(), known: known.join(", ") });
    }
    let is_chosen = |canary: &&Canary| names.is_empty() || names.contains(&canary.name);
    Ok(canaries.iter().filter(is_chosen).cloned().collect())
}

impl Canary {
    /// Reads a canary; `stem` is its path below `tests/canaries/`, without `.patch`.
    pub(crate) fn parse(stem: &str, text: &str) -> Result<Canary, Error> {
        let file = format!("{stem}.patch");
        let Some(start) =
            text.find("diff --git ").filter(|&at| at == 0 || text[..at].ends_with('\n'))
        else {
            return Err(Error::Patch { file, problem: "there is no 'diff --git' line".into() });
        };
        let (header, diff) = text.split_at(start);
        let mut fields = Header::parse(&file, header)?;
        let canary = Canary {
            file: file.clone(),
            name: stem.rsplit('/').next().unwrap_or(stem).to_owned(),
            part: fields.take("part")?,
            mistake: fields.take("mistake")?,
            model: fields.take("model").unwrap_or_default(),
            diff: diff.to_owned(),
            ..Canary::default()
        };
        // Its author knows no check and no scenario.
        if canary.is_independent() {
            return Ok(canary);
        }
        let exit_code = match fields.take("kind")?.as_str() {
            "control" => 0,
            "safety" => 1,
            "liveness" => 4,
            _ => return Err(fields.wrong("'kind' is safety, liveness or control")),
        };
        let violations = list(&fields.take("violation")?);
        if exit_code != 0 && violations.is_empty() {
            return Err(fields.wrong("'violation' names nothing that may report the mistake"));
        }
        if exit_code == 0 && !violations.is_empty() {
            return Err(fields.wrong("a control has no 'violation'"));
        }
        let scenarios = list(&fields.take("scenario")?);
        if scenarios.is_empty() {
            return Err(fields.wrong("'scenario' names nothing to run"));
        }
        Ok(Canary { violations, scenarios, exit_code, ..canary })
    }

    /// Whether it needs the real server: in madsim, or with cluster files of `quorate run`.
    pub(crate) fn is_of_server(&self) -> bool {
        self.is_of_transport()
            || self.scenarios.iter().all(|scenario| scenario.starts_with("examples/run/"))
    }

    /// Whether `.ci/madsim` hunts it.
    pub(crate) fn is_of_transport(&self) -> bool {
        self.scenarios == ["madsim"]
    }

    /// Whether this changes nothing of substance, so that no campaign may report it.
    pub(crate) fn is_control(&self) -> bool {
        self.violations.is_empty()
    }

    /// Whether it was chosen without a look at the simulator.
    pub(crate) fn is_independent(&self) -> bool {
        self.file.starts_with("independent/")
    }

    /// The changed files, with their new contents. Every hunk has to fit exactly, at one place only.
    pub(crate) fn apply(&self, files: &Files) -> Result<Vec<(String, String)>, Error> {
        let file = || self.file.clone();
        let bad = |problem: String| Error::Patch { file: file(), problem };
        let mut changed = Vec::new();
        for patch in PatchSet::parse(&self.diff, ParseOptions::gitdiff()) {
            let patch = patch.map_err(|error| bad(error.to_string()))?;
            let target = match patch.operation().strip_prefix(1) {
                FileOperation::Modify { original, modified } if original == modified => {
                    original.into_owned()
                }
                _ => return Err(bad("a canary changes files in place, nothing else".into())),
            };
            let PatchKind::Text(text) = patch.patch() else {
                return Err(bad(format!("the change of {target} is binary")));
            };
            let stale =
                |problem: String| Error::Stale { file: file(), target: target.clone(), problem };
            let content =
                files.get(&target).ok_or_else(|| stale("there is no such file".into()))?;
            let old =
                std::str::from_utf8(content).map_err(|_| stale("it is not a text file".into()))?;
            for hunk in text.hunks() {
                let places = places(hunk, old);
                if places != 1 {
                    let line = hunk.old_range().start();
                    return Err(stale(format!(
                        "the file has the lines of the hunk at line {line} {places} times, not once"
                    )));
                }
            }
            let new = diffy::apply(old, text).map_err(|error| stale(error.to_string()))?;
            changed.push((target, new));
        }
        Ok(changed)
    }
}

/// The number of places in `text` with the lines that a hunk expects.
fn places(hunk: &Hunk<'_, str>, text: &str) -> usize {
    let expected: Vec<&str> = hunk
        .lines()
        .iter()
        .filter_map(|line| match line {
            Line::Context(line) | Line::Delete(line) => Some(*line),
            Line::Insert(_) => None,
        })
        .collect();
    let lines: Vec<&str> = text.split_inclusive('\n').collect();
    if expected.is_empty() {
        return 0;
    }
    lines.windows(expected.len()).filter(|window| **window == *expected).count()
}

/// The comma-separated names of a field; 'none' is none.
fn list(value: &str) -> Vec<String> {
    value
        .split(',')
        .map(|name| name.trim().to_owned())
        .filter(|name| !name.is_empty() && name != "none")
        .collect()
}

/// The `key: value` lines above a patch, each value with the line where it stands.
struct Header<'a> {
    file: &'a str,
    fields: Vec<(String, String)>,
    /// The line of the field that was read last.
    line: usize,
    lines: Vec<usize>,
}

impl<'a> Header<'a> {
    const KEYS: [&'static str; 7] =
        ["part", "mistake", "source", "kind", "violation", "scenario", "model"];

    fn parse(file: &'a str, text: &str) -> Result<Header<'a>, Error> {
        let mut header = Header { file, fields: Vec::new(), line: 1, lines: Vec::new() };
        for (index, line) in text.lines().enumerate() {
            header.line = index + 1;
            if line.trim().is_empty() {
                continue;
            }
            if line.starts_with(' ')
                && let Some((_, value)) = header.fields.last_mut()
            {
                value.push(' ');
                value.push_str(line.trim());
                continue;
            }
            let (key, value) =
                line.split_once(':').ok_or_else(|| header.wrong("this is no 'key: value'"))?;
            if !Self::KEYS.contains(&key) {
                return Err(header.wrong(&format!("there is no key {key:?}")));
            }
            if header.fields.iter().any(|(known, _)| known == key) {
                return Err(header.wrong(&format!("{key:?} stands here for the second time")));
            }
            header.fields.push((key.to_owned(), value.trim().to_owned()));
            header.lines.push(header.line);
        }
        Ok(header)
    }

    fn take(&mut self, key: &str) -> Result<String, Error> {
        match self.fields.iter().position(|(known, _)| known == key) {
            Some(index) => {
                self.line = self.lines[index];
                Ok(self.fields[index].1.clone())
            }
            None => Err(self.wrong(&format!("the header ends without {key:?}"))),
        }
    }

    fn wrong(&self, problem: &str) -> Error {
        Error::Header { file: self.file.to_owned(), line: self.line, problem: problem.to_owned() }
    }
}
