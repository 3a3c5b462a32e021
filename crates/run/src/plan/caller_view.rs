//! What a command sees of its caller's files: all of them at their real paths, but not what quorate
//! writes. That changes between a run and its replay, and test runners list their folders.

use std::path::{Path, PathBuf};

use quorate_linux::TEMPORARY_FOLDERS;
use quorate_linux::host_files::{Caller, HostView, Mount, head_of};

/// How the results of a campaign begin.
const CAMPAIGN_HEAD: &[u8] = br#"{"format":"quorate-campaign""#;
/// The folder of each run has these.
const FILES_OF_RUN: [&str; 3] = ["repro.toml", "trace.jsonl", "index.html"];
/// The page of the last sweep in an output folder.
pub const SWEEP_PAGE: &str = "sweep.html";
/// That page has this within its first bytes, unlike a user's file of the same name.
const SWEEP_TITLE: &str = "<title>quorate: a sweep</title>";
const PAGE_HEAD_BYTES: u64 = 512;
/// Where a sweep's results go within a folder of the user's.
pub const RESULTS_SUBFOLDER: &str = "quorate-out";

/// Turns the view that a cluster would have into the caller's, who is in `folder`.
pub(crate) fn of_caller(
    mut view: HostView,
    folder: Mount,
    home: Option<PathBuf>,
    is_sweep: bool,
) -> HostView {
    let entries = folder.real.read_dir().into_iter().flatten().flatten();
    let folders = entries.filter(|it| it.file_type().is_ok_and(|kind| kind.is_dir()));
    let outputs = folders.map(|it| it.path()).filter(|it| is_output_folder(it));
    // The command of a sweep cannot even open what is unlisted, and a build may have written there too.
    view.unlisted.extend(outputs.filter(|it| !is_sweep || has_only_results(it)));
    view.caller = Some(Caller { home });
    // Only a folder that has moved, or that the machine's own would hide, needs a mount.
    if folder.shown == folder.real {
        let is_hidden = TEMPORARY_FOLDERS.iter().any(|it| folder.real == Path::new(it));
        view.mounts = Vec::from_iter(is_hidden.then_some(folder));
    }
    view
}

/// Whether another campaign or a replay has written this folder.
fn is_output_folder(folder: &Path) -> bool {
    head_of(&folder.join("campaign.json"), CAMPAIGN_HEAD.len() as u64) == CAMPAIGN_HEAD
        || FILES_OF_RUN.iter().all(|name| folder.join(name).exists())
}

fn has_only_results(folder: &Path) -> bool {
    is_result(folder) || are_entries_results(folder)
}

fn are_entries_results(folder: &Path) -> bool {
    folder.read_dir().into_iter().flatten().flatten().all(|it| is_result(&it.path()))
}

/// Whether this is a sweep's page, a campaign's record, a run's folder or archive, or the folder
/// of shrunk runs.
#[must_use]
pub fn is_result(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let run = path.with_file_name(name.trim_end_matches(".tar.gz"));
    name == SWEEP_PAGE && is_sweep_page(path)
        || name.starts_with("campaign") && name.ends_with(".json") && is_record(path)
        || name == "shrunk" && path.is_dir() && are_entries_results(path)
        || run.join("repro.toml").is_file()
}

fn is_sweep_page(file: &Path) -> bool {
    String::from_utf8_lossy(&head_of(file, PAGE_HEAD_BYTES)).contains(SWEEP_TITLE)
}

/// A record is empty when its campaign has only claimed the name.
fn is_record(file: &Path) -> bool {
    CAMPAIGN_HEAD.starts_with(&head_of(file, CAMPAIGN_HEAD.len() as u64))
}

/// The outermost path that exists only to hold `output`, or is yet to be created for it.
pub(crate) fn outermost_for<'a>(output: &'a Path, project: &Path) -> &'a Path {
    // Its parent is the user's, even if that holds nothing else.
    if output.ends_with(RESULTS_SUBFOLDER) {
        return output;
    }
    let has_sibling = |path: &Path| {
        let Some(parent) = path.parent().filter(|it| !project.starts_with(it)) else { return true };
        parent.read_dir().into_iter().flatten().flatten().any(|entry| entry.path() != path)
    };
    output.ancestors().find(|path| has_sibling(path)).unwrap_or(output)
}
