//! Kills servers with -9 under load, on a real disk, and judges the clients' history.
//!
//! The servers are the real binary, the clients use our gRPC stubs, and `quorate check` judges.
//! `QUORATE_KILLS` sets how often servers are killed, `QUORATE_SEED` what clients ask and when that
//! happens (as far as real time lets it). `QUORATE_RELEASED` names the program from which a cluster
//! is upgraded; without it the upgrade is a rolling restart of this one.
#![expect(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::print_stdout,
    reason = "real processes, files and time are what this test is about"
)]

mod client;
mod lease_holder;
mod processes;
mod recorder;
mod watcher;

use std::env;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use rand::{Rng, RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::json;
use tokio::time::sleep;

use client::Client;
use processes::Group;
use recorder::SharedRecorder;

/// How often servers are killed, unless `QUORATE_KILLS` says it.
const KILLS: u32 = 4;
/// Clients at a time.
const CLIENTS: u64 = 4;
/// The number of watching clients. Clients with other tasks have numbers from `FIRST_OTHER_CLIENT`
/// on.
const WATCHERS: u64 = 2;
const FIRST_OTHER_CLIENT: u64 = 100;
/// The number of successful operations after the last kill before the clients stop.
const OPERATIONS_AFTER_KILLS: u64 = 100;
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
    let (kills, seed) = (number("QUORATE_KILLS", u64::from(KILLS)) as u32, number_or_fresh());
    println!("{kills} kills of {members} members; QUORATE_SEED={seed} asks the same again");
    let folder =
        Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("kill-nine-{members}-{nemesis:?}"));
    let _ = std::fs::remove_dir_all(&folder);
    std::fs::create_dir_all(&folder).expect("cargo gives tests a folder");
    let runtime =
        tokio::runtime::Builder::new_multi_thread().worker_threads(2).enable_all().build();
    let runtime = runtime.expect("the operating system gives threads");
    let record = runtime.block_on(async {
        let limit = TIMEOUT_PER_KILL * (kills + 2);
        let run = campaign(&folder, (members, nemesis), kills, seed);
        tokio::time::timeout(limit, run).await.expect("it is over in time")
    });

    let counts = record.counts();
    println!("{counts:?}");
    assert!(counts.ok >= u64::from(kills) * 20, "there was load all the time: {counts:?}");
    let were_killed = nemesis != Nemesis::Upgrade;
    assert!(
        counts.unknown > 0 || !were_killed,
        "servers were killed while clients waited: {counts:?}"
    );
    judge(&record, &folder);
    std::fs::remove_dir_all(&folder).expect("it can be removed");
}

/// Applies load and kills, then stops the load and checks that every member answers again.
async fn campaign(
    folder: &Path,
    (members, nemesis): (usize, Nemesis),
    kills: u32,
    seed: u64,
) -> Arc<SharedRecorder> {
    let record = Arc::new(SharedRecorder::new(json!({ "kill_nine": members, "seed": seed })));
    let released = env::var_os("QUORATE_RELEASED").filter(|_| nemesis == Nemesis::Upgrade);
    let first_program = released.map_or(PathBuf::from(PROGRAM), PathBuf::from);
    let mut group = Group::start(folder, members, &first_program).await;
    let mut clients = Vec::new();
    for number in 0..CLIENTS {
        let client = Client::new(number, seed, group.client_urls(), Arc::clone(&record));
        clients.push(tokio::spawn(client.run()));
    }
    for number in FIRST_OTHER_CLIENT..FIRST_OTHER_CLIENT + WATCHERS {
        let watches = watcher::run(number, group.client_urls(), Arc::clone(&record));
        clients.push(tokio::spawn(watches));
    }
    let holds =
        lease_holder::run(FIRST_OTHER_CLIENT + WATCHERS, group.client_urls(), Arc::clone(&record));
    clients.push(tokio::spawn(holds));
    let mut chance = ChaCha8Rng::seed_from_u64(seed);
    for number in 0..kills as usize {
        sleep(Duration::from_millis(chance.random_range(200..700))).await;
        if nemesis == Nemesis::Upgrade {
            let member = number % members;
            record.fault(json!({ "kind": "upgrade", "member": member }));
            group.install(member, Path::new(PROGRAM));
            if number == 0 {
                group.replace(member).await;
            } else {
                group.stop(member..member + 1).await;
                group.restart(&[member]).await;
            }
            record.successes(OPERATIONS_AFTER_KILLS).await;
            continue;
        }
        if nemesis == Nemesis::Changes {
            let replaced = number % members;
            record.fault(json!({ "kind": "replacement", "member": replaced }));
            group.replace(replaced).await;
        }
        let victims = victims(&mut chance, members);
        for &victim in &victims {
            group.kill(victim).await;
            record.fault(json!({ "kind": "kill", "member": victim }));
        }
        sleep(Duration::from_millis(chance.random_range(0..400))).await;
        group.restart(&victims).await;
        for victim in victims {
            record.fault(json!({ "kind": "restart", "member": victim }));
        }
    }
    record.successes(OPERATIONS_AFTER_KILLS).await;
    record.stop();
    for client in clients {
        client.await.expect("a client does not panic");
    }
    for (number, url) in (CLIENTS..).zip(group.client_urls()) {
        Client::new(number, seed, vec![url], Arc::clone(&record)).read_everything().await;
    }
    group.stop(0..members).await;
    record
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
fn judge(record: &SharedRecorder, folder: &Path) {
    let file: PathBuf = folder.join("history.jsonl");
    record.write(&file);
    let judged = Command::new(PROGRAM)
        .args(["check", "--model", "etcd", "--timeout", "2m"])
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

fn number_or_fresh() -> u64 {
    number("QUORATE_SEED", rand::random())
}
