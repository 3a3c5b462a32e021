//! Runs a command in the simulation, to read its output without letting it change anything.

use quorate_engine::Seed;
use quorate_engine::trace::Output;
use quorate_linux::machine_settings::default_memory_bytes;
use quorate_run_core::front_ends::caller::{DEFAULT_SPIN_LIMIT, DEFAULT_TIMEOUT};
use quorate_run_core::plan::test_control::TestOrder;

use super::build::Build;
use crate::survey::run_plainly;
use crate::{Settings, Target};

impl Build<'_> {
    /// The lines of its standard output. `None` if it fails.
    pub(super) fn simulate(&self, words: &[String]) -> Option<Vec<String>> {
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
        let lines = outcome.trace.into_iter().flat_map(|it| it.output).filter_map(|it| match it {
            Output::Stdout(line) => Some(line),
            _ => None,
        });
        Some(lines.collect())
    }
}
