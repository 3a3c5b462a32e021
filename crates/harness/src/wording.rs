//! Words what `quorate` prints for the author of a test, who has methods and variables, not flags.

/// What a command's text says, and what a test says in its place.
pub(crate) struct Wording(&'static [(&'static str, &'static str)]);

/// For `quorate crash`.
pub(crate) const STORAGE: Wording = Wording(&[
    ("--disk-states", "Storage::disk_states"),
    ("--faults", "Storage::faults"),
    ("--file-system", "Storage::file_system"),
    ("--interrupt-recovery", "Storage::interrupt_recovery"),
    ("--known-failure", "Storage::known_failure"),
    ("--samples", "Storage::samples"),
]);

/// For `quorate run`.
pub(crate) const CLUSTER: Wording = Wording(&[
    ("--known-failure", "Cluster::known_failure"),
    ("with --for ", "with QUORATE_FOR="),
    (", until --max-failures was reached", ""),
    ("; --verbose prints statistics", ""),
    (" (--verbose has all)", ""),
]);

/// A test always ends at its first failure and begins anew, so lines with this advice are of no use.
const NEEDLESS_ADVICE: [&str; 3] =
    ["--max-failures has ended the sweep", " crash --resume ", " run --resume "];

impl Wording {
    pub(crate) fn apply(&self, printed: &str) -> String {
        printed.split_inclusive('\n').filter_map(|line| self.reword(line)).collect()
    }

    fn reword(&self, line: &str) -> Option<String> {
        // A report quotes the tested code's own output in this way, and that has to stay as it is.
        if line.trim_start().starts_with('|') {
            return Some(line.to_owned());
        }
        let line = self.0.iter().fold(line.to_owned(), |line, (old, new)| line.replace(old, new));
        NEEDLESS_ADVICE.iter().all(|advice| !line.contains(advice)).then_some(line)
    }
}
