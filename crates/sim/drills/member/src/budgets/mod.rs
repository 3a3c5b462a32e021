//! Drills the member's [budgets](quorate_member::budgets) with more clients than they have room for.
//!
//! The bounds are those of `docs/operating/sizing.md` and `limits.md`, with slack on both sides.

mod connections;
mod logins;
mod unread_answers;
mod uploads;

use quorate_drill_kit::Component;

pub(super) const COMPONENT: Component = Component {
    name: "budgets",
    invariant: "SharesFairly",
    statement: "clients stay within a member's budgets, and one waits, is refused or is evicted \
        only when those are used up and no other takes more",
    run: |drill| match drill.below(6) {
        0 => connections::run(drill),
        1 => logins::run(drill),
        2 => uploads::run(drill),
        _ => unread_answers::run(drill),
    },
};
