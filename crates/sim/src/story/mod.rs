//! Stories: tests that script the whole simulated store, under all invariants and the checker.
//!
//! A story is a function on a [`Stage`]. It waits for states, injects faults and sends requests, and
//! asserts what it likes. After its last line all faults end, and the cluster has to recover.
//! `tests/stories.rs` has the classics, and `docs/guides/stories.md` is the guide.

mod answer;
mod scene;
mod stage;

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_sim_cluster::run::simulate_steered;

pub use self::answer::Answer;
pub use self::scene::{Locker, MemberState, Role, Scene};
pub use self::stage::{Awaited, Request, Stage};
use crate::cluster::{Failure, RunOptions};
use crate::engine::campaign::subject::{RunFor, Schedule as _};
use crate::engine::campaign::{Program, write_run};
pub use crate::engine::{Fault, Nanos, NodeId};
use crate::schedule::{Mistake, Only, Schedule, Steered, is_name};
use crate::{Seed, panics};

/// Names the folder in which stories leave their files.
const OUT_VARIABLE: &str = "QUORATE_OUT";
const DEFAULT_SEEDS: u64 = 10;

/// So many milliseconds.
pub const fn ms(milliseconds: u64) -> Nanos {
    Nanos::from_millis(milliseconds)
}

/// A script, and the cluster that plays it.
#[derive(Clone, Debug)]
#[must_use = "a story does nothing until it is played"]
pub struct Story {
    plan: Schedule,
    script: fn(&mut Stage),
    seeds: u64,
    out: Option<PathBuf>,
}

/// How a story has gone wrong under one seed.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct StoryFailure {
    /// The story's name.
    pub name: String,
    /// The seed.
    pub seed: Seed,
    /// What the invariants or the checker have found.
    pub failure: Option<Failure>,
    /// The assertion that has failed or the wait that has not ended, and its line.
    pub line: Option<String>,
    /// The folder with the run's files, if one was asked for.
    pub folder: Option<PathBuf>,
}

impl Story {
    /// A story of three members with the default settings of a scenario, and no clients or faults.
    ///
    /// # Panics
    /// If no folder can have this name.
    #[track_caller]
    pub fn new(name: &str, script: fn(&mut Stage)) -> Story {
        assert!(is_name(name), "'{name}' is no name of a story: use letters, digits, '-' and '_'");
        let mut plan = Schedule::quiet(name);
        plan.cluster.spares = 0;
        #[expect(clippy::disallowed_methods, reason = "`cargo test` has no other way to ask")]
        let out = std::env::var(OUT_VARIABLE).ok().filter(|it| !it.is_empty()).map(PathBuf::from);
        Story { plan, script, seeds: DEFAULT_SEEDS, out }
    }

    /// Sets the number of members that found the cluster.
    pub fn members(self, members: u32) -> Story {
        self.with(|plan| plan.cluster.members = members)
    }

    /// Sets the number of further nodes, which may join.
    pub fn spares(self, spares: u32) -> Story {
        self.with(|plan| plan.cluster.spares = spares)
    }

    /// Changes any other setting, such as a timeout, a limit or the network.
    pub fn with(mut self, change: impl FnOnce(&mut Schedule)) -> Story {
        change(&mut self.plan);
        self
    }

    /// Plants a bug in the members.
    pub fn mistake(self, mistake: Mistake) -> Story {
        self.with(|plan| plan.scenario = mistake.plant_in(&plan.scenario))
    }

    /// Leaves out the other checks.
    pub fn only(self, kind: Only) -> Story {
        self.with(|plan| plan.checks.only = Some(kind))
    }

    /// Plays the seeds from 1 to this one, and not the first ten.
    pub fn seeds(self, seeds: u64) -> Story {
        Story { seeds, ..self }
    }

    /// Leaves the files of the run that fails, or else of the first, below this folder. The default
    /// is that of the environment variable `QUORATE_OUT`, or none.
    pub fn out(self, folder: impl AsRef<Path>) -> Story {
        Story { out: Some(folder.as_ref().to_owned()), ..self }
    }

    /// Plays the story under each seed.
    ///
    /// # Panics
    /// If it fails under one.
    #[track_caller]
    pub fn play(&self) {
        if let Err(failure) = self.try_play() {
            panic!("{failure}");
        }
    }

    /// Plays the story under each seed, up to the first that fails.
    ///
    /// # Errors
    /// How that seed has failed.
    ///
    /// # Panics
    /// If there are no seeds, or the files cannot be written.
    #[track_caller]
    pub fn try_play(&self) -> Result<(), Box<StoryFailure>> {
        assert!(self.seeds > 0, "a story without seeds tests nothing: give it one at least");
        let mut first = None;
        for seed in (1..=self.seeds).map(Seed) {
            let mut stage = Stage::new(Schedule { seed, noise_seed: seed, ..self.plan.clone() });
            let line = panics::catch(|| (self.script)(&mut stage)).err();
            // The script has only reported that the run cannot go on.
            let mut line = line.filter(|_| !stage.has_failed());
            let run = stage.into_run();
            let plan = Arc::new(run.plan.clone());
            let (failure, has_run) =
                match simulate_steered(&plan, &run.interventions, RunOptions::default()) {
                    Ok(outcome) => (outcome.failure, true),
                    Err(reason) => {
                        line.get_or_insert(reason);
                        (None, false)
                    }
                };
            if line.is_some() || failure.is_some() {
                let folder = has_run.then(|| self.save(run)).flatten();
                let name = self.plan.scenario.clone();
                return Err(Box::new(StoryFailure { name, seed, failure, line, folder }));
            }
            first.get_or_insert(run);
        }
        first.and_then(|run| self.save(run));
        Ok(())
    }

    fn save(&self, run: Steered) -> Option<PathBuf> {
        let folder = self.out.as_ref()?.join(format!("{}-{}", run.plan.scenario, run.plan.seed));
        let run = Arc::new(run);
        let outcome = run.run(RunFor::Folder).expect("it has run before");
        if let Err(error) = write_run(&folder, &*run, &outcome, &Program::default()) {
            panic!("cannot write below {}: {error}; name another folder", folder.display());
        }
        Some(folder)
    }
}

impl fmt::Display for StoryFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "the story '{}' fails with seed {}", self.name, self.seed)?;
        if let Some(line) = &self.line {
            writeln!(f, "{line}")?;
        }
        if let Some(failure) = &self.failure {
            writeln!(f, "{}: {}\n  {}", failure.violation, failure.message, failure.expectation())?;
        }
        match &self.folder {
            Some(folder) => {
                let page = folder.join("index.html");
                write!(
                    f,
                    "page     {}\nsteer    quorate steer {}",
                    page.display(),
                    folder.display()
                )
            }
            None => write!(f, "for its page and its repro file, set {OUT_VARIABLE}=out"),
        }
    }
}

impl std::error::Error for StoryFailure {}
