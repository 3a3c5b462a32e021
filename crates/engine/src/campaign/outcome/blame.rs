//! Finds the answer that is to blame for an invalid history, so that a failure's headline, its
//! steps, its page and `quorate check` speak of the same one.

use quorate_checker::{AnomalyClass, Options, Verdict, Violation, check_and_classify, isolation};
use quorate_history::{Consistency, History, OperationId};
use quorate_judge::{Judge, Judgement, failure_message};
use quorate_page::Finding;

use super::failure::VALID_HISTORY;
use crate::campaign::{Case, Failure, FailureKind};

impl Failure {
    /// Judges a history, at the level that its header names if it does. A failure comes with the
    /// operations that show it.
    pub fn of_history(history: &History) -> Option<(Failure, Vec<OperationId>)> {
        let (mut violation, mut class) = match verdict(history) {
            (Verdict::Valid, _) => return None,
            (Verdict::Invalid(violation), class) => (violation, class),
            (Verdict::Unknown { reason }, _) => {
                let failure =
                    Failure::new(FailureKind::Undecided, "UndecidedHistory", VALID_HISTORY, reason);
                return Some((failure.in_case(Case::Any), Vec::new()));
            }
        };
        // The checker stops at any violation, and the judge goes back to the first one.
        if let Ok(judgement) = Judge::new().history(history)
            && let Some((first, message)) =
                violation_of(&judgement).zip(judgement.failure_message())
            && first.guarantee == violation.guarantee
        {
            violation = Violation { message, ..first.clone() };
            class = judgement.class();
        } else {
            violation.message = failure_message(history, &violation, class);
        }
        let name = name_of(&violation, history);
        let failure = Failure::new(FailureKind::History, &name, VALID_HISTORY, violation.message);
        Some((failure.in_case(class.map_or(Case::Any, Case::Anomaly)), violation.operations))
    }

    /// Whether a history is invalid. Unlike [`Failure::of_history`], it explains nothing.
    #[doc(hidden)]
    #[must_use]
    pub fn refutes(history: &History) -> bool {
        matches!(verdict(history), (Verdict::Invalid(_), _))
    }

    /// The failure as a page shows it, with the answer that is to blame if it is one of `history`.
    #[must_use]
    pub fn finding(&self, history: &History) -> Finding {
        let sentences = [self.headline(), self.expectation()].into_iter().chain(self.details());
        let at = Some(self.at.as_nanos());
        let finding = Finding { sentences: sentences.collect(), at, ..Finding::default() };
        if self.kind != FailureKind::History {
            return finding;
        }
        let judgement = Judge::new().history(history).ok();
        if let Some(judgement) = judgement.filter(|it| self.is_explained_by(it, history)) {
            // These are the operations that the judge's explanation, and so the headline, names.
            let Finding { mut operations, wrong, valid_until, .. } = judgement.finding();
            operations.extend(wrong.filter(|wrong| !operations.contains(wrong)));
            return Finding { operations, wrong, valid_until, ..finding };
        }
        // An earlier answer breaks another guarantee, or only a user's judge rejects the history.
        let (Verdict::Invalid(violation), class) = verdict(history) else { return finding };
        let is_refuted_alike = |length: usize| match verdict(&history.beginning(length)) {
            (Verdict::Invalid(found), found_class) => {
                found.guarantee == violation.guarantee
                    && found_class == class
                    && found.operations == violation.operations
            }
            _ => false,
        };
        let lengths = Vec::from_iter(1..=history.events().len());
        let completing = lengths.partition_point(|length| !is_refuted_alike(*length));
        let at = history.events().get(completing).map(|event| event.time.0).or(at);
        let operations = violation.operations;
        Finding { wrong: operations.first().copied(), operations, at, ..finding }
    }

    /// Whether the judgement of the failure's history is about this very failure. It is whenever
    /// both name the same guarantee, since [`Failure::of_history`] then takes the judge's violation.
    pub(crate) fn is_explained_by(&self, judgement: &Judgement, history: &History) -> bool {
        violation_of(judgement).is_some_and(|it| name_of(it, history) == self.violation)
    }
}

pub(crate) fn violation_of(judgement: &Judgement) -> Option<&Violation> {
    match judgement.verdict() {
        Verdict::Invalid(violation) => Some(violation),
        Verdict::Valid | Verdict::Unknown { .. } => None,
    }
}

/// The name of the violated level or guarantee.
fn name_of(violation: &Violation, history: &History) -> String {
    weak_level(history).map_or_else(|| violation.guarantee.to_string(), |level| level.to_string())
}

fn weak_level(history: &History) -> Option<Consistency> {
    let level = history.header().consistency();
    level.filter(|level| !level.is_strict() && isolation::applies_to(history))
}

fn verdict(history: &History) -> (Verdict, Option<AnomalyClass>) {
    let Some(level) = weak_level(history) else {
        let (report, class) = check_and_classify(history, &Options::default());
        return (report.verdict, class);
    };
    let found = isolation::check(history, level, &Options::default());
    (found.report.verdict, found.anomalies.first().map(isolation::Anomaly::class))
}

#[cfg(test)]
mod tests {
    use quorate_history::Model;
    use serde_json::{Value, json};

    use super::*;
    use crate::trace::{Kind, TraceEvent, TracedRun};

    /// Two watches are told of revisions 3, 2 and 3, the second watch first.
    fn history_of_two_wrong_watches() -> History {
        let put = json!({ "f": "put", "key": "other", "value": "v" });
        let watch = json!({ "f": "watch", "key": "k" });
        let mut events = Vec::new();
        for id in [1, 2] {
            events.push((id, json!({ "type": "invoke", "op": put })));
            events.push((id, json!({ "type": "ok", "result": { "revision": id + 1 } })));
        }
        events.extend([3, 4].map(|id| (id, json!({ "type": "invoke", "op": watch }))));
        for (id, revision) in [(4, 3), (4, 2), (3, 3), (3, 2), (4, 3), (3, 3)] {
            events.push((
                id,
                json!({ "type": "watch", "result": { "revision": revision, "progress": true } }),
            ));
        }
        let header = json!({ "format": "quorate-history", "version": 1, "model": Model::Etcd, "source": {} });
        let line = |((id, mut event), time): ((u64, Value), u64)| {
            event["time"] = json!(time);
            event["client"] = json!(id);
            event["id"] = json!(id);
            format!("{event}\n")
        };
        let lines: String = events.into_iter().zip(1..).map(line).collect();
        History::read(format!("{header}\n{lines}").as_bytes()).expect("it is a history")
    }

    #[test]
    fn headline_steps_and_judge_blame_the_first_wrong_notification() {
        let history = history_of_two_wrong_watches();
        let (failure, _) = Failure::of_history(&history).expect("it is invalid");
        assert_eq!(failure.headline(), "a watch of key k went back to an earlier revision");
        assert!(failure.message.contains("\n  operation 4 "), "{failure}");
        let judgement = Judge::new().history(&history).expect("it has no options").to_string();
        assert!(judgement.contains("✗ 4") && !judgement.contains("peration 3"), "{judgement}");

        let step = |event: &quorate_history::Event| match event.kind {
            quorate_history::EventKind::Operation { id, .. } => {
                let kind = Kind::Operation { id: id.0 };
                TraceEvent::of_node(event.time.0, event.time.0, id.0 as u32, kind)
            }
            _ => unreachable!("the history has only operations"),
        };
        let trace = Vec::from_iter(history.events().iter().map(step));
        let finding = failure.at(crate::WorldTime::from_nanos(99), 99).finding(&history);
        assert_eq!(finding.wrong, Some(OperationId(4)));
        let steps = TracedRun::new("", &history, &trace, Some(finding)).explain().steps;
        let [.., before, wrong] = &steps[..] else { panic!("{steps:?}") };
        assert!(before.text.contains("client 4 gets “no event up to revision 3”"), "{steps:?}");
        assert!(wrong.text.contains("client 4 gets “no event up to revision 2”"), "{steps:?}");
    }
}
