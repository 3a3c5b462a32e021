//! The tokens that a member knows.
//!
//! Every member learns a token when it applies the entry that made it, and forgets it when no
//! client has used it here for a while. So tokens are no replicated state: a member that restarts,
//! or has to catch up, lacks the earlier ones, and its clients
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

/// Whether a driver has made this token with [`vouched`].
#[must_use]
pub fn is_vouched(token: &str) -> bool {
    token.starts_with(VOUCHED_MARKER)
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
    /// The tokens of `known`, ordered by [`Token::queued_at`]. Each request uses a token, so the order
    /// is corrected only when one has to go.
    eviction_queue: BTreeSet<(u64, String)>,
}

#[derive(Clone, Debug)]
struct Token {
    user: String,
    given: AuthRevision,
    /// The time of the token's creation or last use, in nanoseconds.
    last_used: u64,
    /// What `last_used` was when the token took its place in the eviction queue.
    queued_at: u64,
}

impl Tokens {
    /// Adds a token that was issued at revision `given`. `now` is in nanoseconds.
    pub fn learn(&mut self, token: String, user: String, given: AuthRevision, now: u64) {
        self.forget(&token);
        if self.known.len() >= MAX_TOKENS {
            self.forget_least_recently_used();
        }
        self.eviction_queue.insert((now, token.clone()));
        self.known.insert(token, Token { user, given, last_used: now, queued_at: now });
    }

    fn forget(&mut self, token: &str) {
        if let Some((token, known)) = self.known.remove_entry(token) {
            self.eviction_queue.remove(&(known.queued_at, token));
        }
    }

    fn forget_least_recently_used(&mut self) {
        while let Some((queued_at, token)) = self.eviction_queue.pop_first() {
            let known = self.known.get_mut(&token).expect("a queued token is known");
            if known.last_used == queued_at {
                return self.forget(&token);
            }
            known.queued_at = known.last_used;
            self.eviction_queue.insert((known.queued_at, token));
        }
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
        let is_good =
            now.saturating_sub(known.last_used) < ttl && store.honours(&known.user, known.given);
        if !is_good {
            self.forget(token);
            return Err(Error::InvalidToken);
        }
        known.last_used = now;
        Ok(Identity { user: known.user.clone(), revision: store.revision() })
    }

    /// The index of the entry that made a token: a member that has not applied it cannot know the
    /// token yet. `None` for any other text.
    #[must_use]
    pub fn made_at(token: &str) -> Option<u64> {
        let (_, index) = token.rsplit_once('.').filter(|_| !is_vouched(token))?;
        index.parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_table_drops_the_token_that_was_unused_for_the_longest_time() {
        let mut tokens = Tokens::default();
        let full = MAX_TOKENS as u64;
        for time in 0..full {
            tokens.learn(time.to_string(), "user".into(), AuthRevision(1), time);
        }
        tokens.known.get_mut("0").expect("it was learned").last_used = full;
        tokens.learn("new".into(), "user".into(), AuthRevision(1), full);
        let known = ["0", "1", "2", "new"].map(|token| tokens.known.contains_key(token));
        assert_eq!(known, [true, false, true, true]);
        assert_eq!(tokens.eviction_queue.len(), MAX_TOKENS);
    }
}
