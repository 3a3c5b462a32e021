//! The harm that a user's check or reader may have missed in a run that it has passed.

use super::comparison::{Comparison, Versions};
use super::finding::Pass;
use super::reference::Observation;

/// `judge` is the run of the check or the reader.
pub(super) fn find(files: Comparison<'_>, judge: &Observation) -> Pass {
    let reference = files.reference;
    let mut pass = Pass::default();
    for path in files.found.files.paths().filter(|path| reference.keeps_data_in(path)) {
        let Versions { before, after, found } = files.versions(path);
        if !found.exists() || found == after || found.starts_with(&before) {
            continue;
        }
        if !judge.looked_up.contains(path) {
            pass.undecided.extend(reference.is_wanted(path).then(|| path.to_owned()));
        } else if found.is_blank() && judge.at(path).is_blank() {
            pass.emptied.get_or_insert_with(|| path.to_owned());
        }
    }
    pass
}
