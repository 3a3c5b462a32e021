//! The numbers by which the programs of one container know its threads and processes.
//!
//! An *id* is the kernel's own, and unique in a run. A *pid* is what a program sees.

use std::collections::BTreeMap;

/// Entries outlive their threads, since groups, sessions and locks go on naming those.
#[derive(Clone, Debug, Default)]
pub(super) struct PidNamespace {
    pids: BTreeMap<u32, u32>,
    ids: BTreeMap<u32, u32>,
    last_pid: u32,
}

impl PidNamespace {
    /// Gives an id the next free pid.
    pub(super) fn add(&mut self, id: u32) {
        let pid = self.take_pid();
        self.insert(id, pid);
    }

    pub(super) fn take_pid(&mut self) -> u32 {
        self.last_pid += 1;
        while self.ids.contains_key(&self.last_pid) {
            self.last_pid += 1;
        }
        self.last_pid
    }

    pub(super) fn insert(&mut self, id: u32, pid: u32) {
        self.pids.insert(id, pid);
        self.ids.insert(pid, id);
    }

    pub(super) fn pid_of(&self, id: u32) -> Option<u32> {
        self.pids.get(&id).copied()
    }

    pub(super) fn id_of(&self, pid: u32) -> Option<u32> {
        self.ids.get(&pid).copied()
    }
}
