//! Mistakes that show only when a Compose file becomes a cluster.

use libtest_mimic::Trial;

use super::compose_in;

pub(super) fn tests() -> Vec<Trial> {
    crate::tests![mistakes_in_a_compose_file_have_a_line_and_a_remedy]
}

fn mistakes_in_a_compose_file_have_a_line_and_a_remedy() {
    let folder = tempfile::tempdir().unwrap();
    for (rest, line, expected) in [
        ("x-quorate:\n  length: 1s\n  setle: 1s", 6, "did you mean 'settle'?"),
        ("x-quorate:\n  faults:\n    crash:\n      count: many", 7, "write a whole number"),
        ("x-quorate:\n  about: \"a\\nb\"\n  year: 1900", 6, "out of range"),
        ("x-quorate:\n  clients:\n    service: ap", 6, "did you mean 'app'?"),
        ("x-quorate:\n  clients:\n    templates: gone", 6, "cannot read the folder gone"),
        ("x-quorate:\n  faults:", 5, "has no value"),
        ("x-quorate:\n  file_system: ext4", 5, "below `x-quorate.nodes`"),
        ("    x-quorate:\n      jobs: true", 5, "did you mean 'job'?"),
        ("x-quorate:\n  faults:\n    crash: {down: 1}", 6, "or a range"),
        ("x-quorate:\n  clients:\n    - command: a", 5, "without a list around them"),
        ("x-quorate:\n  clients:\n    model: kv", 5, "add a `command`"),
        ("x-quorate: [a]", 4, "this is not a mapping of settings"),
        ("    x-quorate:\n      leave_out: [crsh]", 5, "did you mean 'crash'?"),
        ("    x-quorate:\n      count: 2", 5, "`deploy.replicas`"),
        ("    user: no-such-user", 4, "no-such-user"),
        ("    stop_signal: SIGTREM", 4, "there is no signal 'SIGTREM'"),
        ("    network_mode: host", 4, "`network_mode` is not simulated"),
        ("    image: ./gone", 4, "gone"),
        ("    volumes: [/var/run/docker.sock:/socket]", 4, "leads out of the simulation"),
        ("    deploy: {replicas: 300}", 4, "at most 250"),
        ("  web:\n    depends_on: {app: {condition: service_healthy}}", 5, "has no health check"),
        ("  web: {}", 4, "give it a `command`"),
    ] {
        let text = format!("services:\n  app:\n    command: serve\n{rest}");
        let error = compose_in(folder.path(), &text).map(drop).expect_err(rest);
        assert!(
            error.contains(&format!("compose.yaml:{line}:")) && error.contains(expected),
            "{error}"
        );
    }
}
