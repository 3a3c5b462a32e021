//! `go test`. A test's log follows its verdict, but with `-v` it comes before.

use std::collections::BTreeMap;

use quorate_frames::is_place;

use super::go_stacks;
use super::results::{Format, TestResults};
use super::text::{dedent, indented_below, message_at, until, with_rest, without_duration};

pub(super) const FORMAT: Format =
    Format { words: &["=== ", "--- ", "panic: ", "fatal error: "], read };

fn read(lines: &[&str]) -> TestResults {
    let mut all = TestResults::default();
    for package in lines.split(|line| line.starts_with("FAIL\t") || line.starts_with("ok  \t")) {
        let mut results = read_verdicts(package);
        add_crash(&mut results, package);
        drop_parents(&mut results);
        all.append(results);
    }
    all
}

fn read_verdicts(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    let mut logs = BTreeMap::<&str, Vec<&str>>::new();
    let mut race = Vec::new();
    for (index, (line, rest)) in with_rest(lines).enumerate() {
        if line == "WARNING: DATA RACE" {
            race = go_stacks::data_race(&lines[index..]).unwrap_or_default();
        }
        let Some((event, name)) = event(line) else { continue };
        let log = logs.entry(name).or_default();
        log.extend(until(rest, |line| self::event(line).is_some() || go_stacks::is_crash(line)));
        match event {
            "RUN" | "CONT" => results.begin(name),
            "PAUSE" => results.end(name),
            "SKIP:" => results.skip(name),
            "PASS:" => results.pass(name),
            "FAIL:" if log.iter().any(|line| line.contains(": race detected during")) => {
                results.fail(name, [race.clone(), log_message(log)].concat());
            }
            "FAIL:" => results.fail(name, log_message(log)),
            _ => {}
        }
        if event.ends_with(':') {
            logs.remove(name);
        }
    }
    results
}

/// Splits `=== RUN   TestA` or `--- FAIL: TestA (0.00s)`.
fn event(line: &str) -> Option<(&str, &str)> {
    let text = line.strip_prefix("=== ").or_else(|| Some(line.split_once("--- ")?.1))?;
    let (event, name) = text.split_once(' ')?;
    let is_known = ["RUN", "PAUSE", "CONT", "NAME", "PASS:", "FAIL:", "SKIP:"].contains(&event);
    is_known.then(|| (event, without_duration(name.trim_start())))
}

/// `t.Log` and `t.Fatal` look alike. The last entry is most likely the failure, so it comes first.
fn log_message(log: &[&str]) -> Vec<String> {
    let mut entries =
        Vec::from_iter(with_rest(log).filter_map(|(line, rest)| log_entry(line, rest)));
    match entries.pop() {
        Some(last) => [last, entries.concat()].concat(),
        // An `Example` function has no log.
        None if log.first() == Some(&"got:") => message_at(None, until(log, |it| it == "FAIL")),
        None => Vec::new(),
    }
}

fn log_entry(line: &str, rest: &[&str]) -> Option<Vec<String>> {
    let entry = line.strip_prefix("    ")?.trim_start();
    let (place, first) = entry.split_once(": ").or_else(|| Some((entry.strip_suffix(':')?, "")))?;
    if !is_place(place) || !place.contains(".go:") {
        return None;
    }
    let more = indented_below(line, rest);
    // testify prints a table, whose first row repeats the place.
    let text = match more.iter().position(|row| row.contains("\tError: ")) {
        Some(start) => {
            let rows = more[start..].iter().filter(|row| !row.contains("\tTest: "));
            rows.filter_map(|row| row.splitn(3, '\t').nth(2)).collect()
        }
        None => [vec![first], dedent(more)].concat(),
    };
    Some(message_at(Some(place), &text))
}

/// A crash ends the process. Only a panic in the test's own goroutine gets a verdict before that.
fn add_crash(results: &mut TestResults, lines: &[&str]) {
    let Some(start) = lines.iter().position(|line| go_stacks::is_crash(line)) else { return };
    let dump = &lines[start..];
    let Some(message) = go_stacks::crash(dump) else { return };
    let names = if dump.get(1).is_some_and(|line| line.trim() == "running tests:") {
        let running = until(&dump[2..], |line| !line.starts_with(char::is_whitespace));
        Vec::from_iter(running.iter().map(|line| without_duration(line.trim()).to_owned()))
    } else if dump[0].contains(" [recovered") {
        Vec::from_iter(results.failed.pop().map(|test| test.name))
    } else {
        let name = go_stacks::test_in(dump).map(str::to_owned);
        Vec::from_iter(name.or(results.unfinished.last().cloned()))
    };
    for name in names.iter().filter(|name| !has_subtest(name, &names)) {
        results.fail(name, message.clone());
    }
}

/// A test fails with its subtest, and waits for it.
fn drop_parents(results: &mut TestResults) {
    let mut names = Vec::from_iter(results.failed.iter().map(|test| test.name.clone()));
    results.failed.retain(|test| !test.message.is_empty() || !has_subtest(&test.name, &names));
    names.extend(results.unfinished.clone());
    results.unfinished.retain(|name| !has_subtest(name, &names));
}

fn has_subtest(test: &str, names: &[String]) -> bool {
    names.iter().any(|name| name.strip_prefix(test).is_some_and(|rest| rest.starts_with('/')))
}
