//! One seed: simulates it, has the checker judge its history, and prints the verdict.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::process::ExitCode;
use std::rc::Rc;
use std::sync::{Mutex, OnceLock, mpsc};
use std::time::Duration;
use std::{fs, thread};

use madsim::runtime::{Handle, Runtime};
use madsim::task::{JoinHandle, spawn_local};
use quorate_checker::Verdict;
use quorate_history::History;
use tracing_subscriber::filter::{LevelFilter, Targets};
use tracing_subscriber::layer::SubscriberExt as _;

use crate::cluster::{Cluster, create_machines};
use crate::journal::Journal;
use crate::locks::Contest;
use crate::violation::{Violation, in_time};
use crate::{nemesis, probes, renewals, users, workload};

/// A run hangs if its history does not grow for this long, in real time.
const HANG_TIMEOUT: Duration = Duration::from_secs(20);
/// Futures are large without optimisation.
const STACK_BYTES: usize = 64 << 20;

/// Where the first panic was, and its message.
static PANIC: OnceLock<String> = OnceLock::new();

pub(crate) fn run(seed: u64) -> ExitCode {
    let journal = Journal::default();
    log_to(journal.clone());
    std::panic::set_hook(Box::new(|panic| drop(PANIC.set(panic.to_string()))));
    let simulated = simulate_in_thread(seed, &journal);
    drop(std::panic::take_hook());
    let history = journal.history(seed);
    let mut text = Vec::new();
    history.write(&mut text).expect("memory can be written");
    println!("{} operations, checksum {:08x}", history.operations(), crc32c::crc32c(&text));

    let Err(violation) = simulated.and_then(|()| check(&history)) else { return ExitCode::SUCCESS };
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("madsim/{seed:#x}.jsonl"));
    fs::create_dir_all(file.with_file_name("")).expect("cargo's folder can be written");
    fs::write(&file, text).expect("cargo's folder can be written");
    println!("violated: {violation}\nhistory, faults and logs: {}", file.display());
    ExitCode::FAILURE
}

fn check(history: &History) -> Result<(), String> {
    match quorate_checker::check(history, &quorate_checker::Options::default()).verdict {
        Verdict::Valid => Ok(()),
        Verdict::Invalid(violation) => {
            Err(format!("{}: {}", violation.guarantee, violation.message))
        }
        Verdict::Unknown { reason } => Err(format!("Undecided: {reason}")),
    }
}

fn log_to(journal: Journal) {
    let targets = Targets::new()
        .with_target("quorate_server", LevelFilter::INFO)
        .with_target("quorate_server::slow_log", LevelFilter::OFF);
    let lines = tracing_subscriber::fmt::layer().without_time().with_target(false).with_ansi(false);
    let log = tracing_subscriber::registry().with(lines.with_writer(Mutex::new(journal)));
    tracing::subscriber::set_global_default(log.with(targets)).expect("a process has one run");
}

/// madsim can seed the hash tables only of a thread that has made none yet.
fn simulate_in_thread(seed: u64, journal: &Journal) -> Result<(), String> {
    let (sender, ended) = mpsc::channel();
    let main = on_machine_of_clients(journal.clone());
    let simulate = move || {
        let runtime = Runtime::with_seed_and_config(seed, madsim::Config::default());
        let main = tokio::time::with_timers_of_libraries(main);
        let result = catch_unwind(AssertUnwindSafe(|| runtime.block_on(main)));
        // The tasks cannot be dropped outside of the simulation, and the process ends anyway.
        std::mem::forget(runtime);
        sender.send(result.map_err(describe)).expect("the main thread waits");
    };
    thread::Builder::new().stack_size(STACK_BYTES).spawn(simulate).expect("a thread starts");
    loop {
        let events = journal.events();
        match ended.recv_timeout(HANG_TIMEOUT) {
            Ok(result) => return result,
            Err(_) if journal.events() > events => {}
            Err(_) => return Err("Hang: a task never yields, or time stands still".to_owned()),
        }
    }
}

fn describe(panic: Box<dyn Any + Send>) -> String {
    match panic.downcast::<Violation>() {
        Ok(violation) => violation.0,
        Err(_) => format!("Panic: {}", PANIC.get().expect("the hook has seen it")),
    }
}

async fn on_machine_of_clients(journal: Journal) {
    let machines = create_machines();
    let ip = "10.0.1.1".parse().expect("it is an address");
    let clients = Handle::current().create_node().name("clients").ip(ip).build();
    // The clients share the cluster without locks, so their tasks start on their own machine.
    let run = clients.spawn(async move {
        let run = spawn_local(faults_and_clients(Rc::new(Cluster::new(machines, journal))));
        run.await
    });
    run.await.and_then(|ended| ended).expect("nothing kills the clients' machine");
}

async fn faults_and_clients(cluster: Rc<Cluster>) {
    let has_users: bool = rand::random();
    let has_locks = rand::random_ratio(2, 3);
    let mut clients = vec![
        start("the workload", &cluster, async move |it| {
            workload::run(it, has_users, has_locks).await
        }),
        start("the probes", &cluster, probes::probe_all),
        start("the renewals", &cluster, renewals::renew),
    ];
    if has_users {
        clients.push(start("the operator", &cluster, users::enable_authentication));
    }
    if has_locks {
        clients.push(start("the locks", &cluster, async |it| Contest::new(it).run().await));
    }

    nemesis::run(&cluster).await;
    cluster.journal.note("each member serves again".to_owned());
    cluster.is_finishing.send_replace(true);
    for (name, ended) in clients {
        let ended = in_time(&format!("the end of {name}"), ended).await;
        ended.expect("nothing kills the clients' machine");
    }
    if has_locks {
        in_time("a watch of the locks' keys", workload::add_writes_of_others(&cluster)).await;
    }
    cluster.check_processes().await;
}

fn start(
    name: &'static str,
    cluster: &Rc<Cluster>,
    clients: impl AsyncFnOnce(&Cluster) + 'static,
) -> (&'static str, JoinHandle<()>) {
    let cluster = Rc::clone(cluster);
    (name, spawn_local(async move { clients(&cluster).await }))
}
