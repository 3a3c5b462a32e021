//! A run is the same under the seccomp profile of a container or a service as without one.

use std::ops::Range;
use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Store as _, Subject as _};
use quorate_engine::campaign::{Outcome, repro};
use quorate_linux::host_check;
use quorate_run_core::{Cluster, Plan};
use quorate_testing::seccomp::{Errno, Profile, Sysno};
use quorate_testing::{need, require};

use crate::processes_and_processor::compile;
use crate::search::search;
use crate::simulated_linux::script;
use crate::{hooks, output, run, sdk_library, tests};

/// Linux has no such calls. Messages have these numbers with the host's layout.
const INVENTED_NUMBERS: Range<i32> = 0x5100..0x5120;

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        calls_that_a_profile_refuses_keep_their_answers_and_steps,
        every_call_on_a_file_of_the_host_is_the_same_under_a_profile,
        assertions_are_heard_under_a_profile_that_kills_for_unknown_calls,
        a_stored_run_keeps_its_assertions_under_a_profile,
        hooks_find_the_same_race_under_a_profile,
        a_profile_that_kills_a_program_ends_the_run_with_an_error,
        a_profile_that_would_lose_messages_lets_no_run_start,
    ]
}

/// Runs the plan as a host stores it that cannot hide its layout.
fn run_as_stored(cluster: &Cluster) -> Result<Outcome, String> {
    let expected = repro::Expected::new(None, Default::default(), &repro::Program::default());
    let text = cluster.schedule(Seed(1)).to_text(&expected).replace("hides_host = true", "");
    let (plan, _) = repro::decode::<Plan>("repro.toml", &text).unwrap();
    Arc::new(plan).run(RunFor::Trace).map_err(|error| error.to_string())
}

pub(crate) fn assert_same_under(profile: &Profile, cluster: &Cluster) -> Outcome {
    let free = run(cluster, 1).unwrap();
    let confined = profile.confine(|| run(cluster, 1)).unwrap();
    assert_eq!(output(&confined), output(&free));
    assert_eq!(confined.marks, free.marks);
    assert_eq!(confined.trace_hash, free.trace_hash);
    confined
}

fn calls_that_a_profile_refuses_keep_their_answers_and_steps() {
    let folder = tempfile::tempdir().unwrap();
    let program = compile("outer_profiles", folder.path());
    let cluster = script(&format!("{program}; {{quorate}} @probe children"));
    let outcome = assert_same_under(&Profile::docker(), &cluster);
    assert!(output(&outcome).contains(&"SYS_get_mempolicy, 0: -38"), "{:?}", output(&outcome));
}

fn every_call_on_a_file_of_the_host_is_the_same_under_a_profile() {
    let folder = tempfile::tempdir().unwrap();
    let program = compile("outer_profiles", folder.path());
    let outcome = assert_same_under(&Profile::docker(), &script(&format!("{program} {program}")));
    assert_eq!(output(&outcome).last(), Some(&"call 479: 2600"), "{:?}", outcome.failure);
}

fn assertions_are_heard_under_a_profile_that_kills_for_unknown_calls() {
    let profile = Profile::default().killing(INVENTED_NUMBERS);
    let outcome = assert_same_under(&profile, &sdk_library::node(&sdk_library::PROGRAM));
    assert_eq!(outcome.marks.len(), 4);
}

fn a_stored_run_keeps_its_assertions_under_a_profile() {
    require!(need("personality", host_check::require(false).is_ok()));
    let cluster = sdk_library::node(&sdk_library::PROGRAM);
    let free = run_as_stored(&cluster).unwrap();
    let confined =
        Profile::default().refusing_unknown_calls().confine(|| run_as_stored(&cluster)).unwrap();
    assert_eq!(confined.marks.len(), 4);
    assert_eq!(confined.trace_hash, free.trace_hash);
}

fn hooks_find_the_same_race_under_a_profile() {
    let test = hooks::test_of(&require!(hooks::python()), "function");
    let profile = Profile::docker().killing(INVENTED_NUMBERS);
    let found = profile.confine(|| search(&test, 400, 1).0).expect("a run fails");
    let confined = profile.confine(|| found.schedule.run(RunFor::Verdict)).unwrap();
    let free = found.schedule.run(RunFor::Verdict).unwrap();
    assert_eq!(free.trace_hash, confined.trace_hash);
    assert!(free.failure.unwrap().message.contains("an update was lost"));
}

fn a_profile_that_kills_a_program_ends_the_run_with_an_error() {
    require!(need("personality", host_check::require(false).is_ok()));
    let cluster = sdk_library::node(&sdk_library::PROGRAM);
    let profile = Profile::default().killing(INVENTED_NUMBERS);
    let error = profile.confine(|| run_as_stored(&cluster)).unwrap_err();
    assert!(error.contains("the host's seccomp profile kills it"), "{error}");
}

fn a_profile_that_would_lose_messages_lets_no_run_start() {
    let cluster = script("true");
    let profile = Profile::default().refusing(Sysno::getpid, Errno::EPERM);
    let error = profile.confine(|| run(&cluster, 1)).unwrap_err();
    assert!(error.contains("refuses getpid"), "{error}");
}
