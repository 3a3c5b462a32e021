//! Follows each change and transfer from its client to the leader and back. It takes effect at
//! most once, and its client gets the answer as soon as its member knows it.

use std::collections::BTreeMap;

use quorate_drill_kit::verdict::same;
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{
    Error, Input, MembersRequest, PeerMessage, Request, RequestToken, ResponseBody,
};
use quorate_raft::{LogIndex, NodeId, Term};
use quorate_raft_drills::group_rules::votes;

use super::decision::Leader;
use super::facts::MembershipDrillStep;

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
                let refusal = step.reply(*token).and_then(Result::err);
                self.arrive(*token, request, refusal, leader)?;
                refusal.map(|error| (*token, error))
            }
            Some(&Input::Peer(PeerMessage::Ask { term: term @ Term(1..), ticket, .. })) => {
                self.arrive_forwarded(term, ticket.number, leader)?;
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

    fn arrive(
        &mut self,
        token: RequestToken,
        request: &Request,
        refusal: Option<Error>,
        leader: &Leader<'_>,
    ) -> Checked {
        let step = leader.step;
        let Some(known) = step.before.leader else {
            return same("refusal", refusal, Some(Error::NoLeader));
        };
        let may_lead = |id| id == known || votes(&step.before.group, id);
        if matches!(request, Request::TransferLeadership(to) if !may_lead(*to)) {
            return same("refusal", refusal, Some(Error::BadTransferee));
        } else if step.before.leads {
            return self.decide(token, request.clone(), refusal, leader);
        }
        for message in step.record.sent().filter(|message| message.to() == known) {
            if let PeerMessage::Ask { ticket, .. } = message {
                self.forwarded.insert(ticket.number, (token, Some(request.clone())));
                return same("refusal", refusal, None);
            }
        }
        step.require(*request == Request::TransferLeadership(known), "does not forward a request")
    }

    fn arrive_forwarded(&mut self, term: Term, number: u64, leader: &Leader<'_>) -> Checked {
        let step @ MembershipDrillStep { before, after, .. } = leader.step;
        let (token, request) = self.forwarded.get_mut(&number).expect("a client has asked");
        let token = *token;
        let refusal = step.record.sent().find_map(|message| match *message {
            PeerMessage::Refuse { number: refused, error, .. } if refused == number => Some(error),
            _ => None,
        });
        if let Some(request) = request.take_if(|_| before.leads && before.term == term) {
            return self.decide(token, request, refusal, leader);
        }
        let is_accepted = self.accepted.values().any(|it| it.0 == token);
        step.require(refusal.is_none() || !is_accepted, "refuses a change that is in the log")?;
        let is_ignored = (&after.group, after.transfer) == (&before.group, before.transfer);
        step.require(is_ignored, "carries out a duplicate or outdated request")
    }

    fn decide(
        &mut self,
        token: RequestToken,
        request: Request,
        refusal: Option<Error>,
        leader: &Leader<'_>,
    ) -> Checked {
        let step @ MembershipDrillStep { before, after, .. } = leader.step;
        if let Request::TransferLeadership(to) = request {
            let is_fit =
                votes(&before.group, to) && leader.followers.of(to).is_plainly_healthy(step);
            let is_due = is_fit && before.transfer.is_none();
            return step
                .require(!is_due || after.transfer == Some(to), "does not begin a transfer");
        } else if let Some(error) = refusal {
            return leader.check_refusal(&request, error);
        }
        leader.check_acceptance(&request)?;
        self.accepted.insert((before.term, before.last.next()), (token, request));
        Ok(())
    }

    fn check_replies(
        &mut self,
        step: &MembershipDrillStep<'_>,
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
            same("answer", found, due)?;
        }
        self.waiting.retain(|token, _| step.reply(*token).is_none());
        Ok(())
    }
}

pub(super) fn is_for_leader(request: &Request) -> bool {
    use MembersRequest::{Add, Promote, Remove};
    matches!(
        request,
        Request::Members(Add { .. } | Promote(_) | Remove(_))
            | Request::ChangeMembers(_)
            | Request::TransferLeadership(_)
    )
}
