//! What Go's runtime prints: panics, fatal errors and the reports of its race detector.

use super::text::{is_place, message_at, until, with_rest};

/// The packages that lie between a test's code and the place where it crashes or waits.
const LIBRARIES: [&str; 9] = [
    "runtime.",
    "runtime/",
    "internal/",
    "sync.",
    "sync/",
    "testing.",
    "time.",
    "reflect.",
    "panic(",
];

pub(super) fn is_crash(line: &str) -> bool {
    line.starts_with("panic: ") || line.starts_with("fatal error: ")
}

/// The crash, and where each goroutine of its dump is.
pub(super) fn crash(lines: &[&str]) -> Option<Vec<String>> {
    let (line, rest) = with_rest(lines).find(|(line, _)| is_crash(line))?;
    let text = line.split(" [recovered").next()?;
    let goroutines = Vec::from_iter(with_rest(rest).filter(|(it, _)| it.starts_with("goroutine ")));
    let (_, crashed) = goroutines.first()?;
    let mut message = message_at(own_place(crashed), &[text]);
    if goroutines.len() > 1 {
        message.extend(
            goroutines
                .iter()
                .filter_map(|(heading, stack)| Some(format!("{heading} {}", own_place(stack)?))),
        );
    }
    Some(message)
}

/// The two accesses of the first race.
pub(super) fn data_race(lines: &[&str]) -> Option<Vec<String>> {
    let (_, rest) = with_rest(lines).find(|(line, _)| *line == "WARNING: DATA RACE")?;
    let report = until(rest, |line| line.starts_with("====="));
    let accesses = with_rest(report).filter_map(|(line, stack)| {
        let (access, _) = line.split_once(" at 0x")?;
        let place = own_place(stack).or(frames(stack).next().map(|(_, place)| place))?;
        Some(format!("{} at {place}", access.to_lowercase()))
    });
    Some(vec![format!("DATA RACE: {}", Vec::from_iter(accesses).join(", "))])
}

/// The first test function in a dump.
pub(super) fn test_in<'a>(dump: &'a [&'a str]) -> Option<&'a str> {
    frames(dump).filter(|(_, place)| place.contains("_test.go:")).find_map(|(function, _)| {
        let name = function.rsplit('/').next()?.split(['.', '(', ' ']).nth(1)?;
        (name.starts_with("Test") && name != "TestMain").then_some(name)
    })
}

fn own_place<'a>(stack: &'a [&'a str]) -> Option<&'a str> {
    frames(until(stack, str::is_empty))
        .filter(|(function, _)| !LIBRARIES.iter().any(|package| function.starts_with(package)))
        .map(|(_, place)| place)
        .find(|place| !place.starts_with("_testmain.go"))
}

/// Each function with its place, which is on the next line.
fn frames<'a>(stack: &'a [&'a str]) -> impl Iterator<Item = (&'a str, &'a str)> {
    stack.windows(2).filter_map(|pair| {
        let place = pair[1].trim_start().split(" +0x").next().filter(|it| is_place(it))?;
        Some((pair[0].trim_start().trim_start_matches("created by "), place))
    })
}
