//! Keeps words of our own out of the names of files, types and constants, where the field has one.

use quorate_testing::rust_files;

/// Each banned word, and what to say instead.
const BANNED_WORDS: [(&str, &str); 10] = [
    ("books", "shadow"),
    ("corked", "buffered"),
    ("fate", "outcome"),
    ("grounds", "preconditions"),
    ("least", "min"),
    ("most", "max"),
    ("patience", "timeout"),
    ("relief", "recovery"),
    ("room", "credit, free space or budget"),
    ("told", "sent or notified"),
];

#[test]
fn no_name_has_a_banned_word() {
    let root = quorate_testing::repository();
    let files = ["benches", "crates", "tests", "xtask/src"]
        .map(|folder| rust_files(&root.join(folder)))
        .concat();
    assert!(files.len() > 100, "the test found only {} files", files.len());
    let mut problems = Vec::new();
    for file in &files {
        let source = std::fs::read_to_string(file).expect("a source file is readable");
        let path = file.strip_prefix(root).expect("it is in the project").to_string_lossy();
        for name in declared_names(&source).into_iter().chain([&*path]) {
            if let Some((word, instead)) = banned_word(name) {
                problems.push(format!("{path}: {name}: say {instead} instead of {word}"));
            }
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
}

#[test]
fn banned_words_are_found_as_whole_words() {
    let source = "pub(crate) struct WatchRoom;\nconst AT_MOST: u8;\nenum Almost {}";
    let mut names = declared_names(source);
    names.retain(|name| banned_word(name).is_some());
    assert_eq!(names, ["WatchRoom", "AT_MOST"]);
}

/// The names of the types and constants that `source` declares.
fn declared_names(source: &str) -> Vec<&str> {
    let mut names = Vec::new();
    for line in source.lines().map(str::trim) {
        let mut words = line.split([' ', ':', ';', '<']).skip_while(|word| word.starts_with("pub"));
        let keyword = words.next().unwrap_or_default();
        if ["const", "enum", "static", "struct", "trait", "type"].contains(&keyword) {
            names.extend(words.next().and_then(|name| name.split('(').next()));
        }
    }
    names
}

/// The first banned word in a path, or in a name in snake or camel case.
fn banned_word(name: &str) -> Option<(&'static str, &'static str)> {
    let mut spaced = String::new();
    for letter in name.chars() {
        if letter.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        spaced.push(if letter.is_alphabetic() { letter } else { ' ' });
    }
    let has = |banned: &str| spaced.split(' ').any(|word| word.eq_ignore_ascii_case(banned));
    BANNED_WORDS.into_iter().find(|(banned, _)| has(banned))
}
