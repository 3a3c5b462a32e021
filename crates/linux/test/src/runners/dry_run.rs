//! Runs a command in the simulation, to read its output without letting it change anything.

use std::path::{Path, PathBuf};

use quorate_engine::Seed;
use quorate_engine::trace::{DiskAction, Output};
use quorate_linux::machine_settings::default_memory_bytes;
use quorate_run_core::front_ends::caller::{DEFAULT_SPIN_LIMIT, DEFAULT_TIMEOUT};
use quorate_run_core::plan::test_control::TestOrder;

use super::build::Build;
use crate::survey::run_plainly;
use crate::{Settings, Target};

/// Tools keep their own notes in these folders, even when they only answer a question.
const CACHES: [&str; 7] =
    [".git", "__pycache__", ".cache", ".cargo", ".npm", "go-build", "telemetry"];

pub(super) struct DryRun {
    /// The lines of its standard output.
    pub(super) output: Vec<String>,
    /// A file of the user's that it would have changed natively.
    pub(super) changed_file: Option<PathBuf>,
}

impl Build<'_> {
    /// `None` if it fails.
    pub(super) fn simulate(&self, words: &[String]) -> Option<DryRun> {
        // These are the defaults of a test, and far more than a dry run needs.
        let settings = Settings {
            timeout: DEFAULT_TIMEOUT,
            spin_limit: DEFAULT_SPIN_LIMIT,
            processors: 4,
            memory_bytes: default_memory_bytes(),
            has_hooks: false,
            environment: self.environment.clone(),
        };
        let cluster = crate::cluster_of(
            &Target::of_words(words, &self.directory),
            &settings,
            &Default::default(),
        );
        let run = run_plainly(&cluster, Seed(0), TestOrder::default(), true);
        let outcome = run.map(|it| it.outcome).filter(|it| it.failure.is_none())?;
        let operations = outcome.trace.iter().flat_map(|it| &it.disk);
        let changes = operations.filter(|it| {
            !matches!(it.action, DiskAction::Read | DiskAction::Sync | DiskAction::SyncDir)
        });
        let paths = changes.flat_map(|it| [&it.path].into_iter().chain(&it.to));
        let changed_file = paths.map(PathBuf::from).find(|it| self.is_of_user(it));
        let lines = outcome.trace.into_iter().flat_map(|it| it.output).filter_map(|it| match it {
            Output::Stdout(line) => Some(line),
            _ => None,
        });
        Some(DryRun { output: lines.collect(), changed_file })
    }

    /// Outside of the project, new files are mostly temporary ones.
    fn is_of_user(&self, path: &Path) -> bool {
        let within = path.strip_prefix(&self.directory).ok();
        let is_cached =
            within.unwrap_or(path).iter().any(|name| CACHES.iter().any(|it| name == *it));
        !is_cached && (within.is_some() || path.is_file())
    }
}
