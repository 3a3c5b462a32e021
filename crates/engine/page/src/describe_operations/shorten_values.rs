//! Shortens long keys and values.

/// Longer strings lose their middle, since they usually differ at their ends.
const MAX_CHARS: usize = 24;

/// Replaces the middle of a long string by an ellipsis.
pub(crate) fn short(text: &str) -> String {
    let length = text.chars().count();
    if length <= MAX_CHARS {
        return text.to_owned();
    }
    let half = (MAX_CHARS - 1) / 2;
    let start: String = text.chars().take(half).collect();
    let end: String = text.chars().skip(length - half).collect();
    format!("{start}…{end}")
}
