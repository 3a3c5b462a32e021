//! `xtask causes`: measures how well the report of a failure points at its mistake.
//!
//! For each canary it finds a failing seed, lets `quorate sim` shrink and explain it, and asks of each step
//! that the report names whether the patch changes it. The patch changes a step if the run in which the mistake
//! stops before that step differs from the run in which it stops after it.

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;

use clap::Args;
use serde_json::Value;

use crate::canary_patch::{self, Canary};
use crate::source_tree_copy::Files;
use crate::{Error, Program, hunt_canary, plant_canaries, root};

/// The mistake is made only before this position: twice the number of a step, and one more after the step.
const UNTIL_VARIABLE: &str = "QUORATE_CANARY_UNTIL";

#[derive(Args)]
pub(crate) struct Options {
    /// These canaries, by file name without `.patch`; none: all but the controls
    names: Vec<String>,
}

/// What the report of one canary's failure is like.
struct ReportQuality {
    violation: String,
    operations: usize,
    steps: usize,
    /// The named steps that the patch changes.
    changed: Vec<u64>,
}

/// Prints a row for each canary, and the totals.
pub(crate) fn run(options: &Options) -> Result<bool, Error> {
    let root = root();
    let mut all = canary_patch::load(&root)?;
    all.retain(|canary| !canary.is_of_server());
    let mut chosen = canary_patch::choose(&all, &options.names)?;
    chosen.retain(|canary| !canary.is_control());
    let program = Program::build_with(&root, count_steps)?;
    println!("| canary | violation | operations | steps named | of which the patch changes |");
    println!("| --- | --- | ---: | ---: | ---: |");
    let (mut sizes, mut named) = (Vec::new(), 0);
    for canary in &chosen {
        let Some(ReportQuality { violation, operations, steps, changed }) =
            explain(&program, canary)?
        else {
            println!("| {} | not caught | | | |", canary.name);
            continue;
        };
        println!("| {} | {violation} | {operations} | {steps} | {} |", canary.name, changed.len());
        sizes.push(operations);
        named += usize::from(!changed.is_empty());
    }
    sizes.sort_unstable();
    let median = sizes.get(sizes.len() / 2).copied().unwrap_or(0);
    println!("\nThe median shrunk schedule has {median} operations.");
    println!("{named} of {} reports name a step that the patch changes.", chosen.len());
    Ok(sizes.len() == chosen.len())
}

fn explain(program: &Program, canary: &Canary) -> Result<Option<ReportQuality>, Error> {
    let Some(report) = program.hunt(canary, 1)?.remove(0).report else { return Ok(None) };
    let out = program.out.join(&canary.name).join("shrunk").display().to_string();
    let seed = report.seed.to_string();
    let arguments = ["sim", &report.scenario, "--seed", &seed, "--format", "json", "--out", &out];
    let arguments = arguments.map(str::to_owned);
    let wrong = |problem: String| Error::Contract { command: arguments.join(" "), problem };
    let lines = hunt_canary::json_lines(&program.run(Some(canary), &arguments)?).map_err(wrong)?;
    let repro = lines.first().and_then(|failure| failure["repro"].as_str());
    let repro = Path::new(repro.ok_or_else(|| wrong("reports no failure".to_owned()))?);
    let read = |file: &Path| std::fs::read_to_string(file).map_err(Error::io("read", file));
    let steps = read(&repro.with_file_name("cause.jsonl"))?;
    let steps: Vec<Value> = steps.lines().filter_map(|line| line.parse().ok()).collect();
    let replay = |until: u64| -> Result<Vec<u8>, Error> {
        let output = Command::new(&program.binary)
            .args(["replay", "--format", "json"])
            .arg(repro)
            .envs([
                (plant_canaries::CHOICE_VARIABLE, canary.name.clone()),
                (UNTIL_VARIABLE, until.to_string()),
            ])
            .output();
        Ok(output.map_err(Error::io("start", &program.binary))?.stdout)
    };
    let mut changed = Vec::new();
    for step in steps.iter().filter_map(|named| named["step"].as_u64()) {
        if replay(2 * step)? != replay(2 * step + 1)? {
            changed.push(step);
        }
    }

    let schedule: Value =
        toml::from_str(&read(repro)?).map_err(|error| wrong(error.to_string()))?;
    let clients = schedule["schedule"]["client"].as_array().into_iter().flatten();
    let operations = clients.filter_map(|client| client["operations"].as_array()).flatten().count();
    Ok(Some(ReportQuality { violation: report.violation, operations, steps: steps.len(), changed }))
}

/// Lets a planted tree stop its mistake at a step: the engine tells a new crate which step it takes, and each
/// crate with a canary asks that crate.
pub(crate) fn count_steps(files: &mut Files) -> Result<(), Error> {
    let mut edits = BTreeMap::from([(
        "crates/engine/src/world.rs".to_owned(),
        vec![
            (
                "self.last_step = Some(step);",
                "self.last_step = Some(step); steps::begin(step.index);",
            ),
            ("self.system.observe(&step, &view)", "steps::end(self.system.observe(&step, &view))"),
        ],
    )]);
    let is_chosen = "*CHOSEN == Some(canary)";
    for (name, content) in files.iter().filter(|(name, _)| name.ends_with("/src/lib.rs")) {
        if String::from_utf8_lossy(content).contains(is_chosen) {
            edits.insert(
                name.clone(),
                vec![(is_chosen, "*CHOSEN == Some(canary) && steps::is_early()")],
            );
        }
    }
    for (name, replacements) in edits {
        let mut text = String::from_utf8_lossy(files.entry(name.clone()).or_default()).into_owned();
        for (old, new) in replacements {
            if text.matches(old).count() != 1 {
                return Err(Error::Build(format!(
                    ": xtask/src/failure_report_quality.rs needs one `{old}` in {name}"
                )));
            }
            text = text.replace(old, new);
        }
        let (package, _) = name.split_once("/src/").expect("it is a source file");
        let manifest = files.entry(format!("{package}/Cargo.toml")).or_default();
        manifest.extend(b"\n[dependencies.steps]\npath = \"../steps\"\n");
        files.insert(name, text.into_bytes());
    }
    let manifest = "[package]\nname = \"steps\"\nedition = \"2024\"\n";
    files.insert("crates/steps/Cargo.toml".to_owned(), manifest.into());
    files.insert("crates/steps/src/lib.rs".to_owned(), steps_crate().into_bytes());
    Ok(())
}

fn steps_crate() -> String {
    format!(
        "thread_local!(static POSITION: std::cell::Cell<u64> = const {{ std::cell::Cell::new(0) }});
pub fn begin(step: u64) {{ POSITION.set(2 * step); }}
pub fn end<T>(verdict: T) -> T {{ POSITION.set(POSITION.get() + 1); verdict }}
pub fn is_early() -> bool {{
    static UNTIL_VARIABLE: std::sync::LazyLock<Option<u64>> =
        std::sync::LazyLock::new(|| std::env::var(\"{UNTIL_VARIABLE}\").ok()?.parse().ok());
    UNTIL_VARIABLE.is_none_or(|until| POSITION.get() < until)
}}
"
    )
}
