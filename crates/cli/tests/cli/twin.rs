//! A failure's report compares it with the run that passes.

use quorate_testing::{need_programs, require};

use crate::run_programs::{FORGETFUL, folder_with};
use crate::test_command::assert_same_run;

const BANK: &str = r#"
import socket, time
server, charged = socket.create_server(("", 8000)), []
while True:
    with server.accept()[0] as link:
        try:
            order = link.recv(999).split()[1].decode()[-2:]
            if order in charged:
                print(f"order {order} was charged twice", file=open("/tmp/wrong", "w"))
            charged.append(order)
            time.sleep(0.2)
            link.sendall(b"HTTP/1.1 204 No Content\r\n\r\n")
        except (OSError, IndexError):
            pass
"#;
const WORKER: &str = r#"
import socket, time
print("started")
time.sleep(0.05)
order = 40
while True:
    try:
        with socket.create_connection(("bank", 8000)) as link:
            link.sendall(b"POST /charges/%d HTTP/1.1\r\n\r\n" % order)
            link.recv(99)
        order += 1
    except OSError as error:
        print("WARNING: will try again:", error)
        time.sleep(0.3)
"#;
const CLUSTER: &str = r#"
length = "1s"
settle = "1s"
check = "! grep -s twice /tmp/wrong"
[group.bank]
command = "exec /usr/bin/python3 -S bank.py"
[group.worker]
command = "exec /usr/bin/python3 -Su worker.py"
ready = "started"
[faults]
[actions.reset]
count = 1
group = "bank"
resets = true
"#;

fn failure_folder(report: &str) -> &str {
    let page = report.lines().find_map(|line| line.strip_prefix("page")).expect(report);
    page.trim().trim_end_matches("/index.html")
}

#[test]
fn a_report_shows_both_requests_of_a_retry_and_marks_what_only_the_failing_run_did() {
    require!(need_programs(&["/usr/bin/python3"]));
    let folder = require!(folder_with(CLUSTER));
    folder.write("bank.py", BANK);
    folder.write("worker.py", WORKER);
    let said = folder.run("run cluster.toml --from 1 --max-failures 1").expect_code(1).stdout;
    let (report, _) = said.split_once("\ncommit ").expect(&said);
    assert!(report.lines().count() < 40, "{report}");

    let (heading, _) = report.split_once(" was charged twice").expect(report);
    let request = format!("worker → bank: POST /charges/{}", &heading[heading.len() - 2..]);
    let mut lines = report.lines();
    for expected in [
        &format!("{request} → arrives, but no answer: the connection is reset"),
        "the passing run diverges here",
        "+ worker prints “WARNING: will try again",
        &format!("+ {request} → 204"),
        "The run passes without “reset of bank",
    ] {
        assert!(lines.any(|line| line.contains(expected)), "{expected:?} is missing in\n{report}");
    }
}

#[test]
fn a_twin_from_a_checkpoint_is_the_run_that_its_repro_file_gives_from_the_start() {
    let folder = require!(folder_with(FORGETFUL));
    let said = folder.run("run cluster.toml --from 1 --max-failures 1").expect_code(1).stdout;
    let failure = failure_folder(&said);
    folder.run(&format!("replay {failure}/passing --out again")).expect_code(0);
    for file in ["trace.jsonl", "history.jsonl", "output.log"] {
        assert_eq!(
            folder.read(&format!("{failure}/passing/{file}")),
            folder.read(&format!("again/{file}"))
        );
    }

    assert_same_run(folder.run(&format!("replay {failure} --out {failure}")));
    assert!(!folder.join(format!("{failure}/passing")).exists(), "a replay has no twin");
}
