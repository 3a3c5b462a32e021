//! The client's end of a stream of renewals, which the member serves.

use std::time::Duration;

use quorate_member::{Error, Input, RenewalRequest, RenewalResponse};
use quorate_mvcc::{LeaseId, StreamId};
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

use super::member_handle::{DriverEvent, MemberHandle, MemberStopped, Refusal};

/// Dropping it closes the stream at the member.
#[derive(Debug)]
pub(crate) struct RenewalStream {
    id: StreamId,
    member: MemberHandle,
    answers: mpsc::UnboundedReceiver<Result<RenewalResponse, Error>>,
    unanswered: usize,
    /// When the member last answered, or else got the oldest renewal that has no answer.
    waiting_since: Instant,
    response_timeout: Duration,
}

impl RenewalStream {
    pub(crate) async fn open(member: &MemberHandle) -> Result<RenewalStream, Refusal> {
        let id = member.next_stream();
        let (sender, answers) = mpsc::unbounded_channel();
        let opened = member.send_event(DriverEvent::RenewalsOpened(id, sender)).await;
        opened.map_err(|MemberStopped| Refusal::Stopped)?;
        Ok(RenewalStream {
            id,
            member: member.clone(),
            answers,
            unanswered: 0,
            waiting_since: Instant::now(),
            response_timeout: member.response_timeout(),
        })
    }

    pub(crate) fn is_waiting(&self) -> bool {
        self.unanswered > 0
    }

    /// How many more renewals the member takes before it has answered any.
    pub(crate) fn room(&self) -> usize {
        RenewalRequest::MAX_UNANSWERED - self.unanswered
    }

    pub(crate) async fn renew(
        &mut self,
        credential: Option<String>,
        leases: Vec<Option<LeaseId>>,
    ) -> Result<(), Refusal> {
        if !self.is_waiting() {
            self.waiting_since = Instant::now();
        }
        self.unanswered += leases.len();
        let event = self.event(RenewalRequest::Renew { credential, leases });
        self.member.send_event(event).await.map_err(|MemberStopped| Refusal::Stopped)
    }

    /// Keeps leases from expiring whose renewals wait for room.
    pub(crate) async fn extend(
        &mut self,
        credential: Option<String>,
        leases: Vec<LeaseId>,
    ) -> Result<(), Refusal> {
        let event = self.event(RenewalRequest::Extend { credential, leases });
        self.member.send_event(event).await.map_err(|MemberStopped| Refusal::Stopped)
    }

    /// Waits for the next answer. It has a timeout of its own, in case the member's thread is too
    /// slow to report one. Dropping the future loses no answer.
    pub(crate) async fn next(&mut self) -> Result<RenewalResponse, Refusal> {
        let left = self.response_timeout.saturating_sub(self.waiting_since.elapsed());
        let answer = timeout(left, self.answers.recv()).await;
        let answer = answer.unwrap_or(Some(Err(Error::TimedOut))).ok_or(Refusal::Stopped)?;
        self.unanswered -= 1;
        self.waiting_since = Instant::now();
        answer.map_err(Refusal::Member)
    }

    fn event(&self, request: RenewalRequest) -> DriverEvent {
        DriverEvent::Input(Input::Renewals { stream: self.id, request })
    }
}

impl Drop for RenewalStream {
    fn drop(&mut self) {
        let member = self.member.clone();
        let close = self.event(RenewalRequest::Close);
        // A member that has ended needs no notice.
        tokio::spawn(async move { member.send_event(close).await });
    }
}
