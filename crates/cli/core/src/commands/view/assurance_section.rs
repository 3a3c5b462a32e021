//! The part of a campaign's page that says what its pass rests on.

use std::fmt::Write as _;

use quorate_base::user_text::printable;
use quorate_engine::campaign::{Assurance, Standing};
use quorate_page::escaped;

pub(super) fn write(html: &mut String, assurance: &Assurance) {
    if assurance.is_empty() {
        return;
    }
    *html += "<h2>What a pass rests on</h2><table>";
    for claim in assurance.all() {
        let class = if claim.standing == Standing::Shown { "" } else { " class=never" };
        let _ = write!(
            html,
            "<tr><th>{}<td{class}>{}{}</tr>",
            claim.condition.label(),
            claim.standing.prefix(),
            escaped(&printable(&claim.text))
        );
    }
    *html += "</table>";
}
