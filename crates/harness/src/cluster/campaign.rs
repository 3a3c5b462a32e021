//! The test's side of a cluster: tries the saved failures, and then runs a campaign.

use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;

use super::file::ClusterFile;
use super::saved_run;
use crate::options::{Options, variable};
use crate::program::{Exit, Program};
use crate::results::{Evidence, MAX_ROUNDS, Record, print_summary};
use crate::test_files::{TestFiles, checksum, shell_word};
use crate::vocabulary;

/// Stands for the path of the script in a saved failure, and so lets it move to another machine.
pub(super) const SCRIPT: &str = "QUORATE_HARNESS_SCRIPT";
/// After a rebuild the saved run usually diverges, so variants of it are tried for this many times as
/// long as it took, and at least for the minimum. Every later test pays that, also after the fix.
const SEARCH_FACTOR: u32 = 10;
const MIN_SEARCH_TIME: Duration = Duration::from_secs(2);
/// A saved failure is small already. It is only shrunk for the report.
const SHRINK_RUNS_OF_SAVED: &str = "--runs=20";
/// A campaign of one run leaves no record of what it has reached.
const MIN_RUNS: u64 = 2;
/// The clients of a model report this.
const UNDECIDED_HISTORY: &str = "a history is too hard to check";

struct Campaign<'a> {
    files: &'a TestFiles,
    quorate: Program<'a>,
    options: &'a Options,
    /// The paths of the cluster files, one for each size.
    clusters: Vec<String>,
    /// What replaces [`SCRIPT`], as it is within a string of TOML.
    script: String,
    /// The first line of a saved failure. A stored run has its own nodes and faults, and is no test
    /// of a cluster that has others by now.
    stamp: String,
}

pub(super) fn run(number: u32, file: &ClusterFile, options: &Options) -> Result<(), String> {
    let files = &TestFiles::new(number, &options.variables, None)?;
    let sized = file.for_each_size()?;
    let texts = String::from_iter(sized.iter().map(|(_, it)| it.to_toml()));
    let settings = format!("{texts}{:?}", options.known_failures);
    let mut campaign = Campaign {
        clusters: Vec::new(),
        files,
        quorate: Program::find(files, &vocabulary::CLUSTER)?,
        options,
        script: saved_run::within_string(&shell_word(&files.role_script())),
        stamp: format!("# quorate-harness, with the settings {}\n", checksum(&settings)),
    };
    for (suffix, mut file) in sized {
        file.set("directory", files.root.to_string_lossy());
        let path = files.path(&format!("cluster{suffix}.toml"));
        files.write(&path, &in_one_shell(&file.to_toml()).replace(SCRIPT, &campaign.script))?;
        campaign.clusters.push(path);
    }
    files.saved_failures("toml").iter().try_for_each(|saved| campaign.try_saved(saved))?;
    campaign.search()
}

/// Has the shell of each command read the script, which spares a second one. The stamp of saved
/// failures is that of the commands before this.
fn in_one_shell(cluster_file: &str) -> String {
    cluster_file.replace(&format!("exec {SCRIPT}"), &format!("role() {{ . {SCRIPT}; }}; role"))
}

impl Campaign<'_> {
    fn search(&self) -> Result<(), String> {
        let first_seed = self.options.first_seed()?;
        let sizes = self.clusters.len() as u64;
        let runs = self.options.count()?.div_ceil(sizes).max(MIN_RUNS);
        let time = variable("QUORATE_FOR");
        let bound = time.as_ref().map_or(format!("--runs={runs}"), |time| format!("--for={time}"));
        let mut evidence = Evidence::default();
        for round in 0..if time.is_some() { 1 } else { MAX_ROUNDS } {
            evidence.add(&self.run_round(first_seed.wrapping_add(round * runs), &bound)?);
            if evidence.is_complete() {
                break;
            }
        }
        if evidence.has_reached(UNDECIDED_HISTORY) {
            self.files.warn(
                "some histories were too hard to check; use fewer clients, `Model::is_read`, or \
                 `Error::no_effect`",
            );
        }
        let effort = time
            .map_or(format!("{} runs", MAX_ROUNDS * runs * sizes), |it| format!("{it} of runs"));
        evidence.conclude(self.files, &effort)
    }

    fn run_round(&self, first_seed: u64, bound: &str) -> Result<Record, String> {
        let out = self.files.empty_folder("out")?;
        let from = format!("--from={first_seed}");
        let words = ["run", &from, bound, "--out", &out].map(str::to_owned);
        let words = words.into_iter().chain(self.options.flags()).chain(self.clusters.clone());
        let finished = self.quorate.run(words)?;
        match finished.exit {
            Exit::Passed => {
                print_summary(&finished.text());
                Record::read(self.files, &out)
            }
            Exit::Failed => {
                let saved = self.save(&out).unwrap_or_else(|error| error);
                Err(finished.stdout + &saved)
            }
            Exit::Undecided | Exit::Error => Err(finished.text()),
        }
    }

    fn save(&self, out: &str) -> Result<String, String> {
        let record = Record::read(self.files, out)?;
        let repro = record.repro().ok_or("the failure has no repro file to save")?;
        let repro = self.files.read(Path::new(out).join(repro))?;
        let root = self.files.root.to_string_lossy();
        let text =
            self.stamp.clone() + &saved_run::portable(&repro.replace(&self.script, SCRIPT), &root);
        Ok(self.files.save_failure("toml", &text))
    }

    fn try_saved(&self, saved: &Path) -> Result<(), String> {
        let name = saved.display();
        let text = self.files.read(saved)?;
        if text.lines().next() != self.stamp.lines().next() {
            let why = "the test had other settings then; delete the file, or go back to those";
            self.files.warn(&format!("{name} is not tried: {why}"));
            return Ok(());
        }
        let repro = self.files.path("saved.toml");
        let root = self.files.root.to_string_lossy();
        let local = saved_run::local(&text, &root, &self.files.path("cluster.toml"));
        let path = variable("PATH").filter(|_| local.is_some()).map(|it| format!("--path={it}"));
        self.files.write(&repro, &local.unwrap_or(text).replace(SCRIPT, &self.script))?;
        match self.find_again(&Vec::from_iter([repro].into_iter().chain(path))) {
            Ok(None) => print_summary(&format!("the saved failure {name} passes now")),
            Ok(Some(report)) => return Err(format!("{report}this is the saved failure {name}")),
            // It may need another processor, which is no fault of the tested code.
            Err(error) => self.files.warn(&format!("{name} cannot be tried: {}", error.trim())),
        }
        Ok(())
    }

    /// Replays a run, and its variants if it has diverged. Returns the report of any that fails.
    /// `repro` is its file, with the options that it needs.
    fn find_again(&self, repro: &[String]) -> Result<Option<String>, String> {
        let again = self.files.empty_folder("replayed")?;
        let begun = Instant::now();
        let replayed = self.replay(repro, &["--no-search", "--out", &again])?;
        if replayed["violation"].is_null() {
            let time = MIN_SEARCH_TIME.max(begun.elapsed() * SEARCH_FACTOR);
            let searched =
                self.replay(repro, &[&format!("--search-for={}ms", time.as_millis())])?;
            let search = &searched["search"];
            let variant = search["found"]["variant"].as_u64();
            let Some(variant) = variant.or(search["others"][0]["variant"].as_u64()) else {
                return Ok(None);
            };
            self.replay(repro, &[&format!("--variant={variant}"), "--out", &again])?;
        }
        let repro = format!("{again}/repro.toml");
        let out = self.files.path("out");
        let shrunk = self.quorate.run(["shrink", &repro, SHRINK_RUNS_OF_SAVED, "--out", &out])?;
        Ok(Some(if shrunk.exit == Exit::Failed { shrunk.stdout } else { shrunk.text() }))
    }

    fn replay(&self, repro: &[String], flags: &[&str]) -> Result<Value, String> {
        let words = ["replay", "--directory=.", "--format=json"].iter().chain(flags).copied();
        let finished = self.quorate.run(words.chain(repro.iter().map(String::as_str)))?;
        match finished.exit {
            Exit::Error => Err(finished.text()),
            _ => Ok(finished.first_json()),
        }
    }
}
