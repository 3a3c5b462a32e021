//! What the command does when nothing disturbs it: its first run, and experiments on demand.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use quorate_base::user_text::shell_word;
use quorate_engine::Nanos;
use quorate_linux::SHELL;
use quorate_linux::changed_files::ChangedFiles;
use quorate_linux::fault_points::FileOperation;

use super::arguments::{Arguments, Mention};
use super::contents::Contents;
use super::conventions;
use super::finding::Ending;
use super::write_history::WriteHistory;

/// 400 days, 1 hour, 1 minute and 1 second change each field of a time stamp.
const OTHER_TIME: Nanos = Nanos::from_secs(400 * 86_400 + 3_661);

/// What one run of a command has left.
#[derive(Clone)]
pub(crate) struct Observation {
    pub(crate) ending: Ending,
    pub(crate) files: ChangedFiles,
    /// The paths that it has looked up, if it has run after a fault.
    pub(crate) looked_up: BTreeSet<PathBuf>,
}

impl Observation {
    /// Whether both have ended in the same way, and with the same files.
    pub(crate) fn is_like(&self, other: &Observation) -> bool {
        self.ending.status == other.ending.status && self.files.is_same(&other.files)
    }

    pub(super) fn at(&self, path: &Path) -> Contents {
        Contents(self.files.get(path).and_then(|version| version.bytes().cloned()))
    }
}

#[derive(Clone)]
pub(crate) struct UndisturbedRun {
    pub(crate) end: Observation,
    pub(crate) operations: Vec<FileOperation>,
    /// Those of the files that it changes.
    pub(crate) reads: Vec<FileOperation>,
    pub(crate) mapped_files: BTreeSet<PathBuf>,
    /// The names of the processes that have outlived the command for too long.
    pub(crate) killed_programs: BTreeSet<String>,
    /// Of the commands that have followed it.
    pub(crate) later: Vec<Ending>,
}

/// A further run without a fault, from the host's files.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Experiment {
    /// It takes the place of the user's command.
    pub(crate) command: Vec<String>,
    /// How much later it starts. Unless that is zero, it gets other random bytes too.
    pub(crate) delay: Nanos,
    /// Whether it gets a terminal even if the sweep has none.
    pub(crate) has_terminal: bool,
    /// These commands follow it, until one fails.
    pub(crate) later: Vec<Vec<String>>,
}

impl Experiment {
    pub(crate) fn of(command: Vec<String>) -> Experiment {
        Experiment { command, delay: Nanos::ZERO, has_terminal: false, later: Vec::new() }
    }
}

pub(crate) fn shell_command(line: &str) -> Vec<String> {
    [SHELL, "-c", line].map(str::to_owned).into()
}

/// It is called in the middle of another run, and gives `None` if it cannot finish its own.
pub(crate) type Runner = Box<dyn Fn(&Experiment) -> Option<UndisturbedRun> + Send + Sync>;

pub(super) struct ReferenceRun {
    pub(super) end: Observation,
    pub(super) history: WriteHistory,
}

impl From<UndisturbedRun> for ReferenceRun {
    fn from(run: UndisturbedRun) -> ReferenceRun {
        ReferenceRun { end: run.end, history: WriteHistory::new(&run.operations) }
    }
}

/// All runs of a sweep share it, so that each experiment is made once.
pub(crate) struct Reference {
    pub(super) command: Vec<String>,
    pub(super) arguments: Arguments,
    pub(super) folder: PathBuf,
    pub(super) once: ReferenceRun,
    /// Whether the user's check prints nothing after that run.
    pub(super) is_check_silent: bool,
    runner: Runner,
    results: Mutex<BTreeMap<Experiment, Arc<ReferenceRun>>>,
}

impl Reference {
    pub(crate) fn new(
        command: Vec<String>,
        folder: PathBuf,
        run: UndisturbedRun,
        runner: Runner,
    ) -> Reference {
        let arguments = Arguments::of(&command, &folder);
        Reference {
            command,
            arguments,
            folder,
            is_check_silent: run.later.iter().all(|check| check.output.is_empty()),
            once: run.into(),
            runner,
            results: Mutex::default(),
        }
    }

    pub(super) fn before(&self, path: &Path) -> Contents {
        Contents(self.once.end.files.original(path).and_then(|version| version.bytes().cloned()))
    }

    pub(super) fn after(&self, path: &Path) -> Contents {
        self.once.end.at(path)
    }

    /// The files into which the command puts something new.
    pub(super) fn outputs(&self) -> impl Iterator<Item = &Path> {
        self.once.end.files.paths().filter(|path| {
            let after = self.after(path);
            !after.is_blank() && after != self.before(path)
        })
    }

    /// All that the command changes, be it only for a while.
    pub(crate) fn touched_paths(&self) -> BTreeSet<&Path> {
        self.once.history.paths().chain(self.once.end.files.paths()).collect()
    }

    /// Whether a file has data both before and after the command.
    pub(crate) fn keeps_data_in(&self, path: &Path) -> bool {
        !self.is_incidental(path) && !self.before(path).is_blank() && !self.after(path).is_blank()
    }

    pub(crate) fn is_incidental(&self, path: &Path) -> bool {
        conventions::is_incidental(path, &self.folder)
            && self.arguments.mention_of(path) < Mention::Operand
    }

    /// Whether the file's name suggests that the user runs the command for its sake.
    pub(super) fn is_wanted(&self, path: &Path) -> bool {
        !self.is_incidental(path)
            && conventions::hiding_ancestors(path, &self.folder)
                .all(|it| self.arguments.mention_of(it) >= Mention::Name)
    }

    /// The name alone is not enough: a formatter may be given `cache.py`, and a compressor a log.
    pub(super) fn is_expendable(&self, path: &Path) -> bool {
        self.is_incidental(path)
            && !self.is_kept_record(path)
            && self.without(path).is_none_or(|run| self.has_worked(&run.end))
    }

    /// A command that writes a log's old lines again wants them kept. With a cache it only saves time.
    fn is_kept_record(&self, path: &Path) -> bool {
        let before = self.before(path);
        !conventions::is_cache(path, &self.folder)
            && !before.is_blank()
            && self.once.history.of(path).is_rewritten
            && self.after(path).starts_with(&before)
    }

    /// A linter may say by its exit code that it has changed a file.
    pub(super) fn has_worked(&self, run: &Observation) -> bool {
        run.ending.is_success() || run.ending.status == self.once.end.ending.status
    }

    pub(crate) fn works_twice(&self) -> bool {
        self.twice().is_some_and(|run| self.has_worked(&run.end))
    }

    /// Shows what a second run does to sound files.
    pub(super) fn twice(&self) -> Option<Arc<ReferenceRun>> {
        self.run(self.within(r#"(exec "$@"); exec "$@""#))
    }

    /// Shows what depends on the time, on random bytes or on process ids.
    pub(super) fn varied(&self) -> Option<Arc<ReferenceRun>> {
        self.run(self.variation())
    }

    /// Each subshell uses up an id, and the sleep changes the fractions of a second.
    pub(super) fn variation(&self) -> Experiment {
        let script = r#"(:); (:); command -p sleep 0.111; (exec "$@"); exit"#;
        Experiment { delay: OTHER_TIME, ..self.within(script) }
    }

    /// Shows what the command can make without a file.
    pub(super) fn without(&self, path: &Path) -> Option<Arc<ReferenceRun>> {
        self.run_after(&format!("command -p rm -f {}", shell_word(path)))
    }

    /// Shows what depends on a file's contents, rather than on its existence.
    pub(super) fn with_empty(&self, path: &Path) -> Option<Arc<ReferenceRun>> {
        let file = shell_word(path);
        self.run_after(&format!("command -p chmod u+w {file}; true >{file}"))
    }

    /// `preparation` is a line for the shell.
    pub(super) fn run_after(&self, preparation: &str) -> Option<Arc<ReferenceRun>> {
        self.run(self.within(&format!(r#"({preparation}); exec "$@""#)))
    }

    /// The script gets the command as `$@`.
    fn within(&self, script: &str) -> Experiment {
        Experiment::of(
            [shell_command(script), vec![SHELL.to_owned()], self.command.clone()].concat(),
        )
    }

    /// For an experiment whose result is needed only once.
    pub(crate) fn try_once(&self, experiment: &Experiment) -> Option<UndisturbedRun> {
        (self.runner)(experiment)
    }

    fn run(&self, experiment: Experiment) -> Option<Arc<ReferenceRun>> {
        let mut results = self.results.lock().unwrap_or_else(PoisonError::into_inner);
        if !results.contains_key(&experiment) {
            // A run that was cancelled must not decide for later ones, so `None` is not kept.
            let run = self.try_once(&experiment)?;
            results.insert(experiment.clone(), Arc::new(run.into()));
        }
        results.get(&experiment).cloned()
    }
}
