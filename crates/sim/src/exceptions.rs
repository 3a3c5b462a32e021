//! The table of exceptions: the cases in which a check demands less than its statement says.
//!
//! Each use of an exception is counted as a mark, and a campaign's summary lists the counts. So an
//! exception that hides much shows, and so does one that no run needs any more.

use std::cell::Cell;

macro_rules! exceptions {
    ($($(#[doc = $reason:literal])+ $name:ident,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum Exception { $($(#[doc = $reason])+ $name,)* }

        const MARKS: &[&str] = &[$(concat!("exception:", stringify!($name)),)*];
    };
}

// Each reason begins with the check that makes the exception.
exceptions! {
    /// StartsAgain: only the log knows a member's vote, so the member may refuse a damaged log.
    RefusesDamagedLog,
    /// Liveness: a member that was to stay down is started, since a quorum or the operator needs it.
    AbsentMemberNeeded,
}

impl Exception {
    /// The mark that counts it. A node passes it to `Io::mark`.
    pub(crate) fn mark(self) -> &'static str {
        MARKS[self as usize]
    }
}

/// How often each exception applied in a run.
#[derive(Debug)]
pub(crate) struct Exceptions([Cell<u64>; MARKS.len()]);

impl Default for Exceptions {
    fn default() -> Exceptions {
        Exceptions([const { Cell::new(0) }; MARKS.len()])
    }
}

impl Exceptions {
    /// Returns `applies`, and counts the exception if it does. A check asks where it would fail
    /// otherwise: `ensure(holds || exceptions.allow(…), …)`.
    pub(crate) fn allow(&self, exception: Exception, applies: bool) -> bool {
        let count = &self.0[exception as usize];
        count.set(count.get() + u64::from(applies));
        applies
    }

    pub(crate) fn marks(&self) -> impl Iterator<Item = (&'static str, u64)> {
        MARKS.iter().copied().zip(self.0.iter().map(Cell::get)).filter(|(_, count)| *count > 0)
    }
}
