//! Hands renewals to a member as the server does: on streams, not as requests.
//!
//! Each renewal gets a stream of its own, so that the checks can judge it like any request. The
//! drill of crowded streams has thousands on one.

use quorate_member::{
    Error, Input, LeaseRequest, LeaseResponse, Member, Output, RenewalRequest, RenewalResponse,
    Request, RequestToken, Response, ResponseBody, Time,
};
use quorate_mvcc::{Error as StoreError, LeaseId, StreamId};
use quorate_vfs::Disk;

/// The lease that a request renews.
pub(super) fn renewed_by(request: &Request) -> Option<LeaseId> {
    match request {
        Request::Lease(LeaseRequest::KeepAlive(lease)) => Some(*lease),
        _ => None,
    }
}

/// Opens the streams, and closes those that have had their answer.
#[derive(Debug, Default)]
pub(super) struct RenewalStreams {
    answered: Vec<StreamId>,
}

impl RenewalStreams {
    /// How many streams have had their answer, and are not closed yet.
    pub(super) fn answered(&self) -> usize {
        self.answered.len()
    }

    /// The step with which the member begins a renewal.
    pub(super) fn renew(
        &mut self,
        now: Time,
        token: RequestToken,
        request: RenewalRequest,
    ) -> impl FnOnce(&mut Member, &dyn Disk) + use<> {
        let answered = std::mem::take(&mut self.answered);
        move |member, disk| {
            member.handle(now, Input::Renewals { stream: StreamId(token.0), request }, disk);
            for stream in answered {
                member.handle(
                    now,
                    Input::Renewals { stream, request: RenewalRequest::Close },
                    disk,
                );
            }
        }
    }

    /// Turns an answer on a stream into the reply to its request. Other outputs stay as they are.
    pub(super) fn translate(&mut self, output: Output) -> Output {
        let Output::Renewal { stream, result } = output else { return output };
        self.answered.push(stream);
        Output::Reply { token: RequestToken(stream.0), result: result.and_then(to_response) }
    }
}

fn to_response(answer: RenewalResponse) -> Result<Response, Error> {
    let RenewalResponse { member, term, revision, lease, ttl } = answer;
    let (id, ttl) = lease.zip(ttl).ok_or(Error::Store(StoreError::LeaseNotFound))?;
    let body = ResponseBody::Lease(LeaseResponse::KeptAlive { revision, id, ttl });
    Ok(Response { member, term, body })
}
