//! The words of a command, as a line for the shell and as a name.

use quorate_base::user_text::single_quoted;

/// Longer names would make long paths of failures.
const MAX_NAME_CHARACTERS: usize = 80;

pub fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

/// The words as a line for `/bin/sh`, which lacks the `$'…'` in which we show newlines to people.
pub fn shell_line(words: &[String]) -> String {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "_-./=:,+@".contains(it);
    let quoted = |word: &String| match !word.is_empty() && word.chars().all(is_plain) {
        true => word.clone(),
        false => single_quoted(word),
    };
    Vec::from_iter(words.iter().map(quoted)).join(" ")
}

/// What can name a folder of a text, if anything.
pub fn folder_name(text: &str) -> Option<String> {
    let parts = text.split(|it: char| !it.is_alphanumeric() && !"_.".contains(it));
    let joined = Vec::from_iter(parts.filter(|it| !it.trim_matches('.').is_empty())).join("-");
    (!joined.is_empty()).then(|| joined.chars().take(MAX_NAME_CHARACTERS).collect())
}
