//! What a command sees of its caller's files: all of them at their real paths, but not what quorate
//! writes. That changes between a run and its replay, and test runners list their folders.

use std::path::{Path, PathBuf};

use quorate_linux::TEMPORARY_FOLDERS;
use quorate_linux::host_files::{Caller, HostView, Mount};

use super::result_files::{RESULTS_SUBFOLDER, has_only_results, is_output_folder};

/// Turns the view that a cluster would have into the caller's, who is in `folder`.
pub(crate) fn of_caller(
    mut view: HostView,
    folder: Mount,
    home: Option<PathBuf>,
    has_host_on_disk: bool,
) -> HostView {
    let entries = folder.real.read_dir().into_iter().flatten().flatten();
    let folders = entries.filter(|it| it.file_type().is_ok_and(|kind| kind.is_dir()));
    let outputs = folders.map(|it| it.path()).filter(|it| is_output_folder(it));
    // Such a folder is the user's, even if it has results from before it was.
    let outputs = outputs.filter(|it| !it.join(RESULTS_SUBFOLDER).is_dir());
    // On such a disk, what is unlisted cannot even be opened, and a build may have written there too.
    view.unlisted.extend(outputs.filter(|it| !has_host_on_disk || has_only_results(it)));
    view.caller = Some(Caller { home });
    // Only a folder that has moved, or that the machine's own would hide, needs a mount.
    if folder.shown == folder.real {
        let is_hidden = TEMPORARY_FOLDERS.iter().any(|it| folder.real == Path::new(it));
        view.mounts = Vec::from_iter(is_hidden.then_some(folder));
    }
    view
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
