//! Keeps what CPython reports of the project's files: their lines and functions, and which have run.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_coverage::{FileCoverage, LineHits};
use quorate_hooks::protocol::{
    MAX_PYTHON_FILES, PYTHON_FILE, PYTHON_FUNCTION, PYTHON_LINES, PYTHON_REACHED, PYTHON_UNTRACED,
};
use quorate_world::NodeId;

use crate::PAGE_BYTES;
use crate::kernel::Kernel;
use crate::kernel::ids::ThreadId;
use crate::tracee::{Memory, Tracee};

/// Those of all interpreters of a run.
#[derive(Clone, Debug, Default)]
pub(in crate::supervisor) struct PythonLines {
    /// A file's number is its position plus one. Checkpoints share those that do not change.
    files: Vec<Arc<FileCoverage>>,
    /// By the machine and the path there. Programs see the numbers, so they must not depend on the
    /// host. Each comes with the path on the host.
    numbers: BTreeMap<(NodeId, PathBuf), (usize, PathBuf)>,
    /// The machines on which a program has replaced the trace function.
    untraced: BTreeSet<NodeId>,
}

impl PythonLines {
    /// `None` if the thread has stopped at another system call.
    pub(super) fn answer(
        &mut self,
        kernel: &Kernel,
        thread: ThreadId,
        tracee: &Tracee,
    ) -> Option<i64> {
        let (call, arguments) = tracee.call();
        match call {
            PYTHON_FILE => {
                let name = text_at(tracee.memory(), arguments[0]);
                return Some(name.map_or(0, |name| self.number_of(kernel, thread, &name) as i64));
            }
            PYTHON_LINES | PYTHON_FUNCTION | PYTHON_REACHED => {
                self.note(call, arguments, tracee.memory());
            }
            PYTHON_UNTRACED => {
                self.untraced.insert(kernel.processes[thread].node);
            }
            _ => return None,
        }
        Some(0)
    }

    fn number_of(&mut self, kernel: &Kernel, thread: ThreadId, name: &str) -> usize {
        let process = &kernel.processes[kernel.processes[thread].process];
        let mounts = &kernel.mounts[process.node];
        let tree = &kernel.storage[process.node.index()].tree;
        let directory = tree.path_of_directory(mounts, &process.directory);
        let path = directory.join(name);
        if is_vendored(&path, &directory) {
            return 0;
        }
        let key = (process.node, path);
        if !self.numbers.contains_key(&key) && self.files.len() < MAX_PYTHON_FILES {
            self.files.push(Arc::default());
            self.numbers.insert(key.clone(), (self.files.len(), mounts.real_of_loaded(&key.1)));
        }
        self.numbers.get(&key).map_or(0, |(number, _)| *number)
    }

    fn note(
        &mut self,
        call: u64,
        [number, first, second, ..]: [u64; 6],
        memory: Memory,
    ) -> Option<()> {
        let file = Arc::make_mut(self.files.get_mut(number.checked_sub(1)? as usize)?);
        let line = first as u32;
        match call {
            PYTHON_LINES => {
                let list =
                    memory.read(first, second.saturating_mul(4).min(PAGE_BYTES) as usize).ok()?;
                for bytes in list.as_chunks().0 {
                    file.add_line(u32::from_ne_bytes(*bytes), false);
                }
            }
            PYTHON_FUNCTION => file.add_function(line, &text_at(memory, second)?, false),
            _ if second == 1 => file.functions.get_mut(&line)?.1 = true,
            _ => *file.lines.get_mut(&line)? = true,
        }
        Some(())
    }

    pub(in crate::supervisor) fn add_to(&self, hits: &mut LineHits) {
        for ((node, shown), (number, path)) in &self.numbers {
            hits.shown_paths.insert(path.display().to_string(), shown.display().to_string());
            let own = &self.files[number - 1];
            let entry = hits.scripts.entry(path.display().to_string());
            let file = entry.and_modify(|it| Arc::make_mut(it).add(own)).or_insert(Arc::clone(own));
            if self.untraced.contains(node) {
                Arc::make_mut(file).is_unmeasured = true;
            }
        }
    }
}

/// Each line of a dependency would cost a stop. The project itself may lie in a folder of such a name,
/// so only those below the working directory count.
fn is_vendored(path: &Path, directory: &Path) -> bool {
    let mut folders =
        path.parent().and_then(|it| it.strip_prefix(directory).ok()).into_iter().flatten();
    folders.any(quorate_frames::files::is_vendor_folder)
}

fn text_at(memory: Memory, address: u64) -> Option<String> {
    String::from_utf8(memory.read_c_string(address).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_folder_below_the_working_directory_has_vendored_code() {
        assert!(is_vendored("/app/vendor/flask/app.py".as_ref(), "/app".as_ref()));
        assert!(!is_vendored("/vendor/app/api.py".as_ref(), "/vendor/app".as_ref()));
        assert!(!is_vendored("/app/vendor".as_ref(), "/app".as_ref()));
    }
}
