//! A repro file names its front end by a table.

use std::path::Path;

use libtest_mimic::Trial;
use quorate_engine::campaign::subject::Subject as _;
use quorate_engine::{Seed, document};
use quorate_run_core::{Cluster, Plan};

pub(crate) fn tests() -> Vec<Trial> {
    crate::tests![a_plan_gets_the_front_end_of_its_only_table, a_mistake_is_reported_at_its_line]
}

const TEST_TABLE: &str =
    "[test]\ntimeout_ns = 1\nhas_launcher = false\ninherited = { names = [], bytes = 0 }";

fn plan_with(table: &str) -> Plan {
    let text = format!("[nodes]\ncommand = 'node'\n{table}");
    Cluster::from_text(Path::new("cluster.toml"), &text).unwrap().schedule(Seed(1))
}

fn a_plan_gets_the_front_end_of_its_only_table() {
    let read =
        |plan: &Plan, more: &str| toml::from_str::<Plan>(&(toml::to_string(plan).unwrap() + more));
    let cluster = plan_with("");
    let maelstrom = plan_with("[maelstrom]\nworkload = 'echo'");
    assert_eq!(read(&cluster, "").unwrap(), cluster);
    assert_eq!(read(&maelstrom, "").unwrap(), maelstrom);
    assert_ne!(read(&cluster, TEST_TABLE).unwrap(), cluster);
    assert!(read(&maelstrom, TEST_TABLE).unwrap_err().message().contains("`maelstrom` and `test`"));
}

fn a_mistake_is_reported_at_its_line() {
    let maelstrom = toml::to_string(&plan_with("[maelstrom]\nworkload = 'echo'")).unwrap();
    let action = toml::to_string(&plan_with("[actions.a]\ncount = 1\nfails_read = 2")).unwrap();
    let test = action.clone() + TEST_TABLE;
    for (text, field) in [
        (&maelstrom, "settle_ns"),
        (&maelstrom, "concurrency"),
        (&action, "spin_limit_ns"),
        (&action, "start_date"),
        (&action, "fails_read"),
        (&test, "has_launcher"),
    ] {
        let line = 1 + text.lines().position(|line| line.starts_with(field)).unwrap();
        for wrong in [format!("{field}x"), format!("{field} = [] #")] {
            let error = document::read::<Plan>("", &text.replace(field, &wrong)).unwrap_err();
            assert_eq!(error.place.line, line, "{error}");
            assert!(!error.to_string().contains("correct the value"), "{error}");
        }
    }
}
