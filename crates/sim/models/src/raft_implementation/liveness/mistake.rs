//! Mistakes that cost only liveness. The shipped core has no switches, so its driver makes them.
//!
//! None can break safety: each withholds a timer, grants a pre-vote, which promises nothing, or
//! keeps a leader from proposing a change.

use quorate_raft::{Body, LogIndex, Message, Raft, Role, TimerKind, Transition};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mistake {
    None,
    /// A member stands without asking for pre-votes (dissertation 9.6).
    SkipsPreVote,
    /// A leader that no quorum answers does not step down (dissertation 6.2).
    SkipsCheckQuorum,
    /// A member does not stand once its own log removes it (dissertation 4.2.2).
    OnlyVotersStand,
    /// Followers do not learn that a joint group is to be left, so a new leader stays in it.
    DropsAutoLeave,
}

impl Mistake {
    /// The mistake of this name in the registry.
    pub(super) fn named(name: Option<&str>) -> Mistake {
        match name {
            None => Mistake::None,
            Some("skips-pre-vote") => Mistake::SkipsPreVote,
            Some("skips-check-quorum") => Mistake::SkipsCheckQuorum,
            Some("only-voters-stand") => Mistake::OnlyVotersStand,
            Some("drops-auto-leave") => Mistake::DropsAutoLeave,
            Some(other) => unreachable!("{other} is no mistake of liveness"),
        }
    }

    /// Whether the driver keeps this timer from the core.
    pub(super) fn withholds(self, timer: TimerKind, core: &Raft) -> bool {
        match (self, timer) {
            (Mistake::SkipsCheckQuorum, TimerKind::Election) => core.role() == Role::Leader,
            (Mistake::OnlyVotersStand, TimerKind::Jitter) => {
                !core.membership().current().is_voter(core.id())
            }
            _ => false,
        }
    }

    /// The answer that the sender's own driver gives, in place of sending the message.
    pub(super) fn answers(self, message: &Message) -> Option<Message> {
        let Message { from, to, term, .. } = *message;
        let skips = self == Mistake::SkipsPreVote && matches!(message.body, Body::PreVote { .. });
        skips.then(|| {
            let body = Body::PreVoteReply { campaign: term.next(), granted: true };
            Message { from: to, to: from, term, body }
        })
    }

    /// What happens to each message on its way.
    pub(super) fn in_transit(self) -> fn(&mut Message) {
        match self {
            Mistake::DropsAutoLeave => drop_auto_leave,
            _ => |_| {},
        }
    }
}

fn drop_auto_leave(message: &mut Message) {
    let Body::Append { changes, .. } = &mut message.body else { return };
    for (index, change) in changes {
        // The first entry founds the group, and a change of nobody leaves a joint one.
        if *index > LogIndex(1) && !change.changes.is_empty() {
            change.transition = Transition::JointExplicit;
        }
    }
}
