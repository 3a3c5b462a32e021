//! What a user tries if a program fails after a crash: waiting a while, and removing its locks.

use std::path::{Path, PathBuf};

use quorate_engine::Nanos;
use quorate_history::user_text::shell_word;

use super::comparison::Comparison;
use super::conventions::is_named_like_lock;
use super::finding::Step;
use super::reference::shell_command;

/// Locks that expire mostly do so within half of this.
const LOCK_EXPIRY: Nanos = Nanos::from_secs(60);
/// They have to fit into one command.
const MAX_LOCKS: usize = 64;

/// The attempts at one program on the files that a fault has left.
#[derive(Clone)]
pub(super) struct Retries {
    words: Vec<String>,
    locks: Vec<PathBuf>,
    tried: Remedy,
    is_preparing: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Remedy {
    None,
    Waiting,
    RemovingLocks,
}

impl Retries {
    pub(super) fn new(words: &[String], files: Comparison<'_>) -> Retries {
        let locks = files.new_leftovers().filter(|path| is_lock(files, path));
        Retries {
            words: words.to_vec(),
            locks: locks.take(MAX_LOCKS).map(Path::to_owned).collect(),
            tried: Remedy::None,
            is_preparing: false,
        }
    }

    /// The first attempt. Waiting before it saves one that a lock would block.
    pub(super) fn begin(&mut self) -> Step {
        let wait = if self.has_locks() { self.prepare_next() } else { None };
        wait.unwrap_or_else(|| Step::Run(self.words.clone()))
    }

    /// What precedes a further attempt. `None` if all has been tried.
    pub(super) fn prepare_next(&mut self) -> Option<Step> {
        let step = match self.tried {
            Remedy::None => {
                self.tried = Remedy::Waiting;
                Step::Wait(LOCK_EXPIRY)
            }
            Remedy::Waiting if self.has_locks() => {
                self.tried = Remedy::RemovingLocks;
                let locks = Vec::from_iter(self.locks.iter().map(shell_word)).join(" ");
                Step::Run(shell_command(&format!("command -p rm -rf {locks}")))
            }
            Remedy::Waiting | Remedy::RemovingLocks => return None,
        };
        self.is_preparing = true;
        Some(step)
    }

    /// The attempt, if the last step was only its preparation.
    pub(super) fn after_preparation(&mut self) -> Option<Step> {
        std::mem::take(&mut self.is_preparing).then(|| Step::Run(self.words.clone()))
    }

    pub(super) fn has_locks(&self) -> bool {
        !self.locks.is_empty() && self.tried != Remedy::RemovingLocks
    }

    pub(super) fn removed_locks(&self) -> Vec<PathBuf> {
        if self.tried == Remedy::RemovingLocks { self.locks.clone() } else { Vec::new() }
    }
}

/// Without the name, only a leftover that never gets any data is one. Removing a journal would make
/// a program work again too, but at the price of what is in it.
fn is_lock(files: Comparison<'_>, path: &Path) -> bool {
    let history = &files.reference.once.history;
    let mut within = history.paths().filter(|other| other.starts_with(path));
    is_named_like_lock(path)
        || files.found.at(path).is_blank()
            && within.all(|other| !history.of(other).is_written || is_named_like_lock(other))
}
