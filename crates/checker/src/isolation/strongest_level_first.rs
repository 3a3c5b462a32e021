//! Decides many levels with few searches. It goes from the strongest to the weakest, since a
//! stronger level leaves the search fewer choices, and its order proves all that it implies.

use quorate_history::{Consistency, Effect, History};

use crate::budget::{Budget, Exhausted, Options};
use crate::entry_points::check;
use crate::linearizability::witness::order_by_key;
use crate::transactions::{Anomaly, Decision, Hierarchy, Transactions, no_valid_order};
use crate::verdict::Verdict;

/// A level that was not asked for gets this fraction of the steps that are left for such levels.
const SHARE_DIVISOR: u64 = 2;

pub(super) struct Levels {
    hierarchy: Hierarchy,
    /// The levels that were searched.
    decisions: Vec<(Consistency, Decision)>,
    inferred: Vec<Anomaly>,
    pub(super) steps: u64,
}

impl Levels {
    /// Decides `asked`, and as many of `all` as the limits allow.
    pub(super) fn decide(
        history: &History,
        transactions: &Transactions<'_, '_>,
        asked: Consistency,
        mut all: Vec<Consistency>,
        options: &Options<'_>,
    ) -> Self {
        let hierarchy = transactions.hierarchy();
        let mut levels = Self { hierarchy, decisions: Vec::new(), inferred: Vec::new(), steps: 0 };
        let is_asked = |level: Consistency| level.implies(asked) && asked.implies(level);
        if !all.iter().copied().any(is_asked) {
            all.push(asked);
        }
        all.sort_by_key(|level| std::cmp::Reverse((level.isolation(), level.precedence())));
        let mut spare = options.steps.min(Options::default().steps) + 2 * transactions.allowance();
        for level in all {
            if levels.is_proved(level) || levels.is_refuted(level) {
                continue;
            }
            let own = options.steps.saturating_add(transactions.allowance());
            let limits = Options {
                steps: if is_asked(level) { own } else { spare / SHARE_DIVISOR },
                ..*options
            };
            let mut budget = Budget::new(&limits, history.operations());
            let decision = if !is_asked(level) && options.is_out_of_time() {
                Decision::Open(Exhausted::Time.to_string())
            } else if level.is_strict() && !transactions.are_unambiguous() {
                linearize(
                    history,
                    transactions,
                    &Options { steps: limits.steps.min(options.steps), ..limits },
                    &mut budget,
                )
            } else {
                transactions.decide(level, &mut budget)
            };
            if is_asked(level) {
                levels.steps = budget.spent();
            } else {
                spare = spare.saturating_sub(budget.spent());
            }
            if levels.decisions.is_empty() && matches!(decision, Decision::Refuted(_)) {
                levels.inferred = transactions.inferred_anomalies(options);
            }
            levels.decisions.push((level, decision));
        }
        levels
    }

    fn known_anomalies(&self) -> impl Iterator<Item = &Anomaly> {
        self.inferred.iter().chain(self.decisions.iter().filter_map(
            |(_, decision)| match decision {
                Decision::Refuted(anomaly) => Some(anomaly),
                _ => None,
            },
        ))
    }

    fn is_refuted(&self, level: Consistency) -> bool {
        self.known_anomalies().any(|anomaly| self.hierarchy.implies(level, anomaly.violates))
    }

    fn is_proved(&self, level: Consistency) -> bool {
        let mut held = self.decisions.iter().filter(|(_, it)| matches!(it, Decision::Holds(_)));
        held.any(|&(held, _)| self.hierarchy.implies(held, level))
    }

    /// The strongest levels with such a decision, unless a weaker level has refuted them since.
    pub(super) fn strongest(&self, is_such: impl Fn(&Decision) -> bool) -> Vec<Consistency> {
        let mut strongest: Vec<Consistency> = Vec::new();
        for &(level, ref decision) in &self.decisions {
            if is_such(decision)
                && !self.is_refuted(level)
                && !strongest.iter().any(|it| it.implies(level))
            {
                strongest.push(level);
            }
        }
        strongest
    }

    /// One anomaly of each name: those that a level forbids, and the others.
    pub(super) fn anomalies(&self, level: Consistency) -> (Vec<Anomaly>, Vec<Anomaly>) {
        let is_forbidden = |anomaly: &Anomaly| self.hierarchy.implies(level, anomaly.violates);
        // An anomaly that needs sessions or real time adds nothing if its level is ruled out
        // without them.
        let is_implied = |anomaly: &Anomaly| {
            self.known_anomalies().any(|other| {
                other.violates.precedence() < anomaly.violates.precedence()
                    && self.hierarchy.implies(anomaly.violates, other.violates)
            })
        };
        let mut all: Vec<_> =
            self.known_anomalies().filter(|it| !is_implied(it)).cloned().collect();
        let name = |anomaly: &Anomaly| (anomaly.precedence(), anomaly.kind);
        all.sort_by_key(|it| {
            (name(it), !is_forbidden(it), it.operations.len(), it.violates.isolation())
        });
        all.dedup_by_key(|anomaly| name(anomaly));
        all.into_iter().partition(is_forbidden)
    }

    /// The order that proves a level which is not refuted, or why there is none.
    pub(super) fn into_order(self, level: Consistency) -> Result<Vec<Effect>, String> {
        let mut reason = String::new();
        for (_, decision) in
            self.decisions.into_iter().filter(|it| self.hierarchy.implies(it.0, level))
        {
            match decision {
                Decision::Holds(order) => {
                    return Ok(order.into_iter().map(Effect::Operation).collect());
                }
                Decision::Open(why) => reason = why,
                Decision::Refuted(_) => {}
            }
        }
        Err(reason)
    }
}

/// Decides the strict level by the checker of linearizability, which needs no unique values.
fn linearize(
    history: &History,
    transactions: &Transactions<'_, '_>,
    options: &Options<'_>,
    budget: &mut Budget<'_>,
) -> Decision {
    let level = Consistency::STRICT_SERIALIZABLE;
    let report = check(history, options);
    let _ = budget.spend(report.steps);
    match report.verdict {
        Verdict::Unknown { reason } => Decision::Open(reason),
        Verdict::Valid => order_by_key(history, options)
            .map_or_else(|| Decision::Open(Exhausted::Time.to_string()), Decision::Holds),
        Verdict::Invalid(violation) => {
            match budget
                .attempt(transactions.allowance(), |budget| transactions.decide(level, budget))
                .0
            {
                named @ Decision::Refuted(_) => named,
                _ => {
                    let (first, rest) =
                        violation.message.split_at_checked(1).unwrap_or(("", &violation.message));
                    let summary = format!("{}{rest}.", first.to_uppercase());
                    Decision::Refuted(Anomaly {
                        violates: level,
                        summary,
                        premises: transactions.real_time_between(&violation.operations),
                        ..no_valid_order(violation.operations)
                    })
                }
            }
        }
    }
}
