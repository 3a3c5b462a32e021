//! A member accepts an auth token until it has been unused for its TTL, and no longer.
//!
//! Each member counts that time by its own clock. It must not accept a token that was issued before
//! it caught up, whose age it cannot know. After a snapshot, or a long time out of step, it may lack
//! a token.

use std::collections::BTreeMap;

use quorate_auth::Tokens;
use quorate_member::StreamRequest;
use quorate_oracle::etcd_model::Model;
use quorate_raft::LogIndex;

use crate::invariants::Change;
use crate::nodes::Activity;

/// Bounds on the time at which a member last looked a token up, in nanoseconds.
#[derive(Clone, Copy, Debug)]
struct LastUse {
    earliest: u64,
    latest: u64,
}

/// The tokens that one member has to know.
#[derive(Debug)]
pub(super) struct TokenLifetimes {
    ttl: u64,
    known: BTreeMap<String, LastUse>,
    /// The last entry that the member has applied between its start and catching up.
    replayed_to: LogIndex,
    /// How many open requests and streams carry each token. They may renew it at any time.
    open: BTreeMap<String, u32>,
}

impl TokenLifetimes {
    pub(super) fn new(ttl: u64) -> TokenLifetimes {
        TokenLifetimes {
            ttl,
            known: BTreeMap::new(),
            replayed_to: LogIndex::ZERO,
            open: BTreeMap::new(),
        }
    }

    /// A member learns a token when it applies the entry that issues it.
    pub(super) fn follow(&mut self, model: &Model, change: &Change<'_>) {
        if change.booted || !change.after.is_caught_up {
            self.replayed_to = change.after.applied;
        }
        let learns = change.activity.learns_tokens == Some(true);
        if change.booted || change.restored() {
            return self.known.clear();
        } else if model.last_login <= change.before.applied || !learns {
            return;
        }
        let (applied, now) =
            (change.before.applied.next()..=change.after.applied, change.activity.now);
        for (token, _) in model.tokens.iter().filter(|(_, (made, _))| applied.contains(made)) {
            self.known.insert(token.clone(), LastUse { earliest: now, latest: now });
        }
    }

    pub(super) fn note_uses(&mut self, activity: &Activity) {
        if let Some(token) = activity.call.as_ref().and_then(|call| call.credential.clone()) {
            *self.open.entry(token).or_default() += 1;
        }
        for (_, request) in &activity.watch_requests {
            if let StreamRequest::Identify(token) = request {
                *self.open.entry(token.clone()).or_default() += 1;
            }
        }
    }

    pub(super) fn has_to_honour(&self, token: &str, now: u64) -> bool {
        self.known.get(token).is_some_and(|used| now - used.earliest < self.ttl)
    }

    /// Like [`TokenLifetimes::note_answer`], for a call that shows its token without a request.
    pub(super) fn note_visit(&mut self, token: &str, now: u64, is_served: bool) -> bool {
        *self.open.entry(token.to_owned()).or_default() += 1;
        self.note_answer(token, (now, now), is_served)
    }

    /// Returns whether the member has served a request whose token had expired when it came.
    pub(super) fn note_answer(
        &mut self,
        token: &str,
        (asked, now): (u64, u64),
        is_served: bool,
    ) -> bool {
        let is_shown_by_others = self.open.get_mut(token).is_some_and(|open| {
            *open -= 1;
            *open > 0
        });
        let Some(used) = self.known.get_mut(token) else {
            return is_served && Tokens::made_at(token).is_some_and(|at| at <= self.replayed_to.0);
        };
        let has_expired = asked.saturating_sub(used.latest) >= self.ttl && !is_shown_by_others;
        used.latest = now;
        if is_served {
            used.earliest = used.earliest.max(asked);
        }
        is_served && has_expired
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_use_of_a_token_renews_its_life() {
        let mut tokens = TokenLifetimes::new(100);
        assert!(!tokens.has_to_honour("t", 0), "nobody has made it");
        tokens.known.insert("t".into(), LastUse { earliest: 1_000, latest: 1_000 });
        assert!(tokens.has_to_honour("t", 1_099) && !tokens.has_to_honour("t", 1_100));
        assert!(!tokens.note_answer("t", (1_050, 1_060), true));
        assert!(tokens.has_to_honour("t", 1_149) && !tokens.has_to_honour("t", 1_150));
        assert!(!tokens.note_answer("t", (1_140, 1_150), false));
        assert!(!tokens.has_to_honour("t", 1_151), "whether it was looked up is not known");
        assert!(!tokens.note_answer("t", (1_249, 1_250), true), "but it may have been");
        assert!(tokens.note_answer("t", (1_350, 1_350), true), "nobody had shown it for too long");
    }
}
