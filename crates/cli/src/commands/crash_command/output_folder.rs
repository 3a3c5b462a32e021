//! Where a sweep writes. The command must not see those files: it might commit, archive or format
//! them, and they change from one run to the next.

use std::path::{Path, PathBuf};

use quorate_base::Error;
use quorate_base::user_text::shell_path;
use quorate_cli_core::campaign::CampaignArgs;
use quorate_run_crash::{RESULTS_SUBFOLDER, is_result};

/// The folder for the results. Many projects have an `out` of their own, which the command has to see.
pub(super) fn choose(named: &Path, junit: Option<&Path>) -> Result<PathBuf, Error> {
    // Without its last slash, `file/` is found too.
    let mut above = named.components().as_path().ancestors();
    if let Some(file) = above.find(|it| it.exists() && !it.is_dir()) {
        let what = format!("{}: this is a file, so it cannot hold the results", shell_path(file));
        return Err(Error::with_remedy(what, "name a directory with --out"));
    }
    let is_taken = named.canonicalize().is_ok_and(|folder| is_of_user(&folder, junit));
    Ok(if is_taken { named.join(RESULTS_SUBFOLDER) } else { named.to_owned() })
}

fn is_of_user(folder: &Path, junit: Option<&Path>) -> bool {
    let current = std::env::current_dir().unwrap_or_default();
    let entries =
        Vec::from_iter(folder.read_dir().into_iter().flatten().flatten().map(|it| it.path()));
    if entries.is_empty() {
        // One in the project may be there for the command. One elsewhere was made for `--out`.
        return folder.starts_with(current);
    }
    let reports = Vec::from_iter(report_files(junit));
    folder == current || entries.iter().any(|it| !is_result(it) && !reports.contains(it))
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
