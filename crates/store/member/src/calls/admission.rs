//! Decides whether a client's request goes to the member, waits for a leader, or is refused.

use quorate_raft::Role;

use super::{CallError, CallResult, Driver, Sender};
use crate::api::error::Error;
use crate::api::request::{Request, Response};
use crate::member::Member;
use crate::recipes::is_transient;
use crate::time::Time;

/// The pause before a request or a watch is repeated after a refusal.
pub(super) const RETRY_DELAY_NS: u64 = 100_000_000;

/// What admission has to know of a member. A driver keeps a copy where its clients arrive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Readiness {
    /// Whether the member leads, or follows a leader that it hears.
    pub has_leader: bool,
    /// Whether the member is a learner.
    pub is_learner: bool,
}

impl Member {
    /// Whether the member can serve clients now.
    #[must_use]
    pub fn readiness(&self) -> Readiness {
        let view = self.view();
        // Clients leave a member without a leader. Those of a follower whose disk hangs have to as
        // well, or they would lose their leases.
        let follows = view.leader.is_some() && !view.leader_silent && !self.is_disk_stalled();
        Readiness {
            has_leader: view.role == Role::Leader || follows,
            is_learner: view.configuration.learners.contains(&view.id),
        }
    }
}

impl Readiness {
    /// The verdict on a request that need not wait for a leader; `None` if it has to.
    #[must_use]
    pub fn admit_at_once(
        self,
        is_serializable: bool,
        needs_leader: bool,
    ) -> Option<Result<(), Error>> {
        if let Err(refusal) = self.check_leader(needs_leader) {
            return Some(Err(refusal));
        }
        if is_serializable {
            return Some(Ok(()));
        }
        self.has_leader.then_some(if self.is_learner { Err(Error::Learner) } else { Ok(()) })
    }

    /// Refuses a client that [needs a leader](Driver::needs_leader), if there is none.
    ///
    /// # Errors
    /// [`Error::NoLeader`].
    pub fn check_leader(self, needs_leader: bool) -> Result<(), Error> {
        if needs_leader && !self.has_leader { Err(Error::NoLeader) } else { Ok(()) }
    }
}

/// Waits until a request may go to the member. It waits for a leader, since clients do not retry
/// after [`Error::NoLeader`], and elections are usually short.
///
/// # Errors
/// If the member is a learner, or has no leader in time.
pub async fn admit(driver: &mut impl Driver, is_serializable: bool) -> CallResult<()> {
    loop {
        match driver.readiness().admit_at_once(is_serializable, driver.needs_leader()) {
            Some(verdict) => return Ok(verdict?),
            None => wait_for_leader(driver).await?,
        }
    }
}

/// Fails unless there is a leader within the request timeout.
pub(super) async fn wait_for_leader(driver: &mut impl Driver) -> CallResult<()> {
    let deadline = deadline(driver);
    wait_for_leader_until(driver, deadline).await
}

/// Fails unless there is a leader by the deadline.
pub(super) async fn wait_for_leader_until(
    driver: &mut impl Driver,
    deadline: Time,
) -> CallResult<()> {
    while !driver.readiness().has_leader {
        driver.readiness().check_leader(driver.needs_leader())?;
        let left_ns = deadline.0.saturating_sub(driver.now().0);
        if left_ns == 0 {
            return Err(Error::TimedOut.into());
        }
        driver.wait_for_leader(left_ns).await?;
    }
    Ok(())
}

/// The end of a request timeout that begins now.
pub(super) fn deadline(driver: &impl Driver) -> Time {
    driver.now().after(driver.request_timeout_ns())
}

/// Admits a client's request, and waits for its answer.
///
/// # Errors
/// Those of [`admit`], and the member's refusal.
pub async fn request(driver: &mut impl Driver, request: Request) -> CallResult<Response> {
    admit(driver, request.is_serializable()).await?;
    driver.ask(Sender::Client, request).await
}

/// Sends a recipe's request, unless its deadline has passed. The inner result is for the recipe,
/// which may repeat the request.
pub(super) async fn attempt(
    driver: &mut impl Driver,
    sender: Sender,
    request: Request,
    deadline: Option<Time>,
) -> CallResult<Result<Response, Error>> {
    let admitted = match sender {
        Sender::Client => admit(driver, request.is_serializable()).await,
        // A member that has become a learner meanwhile still has to clean up.
        Sender::CleanUp | Sender::Member => wait_for_leader(driver).await,
    };
    if sender == Sender::Client && driver.has_left() {
        return Err(CallError::Interrupted);
    }
    if deadline.is_some_and(|deadline| deadline <= driver.now()) {
        return Err(Error::TimedOut.into());
    }
    let answer = match admitted {
        Ok(()) => driver.ask(sender, request).await,
        Err(refusal) => Err(refusal),
    };
    match answer {
        Ok(response) => Ok(Ok(response)),
        Err(CallError::Refused(error)) => {
            if is_transient(error) {
                driver.pause(RETRY_DELAY_NS).await;
            }
            Ok(Err(error))
        }
        Err(other) => Err(other),
    }
}
