//! Where a sweep writes. The command must not see those files: it might commit, archive or format
//! them, and they change from one run to the next.

use std::path::{Path, PathBuf};

use quorate_cli_core::campaign::CampaignArgs;
use quorate_run::crash_command::is_result;

/// Where the results go within a folder that is not ours alone.
const SUBFOLDER: &str = "quorate-out";

/// The folder for the results. Many projects have an `out` of their own, which the command has to see.
pub(super) fn choose(named: &Path, junit: Option<&Path>) -> PathBuf {
    let Ok(folder) = named.canonicalize() else { return named.to_owned() };
    let reports = Vec::from_iter(report_files(junit));
    let mut entries = folder.read_dir().into_iter().flatten().flatten().map(|it| it.path());
    let is_ours = entries.all(|it| is_result(&it) || reports.contains(&it));
    let is_current = std::env::current_dir().is_ok_and(|it| it == folder);
    if is_ours && !is_current { named.to_owned() } else { named.join(SUBFOLDER) }
}

/// All that changes while the sweep runs.
pub(super) fn written_paths(options: &CampaignArgs) -> impl Iterator<Item = PathBuf> {
    [options.out.clone()].into_iter().chain(report_files(options.junit.as_deref()))
}

/// The files beside the results that we write, also by way of `> log`.
fn report_files(junit: Option<&Path>) -> impl Iterator<Item = PathBuf> {
    let streams = ["/dev/stdout", "/dev/stderr"].map(Path::new);
    let paths = junit.into_iter().chain(streams).filter_map(|it| it.canonicalize().ok());
    paths.filter(|it| it.is_file())
}
