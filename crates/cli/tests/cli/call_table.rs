//! Tests the table of calls in the summary, its JSON and the campaign's page.

use quorate_testing::{need_programs, require};
use serde_json::json;

use crate::run_programs::folder_with;

/// The only faults are those that the triggers name, and the second never gets its turn.
const BANK: &str = r#"
length = "2s"
settle = "0s"
fails_on = "BUG"
[faults]
[group.bank]
ready = "up"
command = "exec perl bank.pl"
[clients]
count = 1
command = '''bash -c 'for call in "GET /stock" "POST /charges/"{1..9}; do
  sleep 0.3; (exec 3<>/dev/tcp/bank/80; printf "$call HTTP/1.1\n\n" >&3; read <&3)
done; true' '''
[[triggered]]
fault = "lost_answer"
request = "POST *"
[[triggered]]
fault = "lost_request"
request = "POST *"
times = 100
"#;
const SERVER: &str = r#"
use Socket;
socket(PORT, AF_INET, SOCK_STREAM, 0); bind(PORT, sockaddr_in(80, INADDR_ANY)); listen(PORT, 9);
syswrite(STDOUT, "up\n");
while (accept(LINK, PORT)) { <LINK>; <LINK>; syswrite(LINK, "HTTP/1.1 204 OK\n\n"); close(LINK) }
"#;

#[test]
fn the_calls_and_their_faults_survive_resuming_and_merging() {
    require!(need_programs(&["bash", "perl"]));
    let folder = require!(folder_with(BANK));
    folder.write("bank.pl", SERVER);
    for args in [
        "cluster.toml --from 1 --runs 8 --jobs 1 --shard 1/2 --out a",
        "cluster.toml --from 1 --runs 8 --jobs 1 --shard 2/2 --out b",
        "--resume a",
        "--merge a b",
    ] {
        let summary = folder.run(&format!("run {args}")).expect_code(0).stdout;
        assert!(summary.contains("a client → bank: 1 of 2 calls met lost_answer\n"), "{summary}");
    }
    let verbose = folder.run("run --merge a b --verbose").stdout;
    assert!(verbose.contains("a client → bank: GET /stock met no fault\n"), "{verbose}");

    let summary = folder.run("run --merge a b --format json").json_lines().pop().unwrap();
    let charge = json!({
        "caller": "a client",
        "callee": "bank",
        "request": "POST /charges/*",
        "met": ["lost_answer"],
        "left": ["lost_request"],
    });
    assert_eq!(summary["search"]["cluster"]["calls"][1], charge);

    folder.run("view a --out page.html").expect_code(0);
    let page = folder.read("page.html");
    assert!(page.contains("<th>lost answer</th><th>lost request</th></tr>"), "{page}");
    assert!(
        page.contains(r#"<b>met</b></td><td class="never">not met</td></tr></table>"#),
        "{page}"
    );
}

#[test]
fn only_the_faults_that_the_file_allows_are_left() {
    require!(need_programs(&["bash", "perl"]));
    let folder = require!(folder_with(&BANK.replace("[faults]", "[faults.reset]")));
    folder.write("bank.pl", SERVER);
    let args = "run cluster.toml --from 1 --runs 1 --format json";
    let summary = folder.run(args).json_lines().pop().unwrap();
    let stock = &summary["search"]["cluster"]["calls"][0];
    assert_eq!(stock["request"], "GET /stock");
    assert_eq!(stock["left"], json!(["lost_answer", "lost_request"]));
}
