//! How a client logs in.
//!
//! The client itself meets the [`Challenge`], with a real hash of minimal cost, so that the network
//! comes between the two requests. A [caller](super::caller) leaves both to a member.
//! Each user alternates between two passwords, so after a refusal the client tries the other one.

use quorate_auth::{
    Error as AuthError, Request as AuthRequest, Response as AuthResponse, passwords,
};
use quorate_engine::NodeId;
use quorate_member::calls::Challenge;
use quorate_member::{Error, Request, Response, ResponseBody};

use crate::nodes::Attempt;
use crate::nodes::message::Io;

/// A client's login state.
#[derive(Debug, Default)]
pub(super) struct Login {
    /// The user as whom the client logs in. A client without a user does not log in.
    user: Option<String>,
    /// The last token that the client was given.
    pub(super) token: Option<String>,
    /// Whether the client has to log in before it asks for anything else.
    is_due: bool,
    /// Whether the client tries the second of its user's two passwords, and not the first.
    has_other_password: bool,
    /// The last hash that this password has matched. Verifying it again would only cost time.
    verified: Option<String>,
    /// The member at which the client has just logged in.
    given_by: Option<NodeId>,
}

/// The state of a login after one of its steps.
pub(super) enum LoginStep {
    /// The login needs this request next.
    Send(Request),
    /// The client is logged in; the response has its token.
    LoggedIn(Response),
    /// The login has failed.
    Failed(Error),
}

/// A user's password after this many changes.
pub(super) fn password(user: &str, changes: u32) -> String {
    format!("{user} {}", changes % 2)
}

impl Login {
    pub(super) fn of(user: Option<&str>) -> Login {
        Login { user: user.map(str::to_owned), ..Login::default() }
    }

    /// Whether a refusal requires a login. If so, a login is due from now on.
    pub(super) fn is_demanded(&mut self, refusal: Error) -> bool {
        let says_so =
            matches!(refusal, Error::Auth(AuthError::UserEmpty | AuthError::InvalidToken));
        let is_demanded = says_so && self.user.is_some();
        self.is_due |= is_demanded;
        is_demanded
    }

    /// The outcome of an attempt that was refused, and the refusal's mark.
    pub(super) fn refused(&mut self, error: AuthError) -> (Attempt, &'static str) {
        if self.is_demanded(Error::Auth(error)) {
            return (Attempt::Refused, "login-demanded");
        }
        match error {
            // Users or permissions have changed since the member looked up the client's user.
            AuthError::OldRevision => (Attempt::Refused, "identity-outdated"),
            AuthError::PermissionDenied => (Attempt::Answered, "permission-denied"),
            _ => (Attempt::Answered, "refused-by-auth"),
        }
    }

    /// The login's first request, if a login is due.
    pub(super) fn begin(&mut self) -> Option<Request> {
        let name = self.user.clone().filter(|_| self.is_due)?;
        self.is_due = false;
        Some(Challenge::request(name))
    }

    /// The member to use instead of `planned`. After the faults, a client uses a new token where it
    /// got it. Otherwise each token might expire while the client waits for an absent member.
    pub(super) fn next_member(&mut self, planned: NodeId, is_healed: bool) -> NodeId {
        self.given_by.take().filter(|_| is_healed).unwrap_or(planned)
    }

    /// Takes a member's answer to a step. The token will contain `nonce`, which must be unique.
    pub(super) fn take_answer(
        &mut self,
        member: NodeId,
        result: Result<Response, Error>,
        nonce: String,
        io: &mut Io<'_>,
    ) -> LoginStep {
        if let Ok(response) = &result
            && let ResponseBody::Auth { response: AuthResponse::Token(token), .. } = &response.body
        {
            self.token = Some(token.clone());
            self.given_by = Some(member);
            return LoginStep::LoggedIn(response.clone());
        }
        let error = match result.and_then(|response| Challenge::of(&response)) {
            Ok(challenge) => return self.meet(challenge, nonce, io),
            Err(error) => error,
        };
        // There is no such user (any more), or the cluster demands no login any more.
        let is_settled =
            matches!(error, Error::Auth(AuthError::AuthenticationFailed | AuthError::NotEnabled));
        self.is_due |= !is_settled;
        LoginStep::Failed(error)
    }

    fn meet(&mut self, challenge: Challenge, nonce: String, io: &mut Io<'_>) -> LoginStep {
        let name = self.user.clone().expect("a client that logs in has a user");
        let password = password(&name, u32::from(self.has_other_password));
        let is_known = self.verified.take().as_ref() == Some(&challenge.hash);
        if !is_known && !passwords::verify(&password, &challenge.hash) {
            io.mark("password-refused");
            self.has_other_password = !self.has_other_password;
            return LoginStep::Failed(Error::Auth(AuthError::AuthenticationFailed));
        }
        let request = challenge.met(name, nonce);
        self.verified = Some(challenge.hash);
        LoginStep::Send(request)
    }
}

/// Whether a request is a step of a login.
pub(super) fn is_login(request: &Request) -> bool {
    let Request::Auth(asked) = request else { return false };
    matches!(asked, AuthRequest::Password { .. } | AuthRequest::Authenticate { .. })
}
