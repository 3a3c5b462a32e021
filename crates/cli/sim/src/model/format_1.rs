//! Reads the steps of a counterexample of format 1, in which the first member was `n1`.

/// In a change of the group, these words were followed by a member's bare number.
const CHANGES: [&str; 3] = ["voter ", "learner ", "remove "];

/// The same step with today's names.
pub(super) fn migrate(step: &str) -> String {
    let mut migrated = String::new();
    for piece in step.split_inclusive(|letter: char| !letter.is_alphanumeric()) {
        let word = piece.trim_end_matches(|letter: char| !letter.is_alphanumeric());
        let is_in_change = CHANGES.iter().any(|change| migrated.ends_with(change));
        let number = if is_in_change { Some(word) } else { word.strip_prefix('n') };
        match number.and_then(|number| number.parse::<u8>().ok()?.checked_sub(1)) {
            Some(member) => migrated += &format!("n{member}{}", &piece[word.len()..]),
            None => migrated += piece,
        }
    }
    migrated
}
