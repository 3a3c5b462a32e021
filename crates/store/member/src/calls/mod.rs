//! Serves the calls of the API that are more than one request to the member.
//!
//! Each call is an `async` function that does no I/O. All that it needs comes from a [`Driver`],
//! which the server implements with its tasks and channels, and the simulator with its timers. So
//! both run the same decisions: whom to admit, what to repeat, when to give up, and what to undo.
//!
//! A driver drops a call whose client has left. Only [`acquire`] has to run to its end.

mod admission;
mod health;
mod leases;
mod locks;
mod login;
mod long_reads;
mod maintenance;
mod members;
mod observe;
mod space_waiters;
pub mod urls;

pub use admission::{Readiness, admit, request};
pub use health::{Ailment, Check, Vitals};
pub use leases::{LiveLease, admit_renewals, revoke_lease, time_to_live};
pub use locks::{acquire, leader, proclaim, resign, unlock};
pub use login::{Challenge, Token, authenticate};
pub use long_reads::ReadPermit;
pub use maintenance::{Progress, Status, backup, change_no_alarm, defragment, status};
pub use members::{MemberList, add_member, local_members, members, update_member};
pub use observe::observe;
use quorate_mvcc::{Revision, WatchRequest};
use quorate_raft::{NodeId, Term};
pub use space_waiters::{Cleanup, SpaceWaiters};

use crate::api::error::Error;
use crate::api::inputs_and_outputs::StreamResponse;
use crate::api::request::{Request, Response};
use crate::member::Member;
use crate::recipes::RecipeError;
use crate::time::Time;

/// The result of a call, or of one of its steps.
pub type CallResult<T> = Result<T, CallError>;

/// Connects one call to its member, its client and a clock.
pub trait Driver: Send {
    /// The time on a clock that never goes back.
    fn now(&self) -> Time;

    /// See [`Config::request_timeout_ns`](crate::Config::request_timeout_ns).
    fn request_timeout_ns(&self) -> u64;

    /// The latest [`Member::readiness`].
    fn readiness(&self) -> Readiness;

    /// etcd's `hasleader`: the client wants a refusal from a member without a leader.
    fn needs_leader(&self) -> bool;

    /// Whether the client is known to have left.
    fn has_left(&self) -> bool;

    /// Hands a request to the member, and waits for its answer even if the client leaves.
    fn ask(
        &mut self,
        sender: Sender,
        request: Request,
    ) -> impl Future<Output = CallResult<Response>> + Send;

    /// Runs `visit` between two steps of the member, with the client's token.
    fn visit<T: Send + 'static>(
        &mut self,
        visit: impl FnOnce(&mut Member, Option<&str>) -> T + Send + 'static,
    ) -> impl Future<Output = CallResult<T>> + Send;

    /// Opens a stream with this watch, under the client's token. A call has one at a time.
    fn watch(&mut self, watch: WatchRequest) -> impl Future<Output = CallResult<()>> + Send;

    /// The next response of that stream. Is interrupted if the client leaves.
    fn next_response(&mut self) -> impl Future<Output = CallResult<StreamResponse>> + Send;

    /// Closes that stream.
    fn unwatch(&mut self);

    /// Waits until the member [has a leader](Readiness::has_leader), or for this long.
    fn wait_for_leader(&mut self, limit_ns: u64) -> impl Future<Output = CallResult<()>> + Send;

    /// Waits for this long.
    fn pause(&mut self, duration_ns: u64) -> impl Future<Output = ()> + Send;

    /// Waits among the member's [`SpaceWaiters`].
    fn free_space(&mut self, cleanup: Cleanup) -> impl Future<Output = CallResult<()>> + Send;
}

/// For whom a call sends a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sender {
    /// The client, with its token.
    Client,
    /// The clean-up after the call. It has the client's token, even a signed one that has expired.
    CleanUp,
    /// The member itself, which has no token.
    Member,
}

/// The header of an answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Header {
    /// The member that answers.
    pub member: NodeId,
    /// Its durable term.
    pub term: Term,
    /// The revision of its store.
    pub revision: Revision,
}

impl Header {
    /// The header of a member's response.
    #[must_use]
    pub fn of(response: &Response) -> Header {
        Header { member: response.member, term: response.term, revision: response.body.revision() }
    }
}

/// Why a call has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum CallError {
    /// The member has refused it, or one of its requests.
    Refused(Error),
    /// The lock or the election is not as the call needs it. Never [`RecipeError::Refused`].
    Recipe(RecipeError),
    /// The member has no status, since it has not caught up. An operator learns how far it is.
    Starting(Progress),
    /// The client has left, or the member has stopped.
    Interrupted,
}

impl From<Error> for CallError {
    fn from(error: Error) -> CallError {
        CallError::Refused(error)
    }
}

impl From<RecipeError> for CallError {
    fn from(error: RecipeError) -> CallError {
        match error {
            RecipeError::Refused(error) => CallError::Refused(error),
            other => CallError::Recipe(other),
        }
    }
}
