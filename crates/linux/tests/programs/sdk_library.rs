//! Machines have the library through which Antithesis' SDKs draw numbers and send assertions.

use std::io::Read as _;
use std::process::Command;
use std::sync::{Arc, LazyLock};

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::shrink_schedule;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Subject as _};
use quorate_run_core::Cluster;
use quorate_run_core::archive::{Allowed, pack, unpack};
use quorate_testing::{need, require};

use crate::processes_and_processor::compile;
use crate::search::search;
use crate::{assert_replays_from_its_file, cluster, output, run, test, tests};

const FOLDER: &str = env!("CARGO_TARGET_TMPDIR");
pub(crate) static PROGRAM: LazyLock<String> =
    LazyLock::new(|| compile("sdk_library", FOLDER.as_ref()));

pub(crate) fn tests() -> Vec<Trial> {
    let mut tests = tests![
        runs_that_share_their_start_draw_different_numbers,
        a_failure_behind_a_draw_is_found_and_replays,
        each_message_of_the_library_is_heard_once,
        an_archive_replays_with_the_libraries_that_it_brings,
    ];
    let builds = [
        ("cc", "-static", "up"),
        ("musl-gcc", "-pie", "up"),
        ("musl-gcc", "-static", "up, without the library"),
    ];
    for (compiler, flag, says) in builds {
        let name = format!("a program of {compiler} {flag} sees the library if it can load it");
        tests.push(test(&name, move || another_build_says(compiler, flag, says)));
    }
    tests
}

pub(crate) fn node(command: &str) -> Cluster {
    cluster(&format!(
        "length = '500ms'\nsettle = '0s'\nleave_out = ['stall']\nfails_on = 'never'\n[faults]\n\
         [nodes]\ncommand = 'exec {command}'\nready = 'up'"
    ))
}

fn runs_that_share_their_start_draw_different_numbers() {
    let (found, report, _) = search(&node(&PROGRAM), 24, 1);
    let reached = report.total().reached;
    let draws = reached.keys().filter(|mark| mark.starts_with("drew ")).count();
    // A fork from after the draw repeats its parent's.
    assert!(found.is_none() && draws >= 8, "{reached:?}");
}

fn a_failure_behind_a_draw_is_found_and_replays() {
    let cluster = node(&format!("{} 5", *PROGRAM));
    let found = search(&cluster, 600, 1).0.expect("a run fails");
    assert_eq!(found.failure.headline(), "the assertion \"the draw is harmless\" is false");
    let shrunk =
        shrink_schedule(&*found.schedule, &found.failure, cluster.limits().shrink).unwrap();
    assert_replays_from_its_file(&shrunk);
}

fn each_message_of_the_library_is_heard_once() {
    let outcome = run(&node(&PROGRAM), 1).unwrap();
    assert_eq!(outcome.failure, None);
    assert_eq!(Vec::from_iter(outcome.marks.into_values()), [1; 4]);
}

/// A changed name within the archive's library stands for another build of quorate.
fn an_archive_replays_with_the_libraries_that_it_brings() {
    let command = "sh -c \"grep -ao fuzz_coin_.... /usr/lib/libvoidstar.so; echo up; sleep 9\"";
    let [folder, elsewhere] = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let archive = folder.path().join("run.tar");
    pack(
        &node(command).schedule(Seed(1)),
        None,
        &Default::default(),
        &Allowed::default(),
        &archive,
    )
    .unwrap();

    let mut bytes = Vec::new();
    flate2::read::GzDecoder::new(&*std::fs::read(&archive).unwrap())
        .read_to_end(&mut bytes)
        .unwrap();
    let name = b"fuzz_coin_flip";
    let at = bytes.windows(name.len()).rposition(|it| it == name).unwrap();
    bytes[at..][..name.len()].copy_from_slice(b"fuzz_coin_toss");
    std::fs::write(&archive, bytes).unwrap();

    let plan = Arc::new(unpack(&archive, elsewhere.path()).unwrap().plan);
    assert_eq!(output(&plan.run(RunFor::Trace).unwrap()), ["fuzz_coin_toss", "up"]);
}

fn another_build_says(compiler: &str, flag: &str, says: &str) {
    let program = format!("{FOLDER}/sdk_library-{compiler}{flag}");
    let source = format!("{}/tests/programs/sdk_library.c", env!("CARGO_MANIFEST_DIR"));
    let built = Command::new(compiler).args([flag, "-o", &program, &source]).output();
    let is_built = built.is_ok_and(|it| it.status.success());
    require!(need(&format!("a working `{compiler} {flag}`"), is_built));
    let outcome = run(&node(&program), 1).unwrap();
    assert_eq!((output(&outcome), &outcome.failure), (vec![says], &None));
}
