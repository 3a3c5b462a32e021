//! What a test sees of its caller's files, and what its archive keeps of the caller.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::Path;
use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::campaign::Program;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Subject as _};
use quorate_engine::{Nanos, Seed};
use quorate_run_core::Cluster;
use quorate_run_core::archive::{Allowed, pack, unpack};
use quorate_run_test::{Settings, prepare};

use crate::writable_layer::folder_made_by;
use crate::{output, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        a_test_has_the_callers_home_without_the_output_folder,
        a_test_finds_tools_among_the_callers_temporary_files_and_no_leftovers,
        an_archive_has_only_those_of_the_callers_values_that_were_asked_for,
    ]
}

/// A test that runs the script `test.sh` in its home.
fn test_in(home: &Path) -> Cluster {
    let settings = Settings {
        timeout: Nanos::from_millis(60_000),
        spin_limit: Nanos::from_millis(10_000),
        processors: 2,
        memory_bytes: 1 << 30,
        has_hooks: true,
        environment: [("HOME".to_owned(), home.display().to_string())].into(),
    };
    let words = ["/bin/sh", "-ec", "cd; . ./test.sh"].map(str::to_owned);
    let out = home.join("reports/out");
    let targets = prepare(&words, &settings.environment, &out, &|_| {}).unwrap();
    quorate_run_test::cluster_of(&targets[0], &settings, &Default::default()).without_listing(&out)
}

fn a_test_has_the_callers_home_without_the_output_folder() {
    let home = folder_made_by("echo 'mkdir cache; test -O .; echo ~quorate *' >test.sh");
    let test = test_in(home.path());
    fs::create_dir_all(home.path().join("reports/out")).unwrap();
    let expected = format!("{} cache test.sh", home.path().display());
    assert_eq!(output(&run(&test, 1).unwrap()), [expected]);
    assert!(!home.path().join("cache").exists());
}

fn a_test_finds_tools_among_the_callers_temporary_files_and_no_leftovers() {
    let [tools, leftover] = [(); 2].map(|()| tempfile::tempdir_in("/tmp").unwrap());
    let tool = tools.path().join("tool");
    fs::write(&tool, "found\n").unwrap();
    let script = format!("mkdir {}; cat {}", leftover.path().display(), tool.display());
    let home = folder_made_by(&format!("echo '{script}' >test.sh"));
    assert_eq!(output(&run(&test_in(home.path()), 1).unwrap()), ["found"]);
}

fn an_archive_has_only_those_of_the_callers_values_that_were_asked_for() {
    // Cargo sets both for its tests, and the script uses only the first.
    let names = ["CARGO_PKG_DESCRIPTION", "LD_LIBRARY_PATH"];
    let values = names.map(|name| std::env::var(name).unwrap());
    for is_asked_for in [false, true] {
        let script = "echo $CARGO_PKG_DESCRIPTION >>log; read line <log; echo $line";
        let home = folder_made_by(&format!("echo old >log; echo '{script}' >test.sh"));
        let mut plan = test_in(home.path()).schedule(Seed(1));
        if is_asked_for {
            plan.keep_variable(names[0]).unwrap();
        }
        let [folder, elsewhere] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let archive = folder.path().join("test.tar.gz");
        let packed = pack(&plan, None, &Program::default(), &Allowed::default(), &archive).unwrap();
        assert_eq!(packed.needed_variables.iter().any(|it| it == names[0]), !is_asked_for);
        let mut bytes = Vec::new();
        flate2::read::GzDecoder::new(File::open(&archive).unwrap())
            .read_to_end(&mut bytes)
            .unwrap();
        let text = String::from_utf8_lossy(&bytes);
        assert_eq!(values.each_ref().map(|value| text.contains(value)), [is_asked_for, false]);

        drop(home);
        let plan = Arc::new(unpack(&archive, elsewhere.path()).unwrap().plan);
        let replayed = plan.run(RunFor::Trace).unwrap();
        assert_eq!(output(&replayed), ["old"]);
        assert_eq!(replayed.trace_hash, packed.outcome.trace_hash);
    }
}
