//! Clients that wait until a physical compaction or a defragmentation has freed space.

use quorate_mvcc::Revision;

use crate::member::Member;

/// Work that frees space in the store.
#[derive(Clone, Copy, Debug)]
pub enum Cleanup {
    /// The compaction at this revision, which the member has applied.
    Compaction(Revision),
    /// See [`Member::defragment`].
    Defragmentation,
}

/// The waiting clients `T` of one member. Their work goes at the disk's speed.
#[derive(Debug)]
pub struct SpaceWaiters<T>(Vec<(Cleanup, T)>);

impl<T> Default for SpaceWaiters<T> {
    fn default() -> SpaceWaiters<T> {
        SpaceWaiters(Vec::new())
    }
}

impl<T> SpaceWaiters<T> {
    /// Begins the work for a client. The member may have outputs afterwards.
    pub fn begin(&mut self, cleanup: Cleanup, client: T, member: &mut Member) {
        match cleanup {
            Cleanup::Compaction(_) => member.hasten_compactions(),
            Cleanup::Defragmentation => member.defragment(),
        }
        self.0.push((cleanup, client));
    }

    /// Takes the clients whose work is done, or who have left. Once none waits, compactions return
    /// to their normal pace.
    pub fn take_done(&mut self, member: &mut Member, has_left: impl Fn(&T) -> bool) -> Vec<T> {
        let is_done = |cleanup| match cleanup {
            Cleanup::Compaction(revision) => member.store().has_carried_out(revision),
            Cleanup::Defragmentation => !member.store().is_defragmenting(),
        };
        let done = self.0.extract_if(.., |(cleanup, client)| has_left(client) || is_done(*cleanup));
        let done = Vec::from_iter(done.map(|(_, client)| client));
        if !done.is_empty() && self.0.is_empty() {
            member.relax_compactions();
        }
        done
    }

    /// How many clients wait.
    #[must_use]
    pub fn waiting(&self) -> usize {
        self.0.len()
    }
}
