//! Patterns of paths, and the pattern that stands for all paths which a program makes in one way.

use std::path::Path;

use wildmatch::WildMatchPattern;

/// `mkstemp` draws six characters, and its likes in other languages draw more.
const MIN_RANDOM_LEN: usize = 6;
/// The shortest part of a UUID.
const MIN_HEX_LEN: usize = 4;
/// Shorter runs of letters between two capitals are far likelier to be drawn than to be words.
const MIN_WORD_LEN: usize = 4;

/// Whether a path ends with the names of a pattern, in which `*` is any part of one name. A pattern
/// that begins with a slash has to match all of it.
pub fn matches(pattern: &str, path: &Path) -> bool {
    let path = path.to_string_lossy();
    let mut names = path.rsplit('/');
    pattern.rsplit('/').all(|part| names.next().is_some_and(|name| name_matches(part, name)))
}

pub(crate) fn name_matches(pattern: &str, name: &str) -> bool {
    // No name has a NUL, so `?` stands for itself.
    WildMatchPattern::<'*', '\0'>::new(pattern).matches(name)
}

/// The path with `*` for its numbered, hashed and random parts. It always [`matches()`] the path.
///
/// A random name that happens to look like a word gets a shape of its own, which only costs runs.
pub fn shape_of(path: &Path) -> String {
    Vec::from_iter(path.to_string_lossy().split('/').map(shape_of_name)).join("/")
}

fn shape_of_name(name: &str) -> String {
    // Stores of hashed files spread them over folders that are named by one byte.
    if name.len() == 2 && is_hex(name) && name != "db" {
        return "*".to_owned();
    }
    if let Some((stem, drawn)) = name.split_once("tmp")
        && drawn.len() >= MIN_RANDOM_LEN
    {
        return format!("{}tmp*", shape_of_name(stem));
    }
    let is_separator = |it: char| !it.is_ascii_alphanumeric();
    let mut shape = String::new();
    for part in name.split_inclusive(is_separator) {
        let token = part.trim_end_matches(is_separator);
        let word = fixed_start(token);
        shape.push_str(word);
        if word != token {
            push_wildcard(&mut shape);
        }
        shape.push_str(&part[token.len()..]);
    }
    shape
}

/// A date, a version or a UUID becomes one wildcard, however many parts it has.
fn push_wildcard(shape: &mut String) {
    let stem = shape.trim_end_matches(['-', '_', '.', ':']);
    if stem.ends_with('*') { shape.truncate(stem.len()) } else { shape.push('*') }
}

/// The word with which a run of letters and digits begins, if at most a number follows it.
fn fixed_start(token: &str) -> &str {
    let word = token.trim_end_matches(|it: char| it.is_ascii_digit());
    let is_hash = token.len() >= MIN_HEX_LEN && is_hex(token);
    if is_word(word) && !is_hash { word } else { "" }
}

fn is_hex(text: &str) -> bool {
    text.bytes().all(|it| it.is_ascii_hexdigit())
}

/// Whether it is in capitals, in small letters, or in camel case.
fn is_word(text: &str) -> bool {
    let mut after_capitals = text.split(|it: char| it.is_ascii_uppercase()).skip(1);
    let has_words = after_capitals.all(|rest| 1 + rest.len() >= MIN_WORD_LEN);
    text.bytes().all(|it| it.is_ascii_uppercase() || has_words && it.is_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_varies_in_a_path_becomes_a_wildcard() {
        for (path, shape) in [
            ("/db/Cargo.toml", "/db/Cargo.toml"),
            ("/tmp/state.tmp", "/tmp/state.tmp"),
            ("/größe/UserList.java", "/größe/UserList.java"),
            ("/MANIFEST-000012", "/MANIFEST-*"),
            ("/part7/00000000000000af-0000000000000001.wal", "/part*/*.wal"),
            ("/objects/fe/9c01d2", "/objects/*/*"),
            ("/objects/3a/tmp_obj_qwerty", "/objects/*/tmp*"),
            ("/.tmpAb3xYz/tmpk_wzqhra", "/.tmp*/tmp*"),
            ("/notes.txt.kQzPwa", "/notes.txt.*"),
            ("/123e4567-abcd-12d3-a456-426614174000.json", "/*.json"),
            ("/2027-01-02T10_00_01_123Z-debug-0.log", "/*-debug-*.log"),
        ] {
            assert_eq!(shape_of(path.as_ref()), shape);
            assert!(matches(shape, path.as_ref()), "{shape}");
        }
    }

    #[test]
    fn a_pattern_matches_whole_names_at_the_end_of_a_path() {
        let path = Path::new("/data/wal/12.log");
        for pattern in ["12.log", "*.log", "wal/*", "/data/*/1*2*g"] {
            assert!(matches(pattern, path), "{pattern}");
        }
        for pattern in ["2.log", "wal", "data/*.log", "/wal/*", "12.l*log", ""] {
            assert!(!matches(pattern, path), "{pattern}");
        }
    }
}
