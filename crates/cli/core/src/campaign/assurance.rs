//! Shows the [`Assurance`] of a pass in a summary, the same way for every command.

use quorate_base::counts::plural;
use quorate_base::user_text::printable;
use quorate_base::wrapping::wrapped;
use quorate_engine::campaign::{Assurance, Standing};

use crate::output::Paint;

/// Lines of at most `width` columns, each with its label. Only the first of a condition has one.
pub fn assurance_rows(
    assurance: &Assurance,
    width: usize,
    paint: Paint,
) -> Vec<(&'static str, String)> {
    let mut rows = Vec::new();
    let mut labelled = None;
    for claim in assurance.all() {
        let text = format!("{}{}", claim.standing.prefix(), printable(&claim.text));
        for line in wrapped(&text, width) {
            let is_first = labelled.replace(claim.condition) != Some(claim.condition);
            let label = if is_first { claim.condition.label() } else { "" };
            let is_shown = claim.standing == Standing::Shown;
            rows.push((label, if is_shown { line } else { paint.yellow(line) }));
        }
    }
    rows
}

/// The word of a campaign without failures, such as `passed`, with what its assurance takes from it.
/// Only a pass without a warning is green.
pub fn qualified_pass(word: &str, assurance: &Assurance, paint: Paint) -> String {
    match assurance.standing() {
        Standing::Shown => paint.bold_green(word),
        Standing::Caveat => {
            let warnings = plural(assurance.with(Standing::Caveat).count() as u64, "warning");
            paint.yellow(format!("{word} (with {warnings})"))
        }
        Standing::Missing => paint.yellow("undecided"),
    }
}
