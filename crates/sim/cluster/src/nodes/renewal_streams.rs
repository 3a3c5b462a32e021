//! Hands renewals to a member as the server does: on streams, not as requests.
//!
//! Each renewal gets a stream of its own, so that the checks can judge it like any request. The
//! drill of crowded streams has thousands on one.

use quorate_member::{
    Error, LeaseRequest, LeaseResponse, Member, Output, RenewalRequest, RenewalResponse, Request,
    RequestToken, Response, ResponseBody, Time,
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
    /// The step with which the member begins a renewal.
    pub(super) fn renew(
        &mut self,
        now: Time,
        token: RequestToken,
        request: RenewalRequest,
    ) -> impl FnOnce(&mut Member, &dyn Disk) + use<> {
        let answered = std::mem::take(&mut self.answered);
        move |member, disk| {
            member.handle_renewals(now, StreamId(token.0), request, disk);
            for stream in answered {
                member.handle_renewals(now, stream, RenewalRequest::Close, disk);
            }
        }
    }

    /// The next answer on any stream, as the reply to its request.
    pub(super) fn poll(&mut self, member: &mut Member) -> Option<Output> {
        let (stream, answer) = member.poll_renewal()?;
        self.answered.push(stream);
        Some(Output::Reply { token: RequestToken(stream.0), result: answer.and_then(to_response) })
    }
}

fn to_response(answer: RenewalResponse) -> Result<Response, Error> {
    let RenewalResponse { member, term, revision, lease, ttl } = answer;
    let (id, ttl) = lease.zip(ttl).ok_or(Error::Store(StoreError::LeaseNotFound))?;
    let body = ResponseBody::Lease(LeaseResponse::KeptAlive { revision, id, ttl });
    Ok(Response { member, term, body })
}
