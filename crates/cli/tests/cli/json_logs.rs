//! Tests that with `--log-format json` a server writes nothing but JSON to standard error.

use rustix::process::Signal;
use serde_json::Value;
use tempfile::TempDir;

use crate::common::write;
use crate::serve::{Serving, serve};

/// The level and the message of each line, which has to begin with etcd's fields in etcd's order.
fn entries(log: &str) -> Vec<(String, String)> {
    let entry = |line: &str| {
        let entry: Value = serde_json::from_str(line).expect(line);
        let [level, ts, caller, msg] = ["level", "ts", "caller", "msg"].map(|name| &entry[name]);
        let start = format!(r#"{{"level":{level},"ts":{ts},"caller":{caller},"msg":{msg}"#);
        assert!(line.starts_with(&start), "{line}");
        assert!(ts.to_string().ends_with("Z\"") && caller.to_string().contains(".rs:"), "{line}");
        let text = |value: &Value| value.as_str().expect(line).to_owned();
        (text(level), text(msg))
    };
    log.lines().map(entry).collect()
}

#[test]
fn events_warnings_and_the_ready_line_are_json() {
    let folder = TempDir::new().expect("a folder");
    let mut command = serve(folder.path());
    command.args(["--log-format", "json", "--max-wals", "7"]);
    command.args(["--initial-advertise-peer-urls", "http://127.0.0.1:1"]);
    let serving = Serving::start(&mut command);
    assert!(serving.ready.starts_with("ready: member "), "{}", serving.ready);
    let (_, log) = serving.stop(Signal::TERM);
    let entries = entries(&log);
    for (level, text) in [
        ("warn", "--max-wals"),
        ("warn", "the others reach this member at"),
        ("info", "ready to serve client requests"),
        ("info", "ready: member "),
    ] {
        let has_it = entries.iter().any(|entry| entry.0 == level && entry.1.starts_with(text));
        assert!(has_it, "{text}: {log}");
    }
}

#[test]
fn an_error_is_json_wherever_the_format_is_named_and_whenever_the_error_shows() {
    let folder = TempDir::new().expect("a folder");
    let file = write(folder.path(), "etcd.yml", "log-format: json\nelection-timeout: 1\n");
    let file = file.to_str().expect("it is text");
    let data = folder.path().join("data");
    let not_a_folder = format!("--data-dir={file}");
    for (words, variable, what) in [
        (&["--log-format=json", "--discovery-srv", "a.test"][..], "", "--discovery-srv"),
        (&["--discovery-srv", "a.test"], "json", "--discovery-srv"),
        (&["-log-format", "json", "--no-such-flag"], "", "--no-such-flag"),
        (&["--snapshot-count", "many"], "json", "--snapshot-count"),
        (&["--config-file", file], "", "election"),
        (&[&not_a_folder], "json", "not a directory"),
    ] {
        let mut command = serve(&data);
        let output = command.args(words).env("ETCD_LOG_FORMAT", variable).output();
        let output = output.expect("the binary starts");
        let log = String::from_utf8(output.stderr).expect("it is UTF-8");
        let (level, message) = entries(&log).pop().expect("it says why it ends");
        assert!(level == "fatal" && message.contains(what), "{words:?}: {log}");
        assert_eq!(output.status.code(), Some(2), "{words:?}");
    }
}
