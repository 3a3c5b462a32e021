//! Finds the variables of a test's caller that an archive can do without.
//!
//! An archive holds no value that its packer did not ask for. If the receiver's own values took
//! their place, most runs would take another course. So each variable gets a row of `x` as long as
//! its value, unless that changes the run. Only the few others are left to the receiver. The
//! same goes for the secrets to which the plan refers, such as those that a wrapper has passed on.

use std::sync::Arc;

use quorate_base::{Error, secrets};
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Store as _};
use quorate_engine::campaign::{Expected, Program, repro};
use regex_lite::{Captures, Regex};

use super::REPRO;
use super::halving::accept_most;
use crate::Plan;

/// Enough to find about five variables among a hundred by halving.
const MAX_TRIALS: usize = 48;
/// Most runs depend on these, so each is tried by itself.
const OFTEN_NEEDED: [&str; 5] = ["HOME", "LANG", "LC_ALL", "PATH", "TERM"];

/// The same run, with masks for as many inherited variables as possible.
pub(super) fn with_masks(plan: &Plan) -> Result<Plan, Error> {
    let mut plan = plan.clone();
    let names = plan.inherited_variables();
    let labels = plan.secret_labels();
    if names.is_empty() && labels.is_empty() {
        return Ok(plan);
    }
    let trace_of =
        |plan: &Plan| Arc::new(plan.clone()).run(RunFor::Verdict).map(|outcome| outcome.trace_hash);
    let wanted = trace_of(&plan)?;
    let keep_if_same = |trial: Plan, plan: &mut Plan| {
        let is_same = trace_of(&trial).is_ok_and(|trace| trace == wanted);
        if is_same {
            *plan = trial;
        }
        is_same
    };
    let (single, others): (Vec<_>, Vec<_>) =
        names.into_iter().partition(|name| OFTEN_NEEDED.contains(&name.as_str()));
    accept_most(single.chunks(1).chain([&others[..]]), MAX_TRIALS, |group| {
        keep_if_same(masked(&plan, group), &mut plan)
    });
    let expected = Expected::new(None, wanted, &Program::default());
    accept_most([&labels[..]], MAX_TRIALS, |group| {
        let trial = without_references(&plan, &expected, group);
        trial.is_some_and(|trial| keep_if_same(trial, &mut plan))
    });
    Ok(plan)
}

/// A secret may be part of any string of a plan, so this changes the plan's text. `None` if a mask is
/// not valid in its place.
fn without_references(plan: &Plan, expected: &Expected, labels: &[String]) -> Option<Plan> {
    let labels = Vec::from_iter(labels.iter().map(|it| regex_lite::escape(it))).join("|");
    let references = Regex::new(&format!(r"\[secret:(?:{labels})(?::[\w:-]+)?\]")).ok()?;
    let mask = |found: &Captures<'_>| "x".repeat(secrets::reveal(&found[0]).len());
    let text = plan.to_text(expected);
    let (masked, _) = repro::decode::<Plan>(REPRO, &references.replace_all(&text, mask)).ok()?;
    Some(Plan { project: plan.project.clone(), ..masked })
}

fn masked(plan: &Plan, names: &[String]) -> Plan {
    let mut plan = plan.clone();
    for name in names {
        let mask = plan.value_of_caller(name).map(|value| "x".repeat(value.len()));
        if let Some(inherited) = plan.front_end.inherited_mut() {
            inherited.fix(name, mask);
        }
    }
    plan
}
