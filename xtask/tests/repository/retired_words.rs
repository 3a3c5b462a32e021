//! Keeps words of our own out of the manual and the program's output, where the field has one.
//!
//! Words that are also ordinary English, such as "mark" and "hold", are left to the reviewer.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use quorate_testing::markdown::{Part, parts};

/// The forms of each retired word, and what to say instead.
const RETIRED_WORDS: [(&[&str], &str); 10] = [
    (&["mend", "mends", "mended", "mending"], "fix"),
    (&["strike", "strikes", "struck"], "inject"),
    (&["runs otherwise", "ran otherwise", "went otherwise"], "diverge"),
    (&["parts here", "another course"], "diverge"),
    (&["empty run", "empty runs"], "vacuous run"),
    (&["blind run", "blind runs"], "unguided run"),
    (&["hunt", "hunts", "hunted"], "campaign"),
    (&["loss of power", "losses of power"], "power loss"),
    (&["a storm", "message storm", "storms"], "burst or runaway run"),
    (&["twin", "twins"], "passing run"),
];

/// The end of a reason for vacuous runs, which is a key in `campaign.json`.
const RELEASED_KEY: &str = " struck)";

#[test]
fn no_page_or_snapshot_has_a_retired_word() {
    let files = pages_and_snapshots(quorate_testing::repository());
    assert!(files.len() > 100, "the test found only {} files", files.len());
    let mut problems = Vec::new();
    for file in files {
        let text = fs::read_to_string(&file).expect("a page or a snapshot is text");
        problems.extend(problems_in(&text).iter().map(|it| format!("{}:{it}", file.display())));
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn retired_words_count_only_as_whole_words_of_prose() {
    let page = "Amend `twin` [it](twin.rs).\n```sh\nhunt\n```\nA Loss of power.";
    assert_eq!(problems_in(page), ["5: say 'power loss' instead of 'loss of power'"]);
}

/// Only those that git has, since a vendored README may say what it likes. So may test data.
fn pages_and_snapshots(root: &Path) -> Vec<PathBuf> {
    let mut git = Command::new("git");
    git.current_dir(root).args(["ls-files", "-z", "*.md", "*.snap", ":!*/testdata/*"]);
    let names = String::from_utf8(git.output().expect("git starts").stdout).expect("it is text");
    names.split('\0').map(|name| root.join(name)).filter(|path| path.is_file()).collect()
}

/// A message for each retired word outside of code, with the number of its line.
fn problems_in(text: &str) -> Vec<String> {
    let mut problems = Vec::new();
    for (number, part) in parts(text) {
        let Part::Prose(line) = part else { continue };
        if line.contains(RELEASED_KEY) {
            continue;
        }
        let prose = format!(" {} ", words_of(line).join(" ").to_lowercase());
        for (forms, instead) in RETIRED_WORDS {
            let found = forms.iter().filter(|form| prose.contains(&format!(" {form} ")));
            problems
                .extend(found.map(|form| format!("{number}: say '{instead}' instead of '{form}'")));
        }
    }
    problems
}

/// The words outside of backticks. A path or an identifier stays one word.
fn words_of(line: &str) -> Vec<&str> {
    let words = line.split('`').step_by(2).flat_map(|prose| prose.split([' ', ']', '\'']));
    words.map(|word| word.trim_matches(|it: char| !it.is_alphanumeric())).collect()
}
