//! Which threads are traced: those of the processes that the user has named, and of the children
//! that these have made since.

use std::collections::{BTreeMap, BTreeSet};

use quorate_world::WorldTime;

use crate::kernel::Kernel;
use crate::kernel::ids::{ProcessId, ThreadId};
use crate::strace_line::StraceLine;

#[derive(Debug, Default)]
pub(super) struct Selection {
    wanted: Option<String>,
    threads: BTreeMap<ThreadId, TracedThread>,
    /// Ids only grow, so a process with a higher one is new.
    newest: Option<ProcessId>,
    has_found_any: bool,
    all_names: BTreeSet<String>,
}

/// The kernel forgets all this before an end is reported.
#[derive(Debug)]
struct TracedThread {
    process: ProcessId,
    /// `NODE/PROGRAM`.
    name: String,
    pid: u32,
    tid: u32,
}

impl Selection {
    pub(super) fn new(wanted: Option<String>) -> Selection {
        Selection { wanted, ..Selection::default() }
    }

    pub(super) fn begin_again(&mut self) {
        *self = Selection::new(self.wanted.take());
    }

    /// If no process was traced, the error has the names of all.
    pub(super) fn finish(self) -> Result<(), Vec<String>> {
        if self.has_found_any { Ok(()) } else { Err(Vec::from_iter(self.all_names)) }
    }

    /// Takes in new threads, processes and programs.
    pub(super) fn update(&mut self, kernel: &Kernel) {
        for (id, process) in kernel.processes.all().filter(|(_, it)| it.is_alive()) {
            let node = &kernel.world.config.machines[process.node.index()].name;
            let name = format!("{node}/{}", process.name);
            let mut tids = process.threads.iter().map(|it| kernel.processes.shown_id(*it));
            let is_named = self.wanted.as_ref().is_none_or(|wanted| {
                [node, &name].contains(&wanted)
                    || wanted.parse().is_ok_and(|wanted: u32| tids.any(|tid| tid == wanted))
            });
            let is_new_child = Some(id) > self.newest
                && process.parent.is_some_and(|parent| self.contains(parent.first_thread()));
            if is_named || is_new_child || self.contains(id.first_thread()) {
                let pid = kernel.processes.shown_id(id.first_thread());
                for thread in &process.threads {
                    let tid = kernel.processes.shown_id(*thread);
                    let traced = TracedThread { process: id, name: name.clone(), pid, tid };
                    self.threads.insert(*thread, traced);
                }
                self.has_found_any = true;
            }
            self.newest = self.newest.max(Some(id));
            self.all_names.insert(name);
        }
    }

    pub(super) fn contains(&self, id: ThreadId) -> bool {
        self.threads.contains_key(&id)
    }

    pub(super) fn process_of(&self, id: ThreadId) -> Option<ProcessId> {
        self.threads.get(&id).map(|thread| thread.process)
    }

    pub(super) fn remove(&mut self, id: ThreadId) {
        self.threads.remove(&id);
    }

    /// The traced threads that have ended while their processes go on.
    pub(super) fn removed_threads(&self, kernel: &Kernel) -> Vec<ThreadId> {
        let exists = |id| kernel.processes.thread(id).is_some();
        let removed = self
            .threads
            .iter()
            .filter(|(id, thread)| !exists(**id) && exists(thread.process.first_thread()));
        removed.map(|(id, _)| *id).collect()
    }

    /// Labels a text, if its thread is traced.
    pub(super) fn line_of(
        &self,
        id: ThreadId,
        time: WorldTime,
        text: String,
    ) -> Option<StraceLine> {
        let TracedThread { name, pid, tid, .. } = self.threads.get(&id)?;
        Some(StraceLine { time, process: name.clone(), pid: *pid, tid: *tid, text })
    }
}
