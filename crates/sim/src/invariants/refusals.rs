//! Reports the wrong answers that nodes have noticed by the rules of `nodes/refusals`.

use super::{Checked, Context, Event, Invariant, MemberStep, ensure};

pub(super) const NAME: &str = "Refusals";
pub(super) const STATEMENT: &str =
    "a member answers in time; it refuses what etcd refuses, and nothing else without a reason";

pub(super) struct Refusals;

impl Invariant for Refusals {
    fn inspect(&mut self, step: &MemberStep<'_>, _: &Context<'_>) -> Checked {
        check(step.node.wrong_answer.as_deref())
    }

    fn on(&mut self, event: Event<'_>, _: &Context<'_>) -> Checked {
        match event {
            Event::ClientStep(client) => check(client.wrong_answer()),
            _ => Ok(()),
        }
    }
}

fn check(wrong: Option<&str>) -> Checked {
    ensure(wrong.is_none(), NAME, || wrong.unwrap_or_default().to_owned())
}
