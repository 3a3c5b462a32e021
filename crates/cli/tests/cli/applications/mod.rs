//! Compose applications without a workload of quorate's: published ports, `requests` and `--workload`.

mod published_ports;
mod recordings;
mod requests;
mod suites;

use crate::common::{Run, Workdir};

const RUN: &str = "run compose.yaml --from 1 --jobs 1";
const CRASH: &str = "crash: {count: 2, down: 100ms}";

/// The service of `notes.pl` with these variables and faults. `settings` are lines of `x-quorate`.
fn notes(variables: &str, faults: &str, settings: &str) -> Workdir {
    let folder = Workdir::with("notes.pl", include_str!("notes.pl"));
    let control = if settings.contains("control:") { "" } else { "\ncontrol: skip" };
    let settings = format!("{settings}{control}").replace('\n', "\n  ");
    let compose = format!(
        "services:
  notes:
    command: perl /notes.pl
    init: true
    ports: ['8080:80']
    volumes: [/data, './notes.pl:/notes.pl:ro']
    environment: {{{variables}}}
x-quorate:
  length: 3s
  settle: 1s
  nodes: {{coverage: false}}
  faults: {{{faults}}}
  {settings}
"
    );
    folder.write("compose.yaml", &compose);
    folder
}

#[track_caller]
fn assert_has(run: &Run, parts: &[&str]) {
    let text = format!("{}{}", run.stdout, run.stderr);
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    for part in parts {
        assert!(text.contains(part), "`{part}` is missing from\n{run}");
    }
}
