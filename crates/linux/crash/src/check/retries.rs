//! What a user tries if a program fails after a crash: waiting a while, and removing its locks.
//!
//! A lock is a leftover that is named like one, or that never holds more than a process id. One
//! that had to be removed is a warning, and no failure.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use quorate_base::user_text::shell_word;
use quorate_engine::Nanos;

use super::comparison::Comparison;
use super::conventions::is_named_like_lock;
use super::finding::CheckStep;
use super::reference::shell_command;

/// Locks that expire mostly do so within half of this.
const LOCK_EXPIRY: Nanos = Nanos::from_secs(60);
/// They have to fit into one command.
const MAX_LOCKS: usize = 64;
/// A second fault in the recovery can leave a lock again.
const MAX_REMOVALS: usize = 2;

/// The attempts at one program on the files that a fault has left.
#[derive(Clone)]
pub(super) struct Retries {
    words: Vec<String>,
    /// Those that are there now.
    locks: Vec<PathBuf>,
    has_waited: bool,
    /// The locks of each removal so far.
    removals: Vec<Vec<PathBuf>>,
    is_preparing: bool,
}

impl Retries {
    pub(super) fn new(words: &[String], files: Comparison<'_>) -> Retries {
        Retries {
            words: words.to_vec(),
            locks: locks_among(files),
            has_waited: false,
            removals: Vec::new(),
            is_preparing: false,
        }
    }

    /// The first attempt. Waiting before it saves one that a lock would block.
    pub(super) fn begin(&mut self) -> CheckStep {
        let wait = if self.has_locks() { self.prepare_next() } else { None };
        wait.unwrap_or_else(|| CheckStep::Run(self.words.clone()))
    }

    /// Takes the files that a failed attempt has left.
    pub(super) fn note_failure(&mut self, files: Comparison<'_>) {
        self.locks = locks_among(files);
    }

    /// What precedes a further attempt. `None` if all has been tried.
    pub(super) fn prepare_next(&mut self) -> Option<CheckStep> {
        let step = if !self.has_waited {
            self.has_waited = true;
            CheckStep::Wait(LOCK_EXPIRY)
        } else if self.has_locks() {
            let words = Vec::from_iter(self.locks.iter().map(shell_word)).join(" ");
            self.removals.push(std::mem::take(&mut self.locks));
            CheckStep::Run(shell_command(&format!("command -p rm -rf {words}")))
        } else {
            return None;
        };
        self.is_preparing = true;
        Some(step)
    }

    /// The attempt, if the last step was only its preparation.
    pub(super) fn after_preparation(&mut self) -> Option<CheckStep> {
        std::mem::take(&mut self.is_preparing).then(|| CheckStep::Run(self.words.clone()))
    }

    /// Whether there are any that may still be removed.
    pub(super) fn has_locks(&self) -> bool {
        !self.locks.is_empty() && self.removals.len() < MAX_REMOVALS
    }

    pub(super) fn removed_locks(&self) -> BTreeSet<PathBuf> {
        self.removals.iter().flatten().cloned().collect()
    }
}

fn locks_among(files: Comparison<'_>) -> Vec<PathBuf> {
    let locks = files.new_leftovers().filter(|path| is_lock(files, path));
    locks.take(MAX_LOCKS).map(Path::to_owned).collect()
}

/// Without the name, a leftover is one only if it never gets more than a process id. Removing a
/// journal would make a program work again too, but at the price of what is in it.
fn is_lock(files: Comparison<'_>, path: &Path) -> bool {
    let history = &files.reference.once.history;
    let mut within = history.paths().filter(|other| other.starts_with(path));
    let is_number = files.found.at(path).head().iter().all(|it| b"0123456789\n\0".contains(it));
    is_named_like_lock(path)
        || history.of(path).may_hold_process_id
            && history.of(path).new_names.is_empty()
            && is_number
        || files.found.at(path).is_blank()
            && within.all(|other| !history.of(other).is_written || is_named_like_lock(other))
}
