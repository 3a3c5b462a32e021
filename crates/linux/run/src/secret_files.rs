//! Finds the secrets in a user's files, so that no result has them.
//!
//! A repro file names the files that had some. A replay reads them in the same way, and so gets the
//! values that its plan refers to.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use percent_encoding::percent_decode_str;
use quorate_base::files;
use quorate_base::secrets::{self, assignments, is_plain_word, is_secret, is_secret_by_name};
use serde::Deserialize;
use serde_json::Value;

use crate::way_between;

/// Wrappers take variables from these, and hand them to the tests.
const FILES_OF_WRAPPERS: [&str; 8] = [
    "GNUmakefile",
    "Makefile",
    "makefile",
    "package.json",
    "tox.ini",
    "pyproject.toml",
    ".npmrc",
    ".cargo/config.toml",
];
/// Common tools keep their logins in these files of the home folder.
const FILES_OF_LOGINS: [&str; 6] = [
    ".netrc",
    ".npmrc",
    ".pypirc",
    ".git-credentials",
    ".aws/credentials",
    ".cargo/credentials.toml",
];
/// A repro file names the home folder so.
const HOME: &str = "~/";
/// These have values that are meant for everybody.
const ENDINGS_OF_TEMPLATES: [&str; 4] = [".example", ".sample", ".template", ".dist"];
/// A larger file is data, or a program.
const MAX_TEXT_BYTES: u64 = 1 << 20;
const MAX_SECRET_BYTES: usize = 1 << 14;

/// How a file has its secrets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Kind {
    /// As variables, like `.env`.
    Variables,
    /// Each after a name that gives it away.
    Text,
    /// In the requests that a browser has recorded.
    Har,
    /// The whole file is one.
    Secret,
}

impl Kind {
    const ALL: [Kind; 4] = [Kind::Variables, Kind::Text, Kind::Har, Kind::Secret];

    fn name(self) -> &'static str {
        match self {
            Kind::Variables => "variables",
            Kind::Text => "text",
            Kind::Har => "har",
            Kind::Secret => "secret",
        }
    }
}

/// Reads what a command in the current folder may take its secrets from.
pub fn read_for_command(words: &[String]) {
    let here = Path::new(".");
    read_env_files(here);
    let scripts = words.iter().map(String::as_str).filter(|word| is_script(word.as_ref()));
    for name in FILES_OF_WRAPPERS.into_iter().chain(scripts) {
        read(here, name.as_ref(), Kind::Text);
    }
    let mut folders = files::names(here).unwrap_or_default();
    folders.sort();
    folders.iter().for_each(|folder| read_env_files_in(here, &here.join(folder)));
    let current = std::env::current_dir().unwrap_or_default();
    if let Some(config) =
        current.ancestors().map(|it| it.join(".git/config")).find(|it| it.is_file())
    {
        read(here, &config, Kind::Text);
    }
    for name in FILES_OF_LOGINS.map(|name| format!("{HOME}{name}")) {
        if let Some(path) = in_home(&name) {
            read_as(&name, &path, Kind::Text);
        }
    }
}

fn in_home(name: &str) -> Option<PathBuf> {
    Some(std::env::home_dir()?.join(name.strip_prefix(HOME)?))
}

fn is_script(path: &Path) -> bool {
    let is_of_shell = |text: String| {
        text.lines().next().is_some_and(|it| it.starts_with("#!") && it.ends_with("sh"))
    };
    path.extension().is_some_and(|it| it == "sh" || it == "mk")
        || text_of(path, Kind::Text).is_some_and(is_of_shell)
}

/// Reads `.env` and its like in a folder, which programs often load by themselves.
pub(crate) fn read_env_files(folder: &Path) {
    read_env_files_in(folder, folder);
}

fn read_env_files_in(project: &Path, folder: &Path) {
    let mut names = files::names(folder).unwrap_or_default();
    names.retain(|name| name.starts_with(".env") || name.ends_with(".env"));
    names.retain(|name| !ENDINGS_OF_TEMPLATES.iter().any(|it| name.ends_with(it)));
    names.sort();
    names.iter().for_each(|name| read(project, &folder.join(name), Kind::Variables));
}

/// Reads a file, which a repro file is to name by the way to it from `folder`.
pub(crate) fn read(folder: &Path, path: &Path, kind: Kind) {
    read_as(&way_between(folder, path).to_string_lossy(), path, kind);
}

/// Reads the files that a repro file with this text names.
pub(crate) fn read_for_replay(repro: &Path, text: &str, files: &BTreeMap<String, String>) {
    #[derive(Default, Deserialize)]
    struct Repro {
        schedule: Folders,
    }
    #[derive(Default, Deserialize)]
    struct Folders {
        directory: PathBuf,
        origin: Option<PathBuf>,
    }
    let Folders { directory, origin } = toml::from_str::<Repro>(text).unwrap_or_default().schedule;
    let repro = std::path::absolute(repro).unwrap_or_default();
    // A test's program may start in a folder below that of its command.
    let project = crate::plan::project_folder::resolved(&repro.with_file_name(directory));
    let starts = [Some(project), std::env::current_dir().ok(), origin, Some(repro)];
    let starts = Vec::from_iter(starts.into_iter().flatten());
    let folders =
        starts.iter().map(PathBuf::as_path).chain(starts.iter().flat_map(|it| it.ancestors()));
    for (name, kind) in files {
        let mut paths =
            in_home(name).into_iter().chain(folders.clone().map(|folder| folder.join(name)));
        let path = paths.find(|path| path.is_file());
        if let Some((path, kind)) = path.zip(Kind::ALL.into_iter().find(|it| it.name() == kind)) {
            read_as(name, &path, kind);
        }
    }
}

fn read_as(file: &str, path: &Path, kind: Kind) {
    let Some(text) = text_of(path, kind) else { return };
    let variables = (kind == Kind::Variables).then(|| variables_of(path)).flatten();
    let mut found = Vec::new();
    match kind {
        Kind::Variables if variables.is_some() => {
            add_other_readings(&text, variables.iter().flatten(), &mut found);
        }
        Kind::Har => requests_of_har(&text).for_each(|it| add_of_request(&it, &mut found)),
        Kind::Secret if text.len() <= MAX_SECRET_BYTES && is_secret_by_name("secret", &text) => {
            let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            found.push((name, text.trim().to_owned()));
        }
        _ => {
            add_assignments(&text, &mut found);
            // In a project's files that is prose, a target of make, or a default for development.
            found.retain(|(_, value)| !is_plain_word(value));
        }
    }
    let variables = variables.unwrap_or_default();
    if variables.is_empty() && found.is_empty() {
        return;
    }
    secrets::learn(|known| {
        for (name, value) in &variables {
            // A database for development often has its own name as its password.
            let is_name = is_plain_word(value)
                && variables.iter().any(|(other, same)| same == value && !is_secret(other, same));
            known.add(name, Some(file), value, is_secret(name, value) && !is_name);
        }
        found.iter().for_each(|(name, value)| known.add(name, Some(file), value, true));
        known.add_file(file, kind.name());
    });
}

fn text_of(path: &Path, kind: Kind) -> Option<String> {
    // To read a named pipe would take its contents away, or never end.
    let size = path.metadata().ok().filter(std::fs::Metadata::is_file)?.len();
    (size <= MAX_TEXT_BYTES || kind == Kind::Har).then(|| files::read_lossy(path).ok())?
}

/// `None` if Compose would refuse the file. A shell may still read it.
fn variables_of(path: &Path) -> Option<BTreeMap<String, String>> {
    let all = std::env::vars_os();
    let outer = all.filter_map(|(name, it)| name.into_string().ok().zip(it.into_string().ok()));
    quorate_compose::variables_of(path, &outer.collect()).ok()
}

/// Programs read some secrets differently than Compose does: they take a `$` literally, and decode the
/// password of a URL.
fn add_other_readings<'a>(
    text: &str,
    variables: impl Iterator<Item = (&'a String, &'a String)>,
    found: &mut Vec<(String, String)>,
) {
    let lines = text.lines().filter_map(|line| line.trim_start_matches("export ").split_once('='));
    for (name, value) in lines.filter(|(_, value)| value.contains('$') && !value.contains("${")) {
        let literal = value.trim().trim_matches(['"', '\'']);
        if is_secret_by_name(name.trim(), literal) && !literal.starts_with('$') {
            found.push((name.trim().to_owned(), literal.to_owned()));
        }
    }
    for (_, value) in variables.filter(|(_, value)| value.contains('%')) {
        add_assignments(value, found);
    }
}

fn add_assignments(text: &str, found: &mut Vec<(String, String)>) {
    for (name, value) in assignments(text) {
        found.push((name.to_owned(), value.to_owned()));
        // A server decodes the values of a form or a query.
        let decoded = percent_decode_str(value).decode_utf8_lossy();
        if decoded != value && is_secret_by_name(name, &decoded) {
            found.push((name.to_owned(), decoded.into_owned()));
        }
    }
}

/// Headers, parameters and the fields of forms are objects with a `name` and a `value`.
/// It skips the answers, which are most of a recording.
fn requests_of_har(text: &str) -> impl Iterator<Item = Value> {
    #[derive(Default, Deserialize)]
    struct File {
        log: Log,
    }
    #[derive(Default, Deserialize)]
    struct Log {
        entries: Vec<Entry>,
    }
    #[derive(Deserialize)]
    struct Entry {
        #[serde(default)]
        request: Value,
    }
    let file: File = serde_json::from_str(text).unwrap_or_default();
    file.log.entries.into_iter().map(|entry| entry.request)
}

fn add_of_request(part: &Value, found: &mut Vec<(String, String)>) {
    match part {
        Value::String(text) => add_assignments(text, found),
        Value::Array(items) => items.iter().for_each(|item| add_of_request(item, found)),
        Value::Object(fields) => match part["name"].as_str().zip(part["value"].as_str()) {
            Some((name, value)) if is_secret_by_name(name, value) => {
                let bare = ["Bearer ", "Basic "].iter().find_map(|it| value.strip_prefix(it));
                found.push((name.to_owned(), bare.unwrap_or(value).to_owned()));
            }
            _ => fields.values().for_each(|field| add_of_request(field, found)),
        },
        _ => {}
    }
}
