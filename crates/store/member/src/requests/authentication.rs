//! Identifies the user behind a request.

use quorate_auth::{AuthRevision, Identity, Tokens};
use quorate_raft::LogIndex;

use crate::api::error::Error;
use crate::core::Core;

/// The user of a token. While authentication is off there is none.
pub(crate) fn identify(
    tokens: &mut Tokens,
    credential: Option<&str>,
    core: &Core,
) -> Result<Option<Identity>, Error> {
    let auth = &core.state.caught_up()?.cluster().auth;
    let Some(token) = credential.filter(|_| auth.is_enabled()) else { return Ok(None) };
    let ttl = core.config.auth_token_ttl_ns;
    Ok(Some(tokens.identify(token, auth, core.now.0, ttl)?))
}

/// The index of the entry that issued a token. The token's user is unknown until that entry is
/// applied.
pub(crate) fn issued_at(credential: Option<&str>) -> LogIndex {
    credential.and_then(Tokens::made_at).map_or(LogIndex::ZERO, LogIndex)
}

/// The identity for a member's own requests, such as a lease's expiry. No change of users or roles
/// invalidates it while the request is in flight.
pub(crate) fn internal_identity() -> Identity {
    Identity::root(AuthRevision(u64::MAX))
}
