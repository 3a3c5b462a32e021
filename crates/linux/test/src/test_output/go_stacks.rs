//! What Go's runtime prints: panics, fatal errors and the reports of its race detector.

use quorate_frames::{go, place_of_crash};

use super::text::{message_at, until, with_rest};

pub(super) fn is_crash(line: &str) -> bool {
    line.starts_with("panic: ") || line.starts_with("fatal error: ")
}

/// The crash, and where each goroutine of its dump is.
pub(super) fn crash(lines: &[&str]) -> Option<Vec<String>> {
    let (line, rest) = with_rest(lines).find(|(line, _)| is_crash(line))?;
    let text = line.split(" [recovered").next()?;
    let goroutines = Vec::from_iter(with_rest(rest).filter(|(it, _)| it.starts_with("goroutine ")));
    let (_, crashed) = goroutines.first()?;
    let mut message = message_at(own_place(crashed).as_deref(), &[text]);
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
        let place = own_place(stack).or(go::frames(stack).next().map(|it| it.place))?;
        Some(format!("{} at {place}", access.to_lowercase()))
    });
    Some(vec![format!("DATA RACE: {}", Vec::from_iter(accesses).join(", "))])
}

/// The first test function in a dump.
pub(super) fn test_in<'a>(dump: &'a [&'a str]) -> Option<&'a str> {
    go::frames(dump).filter(|it| it.place.contains("_test.go:")).find_map(|frame| {
        let name = frame.function.rsplit('/').next()?.split('.').nth(1)?;
        (name.starts_with("Test") && name != "TestMain").then_some(name)
    })
}

fn own_place(stack: &[&str]) -> Option<String> {
    place_of_crash(go::frames(until(stack, str::is_empty)))
}
