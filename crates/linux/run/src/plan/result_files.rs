//! What quorate writes into an output folder, and how to tell it from a user's files. Any command
//! may find the results of any other there.

use std::path::Path;

use quorate_linux::host_files::head_of;

/// Where results go within a folder of the user's.
pub const RESULTS_SUBFOLDER: &str = "quorate-out";
/// The file in the folder of a failure that has its assertion and its causes.
pub const DIAGNOSIS_FILE: &str = "diagnosis.json";
/// The file in the folder of a failure that has the facts of its report.
pub const REPORT_FILE: &str = "report.json";

/// How the results of a campaign begin.
const CAMPAIGN_HEAD: &[u8] = br#"{"format":"quorate-campaign""#;
/// The folder of each run has these.
const FILES_OF_RUN: [&str; 3] = ["repro.toml", "trace.jsonl", "index.html"];
/// `quorate test` has the built tests and the results of `--verify` in these.
const FOLDERS_OF_TESTS: [&str; 2] = ["programs", "verified"];
/// Each page that sums up runs has this within its first bytes, unlike a user's page.
const PAGE_MARK: &str = "<title>quorate: ";
const PAGE_HEAD_BYTES: u64 = 512;

/// Whether another campaign or a replay has written this folder.
pub(super) fn is_output_folder(folder: &Path) -> bool {
    head_of(&folder.join("campaign.json"), CAMPAIGN_HEAD.len() as u64) == CAMPAIGN_HEAD
        || FILES_OF_RUN.iter().all(|name| folder.join(name).exists())
}

/// Whether a folder has anything but results, and the folders of whole campaigns.
#[must_use]
pub fn has_files_of_user(folder: &Path) -> bool {
    let mut entries = folder.read_dir().into_iter().flatten().flatten().map(|it| it.path());
    entries.any(|path| !is_result(&path) && !is_output_folder(&path))
}

pub(super) fn has_only_results(folder: &Path) -> bool {
    is_result(folder) || are_entries_results(folder)
}

fn are_entries_results(folder: &Path) -> bool {
    folder.read_dir().into_iter().flatten().flatten().all(|it| is_result(&it.path()))
}

/// Whether this is a campaign's page or record, a run's folder or archive, or the folder
/// of shrunk runs.
#[must_use]
pub fn is_result(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let run = path.with_file_name(name.trim_end_matches(".tar.gz"));
    name.ends_with(".html") && path.is_file() && is_page(path)
        || name.starts_with("campaign") && name.ends_with(".json") && is_record(path)
        || name == "shrunk" && path.is_dir() && are_entries_results(path)
        || FOLDERS_OF_TESTS.contains(&&*name) && path.parent().is_some_and(is_output_folder)
        || run.join("repro.toml").is_file()
}

fn is_page(file: &Path) -> bool {
    String::from_utf8_lossy(&head_of(file, PAGE_HEAD_BYTES)).contains(PAGE_MARK)
}

/// A record is empty when its campaign has only claimed the name.
fn is_record(file: &Path) -> bool {
    CAMPAIGN_HEAD.starts_with(&head_of(file, CAMPAIGN_HEAD.len() as u64))
}
