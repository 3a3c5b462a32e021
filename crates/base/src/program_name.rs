//! The words that start quorate, for the commands that it suggests on the terminal.
//!
//! A user who has not installed it types `cargo run --` or a path. Files always say `quorate`, since
//! they travel, and a seed has to give the same bytes however the program was started.

use std::sync::OnceLock;

/// The name of the installed program.
pub const INSTALLED: &str = "quorate";

static WORDS: OnceLock<String> = OnceLock::new();

/// Sets the words for this process, quoted for a shell. Only the first call counts.
pub fn set(words: String) {
    WORDS.get_or_init(|| words);
}

/// The words that start quorate here.
#[must_use]
pub fn quorate() -> &'static str {
    WORDS.get().map_or(INSTALLED, String::as_str)
}

/// Adapts a command that begins with `quorate`. Any other stays as it is.
#[must_use]
pub fn adapt(command: String) -> String {
    match command.split_once(' ') {
        Some((INSTALLED, arguments)) => format!("{} {arguments}", quorate()),
        _ => command,
    }
}
