//! Clients that wait until a physical compaction or a defragmentation has freed space.

use quorate_member::Member;
use tokio::sync::oneshot;

use crate::member_channel::Cleanup;

#[derive(Debug, Default)]
pub(super) struct CompactionWaiters(Vec<(Cleanup, oneshot::Sender<()>)>);

impl CompactionWaiters {
    pub(super) fn begin(
        &mut self,
        cleanup: Cleanup,
        client: oneshot::Sender<()>,
        member: &mut Member,
    ) {
        match cleanup {
            Cleanup::Compaction(_) => member.hasten_compactions(),
            Cleanup::Defragmentation => member.defragment(),
        }
        self.0.push((cleanup, client));
    }

    /// Answers the clients whose work is done. Once none waits, compactions return to their normal
    /// pace.
    pub(super) fn answer(&mut self, member: &mut Member) {
        let is_done = |cleanup| match cleanup {
            Cleanup::Compaction(revision) => member.store().has_carried_out(revision),
            Cleanup::Defragmentation => !member.store().is_defragmenting(),
        };
        for (_, client) in
            self.0.extract_if(.., |(cleanup, client)| client.is_closed() || is_done(*cleanup))
        {
            let _ = client.send(());
        }
        if self.0.is_empty() {
            member.relax_compactions();
        }
    }
}
