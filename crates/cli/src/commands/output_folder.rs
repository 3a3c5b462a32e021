//! Where `crash` and `test` write. The command must not see those files: it might commit, archive or
//! format them, and they change from one run to the next.

use std::path::{Path, PathBuf};

use quorate_base::Error;
use quorate_base::user_text::shell_path;
use quorate_cli_core::campaign::CampaignArgs;
use quorate_cli_core::output::Output;
use quorate_engine::campaign::Record;
use quorate_run_crash::{RESULTS_SUBFOLDER, is_result};

/// Many projects have an `out` of their own, which the command has to see. The results then get a
/// subfolder. The files `beside` do not make it theirs.
pub(super) fn keep_apart(
    mut options: CampaignArgs,
    beside: &[PathBuf],
    output: &Output,
) -> Result<CampaignArgs, Error> {
    if let Some(path) = &mut options.resume {
        enter_results(path);
        options.out = Record::find(path)?;
        options.out.pop();
        return Ok(options);
    }
    let own_files = Vec::from_iter(options.junit.iter().chain(beside).map(PathBuf::as_path));
    let folder = choose(&options.out, &own_files)?;
    if folder != options.out {
        // By this folder, the first runs already know that its parent is the user's.
        quorate_base::files::make_directory(&folder)
            .map_err(|error| Error::unwritable(&folder, &error))?;
        let shown = shell_path(&folder);
        output.message(format_args!("the results go to {shown}, apart from your files"));
    }
    Ok(CampaignArgs { out: folder, ..options })
}

/// Leads from a folder of the user's to the results in it.
pub(super) fn enter_results(path: &mut PathBuf) {
    if path.join(RESULTS_SUBFOLDER).is_dir() {
        path.push(RESULTS_SUBFOLDER);
    }
}

fn choose(named: &Path, reports: &[&Path]) -> Result<PathBuf, Error> {
    // Without its last slash, `file/` is found too.
    let mut above = named.components().as_path().ancestors();
    if let Some(file) = above.find(|it| it.exists() && !it.is_dir()) {
        let what = format!("{}: this is a file, so it cannot hold the results", shell_path(file));
        return Err(Error::with_remedy(what, "name a directory with --out"));
    }
    let is_taken = named.canonicalize().is_ok_and(|folder| is_of_user(&folder, reports));
    Ok(if is_taken { named.join(RESULTS_SUBFOLDER) } else { named.to_owned() })
}

fn is_of_user(folder: &Path, reports: &[&Path]) -> bool {
    let current = std::env::current_dir().unwrap_or_default();
    let entries =
        Vec::from_iter(folder.read_dir().into_iter().flatten().flatten().map(|it| it.path()));
    if entries.is_empty() {
        // One in the project may be there for the command. One elsewhere was made for `--out`.
        return folder.starts_with(current);
    }
    let reports = Vec::from_iter(report_files(reports.iter().copied()));
    folder == current || entries.iter().any(|it| !is_result(it) && !reports.contains(it))
}

/// All that changes while the sweep runs.
pub(super) fn written_paths(options: &CampaignArgs) -> impl Iterator<Item = PathBuf> {
    [options.out.clone()].into_iter().chain(report_files(options.junit.as_deref().into_iter()))
}

/// The files beside the results that we write, also by way of `> log`.
fn report_files<'a>(named: impl Iterator<Item = &'a Path>) -> impl Iterator<Item = PathBuf> {
    let streams = ["/dev/stdout", "/dev/stderr"].map(Path::new);
    let paths = named.chain(streams).filter_map(|it| it.canonicalize().ok());
    paths.filter(|it| it.is_file())
}
