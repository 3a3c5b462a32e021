//! Renders runs of the binary for snapshots: the command line, standard output, standard error and
//! the exit code.
//!
//! A snapshot has to be the same on every machine and at every commit, so filters replace what
//! varies by a name in brackets. After a change of the output, `cargo insta review` shows the
//! differences, and accepts them.

use std::fmt::{self, Write as _};

use regex_lite::Regex;

use crate::common::{Run, Workdir};

/// Patterns, and what replaces their matches.
type Filters = [(&'static str, &'static str)];

/// What depends on the build, or on the speed of the machine.
const BUILD_AND_REAL_TIME: &Filters = &[
    (r"\S+ \(quorate \d[^)]*\)", "[COMMIT] (quorate [VERSION])"),
    (r"(operations?), \d[^)]*s\)", "$1, [TIME])"),
    (r"simulated in .* of processor time", "simulated in [TIME] ([TIME] of processor time"),
    (r"(?m)(variants? of the schedule), in .*$", "$1, in [TIME]"),
    (r"(?m)(steps? deep|walks? of up to \S+), in .*$", "$1, in [TIME]"),
];

/// On a slow or busy machine, a command says how far it has got.
const PROGRESS: &Filters = &[(r"(?m)^after \d+ s: .*\n", "")];

/// The host of the tests may have a low limit, or lack a facility that has a fallback. Its shell
/// may be any.
const HOST: &Filters = &[
    (r"(?m)^warning: (this machine does not let|ulimit -|vm\.overcommit).*\n", ""),
    (r"(?m)^(  \| )/bin/sh: .*exec: .*not found$", "$1[THE SHELL'S WORDS]"),
];

/// What depends on the course of a simulated run. For `sim` that changes with the core, and for
/// `run` with the host's shell and libraries.
const COURSE_OF_A_RUN: &Filters = &[
    (r"(?ms)^(Shrunk in|Not shrunk:) .*?\n\npage ", "$1 [SCHEDULE AND STEPS]\n\npage "),
    // These lines say whether the failure happens on ext4 too.
    (r"(?m)^  (A loss of power has|.*\bext4\b).*\n", ""),
    (r"at [\d.]+ s, step \d+", "at [TIME], step [N]"),
    (r"\S+ operations?, (\S+ steps?, \S+ determinism checks?)", "[N] operations, $1"),
    (r"\S+ steps?, \S+ determinism checks?", "[N] steps, [N] determinism checks"),
    (r"[\d,]+ steps? in .* of simulated time", "[N] steps in [TIME] of simulated time"),
    (r"(?m)^( +)\d.* simulated in", "$1[TIME] simulated in"),
    (r"\b\d[\d.]*\.\.\d[\d.]*", "[RANGE]"),
    (r"(?m)^faults {7}took effect: .*\n( {13}.*\n)*", ""),
    (r"(?m)^(work {9})[\d,]+ of (the workload's )?[\d,]+ ", "$1[N] of $2[N] "),
    // `quorate test` has these lines only if the program has debug information.
    (r"(?m)^covered  \S.*\n( {9}.*\n)*", ""),
    (r"(?m)^covered .*(\n {13}.*)*", "covered      [COVERAGE]"),
    (r"(?m)^measured .*", "measured     [FIGURES]"),
    (r"(?m)^(trace +(the same|different): )\w+", "$1[HASH]"),
];

impl fmt::Display for Run {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted =
            |word: &String| if word.contains(' ') { format!("'{word}'") } else { word.clone() };
        let command = Vec::from_iter(self.words.iter().map(quoted)).join(" ");
        let mut text = format!("$ {command}\n{}", self.stdout);
        let stderr = filtered(filtered(self.stderr.clone(), PROGRESS), HOST);
        if !stderr.is_empty() {
            write!(text, "--- stderr\n{stderr}")?;
        }
        writeln!(text, "--- exit code {}", self.code)?;
        if let Some(folder) = &self.folder {
            // The program may have resolved the links in the path.
            for path in folder.canonicalize().iter().chain([folder]) {
                text = text.replace(&path.display().to_string(), "[FOLDER]");
            }
        }
        f.write_str(&filtered(text, BUILD_AND_REAL_TIME))
    }
}

/// Several runs, one after another.
pub(crate) fn transcript(runs: impl IntoIterator<Item = Run>) -> String {
    Vec::from_iter(runs.into_iter().map(|run| run.to_string())).join("\n")
}

/// A [`transcript`] of simulations, without what depends on their course.
pub(crate) fn outline(runs: impl IntoIterator<Item = Run>) -> String {
    filtered(transcript(runs), COURSE_OF_A_RUN)
}

/// The [`transcript`] of commands that have to exit with 2, and leave standard output empty.
pub(crate) fn refusals(workdir: &Workdir, commands: &[&str]) -> String {
    transcript(commands.iter().map(|args| workdir.run(args).expect_refusal()))
}

fn filtered(text: String, filters: &Filters) -> String {
    filters.iter().fold(text, |text, (pattern, replacement)| {
        let pattern = Regex::new(pattern).expect("the filter is a regular expression");
        pattern.replace_all(&text, *replacement).into_owned()
    })
}
