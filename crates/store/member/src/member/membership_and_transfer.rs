//! Requests that only the leader can carry out: changes of the membership, and transfers of
//! leadership.

use bytes::Bytes;
use quorate_raft::{NodeId, RaftEvent};

use super::Member;
use super::requests::validate;
use crate::api::error::Error;
use crate::api::inputs_and_outputs::{Output, PeerMessage, Ticket};
use crate::api::members::MembersRequest;
use crate::api::request::{Request, RequestId, RequestToken};
use crate::codec::conf_change;
use crate::codec::leader_requests;
use crate::time::Time;

impl Member {
    /// Proposes a client's membership change, or forwards it to the leader.
    pub(super) fn change_members(
        &mut self,
        token: RequestToken,
        request: &Request,
        deadline: Time,
    ) -> Result<(), Error> {
        let leader = self.core.consensus.raft.leader().ok_or(Error::NoLeader)?;
        let id = self.requests.proposals.next_id();
        self.requests.proposals.wait(id, token, deadline);
        if *request == Request::Members(MembersRequest::Remove(self.core.config.id)) {
            self.requests.proposals.mark_as_own_removal(id);
        }
        if leader != self.core.config.id {
            self.forward_to_leader(leader, id, request);
            return Ok(());
        }
        let proposed = self.propose_members((leader, id), request);
        if proposed.is_err() {
            // The change is not in the log, so no entry will answer it.
            self.requests.proposals.take(id);
        }
        proposed
    }

    /// Begins a client's leadership transfer, or forwards it to the leader.
    pub(super) fn transfer_leadership(
        &mut self,
        token: RequestToken,
        to: NodeId,
        deadline: Time,
    ) -> Result<(), Error> {
        let (raft, own) = (&self.core.consensus.raft, self.core.config.id);
        let leader = raft.leader().ok_or(Error::NoLeader)?;
        if !raft.view().configuration.is_voter(to) && to != leader {
            return Err(Error::BadTransferee);
        }
        if leader != own {
            let id = self.requests.proposals.next_id();
            self.forward_to_leader(leader, id, &Request::TransferLeadership(to));
        } else if to != own {
            self.step(RaftEvent::Transfer { to });
        }
        self.requests.transfers.wait(token, to, deadline);
        Ok(())
    }

    fn forward_to_leader(&mut self, to: NodeId, id: RequestId, request: &Request) {
        let (from, term) = (self.core.config.id, self.core.consensus.raft.term());
        let ticket = Ticket { process: self.core.config.first_request_id, number: id.0 };
        let payload = leader_requests::encode(request);
        self.outputs.push_back(Output::Send(PeerMessage::Ask { from, to, term, ticket, payload }));
    }

    /// Handles, as the leader, a request that a follower has forwarded in this term.
    pub(super) fn handle_leader_request(&mut self, from: NodeId, ticket: Ticket, payload: &Bytes) {
        let Some(request) = leader_requests::decode(payload) else { return };
        let (raft, config) = (&self.core.consensus.raft, &self.core.config);
        if validate(&request, config).is_err()
            || !self.requests.accepted_tickets.accept(raft.term(), from, ticket)
        {
            return;
        }
        if let Request::TransferLeadership(to) = request {
            if to != config.id && raft.view().configuration.is_voter(to) {
                self.step(RaftEvent::Transfer { to });
            }
            return;
        }
        if let Err(error) = self.propose_members((from, RequestId(ticket.number)), &request) {
            self.refuse(from, ticket, error);
        }
    }

    /// Notifies a follower that its forwarded request has no effect.
    pub(super) fn refuse(&mut self, to: NodeId, ticket: Ticket, error: Error) {
        let (from, number) = (self.core.config.id, ticket.number);
        self.outputs.push_back(Output::Send(PeerMessage::Refuse { from, to, number, error }));
    }

    /// Handles the leader's refusal of a forwarded request.
    pub(super) fn handle_refusal(&mut self, number: u64, error: Error) {
        // The leader is handing over, and its successor gets the write.
        if error == Error::NoLeader && self.requests.proposals.refused(RequestId(number)) {
            return;
        }
        if let Some(token) = self.requests.proposals.take(RequestId(number)) {
            self.reply(token, Err(error));
        }
    }

    /// Hands a change of the membership to consensus, as the leader.
    fn propose_members(
        &mut self,
        waiting: (NodeId, RequestId),
        request: &Request,
    ) -> Result<(), Error> {
        if !self.core.consensus.leads() {
            return Err(Error::NotLeader);
        }
        let (change, joining) = self.follower_health.check_change(request, &self.core)?;
        let payload = conf_change::encode(Some(waiting), &change, joining.as_ref());
        self.propose_change(change, payload).map_err(Error::from)
    }
}
