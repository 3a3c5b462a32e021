//! Nothing escapes silently, and every mistake of the user's is named.

use std::path::Path;
use std::sync::Arc;

use insta::assert_snapshot;
use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Subject as _};
use quorate_run_core::Cluster;

use crate::simulated_linux::script;
use crate::{cluster, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        a_missing_program_ends_the_run,
        a_program_beyond_a_limit_is_named,
        a_node_that_ends_or_never_listens_is_a_finding,
        a_wrong_client_is_named,
        mistakes_about_transactions_are_named,
        mistakes_of_a_cluster_file_have_a_place_and_a_remedy,
    ]
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    assert!(parts.iter().all(|part| text.contains(part)), "{parts:?} in {text}");
}

/// The error of a cluster file with this text.
fn error_in(text: &str) -> String {
    Cluster::from_text(Path::new("c.toml"), text).unwrap_err().to_string()
}

fn a_missing_program_ends_the_run() {
    let refusal = |text: &str| run(&script(text), 1).unwrap_err();
    assert_has(&refusal("no-such-program"), &["exit code 127", "no-such-program"]);
}

fn a_program_beyond_a_limit_is_named() {
    let refusal = |command: &str, memory: &str| {
        let nodes = format!("[nodes]\ncommand = '{command}'\nmemory_size = '{memory}'");
        let plan = cluster(&format!("{nodes}\n[faults]")).schedule(Seed(1));
        Arc::new(plan).run(RunFor::Verdict).unwrap_err().to_string()
    };
    assert_has(&refusal("yes", "1GiB"), &["n0, `yes`", "2 million lines"]);
    assert_has(&refusal("{quorate} @probe starts-threads", "1GiB"), &["`programs-", "2048"]);
    assert_has(&refusal("tail /dev/zero", "64MiB"), &["`tail`", "64 MiB", "`nodes.memory_size`"]);
    let three = "for n in 1 2 3; do {quorate} @probe takes-30-mib & done; wait";
    assert_has(&refusal(three, "64MiB"), &["`programs-", "64 MiB"]);
}

fn a_node_that_ends_or_never_listens_is_a_finding() {
    let failure = |command: &str| {
        let cluster = cluster(&format!("[nodes]\ncommand = '{command}'\n[faults]"));
        run(&cluster, 1).unwrap().failure.unwrap().to_string()
    };
    assert_has(
        &failure("echo no space; exit 4"),
        &["NodeEnded: n0 has ended with exit code 4: no space"],
    );
    assert_has(&failure("kill -SEGV $$"), &["NodeEnded", "SIGSEGV"]);
    assert_has(&failure("sleep 1000"), &["NotReady: n0 has not listened on 10.0.0.1"]);
}

fn a_wrong_client_is_named() {
    let outcome = |command: &str| {
        let text = format!(
            "length = '1s'\n[nodes]\ncommand = 'echo up; sleep 1000'\nready = 'up'\n\
             [clients]\ncount = 1\nmodel = 'register'\noperations = ['read']\ncommand = '''{command}'''\n[faults]"
        );
        run(&cluster(&text), 1)
    };
    let answering = |line: &str| outcome(&format!("while read op; do echo '{line}' ; done"));
    let errors = [
        answering("hello"),
        answering(r#"{"type":"ok"}"#),
        answering(r#"{"type":"ok","result":{"value":[]}}"#),
        outcome("echo broken >&2; exit 1"),
        outcome("sleep 1000"),
    ];
    assert_snapshot!(errors.map(Result::unwrap_err).join("\n\n"), @r#"
    the client c0 has printed `hello`, but it is not a JSON object; a client answers each line of its input with one line such as {"type":"ok","result":{"value":1}} or {"type":"info","error":"timeout"}, and prints all else to standard error

    the client c0 has printed `{"type":"ok"}`, but the result of {"f":"read","key":"k1"} needs the field "value"; a client answers each line of its input with one line such as {"type":"ok","result":{"value":1}} or {"type":"info","error":"timeout"}, and prints all else to standard error

    the client c0 has printed `{"type":"ok","result":{"value":[]}}`, but that does not answer {"f":"read","key":"k1"}: the result does not answer operation 1: invalid type: sequence, expected null, true, false, a whole number, a string or {"b64":"…"}; a client answers each line of its input with one line such as {"type":"ok","result":{"value":1}} or {"type":"info","error":"timeout"}, and prints all else to standard error

    the client c0 keeps ending with exit code 1, and never answers; correct its command
      Its last lines:
      | broken

    the client c0 has never answered; let it flush its output after each line
      Its last lines:
      | no answer within 3 s
      | no answer within 3 s
      | no answer within 3 s
      | no answer within 3 s
      | no answer within 3 s
      | no answer within 3 s
      | no answer within 3 s
      | no answer within 3 s
    "#);
    let failure = answering(r#"{"type":"fail","error":"refused"}"#).unwrap().failure.unwrap();
    assert_has(&failure.to_string(), &["NoRecovery", "refused"]);
}

fn mistakes_about_transactions_are_named() {
    let text = |clients: &str| {
        // The client answers each operation of a transaction with {}.
        let command = r#"sed -u 's/{[^{}]*}/{ }/g; s/.*\(\[.*\]\).*/{"type":"ok","result":{"responses":\1}}/'"#;
        format!(
            "[nodes]\ncommand = 'echo up; sleep 1000'\nready = 'up'\n\
             [clients]\n{clients}\ncommand = '''{command} '''\n[faults]"
        )
    };
    let clients = [
        "model = 'register'\nworkload = 'rw-register'",
        "workload = 'lists'\nmodel = 'kv'",
        "consistency = 'serializable'\nmodel = 'kv'",
        "consistency = 'serialisable'\nmodel = 'kv'",
        "operations = ['get']\nmodel = 'kv'\nworkload = 'list-append'",
    ];
    assert_snapshot!(clients.map(|clients| error_in(&text(clients))).join("\n\n"), @r#"
    c.toml:5:9: a workload has the model kv; set `model` to "kv"

    c.toml:5:12: unknown value 'lists'; choose from list-append, rw-register, broadcast, kafka, g-set, g-counter, pn-counter, unique-ids

    c.toml:5:15: only a workload of transactions has a level; set `workload` to "list-append" or "rw-register"

    c.toml:5:15: "serialisable" is not a consistency level; did you mean 'serializable'?

    c.toml:5:14: the workload chooses the operations; leave the list out
    "#);
    let blind = cluster(&text("model = 'kv'\nworkload = 'list-append'"));
    assert_has(&run(&blind, 1).unwrap_err(), &["\"get\"", "needs the field \"value\""]);
}

fn mistakes_of_a_cluster_file_have_a_place_and_a_remedy() {
    let error = |nodes: &str, rest: &str| {
        error_in(&format!("[nodes]\n{nodes}\n[clients]\nmodel = 'etcd'\n{rest}"))
    };
    let errors = [
        error("command = 'x {adress}'", ""),
        error("command = 'x'", "[actions.a]\ncount = 1\ndown = '1s'\nsteps = [{ command = 'y' }]"),
        error("cuont = 3\ncommand = 'x'", ""),
        error("count = 0\ncommand = 'x'", ""),
        error("command = 'x'\nready = '('", ""),
        error("command = 'x'", "[node.3]\ncommand = 'y'"),
        error("command = 'x'", "[faults.bit_rot]\ncount = 1\nfiles = 'log'"),
        error("command = 'x'", "[[triggered]]\nfault = 'crash'\non = 'renam'"),
    ];
    assert_snapshot!(errors.join("\n\n"), @r#"
    c.toml:2:11: there is no placeholder 'adress'; did you mean 'address'?

    c.toml:5:10: an action with `steps` does nothing beside them; move its other fields into a step

    c.toml:2:1: unknown field 'cuont'; did you mean 'count'? (known here: count, command, prepare, ready, program, kill_children, environment, upgrade, processors, file_system, disk_size, memory_size, strict_disks, interrupt_start, hooks, coverage, image)

    c.toml:2:9: there cannot be 0 nodes; give 1 to 250, in all tables together

    c.toml:3:9: this is not a regular expression: found open group without closing ')'; put a backslash before ( [ { * + ?

    c.toml:5:7: there is no node '3'; the ids go from 0 to 0

    c.toml:5:9: this fault needs to know a program's files or messages; leave it out

    c.toml:7:6: there is no trigger point 'renam'; did you mean 'rename'?
    "#);
}
