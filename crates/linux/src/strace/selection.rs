//! Which threads are traced: those of the processes that the user has named, and of the children
//! that these have made since.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::WorldTime;

use crate::kernel::Kernel;
use crate::kernel::ids::{ProcessId, ThreadId};
use crate::strace_line::StraceLine;

#[derive(Debug, Default)]
pub(super) struct Selection {
    wanted: Option<String>,
    /// Each with its process and `NODE/PROGRAM`, which the kernel forgets before an end is reported.
    threads: BTreeMap<ThreadId, (ProcessId, String)>,
    /// Ids only grow, so a process with a higher one is new.
    newest: Option<ProcessId>,
    has_found_any: bool,
    all_names: BTreeSet<String>,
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
            let is_named = self.wanted.as_ref().is_none_or(|wanted| {
                [node, &name].contains(&wanted)
                    || wanted.parse().is_ok_and(|id| process.threads.contains(&ThreadId(id)))
            });
            let is_new_child = Some(id) > self.newest
                && process.parent.is_some_and(|parent| self.contains(parent.first_thread()));
            if is_named || is_new_child || self.contains(id.first_thread()) {
                self.threads.extend(process.threads.iter().map(|it| (*it, (id, name.clone()))));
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
        self.threads.get(&id).map(|(process, _)| *process)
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
            .filter(|(id, (process, _))| !exists(**id) && exists(process.first_thread()));
        removed.map(|(id, _)| *id).collect()
    }

    /// Labels a text, if its thread is traced.
    pub(super) fn line_of(
        &self,
        id: ThreadId,
        time: WorldTime,
        text: String,
    ) -> Option<StraceLine> {
        let (process, name) = self.threads.get(&id)?;
        Some(StraceLine { time, process: name.clone(), pid: process.0, tid: id.0, text })
    }
}
