//! The tokens that a member knows.
//!
//! Every member learns a token when it applies the entry that made it, and forgets it when no
//! client has used it here for a while. So tokens are no replicated state: a member that restarts,
//! or installs a snapshot, knows only those in the part of the log that it applies, and its clients
//! log in again. The [`AuthStore`] decides whether a token is still valid for its user: a new
//! password needs no change here, and also voids the tokens of a member that learned of it from a
//! snapshot.

use std::collections::{BTreeMap, BTreeSet};

use crate::error::Error;
use crate::request::{AuthRevision, Identity};
use crate::store::AuthStore;

/// The largest number of tokens. Beyond it, the one that was unused for the longest time is
/// dropped. That one has usually expired: an expired token stays until then, unless a client shows it.
const MAX_TOKENS: usize = 65_536;

/// Marks a vouched token. No client can forge one, since no header can contain this character.
const VOUCHED_MARKER: char = '\0';

/// Makes the token for a user whom the driver has identified itself: by a certificate, or by a
/// token that it signed when users and roles were at the revision `given`. Members trust the driver
/// in this.
#[must_use]
pub fn vouched(user: &str, given: Option<AuthRevision>) -> String {
    let given = given.map_or_else(String::new, |revision| revision.0.to_string());
    format!("{VOUCHED_MARKER}{given}{VOUCHED_MARKER}{user}")
}

fn identify_vouched(claim: &str, store: &AuthStore) -> Result<Identity, Error> {
    let (given, user) = claim.split_once(VOUCHED_MARKER).ok_or(Error::InvalidToken)?;
    if !given.is_empty() {
        let given = AuthRevision(given.parse().map_err(|_| Error::InvalidToken)?);
        if !store.honours(user, given) {
            return Err(Error::InvalidToken);
        }
    }
    Ok(Identity { user: user.to_owned(), revision: store.revision() })
}

/// The tokens that a member knows, with their users.
#[derive(Clone, Debug, Default)]
pub struct Tokens {
    known: BTreeMap<String, Token>,
    /// The tokens of `known`, ordered by their last use.
    by_last_use: BTreeSet<(u64, String)>,
}

#[derive(Clone, Debug)]
struct Token {
    user: String,
    given: AuthRevision,
    /// The time of the token's creation or last use, in nanoseconds.
    last_used: u64,
}

impl Tokens {
    /// Adds a token that was issued at revision `given`. `now` is in nanoseconds.
    pub fn learn(&mut self, token: String, user: String, given: AuthRevision, now: u64) {
        if self.known.len() >= MAX_TOKENS {
            let (_, oldest) = self.by_last_use.pop_first().expect("a full table is not empty");
            self.known.remove(&oldest);
        }
        let replaced = self.known.insert(token.clone(), Token { user, given, last_used: now });
        if let Some(replaced) = replaced {
            self.by_last_use.remove(&(replaced.last_used, token.clone()));
        }
        self.by_last_use.insert((now, token));
    }

    /// Returns the token's user. A token that was unused for `ttl` nanoseconds has expired.
    ///
    /// # Errors
    /// [`Error::InvalidToken`].
    pub fn identify(
        &mut self,
        token: &str,
        store: &AuthStore,
        now: u64,
        ttl: u64,
    ) -> Result<Identity, Error> {
        if let Some(claim) = token.strip_prefix(VOUCHED_MARKER) {
            return identify_vouched(claim, store);
        }
        let known = self.known.get_mut(token).ok_or(Error::InvalidToken)?;
        self.by_last_use.remove(&(known.last_used, token.to_owned()));
        let is_good =
            now.saturating_sub(known.last_used) < ttl && store.honours(&known.user, known.given);
        if !is_good {
            self.known.remove(token);
            return Err(Error::InvalidToken);
        }
        known.last_used = now;
        self.by_last_use.insert((known.last_used, token.to_owned()));
        Ok(Identity { user: known.user.clone(), revision: store.revision() })
    }

    /// The index of the entry that made a token: a member that has not applied it cannot know the
    /// token yet. `None` for any other text.
    #[must_use]
    pub fn made_at(token: &str) -> Option<u64> {
        let (_, index) = token.rsplit_once('.').filter(|_| !token.starts_with(VOUCHED_MARKER))?;
        index.parse().ok()
    }
}
