//! Compares what a page shows with the whole output or file. A line `…` stands for lines that the
//! page leaves out, and `…` at the end of a line for the rest of it.

/// The output has the shown lines in their order, though perhaps with other numbers.
pub(super) fn check_output(output: &str, shown: &str) -> Result<(), String> {
    check(output, shown, stable_words)
}

/// The file has the shown lines in their order, though perhaps indented otherwise.
pub(super) fn check_file(file: &str, shown: &str) -> Result<(), String> {
    check(file, shown, |line| line.split_whitespace().collect())
}

fn check(whole: &str, shown: &str, words: fn(&str) -> Vec<&str>) -> Result<(), String> {
    let mut actual_lines = whole.lines().map(words);
    for line in shown.lines() {
        let wanted = words(line.trim_end_matches('…'));
        let matches = |actual: Vec<&str>| {
            actual == words(line) || line.ends_with('…') && actual.starts_with(&wanted)
        };
        if !wanted.is_empty() && !actual_lines.any(matches) {
            return Err(format!("this line is missing, or out of order:\n{line}\n\nin:\n{whole}"));
        }
    }
    Ok(())
}

/// The words of a line that do not depend on the build of a tested program. Numbers, hashes, units
/// of time and plurals do, and so does whether a key has a value yet.
fn stable_words(line: &str) -> Vec<&str> {
    line.split(|letter: char| !letter.is_alphanumeric())
        .filter(|word| !word.contains(char::is_numeric))
        .filter(|word| !["null", "min", "s", "ms", "µs", "ns", ""].contains(word))
        .map(|word| word.trim_end_matches('s'))
        .collect()
}
