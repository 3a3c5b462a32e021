//! What the operator of a cluster does: procedures, and the check at the end.

use libtest_mimic::Trial;

use crate::{cluster, output, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        procedures_keep_their_order_and_end_in_spite_of_faults,
        a_procedure_that_never_ends_and_a_check_that_fails_are_findings,
        a_strict_disk_keeps_only_what_was_synced,
    ]
}

/// The command of the second step fails twice.
const TWO_PROCEDURES: &str = r#"
length = "4s"
[nodes]
count = 3
command = "echo up; exec sleep 1000"
ready = "up"
[clients]
count = 1
model = "etcd"
protocol = "events"
command = "read line"
[faults.crash]
count = 4
down = "50ms..300ms"
[actions.procedure]
count = 2
steps = [
  { on = "all", down = "10ms", command = "sleep 0.1; echo first {start}" },
  { command = "echo >> {data}/{start}; [ $(wc -l < {data}/{start}) -gt 2 ] && echo second {start}" },
]
"#;

fn procedures_keep_their_order_and_end_in_spite_of_faults() {
    let (cluster, mut has_run_both) = (cluster(TWO_PROCEDURES), false);
    for seed in 0..5 {
        let outcome = run(&cluster, seed).unwrap();
        assert_eq!(outcome.failure, None);
        let mut lines = output(&outcome);
        lines.retain(|line| *line != "up");
        let firsts = lines.iter().filter(|line| line.starts_with("first")).count();
        lines.dedup();
        // The second procedure does not begin if the first one outlasts the faults.
        let both = ["first 0", "second 0", "first 1", "second 1"];
        assert!(lines == both || lines == both[..2], "seed {seed}: {lines:?}");
        assert!(firsts >= 3 * lines.len() / 2, "seed {seed}: {firsts}");
        has_run_both |= lines == both;
    }
    assert!(has_run_both);
}

/// The failure of a node that sleeps, if there is one.
fn failure(top: &str, nodes: &str, tables: &str, seed: u64) -> Option<String> {
    let text = format!(
        "length = '1s'\n{top}\n[nodes]\ncommand = 'echo up; exec sleep 1000'\nready = 'up'\n{nodes}\n{tables}"
    );
    run(&cluster(&text), seed).unwrap().failure.map(|failure| failure.to_string())
}

fn a_procedure_that_never_ends_and_a_check_that_fails_are_findings() {
    let stuck = "[faults]\n[actions.stuck]\ncount = 1\nsteps = [{ command = 'sleep 1; false' }]";
    let said = failure("recovery_timeout = '5s'", "", stuck, 1).unwrap();
    assert!(said.contains("NoRecovery") && said.contains("'stuck' of n0"), "{said}");
    assert_eq!(failure("check = 'true'", "", "[faults]", 1), None);
    let said = failure("check = 'echo they differ; false'", "", "[faults]", 1).unwrap();
    assert!(said.contains("CheckFailed") && said.contains("they differ"), "{said}");
}

fn a_strict_disk_keeps_only_what_was_synced() {
    let loses = |nodes: &str| {
        let nodes = format!("prepare = 'echo x > {{data}}/file'\n{nodes}");
        let faults = "[faults.power_loss]\ncount = 1\ndown = '10ms'";
        (0..10).any(|seed| failure("check = 'grep x {data}/file'", &nodes, faults, seed).is_some())
    };
    assert_eq!((loses(""), loses("strict_disks = true")), (false, true));
}
