//! The part of a campaign's page that says what its pass rests on.

use std::fmt::Write as _;

use quorate_engine::campaign::{Grounds, Standing};
use quorate_history::user_text::printable;

use super::html::escaped;

pub(super) fn write(html: &mut String, grounds: &Grounds) {
    if grounds.is_empty() {
        return;
    }
    *html += "<h2>What a pass rests on</h2><table>";
    for ground in grounds.all() {
        let class = if ground.standing == Standing::Shown { "" } else { " class=never" };
        let _ = write!(
            html,
            "<tr><th>{}<td{class}>{}{}</tr>",
            ground.condition.label(),
            ground.standing.prefix(),
            escaped(&printable(&ground.text))
        );
    }
    *html += "</table>";
}
