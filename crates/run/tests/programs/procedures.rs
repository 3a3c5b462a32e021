//! Actions with several steps.

use libtest_mimic::Trial;

use crate::{cluster, output, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![procedures_keep_their_order_and_end_in_spite_of_faults]
}

/// Each run of the second step fails twice, and the client waits long enough for all procedures.
const TWO_PROCEDURES: &str = r#"
length = "1s"
[nodes]
count = 3
command = "echo up; exec sleep 1000"
ready = "up"
[clients]
count = 1
model = "etcd"
protocol = "events"
command = "read line; sleep 30"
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
    let cluster = cluster(TWO_PROCEDURES);
    for seed in 0..5 {
        let outcome = run(&cluster, seed).unwrap();
        assert_eq!(outcome.failure, None);
        let mut lines = output(&outcome);
        lines.retain(|line| *line != "up");
        let firsts = lines.iter().filter(|line| line.starts_with("first")).count();
        lines.dedup();
        assert_eq!(lines, ["first 0", "second 0", "first 1", "second 1"], "seed {seed}");
        assert!(firsts >= 6, "seed {seed}: {firsts}");
    }
}
