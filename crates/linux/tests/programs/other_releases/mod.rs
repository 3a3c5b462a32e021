//! The repro files of other releases open, and have their failure with today's kernel.

use std::fs;
use std::path::Path;
use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::campaign::repro;
use quorate_engine::campaign::subject::{RunFor, Schedule as _};
use quorate_run_core::Plan;
use quorate_testing::{need, need_programs, require};

const STORED_RUN: &str = include_str!("repro.toml");

pub(crate) fn tests() -> Vec<Trial> {
    crate::tests![
        a_stored_run_with_retired_fields_has_its_failure,
        retired_fields_do_not_change_the_plan,
        the_stored_runs_of_the_findings_open,
        a_stored_run_without_hides_host_sees_the_host,
    ]
}

fn a_stored_run_with_retired_fields_has_its_failure() {
    let (violation, output) = replay(STORED_RUN, "true");
    assert_eq!(violation.as_deref(), Some("NodeEnded"));
    assert!(output.contains("the probe is healthy"), "{output}");
}

fn retired_fields_do_not_change_the_plan() {
    let read = |text: &str| repro::decode::<Plan>("repro.toml", text).unwrap().0;
    for field in ["judges_errors", "like_containers", "write_back_takes_time"] {
        let without = STORED_RUN.replace(&format!("\n{field} = true"), "");
        assert_ne!(without, STORED_RUN);
        assert_eq!(read(&without), read(STORED_RUN), "{field}");
    }
}

/// Release 0.4.0 has written them.
fn the_stored_runs_of_the_findings_open() {
    let findings = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../findings");
    let files = fs::read_dir(findings).unwrap().map(|it| it.unwrap().path().join("repro.toml"));
    let files = Vec::from_iter(files.filter(|file| file.exists()));
    assert!(!files.is_empty());
    for file in files {
        repro::load::<Plan>(&file).unwrap();
    }
}

fn a_stored_run_without_hides_host_sees_the_host() {
    require!(need_programs(&["/usr/bin/python3"]));
    require!(need("the host's layout", quorate_linux::host_check::require(false).is_ok()));
    // Linux knows that an untouched page is not in memory, while quorate calls each one resident.
    let script = "python3 -c 'import ctypes as c, mmap\npage = c.c_char.from_buffer(mmap.mmap(-1, 4096)); state = c.c_byte(9)\nc.CDLL(None).mincore(c.byref(page), 1, c.byref(state)); print(\"resident:\", state.value)'";
    let (_, visible) = replay(&STORED_RUN.replace("\nhides_host = true", ""), script);
    assert!(visible.contains("resident: 0"), "{visible}");
    let (_, hidden) = replay(STORED_RUN, script);
    assert!(hidden.contains("resident: 1"), "{hidden}");
}

/// The violation and the output of a stored run whose service has this script.
fn replay(stored: &str, script: &str) -> (Option<String>, String) {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    // A replay finds its project by this file, but does not read it.
    fs::write(folder.join("compose.yaml"), "").unwrap();
    fs::write(folder.join("probe.sh"), format!("{script}\nsleep 999")).unwrap();
    fs::write(folder.join("health.sh"), "true").unwrap();

    let (plan, _) =
        repro::decode::<Plan>(&folder.join("repro.toml").to_string_lossy(), stored).unwrap();
    let outcome = Arc::new(plan).run(RunFor::Trace).unwrap();
    let violation = outcome.failure.as_ref().map(|failure| failure.violation.clone());
    (violation, crate::output(&outcome).join("\n"))
}
