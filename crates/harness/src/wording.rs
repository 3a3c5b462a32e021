//! Words what `quorate` prints for the author of a test, who has methods and variables, not flags.
//!
//! This is the one place that looks into the text of our own messages. Only what the reader sees
//! depends on it, and a test of each kind of report fails if a flag gets through.

/// What a command's text says, and what a test says in its place.
pub(crate) struct Wording {
    /// The type whose methods the test calls.
    builder: &'static str,
    replacements: &'static [(&'static str, &'static str)],
}

/// For `quorate crash`.
pub(crate) const STORAGE: Wording = Wording {
    builder: "Storage",
    replacements: &[
        ("--disk-states", "Storage::disk_states"),
        ("--faults", "Storage::faults"),
        ("--file-system", "Storage::file_system"),
        ("--interrupt-recovery", "Storage::interrupt_recovery"),
        ("--samples", "Storage::samples"),
    ],
};

/// For `quorate run`.
pub(crate) const CLUSTER: Wording = Wording {
    builder: "Cluster",
    replacements: &[
        ("with --for ", "with QUORATE_FOR="),
        (", until --max-failures was reached", ""),
        ("; --verbose prints statistics", ""),
        (" (--verbose has all)", ""),
    ],
};

/// A test always ends at its first failure and begins anew, so lines with this advice are of no use.
const NEEDLESS_ADVICE: [&str; 3] =
    ["--max-failures has ended the sweep", " crash --resume ", " run --resume "];

/// Where a report ends a line with the name of its failure. Elsewhere the flag is part of a command.
const BEFORE_KNOWN_FAILURE: [&str; 2] = [" aside: ", "ignore   "];

impl Wording {
    pub(crate) fn apply(&self, printed: &str) -> String {
        printed.split_inclusive('\n').filter_map(|line| self.reword(line)).collect()
    }

    /// Returns `None` for a line that is of no use in a test.
    pub(crate) fn reword(&self, line: &str) -> Option<String> {
        // A report quotes the tested code's own output in this way, and that has to stay as it is.
        if line.trim_start().starts_with('|') {
            return Some(line.to_owned());
        }
        if NEEDLESS_ADVICE.iter().any(|advice| line.contains(advice)) {
            return None;
        }
        if let Some((before, value)) = line.split_once("--known-failure")
            && BEFORE_KNOWN_FAILURE.iter().any(|words| before.ends_with(words))
        {
            let word = value.trim_end_matches('\n');
            let name = unquoted(word.strip_prefix([' ', '=']).unwrap_or(word));
            let end = &value[word.len()..];
            return Some(format!("{before}{}::known_failure({name:?}){end}", self.builder));
        }
        let replace = |line: String, (old, new): &(&str, &str)| line.replace(old, new);
        Some(self.replacements.iter().fold(line.to_owned(), replace))
    }
}

/// The text of a word that is quoted for a shell.
fn unquoted(word: &str) -> String {
    let between = |start, end| word.strip_prefix(start)?.strip_suffix(end);
    if let Some(format) = between("\"$(printf '", "')\"") {
        return from_octal_escapes(format);
    }
    between("'", "'").map_or_else(|| word.to_owned(), |text| text.replace(r"'\''", "'"))
}

fn from_octal_escapes(format: &str) -> String {
    let mut parts = format.split('\\');
    let mut bytes = Vec::from(parts.next().unwrap_or_default());
    for (digits, rest) in parts.filter_map(|part| part.split_at_checked(3)) {
        bytes.extend(u8::from_str_radix(digits, 8));
        bytes.extend(rest.bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_known_failure_becomes_a_string_of_rust() {
        for (value, argument) in [
            (" NotReady", r#""NotReady""#),
            ("=-1", r#""-1""#),
            (r#" "$(printf 'a\011b\040\303\244')""#, r#""a\tb ä""#),
            (r#" 'key "a" isn'\''t there'"#, r#""key \"a\" isn't there""#),
        ] {
            let printed = format!("To set it aside: --known-failure{value}\nnext");
            let expected = format!("To set it aside: Cluster::known_failure({argument})\nnext");
            assert_eq!(CLUSTER.apply(&printed), expected);
        }
    }

    #[test]
    fn a_command_to_copy_keeps_its_flags() {
        let command = "quorate replay cluster.toml --known-failure=NotReady --seed 1\n";
        assert_eq!(CLUSTER.apply(command), command);
    }
}
