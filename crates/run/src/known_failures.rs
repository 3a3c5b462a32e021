//! The names by which a user sets failures aside, and which failures a name stands for.
//!
//! What quorate names, such as a violation or an assertion, has to be given in full. What a program
//! has printed has no name, and varies. So there a name is a part of the line, with `*` for any text.

use quorate_engine::campaign::{Case, ClassifiedFailure};
use quorate_engine::trace::Entity;
use quorate_history::user_text::{printable, shell_word};

use crate::early_exit::quote;
use crate::test_template::CommandKind;

/// `abort` follows a message that says more than the signal does.
const SIGABRT: i32 = 6;
/// The signals by which the processor ends a program, with their numbers on Linux.
const SIGNALS: [(i32, &str); 6] = [
    (4, "SIGILL"),
    (5, "SIGTRAP"),
    (SIGABRT, "SIGABRT"),
    (7, "SIGBUS"),
    (8, "SIGFPE"),
    (11, "SIGSEGV"),
];

/// The error says what is wrong with a name, and its remedy.
pub(crate) fn check_name(name: &str) -> Result<(), [&'static str; 2]> {
    match name.contains(|it: char| it != '*' && !it.is_whitespace()) {
        true => Ok(()),
        false => Err([
            "this name would set each line of output aside",
            "give the name that the failure's report prints",
        ]),
    }
}

/// All that can name one failure.
#[derive(Debug)]
pub(crate) struct FailureNames {
    /// The most specific one comes first, and the violation last.
    exact: Vec<String>,
    /// The line that a program has printed, if the failure is about one.
    line: Option<String>,
    /// Whether that line tells the failure from others better than its names do.
    is_line_specific: bool,
}

impl FailureNames {
    pub(crate) fn of(failure: &ClassifiedFailure) -> FailureNames {
        let printed = failure.about.iter().find_map(|entity| match entity {
            Entity::Text(line) => Some(line.clone()),
            _ => None,
        });
        let mut names = FailureNames { exact: Vec::new(), line: None, is_line_specific: true };
        match &failure.case {
            Case::Assertion(message) => names.exact.push(message.clone()),
            Case::Anomaly(class) => names.exact.push(class.to_string()),
            Case::Foreign(_) => names.line = printed,
            Case::Exit { program, signal, .. } => {
                let known = SIGNALS.iter().find(|(number, _)| Some(*number) == *signal);
                names.exact.extend(known.map(|(_, name)| (*name).to_owned()));
                // The program of a node or a client has no name that a report prints.
                if CommandKind::of(program).is_some() {
                    names.exact.extend(names_of_command(program).map(str::to_owned));
                }
                names.line = printed;
                // The last line before a crash is just any line.
                names.is_line_specific = known.is_none_or(|(number, _)| *number == SIGABRT);
            }
            _ => {}
        }
        names.exact.push(failure.failure.violation.clone());
        names
    }

    pub(crate) fn include(&self, name: &str) -> bool {
        // A report shortens a long message, and the user may give either form.
        let shown = printable(&quote(name)).into_owned();
        self.exact.iter().any(|own| own == name || *own == shown)
            || self.line.as_ref().is_some_and(|line| is_part_of(name, line))
    }

    /// The sentence of a report that says how to set the failure aside.
    pub(crate) fn advice(&self) -> String {
        let pattern = self.line.as_deref().filter(|_| self.is_line_specific).map(without_values);
        let name = pattern.filter(|it| check_name(it).is_ok()).unwrap_or(self.exact[0].clone());
        // The command line would take such a name for a flag.
        let separator = if name.starts_with('-') { '=' } else { ' ' };
        format!("To set it aside: --known-failure{separator}{}", shell_word(name))
    }
}

/// The name of a command's file, and its whole path.
pub(crate) fn names_of_command(path: &str) -> impl Iterator<Item = &str> {
    path.rsplit('/').next().into_iter().chain([path])
}

/// `*` in the pattern stands for any text.
fn is_part_of(pattern: &str, line: &str) -> bool {
    pattern.split('*').try_fold(line, |rest, part| Some(rest.split_once(part)?.1)).is_some()
}

/// A pattern for a line, with `*` for each word that has a digit or was shortened.
fn without_values(line: &str) -> String {
    let is_value = |word: &str| word.contains(|it: char| it.is_ascii_digit() || it == '…');
    let words = line.split(' ').map(|word| if is_value(word) { "*" } else { word });
    let mut words = Vec::from_iter(words);
    words.dedup_by(|one, other| *one == "*" && *other == "*");
    words.join(" ").trim_matches(['*', ' ']).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::early_exit::{EarlyExit, LastLines, Symptom};

    fn names_of_exit(program: &str, signal: Option<i32>, printed: &str) -> FailureNames {
        let mut output = LastLines::default();
        printed.lines().for_each(|line| output.push(line));
        let symptom = Symptom::of_exit(String::new(), program, signal, &output);
        FailureNames::of(&EarlyExit::CommandFailed(symptom).into_failure().unwrap().unwrap())
    }

    #[test]
    fn a_name_is_exact_or_a_part_of_the_printed_line() {
        let names = names_of_exit("suite/anytime_audit", None, "panic: entry 17 of n2 is torn");
        for name in ["CommandFailed", "anytime_audit", "suite/anytime_audit", "entry * is torn"] {
            assert!(names.include(name), "{name}");
        }
        for name in ["Command", "anytime", "entry 18", "torn * entry", "SIGSEGV"] {
            assert!(!names.include(name), "{name}");
        }
    }

    #[test]
    fn the_advice_names_the_failure_without_its_values() {
        for (signal, printed, name) in [
            (None, "12:00:01 panic: entry 17 (0x11) is torn", "'panic: entry * is torn'"),
            (Some(11), "serving", "SIGSEGV"),
            (Some(SIGABRT), "fatal: no log", "'fatal: no log'"),
            (None, "404", "anytime_audit"),
            (None, "", "anytime_audit"),
        ] {
            let names = names_of_exit("suite/anytime_audit", signal, printed);
            assert_eq!(names.advice(), format!("To set it aside: --known-failure {name}"));
            assert!(names.include(name.trim_matches('\'')), "{name}");
        }
    }
}
