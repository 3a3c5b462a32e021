//! Reports a failing seed, and writes down what is needed to replay it.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::print_stdout,
    reason = "a test talks to a person, and asks its environment which seed to begin with"
)]

use std::env;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

use quorate_history::{History, Model, Recorder};
use quorate_page::{Finding, Page, TracedRun};
use serde_json::Value;

use super::{Failure, Found, Outcome, Plan};
use crate::{Seed, files, trace};

pub(super) fn print(line: &str) {
    println!("{line}");
}

/// The seed in `QUORATE_SEED`, else a fresh one.
pub(super) fn first_seed() -> u64 {
    match env::var("QUORATE_SEED") {
        Ok(text) => match text.parse::<Seed>() {
            Ok(seed) => seed.0,
            Err(error) => panic!("QUORATE_SEED: {error}"),
        },
        Err(_) => {
            let now = SystemTime::now().duration_since(UNIX_EPOCH);
            now.map_or(1, |now| now.as_nanos() as u64)
        }
    }
}

pub(super) fn to_replay() -> Option<PathBuf> {
    env::var_os("QUORATE_REPLAY").map(PathBuf::from)
}

pub(super) fn read(file: &Path) -> Plan {
    let text = files::read(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    toml::from_str(&text).unwrap_or_else(|error| panic!("{}: {error}", file.display()))
}

/// Writes a failure into the build's own folder, in which the test's program is, and returns the
/// plan's file. Prints why if it cannot write.
pub(super) fn write(found: &Found, history: Option<&History>, trace: &[Value]) -> PathBuf {
    let program = env::current_exe().unwrap_or_default();
    // Cargo marks its target folder with this file.
    let target = program.ancestors().find(|folder| folder.join("CACHEDIR.TAG").is_file());
    let folder =
        target.map_or_else(env::temp_dir, Path::to_owned).join("fuzz").join(found.seed.to_string());
    let plan = folder.join("plan.toml");
    let text = toml::to_string(&found.plan).expect("a plan is data");
    let nothing = Recorder::new(Model::Register, serde_json::Map::new()).into_history();
    let finding = finding(&found.failure);
    let title = format!("seed {}", found.seed);
    let page = Page { title, history: history.unwrap_or(&nothing), finding: Some(finding), trace };
    let mut drawn = Vec::new();
    let written = page
        .write(&mut drawn)
        .and_then(|()| files::write(&folder.join("index.html"), &drawn))
        .and_then(|()| files::write(&plan, text.as_bytes()));
    if let Err(error) = written {
        print(&format!("{}: {error}", folder.display()));
    }
    plan
}

pub(super) fn of_seed(found: &Found, lived: &Outcome, file: &Path) -> String {
    let left = found.plan.faults.len();
    format!(
        "seed {} fails, with {left} of its {} faults:\n{}\npage    {}\nreplay  QUORATE_REPLAY={} cargo test",
        found.seed,
        found.faults,
        in_words(&found.plan, lived),
        file.with_file_name("index.html").display(),
        file.display(),
    )
}

/// The failure, the faults, and the steps that led to it.
pub(super) fn in_words(plan: &Plan, lived: &Outcome) -> String {
    let mut text = String::new();
    if let Some(failure) = &lived.failure {
        let _ = writeln!(text, "{}", failure.message);
    }
    for fault in &plan.faults {
        let _ = writeln!(text, "  {fault}");
    }
    let nothing = Recorder::new(Model::Register, serde_json::Map::new()).into_history();
    let (history, events) = (lived.history.as_ref(), trace::from_lines(&lived.trace));
    let finding = lived.failure.as_ref().map(finding);
    let run = TracedRun::new("", history.unwrap_or(&nothing), &events, finding);
    format!("{text}what led to it:\n{}", run.explain())
}

fn finding(Failure { message, operations, at, .. }: &Failure) -> Finding {
    Finding {
        sentences: vec![message.clone()],
        operations: operations.clone(),
        at: at.map(|at| at.as_nanos()),
        ..Finding::default()
    }
}
