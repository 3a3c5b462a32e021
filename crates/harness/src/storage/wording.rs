//! Words what `quorate crash` prints for the author of a test, who has methods instead of flags.

/// Each flag that a test can set, and the method that does so.
const METHODS: [(&str, &str); 6] = [
    ("--disk-states", "Storage::disk_states"),
    ("--faults", "Storage::faults"),
    ("--file-system", "Storage::file_system"),
    ("--interrupt-recovery", "Storage::interrupt_recovery"),
    ("--known-failure", "Storage::known_failure"),
    ("--samples", "Storage::samples"),
];
/// A test always ends at its first failure and sweeps anew, so lines about these are of no use.
const FLAGS_WITHOUT_METHOD: [&str; 2] = ["--max-failures", "--resume"];

/// Names the methods in the place of their flags.
pub(super) fn with_methods(printed: &str) -> String {
    printed.split_inclusive('\n').filter_map(reworded).collect()
}

fn reworded(line: &str) -> Option<String> {
    // A report quotes the engine's own output in this way, and that has to stay as it is.
    if line.trim_start().starts_with('|') {
        return Some(line.to_owned());
    } else if FLAGS_WITHOUT_METHOD.iter().any(|flag| line.contains(flag)) {
        return None;
    }
    Some(METHODS.iter().fold(line.to_owned(), |line, (flag, method)| line.replace(flag, method)))
}
