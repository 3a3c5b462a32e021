//! `--known-failure`, which the commands that run programs share.

use clap::Args;
use quorate_base::Error;
use quorate_base::secrets::reveal;
use quorate_base::user_text::shell_word;
use quorate_cli_core::help::heading;
use quorate_engine::campaign::subject::Subject as _;
use quorate_engine::campaign::{MarkKind, Record};
use quorate_run_core::Cluster;

#[derive(Clone, Debug, Default, Args)]
pub(crate) struct KnownFailureArgs {
    /// Count failures with this name instead of reporting them, so that they do not hide others;
    /// may be given several times
    ///
    /// Each failure's report prints the name to use. It is an assertion's message, a violation, an
    /// anomaly, or a whole line of a program's output, in which # stands for a number and * for any
    /// text.
    #[arg(long = "known-failure", value_name = "NAME", help_heading = heading::FAILURES)]
    names: Vec<String>,
}

impl KnownFailureArgs {
    /// Gives a cluster these names. A campaign that is resumed keeps its own.
    pub(crate) fn apply(
        &self,
        cluster: &mut Cluster,
        resumed: Option<&Record>,
    ) -> Result<(), Error> {
        let recorded = resumed.and_then(|record| recorded_names(cluster, record));
        // Only now are the secrets of the cluster's files known.
        let given = Vec::from_iter(self.names.iter().map(|name| reveal(name).into_owned()));
        let is_new = |name: &&String| recorded.as_ref().is_some_and(|all| !all.contains(name));
        if let Some(name) = given.iter().find(is_new) {
            return Err(Error::with_remedy(
                format!("the campaign has not set {} aside so far", shell_word(name)),
                "begin a new campaign, since its runs would not fit the earlier ones",
            ));
        }
        let mut names = recorded.iter().flatten().chain(&given);
        names.try_for_each(|name| cluster.add_known_failure(name))
    }

    /// The flags for a command that resumes the campaign or repeats a seed, each after a space.
    pub(crate) fn repeated(&self) -> String {
        self.names.iter().map(|name| format!(" --known-failure={}", shell_word(name))).collect()
    }
}

/// The names that a cluster's runs have had, if the record has such runs.
fn recorded_names(cluster: &Cluster, record: &Record) -> Option<Vec<String>> {
    let mut scenarios = record.report.scenarios.iter();
    let own = scenarios.find(|it| it.name == cluster.name() && it.runs.seeds > 0)?;
    Some(
        own.runs
            .marks_of(MarkKind::KnownFailure)
            .into_keys()
            .map(|it| reveal(it).into_owned())
            .collect(),
    )
}
