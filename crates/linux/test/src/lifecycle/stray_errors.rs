//! Judges what has gone wrong in a run without failing a test: a thread's exception, a child's
//! crash, or a failure that is only printed.
//!
//! A test of error handling has such errors on purpose, and then in each run. Any other one is a
//! failure. [`crate::usual_errors`] finds out which are which.

use quorate_engine::campaign::{Case, Source};
use quorate_engine::trace::Entity;
use quorate_run_core::failures::early_exit::{EarlyExit, Symptom};
use quorate_run_core::failures::headline;
use quorate_run_core::plan::test_control::{TestControl, TestOrder};
use quorate_run_core::simulation::{Context, RunResult};

use crate::findings::TestFindings;

pub(super) fn judge(cx: &mut Context<'_>, findings: &mut TestFindings) -> RunResult {
    let tests = &cx.plan.tests;
    let Some(usual) = tests.usual_errors.clone().filter(|_| has_only_known_tests(tests)) else {
        return Ok(());
    };
    let errors = findings.stray_errors();
    // Threads that print at once can garble a usual exception, which then lacks its place.
    let may_be_garbled = |text: &String| !usual.is_empty() && findings.lacks_place(text);
    let is_garbled = errors.keys().any(may_be_garbled);
    let new = errors.iter().filter(|(key, _)| !usual.contains(*key) && !may_be_garbled(key));
    let new = Vec::from_iter(new.map(|(key, text)| (key.clone(), text.clone())));
    if tests.order.only == tests.plain_order.only && !is_garbled {
        let missing = usual.iter().filter(|key| !errors.contains_key(*key));
        findings.unsteady_errors.extend(missing.cloned());
    }
    for (key, text) in new {
        let what = "an error has failed no test, and other runs lack it";
        let symptom = Symptom {
            case: Case::of_foreign_text(&text, Source::Output),
            about: vec![Entity::text(&text)],
            ..Symptom::new(headline::ending_in(what, &text))
        };
        cx.fail_unless_known(EarlyExit::StrayError(symptom))?;
        findings.forget_stray_error(&key);
    }
    Ok(())
}

/// Whether the runs that have shown the usual errors had all of this run's tests.
fn has_only_known_tests(tests: &TestControl) -> bool {
    let TestOrder { only: Some(known), .. } = &tests.plain_order else { return true };
    tests.order.only.as_ref().is_some_and(|own| own.iter().all(|it| known.contains(it)))
}
