//! The report of a failure says whether ext4 would show it too.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Store as _, Subject as _};
use quorate_engine::campaign::{Found, Program, ShrinkLimits, investigate_failure, repro};
use quorate_run_core::{Cluster, Plan};

use crate::{cluster, run, tests};

/// etcd's calls for a snapshot: it renames that over its database, syncs no directory, and then
/// commits the snapshot's index to the old database, which is still open.
const INSTALLS_SNAPSHOT: &str = "echo 2 new > snap; sync snap .; exec 3<> db; mv snap db; \
                                 printf 2 >&3; sync --data /dev/fd/3";
const REPLACES_WITHOUT_SYNC: &str = "echo 2 new > snap; mv snap db; sync .";
/// Only a journal that keeps the order of changes has the name within the new folder.
const LINKS_INTO_NEW_FOLDER: &str = "mkdir v2; echo 2 new > v2/db; sync v2/db; ln -s v2/db link; \
                                     mv link db; sync .";

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        a_rename_that_ext4_loses_too_comes_with_such_a_run,
        a_loss_that_ext4_prevents_is_said_to_be_unconfirmed,
        a_failure_without_a_loss_says_nothing_of_ext4,
        plans_with_other_losses_share_a_checkpoint_and_keep_their_own_runs,
    ]
}

/// A node that loses power after `change`, and has to find its old or its new data.
fn losing_power_after(change: &str) -> Cluster {
    cluster(&format!(
        "length = '2s'\n[nodes]\nready = 'up'\nprepare = 'echo 1 old > {{data}}/db'\n\
         command = \"cd {{data}}; grep -qx -e '1 old' -e '2 new' db || exit 1; echo up; sleep 0.5; \
         if [ {{start}} = 0 ]; then {change}; echo changed; fi; exec sleep 1000\"\n\
         [[triggered]]\nfault = 'power_loss'\non = 'output:changed'\nlasts = '100ms'"
    ))
}

fn message(change: &str, reruns: u32, out: &Path) -> String {
    let cluster = losing_power_after(change);
    let failing = |seed| Some((Seed(seed), run(&cluster, seed).unwrap().failure?));
    let (seed, failure) = (0..50).find_map(failing).expect("a seed fails");
    let found = Found::new(Arc::new(cluster.schedule(seed)), failure);
    let limits = ShrinkLimits { reruns, ..ShrinkLimits::default() };
    investigate_failure(&found, out, limits, &Program::default()).unwrap().failure.message
}

fn a_rename_that_ext4_loses_too_comes_with_such_a_run() {
    let out = tempfile::tempdir().unwrap();
    let message = message(INSTALLS_SNAPSHOT, 17, out.path());
    assert!(message.contains("It fails on ext4 too"), "{message}");
    let folder = out.path().read_dir().unwrap().next().unwrap().unwrap().path();
    let file = folder.join("ext4/repro.toml");
    let text = std::fs::read_to_string(&file).unwrap();
    assert!(text.contains("file_system = \"ext4\""), "{text}");
    let (plan, _) = repro::decode::<Plan>("repro.toml", &text).unwrap();
    let replayed = Arc::new(plan.read_from(&file)).run(RunFor::Verdict).unwrap();
    assert_eq!(replayed.failure.unwrap().violation, "NodeEnded");
}

fn a_loss_that_ext4_prevents_is_said_to_be_unconfirmed() {
    let out = tempfile::tempdir().unwrap();
    for (reruns, expected) in [(7, "0 of 6 reruns failed like this"), (1, "not repeated on ext4")] {
        let message = message(LINKS_INTO_NEW_FOLDER, reruns, out.path());
        assert!(message.contains(expected), "{message}");
    }
}

fn plans_with_other_losses_share_a_checkpoint_and_keep_their_own_runs() {
    let cluster = losing_power_after(REPLACES_WITHOUT_SYNC);
    let fails = |seed: &u64| run(&cluster, *seed).unwrap().failure.is_some();
    let seed = (0..50).find(fails).expect("a seed fails");
    let expected = repro::Expected::new(None, Default::default(), &Program::default());
    let text = cluster.schedule(Seed(seed)).to_text(&expected);
    let mut hashes = BTreeSet::new();
    for number in 0..12 {
        let text = text.replace("file_system =", &format!("loss_seed = {number}\nfile_system ="));
        let plan = Arc::new(repro::decode::<Plan>("repro.toml", &text).unwrap().0);
        let rerun = plan.run(RunFor::QuickVerdict).unwrap();
        assert!(rerun.is_from_checkpoint || number == 0);
        assert_eq!(rerun.trace_hash, plan.run(RunFor::Verdict).unwrap().trace_hash);
        hashes.insert(rerun.trace_hash.to_string());
    }
    Plan::drop_checkpoints();
    assert!(hashes.len() > 1, "all seeds have lost the same");
}

fn a_failure_without_a_loss_says_nothing_of_ext4() {
    let message = message("echo 3 bad > db; sync db", 3, tempfile::tempdir().unwrap().path());
    assert!(!message.contains("ext4"), "{message}");
}
