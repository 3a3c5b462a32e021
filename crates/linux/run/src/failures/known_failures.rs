//! The names by which a user sets failures aside, and which failures a name stands for.
//!
//! What quorate names, such as a violation or an assertion, has to be given in full. What a program
//! has printed varies, so there a name is a pattern. It has to match the whole text, since a part of
//! one failure's text is often a part of another's too.

use std::sync::LazyLock;

use quorate_base::advice::KnownFailure;
use quorate_base::user_text::printable;
use quorate_engine::campaign::{Case, Failure};
use quorate_engine::trace::Entity;
use regex_lite::Regex;

use crate::failures::assertion::Assertion;
use crate::failures::early_exit::quote;
use crate::workloads::test_template::CommandKind;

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

/// What `#` stands for: a number, also a hexadecimal one, or several as in a time or an address.
const NUMBERS: &str = r"(?:\b(?:0x)?[0-9a-f]*\d[0-9a-f]*\b|\d+)(?:[-:.][0-9a-f]*\d[0-9a-f]*)*";
/// The programs of nodes and clients have these names unless the cluster file gives them others.
const UNNAMED_PROGRAMS: [&str; 2] = ["node", "client"];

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
    exact: Vec<String>,
    /// The line that a program has printed, or the words for its end.
    text: Option<String>,
    /// The name that stands for the fewest other failures.
    narrowest: String,
    /// Whether even that name cannot tell the causes of such failures apart.
    is_only_kind: bool,
}

impl FailureNames {
    pub(crate) fn of(failure: &Failure) -> FailureNames {
        let violation = &failure.violation;
        let printed = failure.about.iter().find_map(|entity| match entity {
            Entity::Text(line) => Some(line.trim()),
            _ => None,
        });
        let mut names = FailureNames {
            exact: vec![violation.clone()],
            text: None,
            narrowest: violation.clone(),
            is_only_kind: true,
        };
        match &failure.signature().case {
            Case::Assertion(message) => {
                // A test's name stands for all of its assertions.
                names
                    .exact
                    .extend(Assertion::of_case(violation, message).map(|it| it.test.to_owned()));
                // A mistake that `quorate crash` has found can be set aside for one file.
                names.exact.extend(failure.about.iter().filter_map(|entity| match entity {
                    Entity::File(path) => Some(format!("{message}:{path}")),
                    _ => None,
                }));
                // A check may tell the failures apart that `quorate crash` cannot explain, and
                // hangs are told apart by their places.
                let kind = message.split_once(':').map(|(kind, _)| kind.to_owned());
                names.exact.extend(kind.filter(|kind| kind == "unexplained" || kind == "hang"));
                names.add_exact(message.clone());
                names.is_only_kind = false;
            }
            Case::Anomaly(class) => names.add_exact(class.to_string()),
            Case::Foreign(_) => names.add_text(&[], printed.unwrap_or_default()),
            Case::Exit { program, signal, .. } => {
                let code = failure.about.iter().find_map(|entity| match entity {
                    Entity::ExitCode(code) => Some(format!("exit code {code}")),
                    _ => None,
                });
                names.add_exit(program, code, *signal, printed.unwrap_or_default());
            }
            _ => {}
        }
        names
    }

    fn add_exact(&mut self, name: String) {
        self.narrowest.clone_from(&name);
        self.exact.push(name);
    }

    fn add_exit(&mut self, program: &str, code: Option<String>, signal: Option<i32>, error: &str) {
        let known = SIGNALS.iter().find(|(number, _)| Some(*number) == signal);
        let signal_name = known.map(|(_, name)| (*name).to_owned());
        self.exact.extend(signal_name.clone());
        if CommandKind::of(program).is_some() {
            self.exact.extend(names_of_command(program).map(str::to_owned));
        }
        let status = code.or(signal_name).or(signal.map(|number| format!("signal {number}")));
        // This goes by the signature, which is the same for a program that is really called `node`.
        // Repro files and users' settings hold the resulting names.
        let who = program.strip_suffix("/node").unwrap_or(program);
        let who = Some(who).filter(|_| !UNNAMED_PROGRAMS.contains(&program));
        // The last line before a crash is just any line.
        let is_crash = known.is_some_and(|(number, _)| *number != SIGABRT);
        let labels = Vec::from_iter(who.into_iter().chain(status.as_deref()));
        self.add_text(&labels, if is_crash { "" } else { error });
        self.is_only_kind |= is_crash;
    }

    /// The numbers in the `labels` tell failures apart, while those in `printed` vary.
    fn add_text(&mut self, labels: &[&str], printed: &str) {
        let join = |last: &str| {
            let parts = labels.iter().copied().chain([last]).filter(|part| !part.is_empty());
            Vec::from_iter(parts).join(": ")
        };
        self.text = Some(join(printed));
        let pattern = join(&pattern_for(printed));
        if check_name(&pattern).is_ok() {
            self.narrowest = pattern;
            self.is_only_kind = false;
        }
    }

    pub(crate) fn include(&self, name: &str) -> bool {
        // A report shortens a long message, and the user may give either form.
        let shown = printable(&quote(name)).into_owned();
        self.exact.iter().any(|own| own == name || *own == shown)
            || self.text.as_ref().is_some_and(|text| matches_whole(name.trim(), text))
    }

    /// The name that a report advises.
    pub(crate) fn narrowest(&self) -> KnownFailure {
        KnownFailure { name: self.narrowest.clone(), is_whole_kind: self.is_only_kind }
    }
}

/// The name of a command's file, and its whole path.
pub(crate) fn names_of_command(path: &str) -> impl Iterator<Item = &str> {
    path.rsplit('/').next().into_iter().chain([path])
}

/// In the pattern, `*` stands for any text, `#` for [`NUMBERS`] or itself, and `\*` for a star.
pub(crate) fn matches_whole(pattern: &str, text: &str) -> bool {
    let translate = |part: &str| {
        let pieces = part.split('*').map(|piece| {
            let literals = Vec::from_iter(piece.split('#').map(regex_lite::escape));
            literals.join(&format!("(?:#|{NUMBERS})"))
        });
        Vec::from_iter(pieces).join(".*")
    };
    let expression = Vec::from_iter(pattern.split(r"\*").map(translate)).join(r"\*");
    Regex::new(&format!("^{expression}$")).is_ok_and(|regex| regex.is_match(text))
}

/// A pattern for a line with any numbers, and with any text where it was shortened or has a secret.
pub(crate) fn pattern_for(line: &str) -> String {
    static VALUE: LazyLock<Regex> = LazyLock::new(|| Regex::new(NUMBERS).expect("it is valid"));
    let pattern_for_word = |word: &str| match word.contains('…') {
        true => "*".to_owned(),
        false => VALUE.replace_all(word, "#").replace('*', r"\*"),
    };
    let line = quorate_base::secrets::known().hide(line, "…");
    Vec::from_iter(line.split(' ').map(pattern_for_word)).join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failures::early_exit::{EarlyExit, LastLines, Symptom};

    fn names_of_exit(program: &str, signal: Option<i32>, printed: &str) -> FailureNames {
        let mut output = LastLines::default();
        printed.lines().for_each(|line| output.push(line));
        let symptom = Symptom::of_exit(String::new(), program, signal, &output);
        FailureNames::of(&EarlyExit::CommandFailed(symptom).into_failure().unwrap().unwrap())
    }

    #[test]
    fn a_name_is_exact_or_a_pattern_for_the_whole_text() {
        let names = names_of_exit("suite/anytime_audit", None, "panic: entry 17 of n2 is torn");
        for name in ["CommandFailed", "anytime_audit", "suite/anytime_audit", "*17 of n# is torn"] {
            assert!(names.include(name), "{name}");
        }
        for name in ["Command", "anytime", "*entry 18*", "torn", "*entry # is torn", "SIGSEGV"] {
            assert!(!names.include(name), "{name}");
        }
    }

    #[test]
    fn the_advice_names_the_program_its_end_and_its_error() {
        for (program, signal, printed, what, name) in [
            ("node", None, "panic: entry 17 (0x1f) is torn", "it", "'panic: entry # (#) is torn'"),
            ("node", Some(11), "serving", "all of its kind", "SIGSEGV"),
            ("db2/node", Some(11), "serving", "all of its kind", "'db2: SIGSEGV'"),
            (
                "db/agent",
                Some(SIGABRT),
                "fatal: no log",
                "it",
                "'db/agent: SIGABRT: fatal: no log'",
            ),
            ("client", Some(9), "", "it", "'signal 9'"),
        ] {
            let names = names_of_exit(program, signal, printed);
            let advice = names.narrowest().advice().unwrap();
            assert_eq!(advice, format!("To set {what} aside: --known-failure {name}"));
            assert!(names.include(name.trim_matches('\'')), "{name}");
        }
    }

    #[test]
    fn the_pattern_for_a_line_matches_other_numbers_and_no_other_words() {
        for [line, same, other] in [
            ["BUG", "BUG", "-- BUG: a lost write"],
            ["12:00:01.5 BUG", "9:15:00.25 BUG", "12:00:01.5 another BUG"],
            ["BUG in 7", "BUG in 3fa9", "BUG in 7 of the log"],
            ["BUG at log.rs:7:5", "BUG at log.rs:8:1", "BUG at net.rs:7:5"],
            ["bad Utf8 from n1", "bad Utf8 from n2", "bad Base64 from n1"],
            ["** BUG #4 **", "** BUG #5 **", "** another BUG #4 **"],
            [r"BUG: (a|b)+ \*", r"BUG: (a|b)+ \*", r"BUG: a \*"],
        ] {
            let pattern = pattern_for(line);
            let matches = [line, same, other].map(|text| matches_whole(&pattern, text));
            assert_eq!(matches, [true, true, false], "{pattern}");
        }
    }
}
