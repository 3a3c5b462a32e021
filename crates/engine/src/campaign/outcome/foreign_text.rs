//! Removes the values from text that is not ours, so that the failures of one bug read alike.
//!
//! This is a guess, and the last resort: a tested program's output and the `String` of a user's
//! invariant have no structure that we know. Our own failures have a [`Case`](crate::campaign::Case) instead.

/// Values without a digit.
const CONSTANTS: [&str; 5] = ["null", "None", "none", "true", "false"];
/// Words that continue a value or a list of values.
const UNITS_AND_CONJUNCTIONS: [&str; 7] = ["s", "ms", "µs", "us", "ns", "and", "or"];
/// Of a line that was shortened in its middle, this many words at each end count. The words next
/// to the cut depend on the lengths of the values.
const WORDS_AT_EACH_END: usize = 8;

/// Who wrote a text. That decides what in it is a value, and what names the bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// A user's invariant without a name. A word in quotes may be all that tells it from others.
    UnnamedInvariant,
    /// A user's invariant with a name. Quotes and square brackets enclose values.
    NamedInvariant,
    /// A user's judge of histories. Parentheses enclose operations too.
    Judge,
    /// A panic of Rust code, which ends with its source location in parentheses.
    Panic,
    /// A line that a tested program has printed.
    Output,
}

/// The part of a text that is not ours which stays the same from run to run. Never call this with
/// a message of quorate's own.
pub(crate) fn normalise(text: &str, source: Source) -> String {
    // What remains of a secret without its digits and signs could not be found later.
    let text = &*quorate_base::secrets::known().hide(text, "***");
    let without_data = |text: &str| without_values(&without_enclosed(text, ['[', ']']));
    match source {
        Source::UnnamedInvariant => without_numbers(text),
        Source::NamedInvariant => without_data(text),
        Source::Judge => {
            without_data(&without_enclosed(text.lines().next().unwrap_or_default(), ['(', ')']))
        }
        Source::Panic => match text.rsplit_once('(') {
            Some((_, place)) => place.trim_end_matches(')').to_owned(),
            None => without_data(text),
        },
        Source::Output => plain_words(text),
    }
}

/// The words without digits. The others are times, ids and places, which differ from run to run.
fn plain_words(line: &str) -> String {
    let words = line.split(|letter: char| !letter.is_alphanumeric());
    let mut words =
        Vec::from_iter(words.filter(|it| it.len() > 1 && !it.contains(char::is_numeric)));
    if line.contains('…') && words.len() > 2 * WORDS_AT_EACH_END {
        words.drain(WORDS_AT_EACH_END..words.len() - WORDS_AT_EACH_END);
    }
    words.join(" ")
}

/// Replaces by `#` what stands in quotes, or between these brackets.
fn without_enclosed(text: &str, [open, close]: [char; 2]) -> String {
    let mut outside = String::new();
    let mut depth = 0_usize;
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        let is_value = letter == '"' || letter == open;
        if depth == 0 {
            outside.push(if is_value { '#' } else { letter });
        }
        if letter == '"' {
            while let Some(quoted) = letters.next().filter(|quoted| *quoted != '"') {
                if quoted == '\\' {
                    letters.next();
                }
            }
        }
        depth = (depth + usize::from(letter == open)).saturating_sub(usize::from(letter == close));
    }
    outside
}

/// Replaces each value, and each list of values, by one `#`.
fn without_values(text: &str) -> String {
    let mut words: Vec<&str> = Vec::new();
    for word in text.split_whitespace() {
        let bare = word.trim_matches(|letter: char| !letter.is_alphanumeric() && letter != '#');
        let is_value = bare.is_empty()
            || bare.contains(|letter: char| letter.is_ascii_digit() || letter == '#')
            || CONSTANTS.contains(&bare);
        if words.last() != Some(&"#") || !is_value && !UNITS_AND_CONJUNCTIONS.contains(&bare) {
            words.push(if is_value { "#" } else { bare });
        }
    }
    words.join(" ")
}

/// Replaces each number by `#`.
fn without_numbers(text: &str) -> String {
    let mut blanked = String::with_capacity(text.len());
    for letter in text.chars() {
        match letter.is_ascii_digit() {
            true if blanked.ends_with('#') => {}
            true => blanked.push('#'),
            false => blanked.push(letter),
        }
    }
    blanked
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Asserts that the texts of each group become the same, and unlike those of any other group.
    #[track_caller]
    fn assert_groups(source: Source, groups: &[&[&str]]) {
        for (at, group) in groups.iter().enumerate() {
            let first = normalise(group[0], source);
            group.iter().for_each(|other| assert_eq!(first, normalise(other, source)));
            groups[..at].iter().for_each(|other| assert_ne!(first, normalise(other[0], source)));
        }
    }

    #[test]
    fn texts_that_differ_only_in_values_become_the_same() {
        let groups: [&[&str]; 4] = [
            &["n1 sent term 3, but 2 is on its disk", "n12 sent term 30, but 29 is on its disk"],
            &["n1 answered in term 3, but 2 is on its disk"],
            &["[n0, n1] are a quorum of 1 2 3 | 1 2", "[] are a quorum of 4"],
            &[
                "after 1.5 s without n0 and n2, \"a b\" is None",
                "after 9 ms without n1, \"\" is Some(2)",
            ],
        ];
        assert_groups(Source::NamedInvariant, &groups);
        let unnamed: [&[&str]; 2] = [&["\"total\" is 7", "\"total\" is 12"], &["\"owner\" is 7"]];
        assert_groups(Source::UnnamedInvariant, &unnamed);
    }

    #[test]
    fn panics_are_told_apart_by_their_place() {
        let groups: [&[&str]; 2] = [
            &["index 3 is gone (raft/log.rs:7:5)", "index 4 is gone (raft/log.rs:7:5)"],
            &["index 3 is gone (raft/log.rs:9:5)"],
        ];
        assert_groups(Source::Panic, &groups);
    }

    #[test]
    fn long_lines_of_output_are_told_apart_by_their_end() {
        let line =
            |cut: &str, error: &str| format!("{0} {cut}…{0} {error}", "some field ".repeat(20));
        let same = [line("fie", "no entry 7"), line("field", "no entry 12")];
        assert_groups(Source::Output, &[&[&same[0], &same[1]], &[&line("fie", "bad checksum")]]);
    }
}
