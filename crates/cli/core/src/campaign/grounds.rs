//! Shows the [`Grounds`] of a pass in a summary, the same way for every command.

use quorate_engine::campaign::{Grounds, Standing};
use quorate_history::user_text::printable;
use quorate_judge::text::wrapped;

use crate::flag_value_parsers::plural;
use crate::output::Paint;

/// Lines of at most `width` columns, each with its label. Only the first of a condition has one.
pub fn ground_rows(grounds: &Grounds, width: usize, paint: Paint) -> Vec<(&'static str, String)> {
    let mut rows = Vec::new();
    let mut labelled = None;
    for ground in grounds.all() {
        let text = format!("{}{}", ground.standing.prefix(), printable(&ground.text));
        for line in wrapped(&text, width) {
            let is_first = labelled.replace(ground.condition) != Some(ground.condition);
            let label = if is_first { ground.condition.label() } else { "" };
            let is_shown = ground.standing == Standing::Shown;
            rows.push((label, if is_shown { line } else { paint.yellow(line) }));
        }
    }
    rows
}

/// The word of a campaign without failures, such as `passed`, with what the grounds take from it.
/// Only a pass without a warning is green.
pub fn qualified_pass(word: &str, grounds: &Grounds, paint: Paint) -> String {
    match grounds.standing() {
        Standing::Shown => paint.bold_green(word),
        Standing::Caveat => {
            let warnings = plural(grounds.with(Standing::Caveat).count() as u64, "warning");
            paint.yellow(format!("{word} (with {warnings})"))
        }
        Standing::Missing => paint.yellow("undecided"),
    }
}
