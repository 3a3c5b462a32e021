//! The Auth service's Authenticate. The driver compares the password, so a member sees only hashes.

use quorate_auth::{
    AuthRevision, Error as AuthError, Request as AuthRequest, Response as AuthResponse,
};

use super::admission::request;
use super::{CallError, CallResult, Driver, Header};
use crate::api::error::Error;
use crate::api::request::{Request, Response, ResponseBody};

/// How often a login compares the password, if users or roles keep changing in the meantime.
const MAX_ATTEMPTS: u32 = 8;

/// What a client gets for its password.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Token {
    /// A token that all members learn.
    Issued(String),
    /// The driver signs a token that names this revision of users and roles.
    ToSign(AuthRevision),
}

/// The hash that a user's password has to match.
#[derive(Clone, Debug)]
pub struct Challenge {
    /// The hash.
    pub hash: String,
    /// The revision of users and roles at which it was read.
    revision: AuthRevision,
}

impl Challenge {
    /// The request that looks a user's challenge up.
    #[must_use]
    pub fn request(name: String) -> Request {
        Request::Auth(AuthRequest::Password { name })
    }

    /// Reads the answer to that request.
    ///
    /// # Errors
    /// If the user has no password.
    pub fn of(response: &Response) -> Result<Challenge, Error> {
        match &response.body {
            ResponseBody::Auth {
                response: AuthResponse::Password { hash: Some(hash), revision },
                ..
            } => Ok(Challenge { hash: hash.clone(), revision: *revision }),
            _ => Err(Error::Auth(AuthError::AuthenticationFailed)),
        }
    }

    /// The request for a token, once the password has matched. It is refused if users or roles have
    /// changed since. Nobody may be able to guess `nonce`.
    #[must_use]
    pub fn met(&self, name: String, nonce: String) -> Request {
        Request::Auth(AuthRequest::Authenticate { name, checked: self.revision, nonce })
    }
}

/// Logs a user in. `matches` compares the client's password with a hash. A driver that signs its
/// tokens gives no `nonce`.
///
/// # Errors
/// If the password is wrong, or a request is refused.
pub async fn authenticate<F: Future<Output = CallResult<bool>>>(
    driver: &mut impl Driver,
    name: String,
    nonce: Option<String>,
    mut matches: impl FnMut(String) -> F,
) -> CallResult<(Header, Token)> {
    const OUTDATED: CallError = CallError::Refused(Error::Auth(AuthError::OldRevision));
    for _ in 0..MAX_ATTEMPTS {
        let known = request(driver, Challenge::request(name.clone())).await?;
        let challenge = Challenge::of(&known)?;
        if !matches(challenge.hash.clone()).await? {
            return Err(Error::Auth(AuthError::AuthenticationFailed).into());
        }
        let Some(nonce) = nonce.clone() else {
            return Ok((Header::of(&known), Token::ToSign(challenge.revision)));
        };
        let response = match request(driver, challenge.met(name.clone(), nonce)).await {
            Err(OUTDATED) => continue,
            answer => answer?,
        };
        let header = Header::of(&response);
        return match response.body {
            ResponseBody::Auth { response: AuthResponse::Token(token), .. } => {
                Ok((header, Token::Issued(token)))
            }
            other => unreachable!("a login is answered with {other:?}"),
        };
    }
    Err(OUTDATED)
}
