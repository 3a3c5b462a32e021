//! The ids by which the parts of the kernel refer to each other's objects.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut, Index, IndexMut};

use quorate_world::NodeId;

/// The id of a process is that of its first thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ProcessId(pub(crate) u32);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ThreadId(pub(crate) u32);

/// A command that the simulation has started, with all processes that descend from it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct JobId(pub(super) u32);

/// What POSIX calls an open file description.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FileId(pub(crate) u32);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TimerId(pub(crate) u32);

/// A pseudo-terminal, by its number in a machine's `/dev/pts`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TerminalId {
    pub(crate) node: NodeId,
    pub(crate) number: u32,
}

/// Processes that share their memory have the same one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct AddressSpace(pub(crate) u32);

impl TerminalId {
    /// The device number of its slave.
    pub(crate) fn device(self) -> u64 {
        nix::libc::makedev(136, self.number)
    }
}

impl ProcessId {
    pub(crate) fn first_thread(self) -> ThreadId {
        ThreadId(self.0)
    }
}

/// Values by id. Indexing panics for a missing id.
#[derive(Clone, Debug)]
pub(crate) struct IdMap<K, V>(BTreeMap<K, V>);

impl<K, V> Default for IdMap<K, V> {
    fn default() -> Self {
        IdMap(BTreeMap::new())
    }
}

impl<K: Copy, V> IdMap<K, V> {
    /// The ids of the values that meet a condition.
    pub(crate) fn ids(&self, condition: impl Fn(&V) -> bool) -> Vec<K> {
        self.0.iter().filter(|(_, value)| condition(value)).map(|(id, _)| *id).collect()
    }
}

impl<K, V> Deref for IdMap<K, V> {
    type Target = BTreeMap<K, V>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<K, V> DerefMut for IdMap<K, V> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl<K: Ord, V> Index<K> for IdMap<K, V> {
    type Output = V;

    fn index(&self, id: K) -> &V {
        &self.0[&id]
    }
}

impl<K: Ord, V> IndexMut<K> for IdMap<K, V> {
    fn index_mut(&mut self, id: K) -> &mut V {
        self.0.get_mut(&id).expect("the id is in use")
    }
}
