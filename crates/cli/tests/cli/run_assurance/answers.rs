//! What has become of the requests, also amid an upgrade.

use insta::assert_snapshot;
use quorate_testing::{NotRun, need_programs, require};

use super::{add_http_scripts, assert_claim, assurance};
use crate::common::Workdir;
use crate::run_programs::folder_with;

const RUN: &str = "run cluster.toml --from 1 --runs 1 --format json";

/// A path ends in the status that it gets. Each second request for `/flaky` fails.
const SHELF: &str = r#"
require "./serve.pl";
sub answer { $_[0] =~ /(\d+)$/ ? $1 : ++$turn % 2 ? 200 : 503 }
serve()
"#;

fn folder_asking(requests: &str, faults: &str) -> Result<Workdir, NotRun> {
    need_programs(&["bash", "perl"])?;
    let folder = folder_with(&format!(
        "length = '1s'\nsettle = '0s'\nleave_out = ['stall']\n[network]\n[faults]\n{faults}\n\
         [group.shelf]\nready = 'up'\ncommand = 'exec perl shelf.pl'\n\
         [clients]\ncount = 1\ncommand = 'sleep 1; for it in {requests}; do bash get $it; done'"
    ))?;
    add_http_scripts(&folder);
    folder.write("shelf.pl", SHELF);
    Ok(folder)
}

#[test]
fn a_workload_that_never_succeeds_is_undecided() {
    let runs = [
        r#""shelf 80 /books/404" "shelf 80 /books/401""#,
        r#""shelf 81 /books/200""#,
        r#""localhost 80 /books/200""#,
        r#""shlef 80 /books/200""#,
    ]
    .map(|requests| Ok::<_, NotRun>(folder_asking(requests, "")?.run(RUN).expect_code(3)));
    let [wrong_path, others @ ..] = runs;
    let wrong_path = require!(wrong_path);
    assert_claim(&wrong_path, "work", "missing: the workload made 2 requests, and none succeeded");
    let never = "missing: never succeeded: GET /books/* (a client → shelf) got 401 ×1, 404 ×1. \
        To set it aside: --known-failure 'GET /books/*'";
    assert_eq!(assurance(&wrong_path, "judged"), [never]);
    for run in others {
        let work = assurance(&require!(run), "work").concat();
        assert!(work.starts_with("missing") && work.contains("to connect"), "{work}");
    }
}

#[test]
fn errors_are_told_apart_by_what_explains_them() {
    let requests = ["books/200", "books/200", "books/404", "flaky", "flaky", "loans/404"];
    let requests = requests.map(|path| format!("\"shelf 80 /{path}\"")).join(" ");
    let mut shown = Vec::new();
    for faults in ["", "[faults.clock_jump]\ncount = 1"] {
        let run = require!(folder_asking(&requests, faults))
            .run(&format!("{RUN} --known-failure GET*/loans/*"))
            .expect_code(0);
        shown.extend([assurance(&run, "work"), assurance(&run, "judged")].concat());
        shown.push(String::new());
    }
    assert_snapshot!(shown.join("\n"));
}

#[test]
fn the_counts_are_the_same_with_any_jobs_and_add_up_over_shards() {
    let folder = require!(folder_asking(r#""shelf 80 /books/200" "shelf 80 /loans/404""#, ""));
    let counts = |args: &str| {
        let run = folder.run(&format!("run {args} --format json")).expect_code(3);
        [assurance(&run, "work"), assurance(&run, "judged")].concat()
    };
    let campaign = "cluster.toml --from 1 --runs 4";
    let whole = counts(&format!("{campaign} --jobs 1"));
    assert_eq!(whole[0], "shown: 4 of the workload's 8 requests succeeded");
    assert_eq!(counts(&format!("{campaign} --jobs 2")), whole);
    counts(&format!("{campaign} --shard 1/2 --out a"));
    counts(&format!("{campaign} --shard 2/2 --out b"));
    assert_eq!(counts("--merge a b"), whole);
}

#[test]
fn faults_that_have_no_effect_leave_the_campaign_undecided() {
    let faults = "[faults.sync_error]\ncount = 1";
    let run = require!(folder_asking(r#""shelf 80 /200""#, faults)).run(RUN).expect_code(3);
    assert_claim(&run, "work", "missing: none of the faults took effect");
}

/// `front` fails if `back` does not answer with success. The new `back` may lack the path, or fail.
const UPGRADE: &str = r#"
length = "4s"
settle = "0s"
[faults]
[group.front]
ready = "up"
command = """exec perl -e 'require "./serve.pl"; sub answer { `bash get back 80 /stock` == 200 ? 200 : 502 } serve()'"""
[group.back]
ready = "up"
command = """exec perl -e 'require "./serve.pl"; sub answer { 200 } serve()'"""
upgrade.command = """sleep 0.5; exec perl -e 'require "./serve.pl"; sub answer { STATUS } serve()'"""
[clients]
count = 1
command = "bash -c 'while ! read -t 0.05; do bash get front 80 /cart; done'"
"#;

#[test]
fn an_upgrade_may_not_break_a_request_but_may_restart_what_it_needs() {
    require!(need_programs(&["bash", "perl"]));
    let folder = require!(folder_with(&UPGRADE.replace("STATUS", "200")));
    add_http_scripts(&folder);
    let sound = folder.run(RUN).expect_code(0);
    assert_claim(&sound, "judged", "shown: expected errors: GET /cart (a client → front) got 502");

    let run = "run cluster.toml --from 1 --runs 1 --no-shrink";
    for (status, headline) in [
        ("500", "back has answered `GET /stock` with 500, which succeeded before the upgrade"),
        ("404", "front has answered `GET /cart` with 502, which succeeded before the upgrade"),
    ] {
        folder.write("cluster.toml", &UPGRADE.replace("STATUS", status));
        let failed = folder.run(run).expect_code(1);
        assert!(failed.stdout.starts_with(&format!("failure 1: {headline}\n")), "{failed}");
    }
    folder.run("replay out/cluster-1").expect_code(1);
    folder.run(&format!("{run} --known-failure front/GET*")).expect_code(0);
}

#[test]
fn a_proxy_may_refuse_requests_until_it_trusts_a_restarted_node() {
    require!(need_programs(&["bash", "perl"]));
    let plain = "`bash get back 80 /stock` == 200 ? 200 : 502";
    let wary = "return 502 if $refusals-- > 0; $was_down = $is_down; \
        $is_down = `bash get back 80 /stock` != 200; $refusals = 5 if $was_down && !$is_down; \
        $was_down || $is_down ? 502 : 200";
    let folder = require!(folder_with(&UPGRADE.replace("STATUS", "200").replace(plain, wary)));
    add_http_scripts(&folder);
    assert_claim(&folder.run(RUN).expect_code(0), "judged", "caveat: errors without any fault");
}
