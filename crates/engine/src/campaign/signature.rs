//! The signatures by which failures are grouped: a bug that a thousand seeds meet is one line of a
//! report, and shrinking does not turn it into another.

use super::{Failure, FailureKind};

/// Values without a digit.
const CONSTANTS: [&str; 5] = ["null", "None", "none", "true", "false"];
/// Words that continue a value or a list of values.
const UNITS_AND_CONJUNCTIONS: [&str; 7] = ["s", "ms", "µs", "us", "ns", "and", "or"];
/// What follows these in a sentence of the checker tells nothing more about the anomaly.
const AFTERTHOUGHTS: [&str; 3] = ["; ", ", whichever ", ", while "];
/// The checker's ways to say that no order explains the answers of a register. Which one it takes
/// depends on the operations around the anomaly.
const NO_ORDER: [&str; 3] =
    ["order of the operations", "answered # after operation", "completed after operation"];

impl Failure {
    /// The part that failures of one bug have in common, as far as a campaign can tell: the
    /// violation, and the message without its values.
    #[must_use]
    pub fn signature(&self) -> String {
        let Failure { kind, violation, message, .. } = self;
        let detail = match (kind, message.rsplit_once('(')) {
            _ if self.is_nondeterminism() => return violation.clone(),
            (FailureKind::Undecided | FailureKind::Storm, _) => return violation.clone(),
            (FailureKind::History, _) => anomaly(message.lines().next().unwrap_or_default()),
            // A panic's message ends with its source location.
            (FailureKind::Panic, Some((_, location))) => location.to_owned(),
            // Only the message tells unnamed invariants apart, perhaps by a name in quotes.
            _ if violation == Failure::INVARIANT => without_numbers(message),
            _ => without_values(&without_enclosed(message, ['[', ']'])),
        };
        format!("{violation}: {detail}")
    }
}

/// The kind of anomaly that a sentence of the checker describes.
fn anomaly(sentence: &str) -> String {
    // The sentence about an anomaly of transactions follows its name.
    if let Some((name, _)) = sentence.split_once(": ").filter(|(name, _)| !name.contains(' ')) {
        return without_enclosed(name, ['(', ')']);
    }
    // Operations stand in parentheses.
    let text = without_enclosed(&without_enclosed(sentence, ['(', ')']), ['[', ']']);
    let end = AFTERTHOUGHTS.iter().filter_map(|start| text.find(start)).min();
    let text = without_values(&text[..end.unwrap_or(text.len())]);
    if NO_ORDER.iter().any(|words| text.contains(words)) {
        return "no order explains the answers".to_owned();
    }
    // A contradiction names any number of operations after its colon.
    text.split(" about what ").next().unwrap_or_default().to_owned()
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

    /// Asserts that the messages of each group share a signature, which no other group has.
    #[track_caller]
    fn assert_groups(kind: FailureKind, violation: &str, groups: &[&[&str]]) {
        let signature = |text: &str| Failure::new(kind, violation, "", text.to_owned()).signature();
        for (at, group) in groups.iter().enumerate() {
            group.iter().for_each(|other| assert_eq!(signature(group[0]), signature(other)));
            groups[..at]
                .iter()
                .for_each(|other| assert_ne!(signature(group[0]), signature(other[0])));
        }
    }

    #[test]
    fn failures_that_differ_only_in_values_have_one_signature() {
        let groups: [&[&str]; 4] = [
            &["n1 sent term 3, but 2 is on its disk", "n12 sent term 30, but 29 is on its disk"],
            &["n1 answered in term 3, but 2 is on its disk"],
            &["[n0, n1] are a quorum of 1 2 3 | 1 2", "[] are a quorum of 4"],
            &[
                "after 1.5 s without n0 and n2, \"a b\" is None",
                "after 9 ms without n1, \"\" is Some(2)",
            ],
        ];
        assert_groups(FailureKind::Invariant, "Named", &groups);
        let unnamed: [&[&str]; 2] = [&["\"total\" is 7", "\"total\" is 12"], &["\"owner\" is 7"]];
        assert_groups(FailureKind::Invariant, Failure::INVARIANT, &unnamed);
    }

    #[test]
    fn panics_are_told_apart_by_their_place() {
        let groups: [&[&str]; 2] = [
            &["index 3 is gone (raft/log.rs:7:5)", "index 4 is gone (raft/log.rs:7:5)"],
            &["index 3 is gone (raft/log.rs:9:5)"],
        ];
        assert_groups(FailureKind::Panic, "Panic", &groups);
    }

    #[test]
    fn histories_are_told_apart_by_their_anomaly() {
        let groups: [&[&str]; 7] = [
            &[
                r#"operation 9 (watch "a)") was not told of key "a\"bc" (put (7))"#,
                r#"operation 12 (watch from "b") was not told of key "x"; the rest fits without 3"#,
            ],
            &[r#"operation 9 (watch "a") was told twice of key "abc""#],
            &["G1c: T1 and T2 form a cycle", "G1c: T3, T4 and T5 do"],
            &["G0: T1 and T2 form a cycle"],
            &[
                r#"operation 4 (read "z") answered null after operation 3 (write "z" = 4) completed"#,
                r#"no order of the operations on "k" explains all answers: none gets further"#,
            ],
            &[r#"operation 4 (read "z") answered 7, which nobody had begun to write"#],
            &[r#"operation 4 (read "z") answered 7, which only operation 2 was to write"#],
        ];
        assert_groups(FailureKind::History, "linearizability", &groups);
    }
}
