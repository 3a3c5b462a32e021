//! Judges the client behind a lease query by the applied state, which may be old.

use quorate_auth::{Identity, Tokens};
use quorate_mvcc::LeaseId;

use crate::api::error::Error;
use crate::api::leases::{LeaseRequest, RenewalVerdict, Renewer};
use crate::api::request::Request;
use crate::core::Core;
use crate::requests::authentication::identify;
use crate::requests::lease_queries::{LeaseQuery, QueryKind, Requester};

/// Checks a query, and returns who renews with it.
pub(super) fn check(
    query: &LeaseQuery,
    core: &Core,
    tokens: &mut Tokens,
) -> Result<Renewer, Error> {
    let renewer = match &query.requester {
        Requester::Member(.., renewer) => renewer.clone(),
        Requester::Client(_, credential) | Requester::Stream(_, credential) => {
            renewer_of(credential.as_deref(), core, tokens)?
        }
    };
    check_request(&renewer, &query.request(), core)?;
    Ok(if query.kind == QueryKind::Renewal { renewer } else { Renewer::Unnamed })
}

pub(super) fn renewer_of(
    credential: Option<&str>,
    core: &Core,
    tokens: &mut Tokens,
) -> Result<Renewer, Error> {
    Ok(identify(tokens, credential, core)?.map_or(Renewer::Anonymous, Renewer::User))
}

/// Whether the applied state forbids a renewal. That of a member that has not caught up says nothing.
pub(super) fn forbids(renewer: &Renewer, id: LeaseId, core: &Core) -> bool {
    core.state.is_caught_up()
        && check_request(renewer, &Request::Lease(LeaseRequest::KeepAlive(id)), core).is_err()
}

/// What a leader tells a follower about a renewer that has passed the [`check`].
pub(super) fn verdict(renewer: &Renewer, core: &Core) -> RenewalVerdict {
    match renewer {
        Renewer::Unnamed => RenewalVerdict::Undecided,
        // A change that the follower had not applied may have voided the token.
        Renewer::User(user) if core.state.cluster.auth.access(Some(user)).is_err() => {
            RenewalVerdict::Undecided
        }
        Renewer::Anonymous | Renewer::User(_) => RenewalVerdict::Permitted,
    }
}

/// Whether a key that is attached to a lease can forbid its renewal.
pub(super) fn depends_on_keys(renewer: &Renewer, core: &Core) -> bool {
    let access = core.state.cluster.auth.access(present_identity(renewer, core).as_ref());
    access.is_ok_and(|access| !access.is_unlimited())
}

fn check_request(renewer: &Renewer, request: &Request, core: &Core) -> Result<(), Error> {
    if *renewer == Renewer::Unnamed {
        return Ok(());
    }
    core.state.caught_up()?.check_request(present_identity(renewer, core).as_ref(), request)
}

/// The user with today's permissions. Otherwise any change of any user would refuse the renewals at
/// a follower that lags.
fn present_identity(renewer: &Renewer, core: &Core) -> Option<Identity> {
    let Renewer::User(Identity { user, .. }) = renewer else { return None };
    Some(Identity { user: user.clone(), revision: core.state.cluster.auth.revision() })
}
