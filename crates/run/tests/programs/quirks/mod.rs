//! A stored run keeps each quirk whose field it lacks, as the files of older releases do.

use std::fs;
use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Store as _, Subject as _};
use quorate_engine::campaign::{Program, repro};
use quorate_linux::quirks::Quirk;
use quorate_run::Plan;
use quorate_run_core::plan::Machines;
use quorate_testing::{need, need_programs, require};

use crate::ext4_reruns::{REPLACES_WITHOUT_SYNC, losing_power_after};

const STORED_RUN: &str = include_str!("repro.toml");

pub(crate) fn tests() -> Vec<Trial> {
    let test_of = |&(quirk, field)| {
        crate::test(&format!("a_stored_run_without_{field}_keeps_its_quirk"), move || match quirk {
            Quirk::InstantWriteBack => check_write_back(field),
            _ => check(quirk, field),
        })
    };
    Machines::QUIRKS.iter().map(test_of).collect()
}

/// A script for the service, and a text that its run has only with the quirk.
fn case_of(quirk: Quirk) -> (&'static str, &'static str) {
    match quirk {
        Quirk::NoSdkFiles => ("test -e /usr/lib/libvoidstar.so || echo absent", "absent"),
        Quirk::UnsampledCoverage => ("python3 vendor/library.py", "vendor/library.py"),
        Quirk::FreePolling => (
            "python3 -c 'from time import monotonic_ns as now\nprint(min(-now() + now() for _ in range(9)), \"ns apart\")'",
            "\n1 ns apart",
        ),
        Quirk::BareMachines => ("test -d /proc/self/fdinfo || echo absent", "absent"),
        Quirk::EndlessRestartLoops => ("echo start; exit 1", "start\nstart\nstart\nstart\nstart\n"),
        Quirk::LastingNamespaces => ("getent ahostsv4 waiter", "172.18.0.3"),
        Quirk::HealthChecksDatedByEnd => ("touch fails-slowly", "probe is unhealthy"),
        Quirk::NoTerminals => ("test -e /dev/ptmx || echo absent", "absent"),
        Quirk::NoExtendedAttributes => (
            r#"touch a; python3 -c 'import os; os.setxattr("a", "user.a", b"1")'"#,
            "not supported",
        ),
        // Linux knows that an untouched page is not in memory, while quorate calls each one resident.
        Quirk::VisibleHost => (
            "python3 -c 'import ctypes as c, mmap\npage = c.c_char.from_buffer(mmap.mmap(-1, 4096)); state = c.c_byte(9)\nc.CDLL(None).mincore(c.byref(page), 1, c.byref(state)); print(\"resident:\", state.value)'",
            "resident: 0",
        ),
        Quirk::InstantWriteBack => unreachable!("only a loss of power shows it"),
    }
}

fn check(quirk: Quirk, field: &str) {
    require!(need_programs(&["/usr/bin/python3", "getent"]));
    require!(need("the layout of old plans", quorate_linux::host_check::require(false).is_ok()));
    let (script, sign) = case_of(quirk);
    let old = observe(&STORED_RUN.replace(&format!("\n{field} = true"), ""), script);
    assert!(old.contains(sign), "{old}");
    let new = observe(STORED_RUN, script);
    assert!(!new.contains(sign), "{new}");
}

/// On ext4, a file that has replaced another without a sync can be lost only without the quirk.
fn check_write_back(field: &str) {
    let cluster = losing_power_after(REPLACES_WITHOUT_SYNC);
    let expected = repro::Expected::new(None, Default::default(), &Program::default());
    let fails = |seed, removed: &str| {
        let text = cluster.schedule(Seed(seed)).to_text(&expected).replace(removed, "");
        let text = text.replace("file_system = \"posix\"", "file_system = \"ext4\"");
        let (plan, _) = repro::decode::<Plan>("repro.toml", &text).unwrap();
        Arc::new(plan).run(RunFor::Verdict).unwrap().failure.is_some()
    };
    let seed = (0..50).find(|seed| fails(*seed, "")).expect("a seed loses the data");
    assert!(!fails(seed, &format!("\n{field} = true")));
}

/// The failure of a stored run, its output, and the scripts whose lines it has measured.
fn observe(stored: &str, script: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    // A replay finds its project by this file, but does not read it.
    fs::write(folder.join("compose.yaml"), "").unwrap();
    fs::create_dir(folder.join("vendor")).unwrap();
    fs::write(folder.join("vendor/library.py"), "answer = 42\n").unwrap();
    fs::write(folder.join("probe.sh"), format!("{script}\nsleep 999")).unwrap();
    // A check begins after five seconds, and the start period ends after eight.
    fs::write(folder.join("health.sh"), "! rm fails-slowly 2>/dev/null || ! sleep 4").unwrap();

    let (plan, _) =
        repro::decode::<Plan>(&folder.join("repro.toml").to_string_lossy(), stored).unwrap();
    let outcome = Arc::new(plan).run(RunFor::Trace).unwrap();
    let measured = outcome.visited.line_hits.scripts.keys();
    format!("{:?}\n{}\n{measured:?}", outcome.failure, crate::output(&outcome).join("\n"))
}
