//! Finds the cause of a test's failure by experiment.
//!
//! | module | job |
//! | --- | --- |
//! | `shrink` | resets the choices that one failing run does not need |
//! | `comparison` | tells whether a choice matters under other seeds too |
//! | `seeded` | tells random bytes from the order of threads |
//!
//! A run varies many choices at once, so a failing run does not say which of them matters. But runs
//! are deterministic, so an experiment can change one choice and keep the others.
//!
//! Most choices have a *plain value*, such as punctual timers or a sorted listing. The shrinker
//! resets as many as it can. A choice that stays is only a suspect, until a comparison confirms it.
//! If none is confirmed, the seeds of threads and of random bytes are drawn again. If all other
//! seeds fail too, the failure may need a plain value.
//!
//! # Limits
//!
//! The experiments explain one run. The same assertion may also fail for another reason, which
//! shows only after the first is fixed.

mod comparison;
mod seeded;
mod shrink;

use quorate_base::Cancellation;
use quorate_engine::campaign::Signature;
use quorate_engine::campaign::subject::Schedule as _;
use quorate_engine::minimize;
use quorate_run_core::plan::{Choice, Plan};
use serde::{Deserialize, Serialize};

use self::comparison::{Effect, compare};
pub(super) use self::shrink::shrink;
use super::experiments::Experiments;
use super::interleaving::Switches;
use super::variations::{VARIATIONS, Variation, is_among, keeps_start, resettable_in, with_reset};

/// If so many other seeds all fail, a plain value is the likelier cause. Each costs a new start.
const ROUNDS_BEFORE_PLAIN_VALUES: u64 = 3;
/// So many plans are tried in search of one that passes. A broken test has none.
const MAX_OTHER_PLANS: usize = 32;

/// A choice that a failure needs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Cause {
    /// Which one it is.
    pub choice: Choice,
    /// What the failure needs of it, such as "fails on the 31st of a month".
    pub text: String,
}

/// What experiments have shown about a failure.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Explanation {
    /// In the order of [`Choice::ALL`]. There are none if the experiments cannot tell.
    pub causes: Vec<Cause>,
    /// The choices that were neither confirmed nor ruled out.
    pub undecided: Vec<Choice>,
    /// There are none unless stalls or the order of threads are a cause.
    pub switches: Switches,
    /// That of the failure, unless the plan could not be run.
    pub signature: Option<Signature>,
}

/// Explains the failure of a shrunk plan of a test. `others` are further plans of that test, some
/// of which should pass. They are only drawn if no choice of this plan explains the failure.
/// `say` hears the result of each experiment as soon as that has ended.
#[must_use]
pub fn explain_failure(
    plan: &Plan,
    others: &mut dyn Iterator<Item = Plan>,
    say: &dyn Fn(&str),
) -> Explanation {
    // An experiment that was cut short has shown nothing.
    let say = &|text: &str| {
        if !Cancellation::current().is_due() {
            say(text);
        }
    };
    let explanation = Experiments::begin(plan).map(|mut it| explain(&mut it, others, say));
    Plan::drop_checkpoints();
    explanation.unwrap_or_default()
}

fn explain(
    experiments: &mut Experiments,
    others: &mut dyn Iterator<Item = Plan>,
    say: &dyn Fn(&str),
) -> Explanation {
    let plan = experiments.plan().clone();
    let mut needed = Vec::new();
    let mut undecided = Vec::new();
    // Most failures need one of these two. Among the others, those without a new start are cheaper.
    let mut suspects = resettable_in(&plan);
    suspects.sort_by_key(|it| {
        (![Choice::TestOrder, Choice::Stalls].contains(&it.choice()), !keeps_start(&plan, *it))
    });
    for variation in suspects {
        let effect = compare(experiments, &plan, &with_reset(&plan, &[variation]));
        say(&effect.describe(variation.choice()));
        match effect {
            Effect::Confirmed => needed.push(variation.choice()),
            Effect::Unknown => undecided.push(variation.choice()),
            Effect::Refuted => {}
        }
    }
    if needed.is_empty() {
        needed = seeded_choices(experiments, ROUNDS_BEFORE_PLAIN_VALUES, say);
    }
    let mut causes = Vec::new();
    if needed.is_empty() {
        causes = plain_values(experiments, others, say).unwrap_or_default();
    }
    if needed.is_empty() && causes.is_empty() {
        needed = seeded_choices(experiments, seeded::MAX_ROUNDS, say);
    }
    undecided.retain(|choice| !needed.contains(choice));
    undecided.sort();
    for variation in VARIATIONS.iter().filter(|it| needed.contains(&it.choice())) {
        experiments.renew_budget();
        causes.push(Cause { choice: variation.choice(), text: variation.explain(experiments) });
    }
    let is_of_threads = needed.contains(&Choice::Stalls) || needed.contains(&Choice::ThreadOrder);
    let switches = if is_of_threads { experiments.switches().clone() } else { Switches::default() };
    Explanation { causes, undecided, switches, signature: Some(experiments.signature().clone()) }
}

fn seeded_choices(experiments: &mut Experiments, rounds: u64, say: &dyn Fn(&str)) -> Vec<Choice> {
    let needed = seeded::needed_choices(experiments, rounds);
    if needed.is_empty() {
        say("other random bytes and other orders of threads have made no difference so far");
    }
    needed.iter().for_each(|choice| say(&Effect::Confirmed.describe(*choice)));
    needed
}

/// A failure may need the plain value of a choice, such as a sorted listing. The roles are then
/// swapped: a run that passes is reset, and the causes are the choices that it needs to pass.
fn plain_values(
    experiments: &mut Experiments,
    others: &mut dyn Iterator<Item = Plan>,
    say: &dyn Fn(&str),
) -> Option<Vec<Cause>> {
    experiments.renew_budget();
    let mut others = others.take(MAX_OTHER_PLANS);
    let mut passing = others.next()?;
    while experiments.plan_fails(&passing)? {
        passing = others.next()?;
    }
    experiments.renew_budget();
    let needed = minimize(&resettable_in(&passing), |kept| {
        let plan = with_only(&passing, kept);
        // An early time of day needs a later date than today, which may be what lets the run pass.
        resettable_in(&with_reset(&plan, kept)).iter().all(|it| is_among(*it, kept))
            && experiments.plan_fails(&plan) == Some(false)
    });
    let passing = with_only(&passing, &needed);
    let mut causes = Vec::new();
    for variation in needed {
        let failing = with_reset(&passing, &[variation]);
        let effect = compare(experiments, &failing, &passing);
        say(&effect.describe(variation.choice()));
        if effect == Effect::Confirmed {
            experiments.renew_budget();
            let text = variation.explain_plain(experiments, &passing);
            causes.push(Cause { choice: variation.choice(), text });
        }
    }
    Some(causes)
}

fn with_only(plan: &Plan, kept: &[&dyn Variation]) -> Plan {
    let reset_others = |plan: &Plan| {
        let mut others = resettable_in(plan);
        others.retain(|other| !is_among(*other, kept));
        with_reset(plan, &others)
    };
    // The date can become today only after the time of day is plain.
    reset_others(&reset_others(plan))
}
