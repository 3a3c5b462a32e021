//! What a pass needs: ready clients, enough answers, and last reads of a settled cluster at each
//! node.

use std::fs;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::net::TcpListener;
use std::time::{Duration, Instant};

use libtest_mimic::Trial;
use quorate_engine::campaign::Outcome;
use quorate_engine::trace::Kind;
use serde_json::{Value, json};

use crate::sample_store::{ask, connect};
use crate::{cluster, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        a_loss_long_after_the_faults_is_seen,
        a_node_that_clients_avoid_is_read_too,
        faults_wait_for_slow_clients,
        a_run_with_few_answers_is_empty,
    ]
}

/// Registers in files, without any replication.
pub(crate) fn serve(mistake: &str) {
    let (began, listener) = (Instant::now(), TcpListener::bind("0.0.0.0:7000").unwrap());
    let end = |why: &str| -> ! {
        eprintln!("fatal: {why}");
        std::process::exit(3)
    };
    for mut stream in listener.incoming().flatten() {
        let mut line = String::new();
        let _ = BufReader::new(&stream).read_line(&mut line);
        let Ok(request) = serde_json::from_str::<Value>(&line) else { continue };
        let file = format!("/quorate/data/{}", request["key"].as_str().unwrap());
        let age = began.elapsed().as_secs();
        let answer = match mistake {
            "ends" if age >= 1 && fs::File::create_new("/tmp/ended").is_ok() => end("tired"),
            "refuses" => continue,
            "forgets" if age > 10 && request["f"] == "read" => json!({ "value": null }),
            _ if request["f"] == "read" => {
                json!({ "value": fs::read_to_string(file).ok().map(|it| it.parse::<u64>().unwrap()) })
            }
            _ => fs::write("/quorate/data/new", request["value"].to_string())
                .and_then(|()| fs::rename("/quorate/data/new", file))
                .map_or_else(|error| end(&error.to_string()), |()| json!({})),
        };
        let _ = writeln!(stream, "{answer}");
    }
}

/// Asks the first node that takes a connection.
pub(crate) fn client(addresses: &str) {
    println!("Assertion output will be sent to: \"/run/sdk.jsonl\"\n");
    for line in io::stdin().lines() {
        let operation: Value = serde_json::from_str(&line.unwrap()).unwrap();
        let mut addresses = addresses.split(',').map(|it| format!("{it}:7000"));
        let connection = addresses.find_map(|it| connect(&it, Duration::from_secs(2)).ok());
        match connection.and_then(|mut it| ask(&mut it, &operation).ok()) {
            Some(result) => println!("{}", json!({ "type": "ok", "result": result })),
            None => println!("{}", json!({ "type": "info" })),
        }
    }
}

fn outcome(top: &str, nodes: &str, before_client: &str) -> Outcome {
    let text = format!(
        "length = '2s'\n{top}\n[faults]\n[nodes]\n{nodes}\n\
         [clients]\nmodel = 'register'\noperations = ['read', 'write']\nthink = '100ms'\n\
         command = '{before_client} {{quorate}} @register-client {{addresses}}'"
    );
    run(&cluster(&text), 1).unwrap()
}

const SOUND: &str = "command = '{quorate} @register none'";

fn a_loss_long_after_the_faults_is_seen() {
    let forgets = "command = '{quorate} @register forgets'";
    assert_eq!(outcome("", forgets, "").failure.unwrap().violation, "linearizability");
    assert_eq!(outcome("settle = '0s'", forgets, "").failure, None);
}

fn a_node_that_clients_avoid_is_read_too() {
    let stale = outcome("", &format!("count = 2\n{SOUND}"), "");
    assert_eq!(stale.failure.unwrap().violation, "linearizability");
    // A node need not answer, as a follower may not.
    let follower =
        format!("count = 2\n{SOUND}\n[node.1]\ncommand = '{{quorate}} @register refuses'");
    assert_eq!(outcome("", &follower, "").failure, None);
}

fn faults_wait_for_slow_clients() {
    let outcome = outcome("", SOUND, "sleep 2.5;");
    let is_begin =
        |kind: &Kind| matches!(kind, Kind::Note { text } if text.contains("count from here"));
    let begin = outcome.trace.iter().find(|event| is_begin(&event.kind)).unwrap();
    assert_eq!((begin.time / 1_000_000_000, outcome.failure, outcome.empty), (2, None, None));
}

fn a_run_with_few_answers_is_empty() {
    let outcome = outcome("[floors]\noperations = 1000", SOUND, "");
    assert_eq!(outcome.empty, Some("too few operations were answered while faults struck"));
}
