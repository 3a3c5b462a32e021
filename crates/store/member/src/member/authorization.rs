//! Checks the callers of requests that a driver answers itself, also without a quorum.

use quorate_auth::{Request as AuthRequest, is_vouched};
use quorate_mvcc::Revision;

use super::Member;
use crate::api::error::Error;
use crate::api::request::{Privilege, Request};
use crate::requests::authentication::{identify, issued_at};

/// The entry that enables authentication has only a header, and so is shorter than this.
const MAX_ENABLING_BYTES: usize = 1 << 10;

impl Member {
    /// Checks that the holder of a token has a privilege. `None`: the entry that made the token is
    /// not applied yet.
    pub fn authorize(
        &mut self,
        token: Option<&str>,
        needs: Privilege,
    ) -> Option<Result<(), Error>> {
        let state = match self.core.state.caught_up() {
            Ok(state) => state,
            Err(_) if needs == Privilege::Diagnosis && self.shows_itself_to(token) => {
                return Some(Ok(()));
            }
            Err(refusal) => return Some(Err(refusal)),
        };
        let auth = &state.cluster().auth;
        if issued_at(token) > self.core.state.applied && auth.is_enabled() {
            return None;
        }
        let identity = identify(&mut self.requests.tokens, token, &self.core);
        Some(identity.and_then(|identity| match needs {
            Privilege::Root => Ok(auth.administrate(identity.as_ref())?),
            Privilege::Login | Privilege::Diagnosis => {
                Ok(auth.access(identity.as_ref()).map(drop)?)
            }
        }))
    }

    /// The store's revision for clients, once the member has caught up.
    #[must_use]
    pub fn revision(&self) -> Option<Revision> {
        self.core.state.caught_up().ok().map(|state| state.revision())
    }

    /// Whether a member that has not caught up describes itself and its peers. An operator needs that
    /// most when there is no quorum, and it has nothing of the store. The member cannot tell whether
    /// a login is needed, so any sign of that is enough to ask for one that the driver has checked.
    fn shows_itself_to(&self, token: Option<&str>) -> bool {
        token.is_some_and(is_vouched)
            || !self.core.state.cluster.auth.is_enabled() && !self.may_enable_auth()
    }

    /// Whether an entry that is not applied yet enables authentication.
    fn may_enable_auth(&self) -> bool {
        self.core
            .unapplied_entries()
            .map(|(_, entry)| entry)
            .filter(|entry| entry.payload.len() < MAX_ENABLING_BYTES)
            .any(|entry| entry.request() == Some(Request::Auth(AuthRequest::Enable)))
    }
}
