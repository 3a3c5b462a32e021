//! `x-quorate.requests` with curl commands.

use quorate_testing::require;

use super::{CRASH, RUN, assert_has, notes};
use crate::prerequisites::need_ptrace;

/// The write is as Chrome copies it, with the token and the cookie of a session that is over.
const ALL_KINDS: &str = r#"requests:
  login: curl -sS -c jar localhost:8080/login -d user=ann --data-urlencode 'password=open sesame'
  write: |
    curl 'http://localhost:8080/notes' \
      -H 'Accept-Encoding: gzip' \
      -H 'Authorization: Bearer stale' \
      -b 'theme=dark; sid=stale' \
      --data-raw $'{"text":"it\'s {unique}\u0021"}' \
      --compressed
  update: curl -XPUT localhost:8080/notes/{id} --json '{"text":"{unique}"}'
  delete: curl -X DELETE http://notes/notes/{id} -H 'Authorization:Bearer {token}' -b sid={sid}
  read: |
    curl -s localhost:8080/notes | jq .
    curl localhost:8080/notes/{id}; curl localhost:8080/audit
    curl localhost:8080/count"#;

/// The writes are all alike, so only their answers tell them apart.
const BY_ID: &str = r#"requests:
  write: curl localhost:8080/notes -d '{"text":"milk"}'
  read: [curl localhost:8080/notes, curl localhost:8080/audit]"#;

fn with_read(read: &str) -> String {
    format!(
        "requests:\n  write: curl notes/notes -d '{{\"text\":\"{{unique}}\"}}'\n  read: curl {read}"
    )
}

#[test]
fn a_sound_service_passes_with_logins_updates_and_deletions_and_the_pass_says_what_it_compared() {
    require!(need_ptrace());
    let faults = "power_loss: {count: 2, down: 100ms}, lost_answer: {count: 2}";
    let run = notes("LOGIN: 1", faults, &format!("{ALL_KINDS}\ncontrol: error"))
        .run(&format!("{RUN} --runs 3"))
        .expect_code(0);
    assert_has(
        &run,
        &[
            "unconfirmed writes were checked",
            "POST localhost:8080/notes shows in GET localhost:8080/notes and GET \
             localhost:8080/notes/{id} and GET localhost:8080/audit and GET localhost:8080/count",
            "with the nodes' data destroyed, a run fails (WrongFootprint)",
        ],
    );
}

#[test]
fn a_lost_write_is_named_shrunk_replayed_and_packed() {
    require!(need_ptrace());
    let folder =
        notes("BUG: no-sync", "power_loss: {count: 3, down: 100ms}", &with_read("notes/notes"));
    let run = folder.run(&format!("{RUN} --runs 1")).expect_code(1);
    assert_has(
        &run,
        &[
            "a confirmed write is lost: uniq00",
            "The write: POST notes/notes {\"text\":\"uniq00",
            "GET notes/notes should show uniq00",
            "lost-write",
        ],
    );
    assert_eq!(folder.read("out/compose-1/repro.toml").matches("kind = \"power_loss\"").count(), 1);
    assert_has(&folder.run("replay out/compose-1").expect_code(1), &["trace the same"]);
    folder.run("pack out/compose-1 --out run.tar.gz").expect_code(0);
    folder.run("replay run.tar.gz").expect_code(1);
    let known = folder.run(&format!("{RUN} --runs 1 --known-failure lost-write --out known"));
    assert!(!known.stdout.contains("failure 1"), "{known}");
}

/// The tests of recordings have the lost updates and deletions.
#[test]
fn each_way_to_break_a_footprint_has_its_own_words() {
    require!(need_ptrace());
    let count = with_read("notes/count");
    for (variables, requests, parts) in [
        ("BUG: audit-twice", BY_ID, ["write is repeated: id", "once, and shows it twice"]),
        ("BUG: stuck", BY_ID, ["write is incomplete", "`state` as open, and shows stuck"]),
        ("BUG: copy", BY_ID, ["a write is repeated", "that no answer had"]),
        ("BUG: forget-add", BY_ID, ["a confirmed write is lost", "id"]),
        (
            "BUG: forget-add, SILENT: 1",
            &count,
            ["do not add up: `notes` in GET notes/count", "adds 1"],
        ),
    ] {
        let run =
            notes(variables, "restart: {count: 1}", &format!("{requests}\nrecovery_timeout: 5s"))
                .run(&format!("{RUN} --runs 5 --max-failures 1 --no-shrink"));
        assert_has(&run.expect_code(1), &parts);
    }
}

#[test]
fn an_id_that_only_the_list_shows_is_enough_for_a_change() {
    require!(need_ptrace());
    let requests = with_read("notes/notes") + "\n  delete: curl -X DELETE notes/notes/{id}";
    let run = notes("SILENT: 1, BUG: forget-del", CRASH, &requests)
        .run(&format!("{RUN} --runs 5 --max-failures 1 --no-shrink"));
    assert_has(&run.expect_code(1), &["a confirmed deletion is lost", "should not show"]);
}

#[test]
fn an_ignored_field_counts_neither_in_the_reads_nor_in_the_answer_to_a_write() {
    require!(need_ptrace());
    let run = |more: &str| {
        let settings = format!("{}{more}\nrecovery_timeout: 5s", with_read("notes/notes"));
        notes("ROLES: 1", "restart: {count: 1}", &settings)
            .run(&format!("{RUN} --runs 1 --no-shrink"))
    };
    assert_has(
        &run("").expect_code(4),
        &["\"standby\"}, unlike its trials", "name it in `ignore`"],
    );
    run("\n  ignore: '[].role'").expect_code(0);
}

#[test]
fn a_read_that_shows_one_page_is_an_error_and_no_lost_write() {
    require!(need_ptrace());
    let run = notes("PAGE_SIZE: 10", "", &with_read("notes/notes")).run(&format!("{RUN} --runs 3"));
    assert_has(&run.expect_code(2), &["GET notes/notes shows only 10 entries", "{page}"]);
    let folder = notes("PAGE_SIZE: 10", "", &with_read("notes/notes?page={page}"));
    folder.run(&format!("{RUN} --runs 2")).expect_code(0);
}

#[test]
fn requests_that_cannot_be_judged_never_pass() {
    require!(need_ptrace());
    let update = with_read("notes/count") + "\n  update: curl -X PUT notes/notes/{id} -d '{}'";
    for (variables, requests, part) in [
        (
            "",
            with_read("notes/other"),
            "compose.yaml:14:5: POST notes/notes leaves nothing of its own",
        ),
        ("", update, "PUT notes/notes/{id} leaves nothing of its own"),
        (
            "LOGIN: 1",
            with_read("notes/notes"),
            "gets 401 {\"error\":\"log in\"}, without any fault",
        ),
        ("", with_read("noets/notes"), "no service has the name noets"),
        ("", with_read("notes/notes/{slug}"), "has no value for {slug}"),
    ] {
        let run = notes(variables, "", &requests).run(&format!("{RUN} --runs 1"));
        assert_has(&run.expect_code(2), &[part]);
    }
    let idle = with_read("notes/notes; curl notes/other");
    let run = notes("", "", &idle).run(&format!("{RUN} --runs 1")).expect_code(0);
    assert_has(&run, &["warning: GET notes/other is left out"]);
}

#[test]
fn a_mistake_is_refused_with_its_place() {
    let mut all = String::new();
    for lines in [
        "requests: recording.har",
        "request: {}",
        "requests: {write: curl notes -d a}",
        "requests: {writes: curl notes}",
        "requests: {write: wget notes}",
        "requests: {write: {curl -H 'Accept: all' notes}}",
        "requests:\n  write: curl -H 'Accept: all' notes",
        "requests: {write: curl -s}",
        "requests: {write: curl notes -d}",
        "requests: {write: curl notes -d a b}",
        "requests: {write: curl notes -d 'a}",
        "requests: {write: curl notes --heder a}",
        "requests: {write: curl notes --digest}",
        "requests: {write: curl notes -d @missing.json}",
        "requests: {write: curl notes -d $$(date)}",
        "requests: {write: 'curl https://notes'}",
        "requests: {write: 'curl notes:port'}",
        "requests: {read: 'curl notes; curl localhost:80'}",
        "requests: {delete: curl -X DELETE notes/notes/7}",
        "requests: {har: notes.pl}",
        "requests: {har: missing.har}",
        "workload: make\nrequests: {}",
        "workload: make\nclients: {command: make}",
        "workload: make\nclients: {count: 2}",
    ] {
        let run = notes("", "", lines).run(RUN).expect_refusal();
        all += &format!("{lines}\n{}\n", run.stderr);
    }
    insta::assert_snapshot!(all);
}
