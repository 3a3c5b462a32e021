//! A database in memory keeps the level that it implements, and a run names the anomaly by which it
//! breaks the next.

use std::collections::BTreeMap;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{
    RunFor, Schedule as _, Shrink as _, Store as _, Subject as _,
};
use quorate_engine::campaign::{repro, shrink_schedule};
use quorate_run_core::{Cluster, Plan};
use serde_json::{Value, json};

use crate::sample_store::{ask, connect};
use crate::{cluster, run, tests};

const WORKLOADS: [&str; 2] = ["list-append", "rw-register"];
const MAX_SEEDS: u64 = 20;

pub(crate) fn tests() -> Vec<Trial> {
    tests![transactions_keep_their_own_level, transactions_with_write_skew_shrink_and_replay]
}

fn database(isolation: &str, workload: &str, level: &str) -> Cluster {
    cluster(&format!(
        "length = '1s'\n[nodes]\ncommand = '{{quorate}} @database {isolation}'\n\
         [clients]\nmodel = 'kv'\nworkload = '{workload}'\nconsistency = '{level}'\n\
         command = '{{quorate}} @database-client'\nthink = '10ms'\nkeys = 3\n\
         [faults.clock_jump]\ncount = 2\nby = '1s'"
    ))
}

fn transactions_keep_their_own_level() {
    for (isolation, level) in
        [("serial", "strict-serializable"), ("snapshot", "snapshot-isolation")]
    {
        for (workload, seed) in WORKLOADS.into_iter().cycle().zip(0..4) {
            let outcome = run(&database(isolation, workload, level), seed).unwrap();
            assert_eq!((outcome.failure, outcome.empty), (None, None), "{level}, seed {seed}");
            assert!(outcome.operations > 30);
        }
    }
}

fn transactions_with_write_skew_shrink_and_replay() {
    for (workload, level) in WORKLOADS.into_iter().zip(["strict-serializable", "serializable"]) {
        let cluster = database("snapshot", workload, level);
        let (seed, failure) = (0..MAX_SEEDS)
            .filter_map(|seed| Some((seed, run(&cluster, seed).unwrap().failure?)))
            .find(|(_, failure)| failure.to_string().contains("G2-item"))
            .expect("a seed shows write skew");
        let plan = cluster.schedule(Seed(seed));
        let shrunk = shrink_schedule(&plan, &failure, cluster.limits().shrink).unwrap();
        assert!(shrunk.failure.to_string().contains("G2-item"), "{}", shrunk.failure);
        assert!(shrunk.schedule.faults().is_empty());

        let hash = shrunk.outcome.trace_hash;
        let expected = repro::Expected::new(Some(&shrunk.failure), hash, &Default::default());
        let text = shrunk.schedule.to_text(&expected);
        let (read, _) = repro::decode::<Plan>("repro.toml", &text).unwrap();
        let replayed = Arc::new(read).run(RunFor::Verdict).unwrap();
        assert_eq!((replayed.failure, replayed.trace_hash), (Some(shrunk.failure), hash));
    }
}

/// Works on a snapshot, and commits unless another transaction has changed a key that it writes.
/// With the isolation `serial`, the keys that it reads count too.
fn execute(texts: &Mutex<BTreeMap<String, String>>, isolation: &str, ops: &[Value]) -> Value {
    let key = |op: &Value| op["key"].as_str().unwrap().to_owned();
    let snapshot = texts.lock().unwrap().clone();
    let (mut written, mut responses) = (BTreeMap::new(), Vec::new());
    for op in ops {
        let old = written.get(&key(op)).or(snapshot.get(&key(op))).cloned().unwrap_or_default();
        responses.push(if op["f"] == "get" { json!({ "value": old }) } else { json!({}) });
        if let Some(value) = op["value"].as_str() {
            written.insert(key(op), if op["f"] == "put" { value.to_owned() } else { old + value });
        }
    }
    std::thread::sleep(Duration::from_millis(5));
    let mut texts = texts.lock().unwrap();
    let mut checked = ops.iter().filter(|op| isolation == "serial" || op["f"] != "get").map(key);
    if checked.any(|key| texts.get(&key) != snapshot.get(&key)) {
        return json!({ "type": "fail", "error": "conflict" });
    }
    texts.extend(written);
    json!({ "type": "ok", "result": { "responses": responses } })
}

pub(crate) fn serve(isolation: &str) {
    let (texts, listener) = (&Mutex::default(), TcpListener::bind("0.0.0.0:7000").unwrap());
    std::thread::scope(|scope| {
        for stream in listener.incoming().flatten() {
            scope.spawn(move || {
                for line in BufReader::new(&stream).lines().map_while(Result::ok) {
                    let request: Value = serde_json::from_str(&line).unwrap();
                    let answer = execute(texts, isolation, request["ops"].as_array().unwrap());
                    let _ = (&stream).write_all(format!("{answer}\n").as_bytes());
                }
            });
        }
    });
}

pub(crate) fn client() {
    let mut connection = connect("10.0.0.1:7000", Duration::from_secs(10)).unwrap();
    for line in io::stdin().lines() {
        let transaction = serde_json::from_str(&line.unwrap()).unwrap();
        println!("{}", ask(&mut connection, &transaction).unwrap());
    }
}
