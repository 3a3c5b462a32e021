//! Linearizable reads without a log entry: ReadIndex and leases (dissertation 6.4).
//!
//! A leader notes its commit index, and a quorum confirms that it still leads. Any member that has
//! applied the log up to that index may then answer the read. A new leader does not know the
//! group's commit index until an entry of its own term is committed, so reads wait for that entry.
//!
//! One round of heartbeats confirms all reads that came before it began. While a round for reads
//! is under way, further reads wait for the next one, so that a burst of reads costs two rounds.
//!
//! A lease starts when a round begins, and the driver remembers that time. The members that
//! confirmed the round vote for nobody within an election timeout. Within that time, less the drift
//! between two clocks, no other leader can commit anything. The lease starts when the round
//! *begins*, not when the answers arrive: an answer does not say when its sender received the
//! heartbeat.

use crate::events_effects_messages::{Body, Effect};
use crate::leader_state::{Leadership, ReadRequest, Reads};
use crate::newtypes::{NodeId, ReadId, Round};
use crate::pending_writes::Need;
use crate::raft::{Raft, RoleState};

impl Raft {
    pub(crate) fn handle_read(&mut self, id: ReadId) {
        match self.leader() {
            None => self.effect(Effect::ReadDropped { id }),
            Some(leader) if leader == self.id => self.begin_read(ReadRequest { id, from: self.id }),
            Some(leader) => self.send(leader, Need::Term, Body::ReadIndex { id }),
        }
    }

    /// The driver's clock says that the lease of `round` holds.
    pub(crate) fn handle_lease_read(&mut self, id: ReadId, round: Round) {
        let committed_in_term = self.committed_in_term();
        match &self.role {
            RoleState::Leader(leadership)
                if self.options.lease_reads
                    && committed_in_term
                    && round.term == self.term
                    && round.number <= leadership.reads.confirmed
                    && round.number > 0
                    && !leadership.transfer.forfeits_lease() =>
            {
                self.effect(Effect::ReadReady { id, index: self.commit });
            }
            _ => self.handle_read(id),
        }
    }

    /// A follower asks for a read index. A member that does not lead sends no answer: the follower
    /// asks again.
    pub(crate) fn handle_read_index(&mut self, from: NodeId, id: ReadId) {
        if matches!(self.role, RoleState::Leader(_)) {
            self.begin_read(ReadRequest { id, from });
        }
    }

    fn begin_read(&mut self, request: ReadRequest) {
        let RoleState::Leader(leadership) = &mut self.role else {
            unreachable!("only a leader begins a read")
        };
        leadership.reads.waiting.push(request);
        self.start_waiting_reads();
    }

    /// Whether an entry of this term is committed. Before that a new leader may not know of every
    /// committed entry.
    fn committed_in_term(&self) -> bool {
        self.log.matches(self.commit, self.term)
    }

    /// Begins a round for the reads that wait, unless a round is under way or nothing of this term
    /// is committed yet.
    pub(crate) fn start_waiting_reads(&mut self) {
        let RoleState::Leader(leadership) = &self.role else {
            return;
        };
        let reads = &leadership.reads;
        if !reads.waiting.is_empty() && reads.confirming.is_empty() && self.committed_in_term() {
            self.begin_round();
        }
    }

    /// Begins a round of heartbeats. Only answers to these confirm the reads that wait now.
    pub(crate) fn begin_round(&mut self) {
        let (commit, term) = (self.commit, self.term);
        let committed_in_term = self.committed_in_term();
        let RoleState::Leader(leadership) = &mut self.role else {
            return;
        };
        let Leadership { reads, progress, .. } = &mut **leadership;
        reads.round += 1;
        let round = reads.round;
        if committed_in_term {
            let waiting = reads.waiting.drain(..);
            reads.confirming.extend(waiting.map(|request| (round, commit, request)));
        }
        let targets: Vec<_> =
            progress.iter().map(|peer| (peer.id, commit.min(peer.matched))).collect();
        if self.options.lease_reads {
            self.effect(Effect::RoundBegun(Round { term, number: round }));
        }
        for (peer, commit) in targets {
            self.send(peer, Need::Term, Body::Heartbeat { commit, round });
        }
        // A single voter is its own quorum.
        self.confirm_rounds();
    }

    /// Answers the reads whose round a quorum has confirmed.
    pub(crate) fn confirm_rounds(&mut self) {
        let RoleState::Leader(leadership) = &mut self.role else {
            return;
        };
        let Leadership { reads, progress, .. } = &mut **leadership;
        let confirmed = self.membership.current().reached(|voter| {
            let peer = progress.iter().find(|peer| peer.id == voter);
            peer.map_or(reads.round, |peer| peer.confirmed_round)
        });
        if confirmed <= reads.confirmed {
            return;
        }
        reads.confirmed = confirmed;
        let count = reads.confirming.iter().take_while(|(round, ..)| *round <= confirmed).count();
        let released: Vec<_> = reads.confirming.drain(..count).collect();
        if self.options.lease_reads {
            let round = Round { term: self.term, number: confirmed };
            self.effect(Effect::RoundConfirmed(round));
        }
        for (_, index, ReadRequest { id, from }) in released {
            if from == self.id {
                self.effect(Effect::ReadReady { id, index });
            } else {
                self.send(from, Need::Term, Body::ReadIndexReply { id, index });
            }
        }
        self.start_waiting_reads();
    }

    /// A leader that steps down no longer knows the group's commit index, and drops its own reads.
    /// Followers repeat theirs.
    pub(crate) fn drop_reads(&mut self, reads: Reads) {
        let confirming = reads.confirming.into_iter().map(|(.., request)| request);
        for request in confirming.chain(reads.waiting) {
            if request.from == self.id {
                self.effect(Effect::ReadDropped { id: request.id });
            }
        }
    }
}
