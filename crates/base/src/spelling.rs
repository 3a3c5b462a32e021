//! Suggests a known name for a misspelt one, and knows the spellings that are no mistake.

// Unlike Levenshtein's distance, it counts a swap of neighbours as one mistake.
use strsim::osa_distance;

/// A name as flags, files and reports spell it. Users may write `-` for `_`, and some names in JSON
/// were released so.
#[doc(hidden)]
#[must_use]
pub fn with_underscores(name: &str) -> String {
    name.replace('-', "_")
}

/// The other spelling that [`with_underscores`] accepts.
#[doc(hidden)]
#[must_use]
pub fn with_hyphens(name: &str) -> String {
    name.replace('_', "-")
}

/// The name that `text` spells: itself, or else one with `-` for `_` or the reverse.
#[doc(hidden)]
#[must_use]
pub fn meant<'a>(text: &str, names: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let unify = |letter| if letter == '-' { '_' } else { letter };
    let alike =
        names.into_iter().filter(|name| name.chars().map(unify).eq(text.chars().map(unify)));
    alike.min_by_key(|name| *name != text)
}

/// The name that `text` is most likely a misspelling of, if one is close enough.
#[must_use]
pub fn closest<'a>(text: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let text = &beginning(text);
    let allowed = (text.chars().count() / 3).max(1);
    let rated = names.map(|name| (osa_distance(text, name), name));
    // A forgotten or an added unit is a likely mistake as well: `heal_at` for `heal_at_ns`.
    let is_close = |(distance, name): &(usize, &str)| {
        *distance <= allowed || text.len() > 3 && name.starts_with(text.as_str())
    };
    rated.filter(is_close).min().map(|(_, name)| name)
}

/// The name that is nearest to `text`, however far that is.
pub fn nearest<'a>(text: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let text = beginning(text);
    names.min_by_key(|name| osa_distance(&text, name))
}

/// No name is longer, and a comparison takes time for each character.
fn beginning(text: &str) -> String {
    const MAX_CHARS: usize = 1_000;
    text.chars().take(MAX_CHARS).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hyphens_stand_for_underscores_unless_both_spellings_are_names() {
        assert_eq!(meant("a-b_c", ["a", "a_b_c"]), Some("a_b_c"));
        assert_eq!(meant("a_b", ["a-b"]), Some("a-b"));
        assert_eq!(meant("a_b", ["a-b", "a_b"]), Some("a_b"));
        assert_eq!(meant("ab", ["a-b", "a_b"]), None);
    }

    #[test]
    fn distances_are_counted_in_single_edits() {
        for (one, other, distance) in
            [("", "abc", 3), ("kitten", "sitting", 3), ("crash", "crash", 0), ("carsh", "crash", 1)]
        {
            assert_eq!(osa_distance(one, other), distance);
            assert_eq!(osa_distance(other, one), distance);
        }
        assert_eq!(closest("smok", ["swarm", "smoke"].into_iter()), Some("smoke"));
        assert_eq!(closest("heal_at", ["seed", "heal_at_ns"].into_iter()), Some("heal_at_ns"));
        assert_eq!(closest("entirely", ["swarm", "smoke"].into_iter()), None);
    }
}
