//! Follows each change and transfer from its client to the leader and back. Each hop has to happen
//! in the step that makes it possible.

use std::collections::BTreeMap;

use quorate_drill::{Breach, Checked};
use quorate_member::{
    Error, Input, MembersRequest, PeerMessage, Request, RequestToken, ResponseBody, Ticket,
};
use quorate_raft::{LogIndex, NodeId, Term};

use super::decision::Leader;
use super::step::Step;
use quorate_drill::Drill;
use quorate_raft_drills::group_rules::votes;

#[derive(Default)]
pub(super) struct Requests {
    /// The unanswered ones, each with the member at which its client waits.
    pub(super) waiting: BTreeMap<RequestToken, (NodeId, Request)>,
    /// The request of each entry that a leader has appended for one.
    pub(super) accepted: BTreeMap<(Term, LogIndex), (RequestToken, Request)>,
    /// By their tickets' numbers. The leader takes the request when the first copy arrives.
    forwarded: BTreeMap<u64, (RequestToken, Option<Request>)>,
}

impl Requests {
    pub(super) fn check(&mut self, leader: &Leader<'_>, drill: &mut Drill) -> Checked {
        let step = leader.step;
        let refused = match step.input {
            Some(Input::Request { token, request, .. }) if is_for_leader(request) => {
                self.waiting.insert(*token, (step.config.id, request.clone()));
                self.arrive(*token, request, leader)?.map(|error| (*token, error))
            }
            Some(&Input::Peer(PeerMessage::Ask {
                from, term: term @ Term(1..), ticket, ..
            })) => {
                self.arrive_forwarded(from, term, ticket, leader)?;
                None
            }
            Some(Input::Peer(PeerMessage::Refuse { number, error, .. })) => {
                self.forwarded.get(number).map(|(token, _)| (*token, *error))
            }
            _ => None,
        };
        match refused {
            Some((_, Error::Unhealthy)) => drill.mark("membership-drill:unhealthy"),
            Some((_, Error::LearnerNotReady)) => drill.mark("membership-drill:learner-not-ready"),
            _ => {}
        }
        self.check_replies(step, refused)
    }

    /// Returns the refusal that is due.
    fn arrive(
        &mut self,
        token: RequestToken,
        request: &Request,
        leader: &Leader<'_>,
    ) -> Result<Option<Error>, Breach> {
        let step = leader.step;
        let Some(known) = step.before.leader else { return Ok(Some(Error::NoLeader)) };
        let may_lead = |id| id == known || votes(&step.before.group, id);
        if matches!(request, Request::TransferLeadership(to) if !may_lead(*to)) {
            return Ok(Some(Error::BadTransferee));
        }
        let mut receivers = Vec::new();
        for message in step.sent() {
            if let PeerMessage::Ask { to, term, ticket, .. } = *message {
                self.forwarded.insert(ticket.number, (token, Some(request.clone())));
                receivers.push((to, term));
            }
        }
        let due = (!step.before.leads).then_some((known, step.before.term));
        step.same("forwarding", &receivers[..], due.as_slice())?;
        self.decide(token, step.before.leads.then(|| request.clone()), leader)
    }

    fn arrive_forwarded(
        &mut self,
        follower: NodeId,
        term: Term,
        Ticket { number, .. }: Ticket,
        leader: &Leader<'_>,
    ) -> Checked {
        let step = leader.step;
        let (token, request) = self.forwarded.get_mut(&number).expect("a client has asked");
        let token = *token;
        let request = request.take_if(|_| step.before.leads && step.before.term == term);
        let from = step.config.id;
        let refusal = self.decide(token, request, leader)?;
        let due = refusal.map(|error| PeerMessage::Refuse { from, to: follower, number, error });
        let sent = step.sent().find(|it| matches!(it, PeerMessage::Refuse { .. }));
        step.same("refusal", sent, due.as_ref())
    }

    /// Checks the effect of a request, or that there is none. Returns the refusal that is due.
    fn decide(
        &mut self,
        token: RequestToken,
        request: Option<Request>,
        leader: &Leader<'_>,
    ) -> Result<Option<Error>, Breach> {
        let step @ Step { before, after, .. } = leader.step;
        let mut transfer = before.transfer;
        let mut verdict = Ok(before.group.clone());
        if let Some(Request::TransferLeadership(to)) = request {
            transfer =
                (to != step.config.id && votes(&before.group, to)).then_some(to).or(transfer);
        } else if let Some(request) = request {
            verdict = leader.decide(&request);
            if verdict.is_ok() {
                self.accepted.insert((before.term, before.last.next()), (token, request));
            }
        }
        step.same("transfer", after.transfer, transfer)?;
        step.same("group", &after.group, verdict.as_ref().unwrap_or(&before.group))?;
        Ok(verdict.err())
    }

    fn check_replies(
        &mut self,
        step: &Step<'_>,
        refused: Option<(RequestToken, Error)>,
    ) -> Checked {
        let log = step.member.view().log;
        // The entries in a snapshot answer nobody.
        let applied = step.before.applied.max(log.base()).0 + 1..=step.after.applied.0;
        for (&token, (_, request)) in self.waiting.iter().filter(|it| it.1.0 == step.config.id) {
            let is_own = |at: &LogIndex| {
                let accepted = log.term(*at).and_then(|term| self.accepted.get(&(term, *at)));
                accepted.is_some_and(|it| it.0 == token)
            };
            let entry = applied.clone().map(LogIndex).find(is_own);
            let due = match (refused, request) {
                (Some((refused, error)), _) if refused == token => Some(Err(error)),
                (_, Request::TransferLeadership(to)) if step.after.leader == Some(*to) => {
                    Some(Ok(None))
                }
                _ => entry.map(|at| Ok(Some(&step.members_at(at).configuration))),
            };
            let found = match step.reply(token).map(|reply| reply.map(|it| &it.body)) {
                None | Some(Err(Error::TimedOut | Error::TransferTimedOut)) => None,
                Some(Ok(ResponseBody::Members { configuration, .. })) => {
                    Some(Ok(Some(configuration)))
                }
                Some(other) => Some(other.map(|_| None)),
            };
            step.same("answer", found, due)?;
        }
        self.waiting.retain(|token, _| step.reply(*token).is_none());
        Ok(())
    }
}

fn is_for_leader(request: &Request) -> bool {
    use MembersRequest::{Add, Promote, Remove};
    matches!(
        request,
        Request::Members(Add { .. } | Promote(_) | Remove(_))
            | Request::ChangeMembers(_)
            | Request::TransferLeadership(_)
    )
}
