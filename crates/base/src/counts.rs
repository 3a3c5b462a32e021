//! Numbers of things, and shortened lists of them, as reports print them.

use std::fmt;

/// A count with thousands separators: `1,234,567`.
pub fn count(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// A count with its noun: `1 operation`, `1,204 operations`.
pub fn plural(number: u64, noun: &str) -> String {
    let ending = if number == 1 { "" } else { "s" };
    format!("{} {noun}{ending}", count(number))
}

/// The first `shown` items, and the number of the others: `a, b and 5 more`.
#[doc(hidden)]
pub fn first_of(shown: usize, items: impl IntoIterator<Item = impl fmt::Display>) -> String {
    let mut items = items.into_iter();
    let first = Vec::from_iter(items.by_ref().take(shown).map(|it| it.to_string())).join(", ");
    match items.count() {
        0 => first,
        more => format!("{first} and {} more", count(more as u64)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_have_thousands_separators() {
        for (number, text) in
            [(0, "0"), (999, "999"), (1_000, "1,000"), (12_345, "12,345"), (1_234_567, "1,234,567")]
        {
            assert_eq!(count(number), text);
        }
        assert_eq!(plural(1, "operation"), "1 operation");
        assert_eq!(plural(2_000, "file"), "2,000 files");
    }

    #[test]
    fn a_list_counts_only_the_items_that_it_leaves_out() {
        assert_eq!(first_of(2, 1..1), "");
        assert_eq!(first_of(2, 1..=2), "1, 2");
        assert_eq!(first_of(2, 1..=1_002), "1, 2 and 1,000 more");
    }
}
