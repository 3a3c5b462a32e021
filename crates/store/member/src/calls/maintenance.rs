//! The calls that a member answers from its own state, since an operator needs them most when there
//! is no quorum: its status, and backups.

use bytes::Bytes;
use quorate_auth::Error as AuthError;
use quorate_mvcc::{RangeRequest, Revision};
use quorate_raft::{LogIndex, NodeId, Term};

use super::admission::{RETRY_DELAY_NS, deadline, request, wait_for_leader, wait_for_leader_until};
use super::{CallError, CallResult, Cleanup, Driver, Header, Sender};
use crate::api::alarms::{Alarm, AlarmRequest};
use crate::api::error::Error;
use crate::api::request::{Privilege, Request};
use crate::backup_and_restore::BackupStart;
use crate::member::Member;
use crate::recipes::is_transient;

/// What a call does for a client with this token, in the visit that has found it permitted.
type Service<T> = fn(&mut Member, Option<&str>) -> CallResult<T>;

/// How far a member has come in consensus.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Progress {
    /// Its durable term.
    pub term: Term,
    /// The leader that it knows.
    pub leader: Option<NodeId>,
    /// The last entry of its log.
    pub last_index: LogIndex,
    /// The last entry that it knows to be committed.
    pub commit: LogIndex,
    /// The last entry that it has applied.
    pub applied: LogIndex,
}

/// The status of a member that has caught up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// Its state of consensus.
    pub progress: Progress,
    /// Whether it has no vote.
    pub is_learner: bool,
    /// See [`Member::taken_bytes`].
    pub taken_bytes: u64,
    /// The active alarms.
    pub alarms: Vec<Alarm>,
}

/// Status. As in etcd, every user who is logged in may ask for it.
///
/// # Errors
/// If the client may not, or the member has not caught up.
pub async fn status(driver: &mut impl Driver) -> CallResult<(Header, Status)> {
    serve(driver, Privilege::Diagnosis, |member, _| {
        let view = member.view();
        let progress = Progress {
            term: view.durable.term,
            leader: view.leader,
            last_index: view.log.last_index(),
            commit: view.commit,
            applied: member.applied(),
        };
        // A status has to have a revision, and clients would take 0 for one that has gone back.
        let revision = member.revision().ok_or(CallError::Starting(progress))?;
        let status = Status {
            progress,
            is_learner: !view.configuration.is_voter(view.id),
            taken_bytes: member.taken_bytes(),
            alarms: member.cluster_state().alarms().list(None).collect(),
        };
        Ok((header(member, revision), status))
    })
    .await
}

/// Snapshot: begins a backup that has all that was acknowledged before the call. A member that still
/// follows no leader after the request timeout gives what it has, which may be all that is left of the
/// cluster.
///
/// # Errors
/// If the client is no administrator, or the member has not caught up.
pub async fn backup(driver: &mut impl Driver) -> CallResult<(Header, BackupStart)> {
    let confirmed = catch_up_unless_alone(driver).await?;
    let begun = try_to_serve(driver, Privilege::Root, |member, token| {
        let start = member.begin_backup(token)?;
        Ok((header(member, start.history.through()), start))
    });
    begun.await?.ok_or_else(|| unknown_token(confirmed))
}

/// Defragment. Members free most unused space in the background. This frees the rest, and ends only
/// then, so that a NOSPACE alarm which is disarmed next does not return.
///
/// # Errors
/// If the client is no administrator, or the member has not caught up.
pub async fn defragment(driver: &mut impl Driver) -> CallResult<()> {
    authorize(driver, Privilege::Root).await?;
    // This member has to apply any compaction that another one has acknowledged. Without a leader it
    // frees what it can.
    if driver.readiness().has_leader {
        let _ = catch_up_unless_alone(driver).await?;
    }
    driver.free_space(Cleanup::Defragmentation).await
}

/// Alarm, if it raises or disarms the alarm NONE. As in etcd, that is answered, and has no effect.
///
/// # Errors
/// If the client is no administrator, or a list of the alarms is refused.
pub async fn change_no_alarm(driver: &mut impl Driver) -> CallResult<Header> {
    authorize(driver, Privilege::Root).await?;
    Ok(Header::of(&request(driver, Request::Alarm(AlarmRequest::List(None))).await?))
}

/// Checks the client's privilege for a call that no request of the member stands for.
///
/// # Errors
/// If the client lacks it, or the member has not caught up.
pub(super) async fn authorize(driver: &mut impl Driver, needs: Privilege) -> CallResult<()> {
    serve(driver, needs, |_, _| Ok(())).await
}

/// Checks that the member, which may be a learner, can read its store. Unless the read is
/// serializable, the member has then applied all that was committed before.
///
/// # Errors
/// The read's refusal, unless that is for a missing login or an alarm.
pub(super) async fn can_read(driver: &mut impl Driver, serializable: bool) -> CallResult<()> {
    driver.readiness().check_leader(!serializable)?;
    let key = Bytes::from_static(b"health");
    let range = RangeRequest { key, limit: 1, serializable, ..RangeRequest::default() };
    match driver.ask(Sender::Member, Request::Range(range)).await {
        Ok(_) | Err(CallError::Refused(Error::Auth(AuthError::UserEmpty) | Error::Corrupt)) => {
            Ok(())
        }
        Err(error) => Err(error),
    }
}

/// Like [`catch_up`]. The inner error is that of a member which has no leader after the request
/// timeout, and may go on with what it has.
async fn catch_up_unless_alone(driver: &mut impl Driver) -> CallResult<CallResult<()>> {
    let confirmed = catch_up(driver).await;
    let is_alone = confirmed == Err(Error::TimedOut.into()) && !driver.readiness().has_leader;
    if is_alone { Ok(confirmed) } else { confirmed.map(Ok) }
}

/// Waits until the member has applied all that was committed before. An operator needs a backup most
/// when the member is in trouble, so a transient refusal counts only at the end of the request timeout.
async fn catch_up(driver: &mut impl Driver) -> CallResult<()> {
    let deadline = deadline(driver);
    loop {
        wait_for_leader_until(driver, deadline).await?;
        let read = can_read(driver, false).await;
        let may_pass = matches!(read, Err(CallError::Refused(error)) if is_transient(error));
        if !may_pass || deadline <= driver.now().after(RETRY_DELAY_NS) {
            return read;
        }
        driver.pause(RETRY_DELAY_NS).await;
    }
}

/// Serves a client that has the privilege. Works without a quorum, once the member has caught up.
pub(super) async fn serve<T: Send + 'static>(
    driver: &mut impl Driver,
    needs: Privilege,
    service: Service<T>,
) -> CallResult<T> {
    driver.readiness().check_leader(driver.needs_leader())?;
    match try_to_serve(driver, needs, service).await {
        Ok(Some(answer)) => return Ok(answer),
        Err(CallError::Refused(Error::NotCaughtUp)) if needs != Privilege::Diagnosis => {
            // The second verdict names the cause better than a timeout does.
            let _ = wait_for_leader(driver).await;
        }
        Ok(None) | Err(CallError::Refused(Error::NotCaughtUp)) => {}
        Err(error) => return Err(error),
    }
    // The read waits for the entries that this member lacks, such as the token's.
    let confirmed = can_read(driver, false).await;
    try_to_serve(driver, needs, service).await?.ok_or_else(|| unknown_token(confirmed))
}

/// `None`: the entry that made the client's token is not applied.
async fn try_to_serve<T: Send + 'static>(
    driver: &mut impl Driver,
    needs: Privilege,
    service: Service<T>,
) -> CallResult<Option<T>> {
    let visit = move |member: &mut Member, token: Option<&str>| {
        let Some(verdict) = member.authorize(token, needs) else { return Ok(None) };
        verdict?;
        service(member, token).map(Some)
    };
    driver.visit(visit).await?
}

/// Only a member that has applied all that is committed knows that nobody has issued a token.
fn unknown_token(confirmed: CallResult<()>) -> CallError {
    confirmed.err().unwrap_or(Error::Auth(AuthError::InvalidToken).into())
}

pub(super) fn header(member: &Member, revision: Revision) -> Header {
    let view = member.view();
    Header { member: view.id, term: view.durable.term, revision }
}
