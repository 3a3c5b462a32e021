//! Maven's Surefire. It names each class that it runs, but only the methods that fail.

use super::crashes::exception;
use super::junit::full_name;
use super::results::{Format, TestResults};
use super::text::{until, with_rest};

pub(super) const FORMAT: Format = Format { words: &["T E S T S", " Time elapsed: "], read };

fn read(lines: &[&str]) -> TestResults {
    let mut results = TestResults::default();
    let mut has_begun = false;
    for (line, rest) in with_rest(lines) {
        let text = without_level(line);
        has_begun |= text.trim_start() == "T E S T S";
        if let Some(class) =
            text.strip_prefix("Running ").filter(|it| has_begun && !it.contains(' '))
        {
            results.begin(class);
        }
        let Some((subject, verdict)) = text.split_once(" Time elapsed: ") else { continue };
        let has_failed = verdict.contains("<<< ");
        if subject.starts_with("Tests run: ") {
            let named = verdict.split_once("- in ").map(|(_, class)| class.to_owned());
            match named.or_else(|| results.unfinished.pop()) {
                Some(class) if has_failed => results.end(&class),
                Some(class) => results.pass(&class),
                None => {}
            }
        } else if has_failed {
            let name = full_name(subject.trim_end_matches([' ', '-']));
            results.fail(&name, exception(until(rest, ends_exception)));
        }
    }
    results
}

fn without_level(line: &str) -> &str {
    let levels = ["[INFO]", "[WARNING]", "[ERROR]"];
    levels.iter().find_map(|level| line.strip_prefix(level)).map_or(line, str::trim_start)
}

fn ends_exception(line: &str) -> bool {
    without_level(line) != line
        || line.contains(" Time elapsed: ")
        || line.starts_with("Running ")
        || line == "Results :"
}
