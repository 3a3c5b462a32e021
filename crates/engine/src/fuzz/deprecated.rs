//! The released result of a run, which [`campaign::Outcome`] has replaced.
#![expect(deprecated, reason = "this module defines it")]

use quorate_history::History;
use serde_json::Value;

use super::campaign_adapter::{Failure, Kind, Plan, of_judge};
use crate::{Nanos, WorldTime, campaign, trace};

/// A part of [`campaign::Outcome`].
#[deprecated(note = "use `campaign::Outcome`")]
#[derive(Debug)]
pub struct Outcome {
    /// The failure, if there was one.
    pub failure: Option<Failure>,
    /// The operations and answers that clients saw.
    pub history: Option<History>,
    /// The events, in the form of [`World::take_trace`](crate::World::take_trace).
    pub trace: Vec<Value>,
}

impl Outcome {
    /// Judges the clients' history, unless the run has failed already.
    #[must_use]
    pub fn judged(
        failure: Option<Failure>,
        history: Option<History>,
        trace: Vec<Value>,
    ) -> Outcome {
        let failure = failure.or_else(|| {
            let (failure, refuting) = campaign::Failure::of_history(history.as_ref()?)?;
            Failure::of(failure, refuting)
        });
        Outcome { failure, history, trace }
    }

    /// Two such runs are compared by their histories alone, and no fault is counted.
    pub(super) fn into_whole(self, plan: &Plan) -> campaign::Outcome {
        let Outcome { failure, history, trace } = self;
        let mut outcome = campaign::Outcome::default();
        outcome.trace = trace::from_lines(&trace);
        outcome.lived = Nanos::from_nanos(outcome.trace.last().map_or(0, |last| last.time));
        if let Some(Failure { kind, message, at, operations }) = failure {
            let failure = match kind {
                Kind::Invariant => campaign::Failure::of_invariant(message),
                Kind::Panic => campaign::Failure::of_panic(message),
                Kind::Storm => campaign::Failure::of_storm(message),
                Kind::History => of_judge(message),
            };
            outcome.failure = Some(failure.at(at.unwrap_or(WorldTime::ZERO), 0));
            outcome.refuting = operations;
        }
        history.into_iter().for_each(|history| outcome.judge(history, plan.faults_end()));
        outcome
    }
}

impl From<campaign::Outcome> for Outcome {
    fn from(whole: campaign::Outcome) -> Outcome {
        let failure = whole.failure.and_then(|failure| Failure::of(failure, whole.refuting));
        Outcome { failure, history: whole.history, trace: trace::to_lines(&whole.trace) }
    }
}
