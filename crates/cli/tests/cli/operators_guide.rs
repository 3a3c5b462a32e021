//! Runs the commands of the operator's guide as they stand in `docs/operating`, page after page in
//! one shell.
//!
//! With `QUORATE_RELEASED`, the cluster is founded by that program, and upgraded to this one.
#![expect(clippy::disallowed_methods, reason = "it reads pages and logs")]

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

use quorate_testing::markdown::blocks;
use quorate_testing::{need_programs, require};

use crate::terminal::{PROGRAM, Terminal};

const TOOLS: [&str; 4] = ["bash", "curl", "etcdctl", "openssl"];

/// The pages in the order of the guide. Each has the test's own commands, which check the page's
/// effect and prepare the next page.
const PAGES: [(&str, &str); 7] = [
    (
        "cluster.md",
        r#"
        ETCDCTL_CERT=shop.crt ETCDCTL_KEY=shop.key refused 'permission denied' etcdctl put /bank/open yes
        curl -sf --cacert members-ca.crt --cert root.crt --key root.key "$(client_url one)/health"
        grep 'took new certificates' one.log
        ln -sf "$new_program" bin/quorate"#,
    ),
    (
        "upgrades.md",
        r#"
        for name in one two three; do test "/proc/$(<$name.pid)/exe" -ef "$new_program"; done"#,
    ),
    (
        "members.md",
        r#"
        grep 'has already been bootstrapped' three.log
        grep 'is a voting member' four.log
        stop three
        until grep '(three) is not reached' one.log; do sleep 0.2; done
        start three; ready three"#,
    ),
    (
        "backup.md",
        r#"
        test "$(etcdctl get /shop/open -w fields | awk '/"Revision"/ { print $3 }')" -gt 1000000000"#,
    ),
    (
        "sizing.md",
        r#"curl -sf "$(metrics_url two)/metrics" | grep 'quota_backend_bytes 8589934592'"#,
    ),
    (
        "monitoring.md",
        r#"
        for name in one two three; do echo ETCD_QUOTA_BACKEND_BYTES=2000000 >>$name.env; done
        restart_all
        while printf %0200000d 0 | etcdctl put /shop/stock; do :; done
        until etcdctl alarm list | grep NOSPACE; do sleep 0.2; done"#,
    ),
    (
        "troubleshooting.md",
        r#"
        printf %0200000d 0 | etcdctl put /shop/stock
        test -z "$(etcdctl alarm list)""#,
    ),
];

/// The folder's other pages, whose commands are not run.
const REFERENCE_PAGES: &[&str] =
    &["README.md", "etcd-compatibility.md", "limits.md", "recovery.md"];

const PRELUDE: &str = r#"
set -euxo pipefail
refused() { local said; if said=$("${@:2}" 2>&1); then return 1; fi; grep "$1" <<<"$said"; }
"#;

/// After each page three voters run, and each has the first key and the users.
const INVARIANT: &str = r#"
test "$(etcdctl member list | grep -c ', started, .*, false$')" = 3
for name in one two three; do
    ETCDCTL_ENDPOINTS=$(client_url $name) ETCDCTL_CERT=shop.crt ETCDCTL_KEY=shop.key \
        etcdctl get /shop/open --print-value-only | grep -x yes
done
etcdctl user get shop | grep 'Roles: shop'
"#;

fn guide() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/operating")
}

/// All blocks of `sh` on a page.
fn commands(page: &str) -> String {
    let text = fs::read_to_string(guide().join(page)).expect(page);
    let commands = blocks(&text, "sh").concat();
    assert!(!commands.is_empty(), "{page} has no commands");
    commands
}

/// Ports that are free at all the guide's addresses. They are below those that the system gives to
/// connections, which could take one while its member is down.
pub(crate) fn free_ports() -> impl Iterator<Item = String> {
    let is_free = |port: &u16| {
        (1..=4).all(|host| TcpListener::bind((format!("127.0.0.{host}"), *port)).is_ok())
    };
    (rand::random_range(26_000..26_800)..).filter(is_free).map(|port| port.to_string())
}

/// The last lines of the shell's output, and of each member's.
fn logs(folder: &Path) -> String {
    let tail = |name| {
        let text = fs::read_to_string(folder.join(format!("{name}.log"))).unwrap_or_default();
        let lines: Vec<&str> = text.lines().collect();
        format!("== {name}\n{}\n", lines[lines.len().saturating_sub(30)..].join("\n"))
    };
    ["one", "two", "three", "four", "shell"].map(tail).concat()
}

#[test]
fn the_commands_of_the_guide_do_what_it_says() {
    require!(need_programs(&TOOLS));
    let mut terminal = Terminal::open();
    let pages = PAGES.map(|(page, checks)| format!("{}{checks}{INVARIANT}", commands(page)));
    fs::write(terminal.folder.join("guide.sh"), format!("{PRELUDE}{}", pages.concat())).unwrap();
    let ports = ["client_port", "peer_port", "metrics_port"].into_iter().zip(free_ports());
    let ports = Vec::from_iter(ports.map(|(name, port)| format!("{name}={port}"))).join(" ");
    // The caller's settings for etcd, etcdctl, curl or a proxy must not reach the guide.
    let commands = format!(
        r#"mkdir bin
        ln -s "${{QUORATE_RELEASED:-{PROGRAM}}}" bin/quorate
        env -i HOME="$PWD" PATH="$PWD/bin:$PATH" new_program="{PROGRAM}" {ports} \
            bash guide.sh >shell.log 2>&1"#
    );
    let outcome = terminal.run(&commands, 0);
    assert!(outcome.is_ok(), "{outcome:?}\n{}", logs(&terminal.folder));
}

#[test]
fn every_page_of_the_guide_is_run_in_the_order_of_its_contents() {
    let contents = fs::read_to_string(guide().join("README.md")).expect("it has contents");
    let rows = contents.lines().filter_map(|line| line.strip_prefix("| [")?.split(']').next());
    assert_eq!(rows.collect::<Vec<_>>(), PAGES.map(|(page, _)| page));
    let files = fs::read_dir(guide()).expect("it is a folder").count();
    assert_eq!(files, PAGES.len() + REFERENCE_PAGES.len(), "a page is missing from the contents");
}
