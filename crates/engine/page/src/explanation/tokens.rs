//! Splits a program's text into words and values, so that texts can be compared without any
//! knowledge of the program.

/// A shape has at most so many words. Further ones are mostly data, such as the rows of a table.
const MAX_WORDS_OF_SHAPE: usize = 12;
/// A word of at least so many letters from `a` to `f` is taken for a part of a random id.
const MIN_HEX_LETTERS: usize = 4;

/// The words and values of a text. A time, a date or a decimal fraction stays in one piece.
pub(super) fn of(text: &str) -> impl Iterator<Item = &str> {
    let bytes = text.as_bytes();
    let is_digit = move |at: usize| bytes.get(at).is_some_and(u8::is_ascii_digit);
    let is_part = move |at: usize| match bytes[at] {
        b'.' | b':' | b'-' => at > 0 && is_digit(at - 1) && is_digit(at + 1),
        byte => byte.is_ascii_alphanumeric() || !byte.is_ascii(),
    };
    let mut end = 0;
    std::iter::from_fn(move || {
        let start = (end..bytes.len()).find(|at| is_part(*at))?;
        end = (start..bytes.len()).find(|at| !is_part(*at)).unwrap_or(bytes.len());
        Some(&text[start..end])
    })
}

/// Where a text has a phrase, other than inside a longer word or number.
pub(super) fn offsets_of(phrase: &str, text: &str) -> impl Iterator<Item = usize> {
    text.match_indices(phrase).map(|(offset, _)| offset).filter(move |offset| {
        !text[..*offset].ends_with(char::is_alphanumeric)
            && !text[offset + phrase.len()..].starts_with(char::is_alphanumeric)
    })
}

/// Whether a token is a number or an id, such as `17` or `k0`.
pub(super) fn is_value(token: &str) -> bool {
    token.bytes().any(|it| it.is_ascii_digit())
        || token.len() >= MIN_HEX_LETTERS && token.bytes().all(|it| it.is_ascii_hexdigit())
}

/// What texts from one line of a program have in common: their words, each once.
pub(super) fn shape(text: &str) -> String {
    let mut words = Vec::new();
    for word in of(text).filter(|token| !is_value(token)).take(MAX_WORDS_OF_SHAPE) {
        if !words.contains(&word) {
            words.push(word);
        }
    }
    words.join(" ")
}

/// `a`, `a and b`, `a, b and c`.
pub fn list(items: &[impl AsRef<str>], and: &str) -> String {
    let items: Vec<&str> = items.iter().map(AsRef::as_ref).collect();
    match &items[..] {
        [earlier @ .., last] if !earlier.is_empty() => earlier.join(", ") + and + last,
        one => one.concat(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_stands_alone_whatever_surrounds_it() {
        let tokens = Vec::from_iter(of(r#"GET /é/order-17 {"k0":1.5} at 00:00:17."#));
        assert_eq!(tokens, ["GET", "é", "order", "17", "k0", "1.5", "at", "00:00:17"]);
        assert_eq!(shape("job 7 of 3fa2-beef is done"), shape("job 12 of 0a1b-77c0 is done"));
    }
}
