//! Kills servers with -9 under load, on a real disk, and judges the clients' history.
//!
//! The servers are the real binary, the clients are those of `quorate record`, and `quorate check` judges.
//! `QUORATE_KILLS` sets how often servers are killed, `QUORATE_SEED` what clients ask and when that
//! happens (as far as real time lets it). `QUORATE_RELEASED` names the program from which a cluster
//! is upgraded; without it the upgrade is a rolling restart of this one.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::print_stdout,
    reason = "real processes, files and time are what this test is about"
)]

mod processes;

use std::env;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_history::{EventKind, History, Step};
use quorate_record::{Access, Feature, Recorder, Workload};
use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use tokio::time::{sleep, timeout};

use processes::Group;

/// How often servers are killed, unless `QUORATE_KILLS` says it.
const KILLS: u32 = 4;
const CLIENTS: u32 = 6;
const THINK: Duration = Duration::from_millis(5);
const CLIENT_TIMEOUT: Duration = Duration::from_secs(3);
/// The clients have to make this many revisions after each upgrade, and after the last kill.
const REVISIONS_AFTER_FAULT: i64 = 30;
/// The time limit of a test, for each kill.
const TIMEOUT_PER_KILL: Duration = Duration::from_secs(20);

/// The faults that strike the servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Nemesis {
    /// Servers are killed, and start again.
    Kills,
    /// One member after the other is replaced by a new one, with kills in between.
    Changes,
    /// One member after the other is upgraded: the first as a new member, the others after SIGTERM.
    Upgrade,
}

const PROGRAM: &str = env!("CARGO_BIN_EXE_quorate");

#[test]
fn a_cluster_stays_linearizable_during_an_upgrade_member_by_member() {
    survives(3, Nemesis::Upgrade);
}

#[test]
fn a_single_member_stays_linearizable_when_it_is_killed() {
    survives(1, Nemesis::Kills);
}

#[test]
fn three_members_stay_linearizable_when_they_are_killed() {
    survives(3, Nemesis::Kills);
}

#[test]
fn a_cluster_stays_linearizable_while_members_are_replaced() {
    survives(3, Nemesis::Changes);
}

fn survives(members: usize, nemesis: Nemesis) {
    let kills = number("QUORATE_KILLS", u64::from(KILLS)) as u32;
    let seed = quorate_testing::seed();
    println!("{kills} kills of {members} members");
    let folder =
        Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("kill-nine-{members}-{nemesis:?}"));
    let _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir_all(&folder).expect("cargo gives tests a folder");
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.expect("the operating system gives threads");
    let released = env::var_os("QUORATE_RELEASED").filter(|_| nemesis == Nemesis::Upgrade);
    let first_program = released.map_or(PathBuf::from(PROGRAM), PathBuf::from);
    let mut group = runtime.block_on(Group::start(&folder, members, &first_program));

    let endpoints = group.client_urls().into_iter().map(|url| url.parse().expect("it is a URL"));
    let mut workload = Workload::new(seed, CLIENTS, THINK);
    workload.with =
        vec![Feature::Transactions, Feature::Leases, Feature::Watches, Feature::Compaction];
    let access = Access::new(endpoints.collect(), CLIENT_TIMEOUT);
    let recorder = Recorder::connect(access, workload, seed, |_| {}).expect("the cluster answers");
    let (limit, is_over) = (TIMEOUT_PER_KILL * (kills + 2), AtomicBool::new(false));
    let recording = std::thread::scope(|scope| {
        let clients = scope.spawn(|| recorder.record(limit, &is_over));
        let faults =
            async { timeout(limit, strike(&mut group, (members, nemesis), kills, seed)).await };
        runtime.block_on(faults).expect("it is over in time");
        is_over.store(true, Ordering::Relaxed);
        clients.join().expect("no client panics")
    });

    let is_unknown =
        |kind: &EventKind| matches!(kind, EventKind::Operation { step: Step::Info(_), .. });
    let unknown = recording.history.events().iter().filter(|it| is_unknown(&it.kind)).count();
    println!("{} answers, {unknown} unknown outcomes", recording.answered);
    judge(&recording.history, &folder);
    assert!(recording.has_recovered, "the clients got their last answers");
    assert_eq!(recording.omitted_events, 0, "the whole history was judged");
    assert!(recording.answered >= kills as usize * 20, "there was load all the time");
    assert!(unknown > 0 || nemesis == Nemesis::Upgrade, "servers were killed while clients waited");
    runtime.block_on(async {
        timeout(TIMEOUT_PER_KILL, group.stores_agree())
            .await
            .expect("all members have the same store");
        group.stop(0..members).await;
    });
    std::fs::remove_dir_all(&folder).expect("it can be removed");
}

async fn strike(group: &mut Group, (members, nemesis): (usize, Nemesis), kills: u32, seed: u64) {
    let mut chance = ChaCha8Rng::seed_from_u64(seed);
    for number in 0..kills as usize {
        sleep(Duration::from_millis(chance.random_range(200..700))).await;
        let member = number % members;
        if nemesis == Nemesis::Upgrade {
            group.install(member, Path::new(PROGRAM));
            if number == 0 {
                group.replace(member).await;
            } else {
                group.stop(member..member + 1).await;
                group.restart(&[member]).await;
            }
            group.advances_by(REVISIONS_AFTER_FAULT).await;
            continue;
        }
        if nemesis == Nemesis::Changes {
            group.replace(member).await;
        }
        let victims = victims(&mut chance, members);
        for &victim in &victims {
            group.kill(victim).await;
        }
        sleep(Duration::from_millis(chance.random_range(0..400))).await;
        group.restart(&victims).await;
    }
    group.advances_by(REVISIONS_AFTER_FAULT).await;
}

/// Mostly one member; now and then a majority, or all.
fn victims(chance: &mut impl Rng, members: usize) -> Vec<usize> {
    let first = chance.random_range(0..members);
    let count = match chance.random_range(0..10) {
        0..6 => 1,
        6..8 => members.div_ceil(2),
        _ => members,
    };
    (0..count).map(|next| (first + next) % members).collect()
}

/// Runs `quorate check` on the history.
fn judge(history: &History, folder: &Path) {
    let file: PathBuf = folder.join("history.jsonl");
    let mut text = std::io::BufWriter::new(File::create(&file).expect("the folder is there"));
    history
        .write(&mut text)
        .and_then(|()| std::io::Write::flush(&mut text))
        .expect("there is room");
    let judged = Command::new(PROGRAM)
        .args(["check", "--model", "etcd", "--for", "2m"])
        .arg(&file)
        .output()
        .expect("the binary starts");
    let said = String::from_utf8_lossy(&judged.stdout);
    println!("{said}");
    let errors = String::from_utf8_lossy(&judged.stderr);
    assert_eq!(judged.status.code(), Some(0), "{said}\n{errors}\nhistory: {}", file.display());
}

fn number(name: &str, otherwise: u64) -> u64 {
    match env::var(name) {
        Ok(text) => text.parse().unwrap_or_else(|error| panic!("{name}: {error}")),
        Err(_) => otherwise,
    }
}
