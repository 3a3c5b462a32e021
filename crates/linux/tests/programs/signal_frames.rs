//! Tests that the host's registers show neither in the frames of signals nor elsewhere.

use std::process::Command;
use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::repro;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Store as _, Subject as _};
use quorate_linux::processor_features::ProcessorFeatures;
use quorate_run_core::Plan;

use crate::processes_and_processor::compile;
use crate::simulated_linux::{printed, script};
use crate::{output, run, tests};

const WITHOUT_XSAVE: &[&str] = &["xsave", "avx", "avx2", "fma", "f16c"];

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        handlers_behave_as_in_linux_whatever_the_processor_lacks,
        a_frame_has_a_fixed_size_and_the_same_bytes_each_time,
        programs_see_only_the_registers_of_the_plan,
        a_fault_in_the_tracers_code_is_an_error,
    ]
}

fn host_has_avx2() -> bool {
    !ProcessorFeatures::missing_on_host().names().contains(&"avx2")
}

/// What a command prints in the replay of a run whose processor has lacked these features too.
fn printed_without(features: &[&str], command: &str) -> Vec<String> {
    let cluster = script(command);
    let hash = run(&cluster, 0).unwrap().trace_hash;
    let expected = repro::Expected::new(None, hash, &repro::Program::default());
    let missing = [&ProcessorFeatures::missing_on_host().names(), features].concat();
    let mut file: toml::Table = cluster.schedule(Seed(0)).to_text(&expected).parse().unwrap();
    let machines = file["schedule"]["machines"].as_table_mut().unwrap();
    machines.insert("missing_features".into(), missing.into());
    let (plan, _) = repro::decode::<Plan>("repro.toml", &file.to_string()).unwrap();
    let outcome = Arc::new(plan).run(RunFor::Trace).unwrap();
    output(&outcome).into_iter().skip(1).map(str::to_owned).collect()
}

fn handlers_behave_as_in_linux_whatever_the_processor_lacks() {
    let folder = tempfile::tempdir().unwrap();
    let program = compile("signal_frames", folder.path());
    let real = Command::new(&program).args(["behaviour", "avx512"]).current_dir(&folder).output();
    let real = String::from_utf8(real.unwrap().stdout).unwrap();
    assert!(real.contains("42 43 3f80 1") && real.contains("AVX-512: "), "{real}");
    for missing in [&[], &WITHOUT_XSAVE[1..], WITHOUT_XSAVE] {
        let simulated = printed_without(missing, &format!("{program} behaviour avx512"));
        assert_eq!(simulated, Vec::from_iter(real.lines()), "{missing:?}");
    }
}

fn a_frame_has_a_fixed_size_and_the_same_bytes_each_time() {
    let folder = tempfile::tempdir().unwrap();
    let command = format!("{} frames", compile("signal_frames", folder.path()));
    let small = printed_without(WITHOUT_XSAVE, &command);
    assert_eq!([&small[0], &small[2]], ["968 bytes"; 2]);
    let usual = printed(&command, 0);
    assert_eq!(usual, printed(&command, 0));
    if host_has_avx2() {
        assert_eq!([&usual[0], &usual[2]], ["1352 bytes"; 2]);
    }
}

fn programs_see_only_the_registers_of_the_plan() {
    let folder = tempfile::tempdir().unwrap();
    let command = format!("{} components", compile("signal_frames", folder.path()));
    let calls = "AMX 95, trapped cpuid 19, shadow stack 22, signal stack 3584";
    let expected = ["cpuid 0, 0 bytes, permitted 3, AVX2 0", calls];
    assert_eq!(printed_without(WITHOUT_XSAVE, &command), expected);
    if host_has_avx2() {
        let saved = "xgetbv 7, kept 7, 0 bytes beyond the area";
        assert_eq!(printed(&command, 0), ["cpuid 7, 832 bytes, permitted 7, AVX2 1", calls, saved]);
    }
}

fn a_fault_in_the_tracers_code_is_an_error() {
    let folder = tempfile::tempdir().unwrap();
    let command = format!("{} vanishing-code", compile("signal_frames", folder.path()));
    let error = run(&script(&command), 0).unwrap_err();
    assert!(error.contains("`signal_frames` got SIGSEGV at 0x"), "{error}");
}
