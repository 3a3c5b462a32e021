//! TimeBounds: reports what a member's [monitor](crate::time_bounds) has found.

use super::{Breach, Checked, Context, Invariant, MemberStep};

pub(super) const NAME: &str = "TimeBounds";
pub(super) const STATEMENT: &str = "a member acts neither earlier nor later than its settings say";

pub(super) struct TimeBounds;

impl Invariant for TimeBounds {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let Some(violation) = step.node.monitor.violation() else { return Ok(()) };
        Err(Breach::new(
            NAME,
            &violation.case,
            &[&run.step.node, &violation.about],
            format!("{} {violation}", run.step.node),
        ))
    }
}
