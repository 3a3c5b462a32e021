//! Clusters: their failures, what is saved of those, and the ways in which a test shows nothing.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Stdio};

use quorate_testing::{need_programs, require};

use crate::package::Package;

const CTRL_C: &[u8] = b"\x03";
/// The progress bar is drawn so often in a minute.
const MAX_REDRAWS: usize = 600;

mod samples {
    use std::fs::{self, File};
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::net::{IpAddr, TcpListener, TcpStream};
    use std::time::Duration;
    use std::{env, thread};

    use quorate_harness::faults::{self, Event, Kind, Triggered};
    use quorate_harness::operations::Register;
    use quorate_harness::proptest::prelude::*;
    use quorate_harness::{Cluster, Error, Machine, Model, Result, always, always_eq, json};
    use quorate_harness::{never, reachable, sometimes};
    use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _};

    use crate::package::has;

    const PORT: u16 = 7000;
    const MOMENT: Duration = Duration::from_millis(300);

    /// Keeps each key in a file. A request is `KEY` or `KEY VALUE`, and gets the value from before.
    fn serve(node: &Machine) -> Result {
        for connection in TcpListener::bind((node.address(), PORT))?.incoming() {
            let _ = answer(node, &connection?);
        }
        Ok(())
    }

    fn answer(node: &Machine, mut connection: &TcpStream) -> Result {
        connection.set_read_timeout(Some(MOMENT))?;
        let request = BufReader::new(connection).lines().next().ok_or("no request")??;
        let (key, value) = request.split_once(' ').unwrap_or((&request, ""));
        let old = fs::read_to_string(node.data().join(key)).unwrap_or_default();
        if !value.is_empty() {
            let new = node.data().join("new");
            fs::write(&new, value)?;
            File::open(&new)?.sync_all()?;
            fs::rename(&new, node.data().join(key))?;
            if has("sync") {
                File::open(node.data())?.sync_all()?;
            }
        }
        Ok(connection.write_all(format!("{old}\n").as_bytes())?)
    }

    fn ask(node: IpAddr, request: &str) -> Result<Option<i64>> {
        let mut connection = TcpStream::connect((node, PORT)).map_err(Error::no_effect)?;
        connection.write_all(format!("{request}\n").as_bytes())?;
        Ok(BufReader::new(connection).lines().next().ok_or("no answer")??.parse().ok())
    }

    fn short<Style>(cluster: Cluster<'_, Style>) -> Cluster<'_, Style> {
        cluster.length(MOMENT).without([Kind::Stall]).setting("nodes.coverage", false).runs(2)
    }

    fn power_loss() -> Triggered {
        Triggered::new(Kind::PowerLoss, Event::Send).occurrence(2..=4).lasting(MOMENT / 10)
    }

    #[test]
    #[ignore = "a sample"]
    fn store() {
        short(Cluster::new())
            .nodes(1, serve)
            .clients(1, |client| {
                move |operation| match operation {
                    Register::Read { key, reply } => reply.ok(ask(client.random_node(), &key)?),
                    Register::Write { key, value, reply } => {
                        ask(client.random_node(), &format!("{key} {value}"))?;
                        reply.ok(())
                    }
                }
            })
            .setting("clients.keys", if has("keys") { 2 } else { 1 })
            .think(MOMENT / 10)
            .fault(power_loss())
            .runs(if has("sync") { 2 } else { 20 })
            .run();
    }

    #[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
    struct Cell(Option<i64>);

    impl Model for Cell {
        type Operation = i64;
        type Answer = Option<i64>;

        fn operations() -> impl Strategy<Value = i64> {
            0..1000_i64
        }

        fn apply(&mut self, new: &i64) -> Option<i64> {
            self.0.replace(*new)
        }
    }

    #[test]
    #[ignore = "a sample"]
    fn own_model() {
        short(Cluster::new())
            .nodes(1, serve)
            .clients_of::<Cell, _>(2, |client| {
                move |new| match client.id() == 1 && client.draw(0..10) == 0 {
                    true => loop {
                        thread::park();
                    },
                    false => ask(client.nodes()[0], &format!("cell {new}")),
                }
            })
            .timeout(MOMENT)
            .recovery_timeout(MOMENT * 40)
            .fault(power_loss())
            .run();
    }

    #[test]
    #[ignore = "a sample"]
    fn on_tokio() {
        let ask = async |node: IpAddr| -> Result<String> {
            let connection = tokio::net::TcpStream::connect((node, PORT)).await?;
            Ok(tokio::io::BufReader::new(connection).lines().next_line().await?.ok_or("no name")?)
        };
        let tell_name = async |node: &'static Machine| -> Result {
            let listener = tokio::net::TcpListener::bind((node.address(), PORT)).await?;
            loop {
                let name = format!("{} {}\n", node.name(), env::var("GREETING")?);
                let _ = listener.accept().await?.0.write_all(name.as_bytes()).await;
            }
        };
        let mut ticker = None;
        let runtime = || tokio::runtime::Builder::new_current_thread().enable_all().build();
        short(Cluster::with_runtime(|main| runtime().expect("it starts").block_on(main)))
            .nodes(1, tell_name)
            .group("cache", 2, tell_name)
            .env("GREETING", "it's me")
            .setup(async |first| Ok(fs::write(first.data().join("set-up"), "")?))
            .workload(1, async |client| {
                // Only a runtime that goes on between the steps can let this task end in time.
                if let Some(task) = ticker.replace(tokio::spawn(async {})) {
                    always!(task.is_finished(), "tasks run between the steps");
                }
                always_eq!(client.nodes().len(), 3, "the nodes of groups are nodes too");
                Ok(())
            })
            .check(async |first| {
                always!(first.data().join("set-up").exists(), "the setup has run");
                always_eq!(
                    ask(first.group("cache")[1]).await?,
                    "cache1 it's me",
                    "groups have names"
                );
                Ok(())
            })
            .known_failure("no-requests")
            .must_reach("groups have names")
            .must_reach("tasks run between the steps")
            .no_faults()
            .run();
    }

    #[test]
    #[ignore = "a sample"]
    fn two_harnesses() {
        for nodes in [1, 2] {
            short(Cluster::new())
                .nodes(nodes, |node| {
                    always_eq!(node.nodes().len(), nodes, "a node belongs to its own harness");
                    if node.id() == 1 {
                        never!("a second node starts", "as {}", node.name());
                    }
                    serve(node)
                })
                .no_faults()
                .run();
        }
    }

    #[test]
    #[ignore = "a sample"]
    fn sizes() {
        let largest = if has("three") { 3 } else { 2 };
        let cluster = short(Cluster::new()).no_faults().nodes(1..=largest, |node| {
            sometimes!(node.nodes().len() == 1, "a node is alone");
            always!(node.nodes().len() < 3, "there are few nodes");
            serve(node)
        });
        cluster.must_reach("a node is alone").run();
    }

    #[test]
    #[ignore = "a sample"]
    fn flawed() {
        let flaw = fs::read_to_string("flaw").expect("the test has written it");
        let is_simulated = env::var_os("ANTITHESIS_OUTPUT_DIR").is_some();
        let cluster = short(Cluster::new()).no_faults().nodes(1, |node| {
            sometimes!(flaw != "rare", "the rare case happens");
            if flaw == "returns" { Ok(()) } else { serve(node) }
        });
        match flaw.as_str() {
            "absent" if is_simulated => {}
            "thread" => {
                thread::scope(|scope| drop(scope.spawn(|| Cluster::new().nodes(1, serve).run())))
            }
            "no_nodes" => short(Cluster::new()).workload(1, |_| Ok(())).run(),
            "no_clients" => cluster.clients_of::<Cell, _>(0, |_| |_| Ok(None)).run(),
            "group" => cluster.group("my cache", 1, serve).run(),
            "variable" => cluster.env("log.level", "info").run(),
            "setting" => cluster.setting("nodes.procesors", 2).run(),
            "unreached" => cluster.check(|_| Ok(())).must_reach("a line that is not there").run(),
            "check" => cluster.check(|_| Err("the replicas differ".into())).run(),
            "panic" => cluster.clients(1, |_| |_: Register| panic!("out of cheese")).run(),
            "step" => {
                let mut results =
                    [Err("no leader yet"), Ok(()), Err("a wrong balance")].into_iter();
                cluster.workload(1, move |_| Ok(results.next().unwrap_or(Ok(()))?)).run();
            }
            "errors" => {
                let cluster = cluster.recovery_timeout(MOMENT).timeout(MOMENT);
                cluster.clients(1, |_| |_: Register| Err("no such table".into())).run();
            }
            _ => cluster.check(|_| Ok(())).run(),
        }
    }

    #[test]
    #[ignore = "a sample"]
    fn all_faults() {
        let some = MOMENT / 10..=MOMENT / 3;
        short(Cluster::new())
            .nodes(2, |node| {
                if node.restarts() > 0 {
                    reachable!("a node restarts");
                }
                serve(node)
            })
            .workload(1, |client| ask(client.random_node(), "key").map(drop))
            .fault(faults::Crash::new().count(1).down(some.clone()).times(1..=2))
            .fault(faults::PowerLoss::new().victims(faults::Victims::All).down(MOMENT))
            .fault(faults::Restart::new().down(MOMENT))
            .fault(faults::Pause::new().victims(faults::Victims::Minority).lasting(some.clone()))
            .fault(faults::Partition::new().shapes([faults::Shape::One, faults::Shape::Pair]))
            .fault(faults::OneWay::new())
            .fault(faults::SlowLink::new().extra(some.clone()))
            .fault(faults::Noise::new().loss_percent(5).duplicate_percent(1..=2).reorder_percent(3))
            .fault(faults::Reset::new())
            .fault(faults::ClockJump::new().by(some))
            .fault(faults::ClockDrift::new().drift_percent(1..=5))
            .fault(faults::SlowDisk::new().factor(3))
            .fault(faults::DiskFull::new())
            .fault(faults::WriteError::new())
            .fault(faults::SyncError::new())
            .setting("network", json!({ "base": "1ms" }))
            .time_unit(MOMENT)
            .must_reach("a node restarts")
            .run();
    }
}

#[test]
fn a_failure_is_replayed_and_saved_and_tried_first_until_it_is_fixed() {
    let mut package = require!(Package::new());
    let found = package.test_with("store", &[("PATH", "/usr/bin:/bin:/home/ann/bin")]);
    found.assert_fails_with(&["failure 1: a read of k0", "saved as quorate-regressions/sample/"]);
    let saved = package.shell("find quorate-regressions -type f -exec cat {} +").text;
    assert!(saved.contains("[schedule]"), "{saved}");
    assert!(!saved.contains("/home/ann") && !saved.contains("a package "), "{saved}");
    package.shell(&found.replay_command()).assert_fails_with(&["trace    the same"]);

    package.rebuild_with("comment");
    let again = package.test_with("store", &[("RUST_LOG", "info"), ("QUORATE_SEED", "900")]);
    again.assert_fails_with(&["a read of k0", "this is the saved failure quorate-regressions/"]);
    package.shell(&again.replay_command()).assert_fails_with(&["trace    the same"]);

    package.rebuild_with("sync");
    package
        .test("store")
        .assert_passes_with(&[".toml passes now", "in 2 runs, starting at seed 1"]);
    package.rebuild_with("keys");
    package.test("store").assert_passes_with(&["is not tried: the test had other settings"]);
    assert_eq!(package.saved_failures(), 1);
}

#[test]
fn a_report_names_the_methods_and_variables_of_the_test_and_no_flags_of_a_campaign() {
    let mut package = require!(Package::new());
    let failed = package.test("store");
    failed.assert_fails_with(&["Cluster::known_failure(\""]);
    package.rebuild_with("sync");
    let passed = package.test("store");
    passed.assert_passes_with(&["with QUORATE_FOR=1h"]);
    let lines = failed.text.lines().chain(passed.text.lines());
    let has_flag =
        |line: &&str| line.split(" --").skip(1).any(|it| it.starts_with(char::is_alphabetic));
    let with_flags = lines.filter(has_flag).filter(|it| !it.contains("quorate replay "));
    assert_eq!(Vec::from_iter(with_flags), [""; 0]);
}

#[test]
fn a_model_of_ones_own_judges_the_answers_even_if_a_client_hangs() {
    let mut package = require!(Package::new());
    package.rebuild_with("sync");
    package.test("own_model").assert_passes_with(&["with the nodes' data destroyed, a run fails"]);
    fs::remove_file(package.path().join("sync")).unwrap();
    let lost = package.test("own_model");
    lost.assert_fails_with(&[r#""the answers fit the model" is false"#, "answered"]);
}

#[test]
fn async_closures_run_on_the_given_runtime_in_every_role() {
    require!(Package::new())
        .test("on_tokio")
        .assert_passes_with(&["in 2 runs, starting at seed 1"]);
}

#[test]
fn each_harness_of_a_test_has_its_own_closures_and_folder() {
    require!(Package::new()).test("two_harnesses").assert_fails_with(&[
        "in 2 runs, starting at seed 1",
        r#""a second node starts" is reached"#,
        "as n1",
        "clusters-samples-two_harnesses.2/",
    ]);
}

#[test]
fn quorate_takes_every_fault_of_the_builder() {
    require!(Package::new()).test("all_faults").assert_passes_with(&["took effect", "power_loss"]);
}

#[test]
fn a_test_that_shows_nothing_fails_and_says_why() {
    for (flaw, reason) in [
        ("absent", "n0 has ended"),
        ("returns", "the node's closure has returned"),
        ("thread", "call it from the function with #[test]"),
        ("setting", "procesors"),
        ("rare", "8 runs have not reached:\n  the rare case happens"),
        ("unreached", "have not reached:\n  a line that is not there"),
        ("check", "the replicas differ"),
        ("panic", "out of cheese"),
        ("errors", "no such table"),
        ("step", "a wrong balance"),
    ] {
        let package = require!(Package::new());
        fs::write(package.path().join("flaw"), flaw).unwrap();
        package.test("flawed").assert_fails_with(&[reason]);
    }
}

#[test]
fn a_cluster_that_is_built_wrongly_is_refused_before_any_run() {
    for (flaw, reason) in [
        ("no_nodes", "call `nodes` before `run`"),
        ("no_clients", "there cannot be 0 clients"),
        ("group", r#"a group cannot be named "my cache""#),
        ("variable", r#"`env` cannot set "log.level""#),
    ] {
        let package = require!(Package::new());
        fs::write(package.path().join("flaw"), flaw).unwrap();
        package.test("flawed").assert_fails_with(&[reason]);
        assert_eq!(package.saved_failures(), 0);
    }
}

#[test]
fn a_role_searches_only_the_folders_with_a_library_that_it_has_or_could_open() {
    let package = require!(Package::new());
    let files = [
        ("archives", "libstore.rlib"),
        ("macros", "libserde_derive-fedcba9876543210.so"),
        ("compiler", "libLLVM.so.22.1-rust-1.95.0-stable"),
        ("plugins", "libplugin.so"),
        ("native", "librocksdb-9.so.1"),
        ("tuned", "glibc-hwcaps"),
    ];
    let folders = files.map(|(folder, file)| {
        let folder = package.path().join(folder);
        fs::create_dir(&folder).unwrap();
        fs::write(folder.join(file), "").unwrap();
        folder.display().to_string()
    });
    let given = format!("{}:archives:$ORIGIN/lib", folders.join(":"));
    // The script is written before the program is missed.
    package.test_with("store", &[("LD_LIBRARY_PATH", &given), ("QUORATE", "./none")]);
    let kept = format!("LD_LIBRARY_PATH={}:archives:$ORIGIN/lib'", folders[3..].join(":"));
    package.shell("cat target/quorate/sample/*store/test").assert_passes_with(&[&kept]);
}

#[test]
fn a_missing_or_old_program_and_a_wrong_variable_fail_the_test() {
    let package = require!(Package::new());
    let old = package.path().join("old");
    fs::write(&old, "#!/bin/sh\necho quorate 0.6.0\n").unwrap();
    fs::set_permissions(&old, fs::Permissions::from_mode(0o755)).unwrap();
    for (variables, reason) in [
        (&[("QUORATE", ""), ("PATH", "/nowhere")][..], "cargo install --locked --path crates/cli"),
        (&[("QUORATE", "./old")], r#"says that it is "quorate 0.6.0""#),
        (&[("QUORATE_SEED", "many")], "give a number, or `random`"),
        (&[("QUORATE_RUNS", "0")], "give a number above 0"),
    ] {
        package.test_with("store", variables).assert_fails_with(&[reason]);
    }
}

#[test]
fn progress_shows_the_time_of_a_run_and_an_unoptimised_program() {
    require!(need_programs(&["script"]));
    let package = require!(Package::new());
    package.test("on_tokio").assert_passes_with(&[]);
    let cluster = "target/quorate/sample/clusters-samples-on_tokio/cluster.toml";
    package.shell(&format!("sed -i 's/^length.*/length = \"9h\"/' {cluster}"));
    let wanted = " s, unoptimised: sample;";
    for jobs in [1, 2] {
        let quorate = package.quorate.display();
        let campaign = format!("stty cols 200 rows 50; exec {quorate} run {cluster} --jobs {jobs}");
        // `script` gives it a terminal.
        let mut script = Command::new("script");
        script.args(["-qfc", &campaign, "/dev/null"]).current_dir(package.path());
        script.env("TERM", "xterm").stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut script = script.spawn().unwrap();
        let screens = BufReader::new(script.stdout.take().unwrap()).split(b'\r');
        let mut screens = screens.map(|it| String::from_utf8_lossy(&it.unwrap()).into_owned());
        let found = screens.by_ref().take(MAX_REDRAWS).find(|screen| screen.contains(wanted));
        script.stdin.as_mut().unwrap().write_all(CTRL_C).unwrap();
        screens.for_each(drop);
        script.wait().unwrap();
        assert!(found.is_some_and(|screen| screen.contains("run at ")), "{jobs} jobs");
    }
}

#[test]
fn each_size_of_a_range_gets_runs() {
    let mut package = require!(Package::new());
    package.test("sizes").assert_passes_with(&["in 4 runs"]);
    package.rebuild_with("three");
    package.test("sizes").assert_fails_with(&["there are few nodes"]);
}
