//! The page of a sweep: its failures, and all points against all faults.

use std::fmt::Write as _;
use std::path::Path;

use quorate_base::spelling::with_underscores;
use quorate_base::user_text::{printable, shell_path};
use quorate_engine::campaign::{Assurance, Finding};
use quorate_page::escaped;

use super::assurance_section;
use super::html::{beginning, link_to_failure};
use crate::campaign::grid::{Grid, Run, RunResult};

/// Each result has a sign of its own, so that none depends on its color.
const STYLE: &str = "h1{font-size:1.4rem}article,li{overflow-wrap:anywhere}article p{margin:.1rem 0}\
    tr{border-bottom:1px solid #8884}thead th{white-space:nowrap}tbody th{font-weight:400;min-width:12rem}\
    tbody tr:hover{background:#8882}small{opacity:.75}\
    .run{display:inline-block;min-width:1.5em;margin:1px;border-radius:4px;text-align:center}\
    .passed{background:#009e7333}.known,.unjudged{background:#e69f0066}.not-run,.no-effect{background:#8884}\
    .failed{background:#b93a0a;color:#fff;font-weight:600}";

const LEGEND: &str = "<p>Each fault strikes just before its operation, and each square is a run: \
    <span class=\"run passed\">✓</span>&nbsp;passed, \
    <span class=\"run failed\">1</span>&nbsp;the number of its failure, \
    <span class=\"run known\">k</span>&nbsp;a known failure, \
    <span class=\"run unjudged\">!</span>&nbsp;not judged, \
    <span class=\"run no-effect\">–</span>&nbsp;the fault had no effect, \
    <span class=\"run not-run\">?</span>&nbsp;not tried. \
    A cell is empty if its fault has nothing new to try there.</p>";

/// Renders the page. Links to failures are relative to `from`, the page's directory.
pub fn page(grid: &Grid, assurance: &Assurance, failures: &[Finding], from: &Path) -> String {
    let mut html = beginning("a sweep", STYLE);
    let _ = write!(html, "<h1><code>{}</code></h1>", text(&grid.command));
    let _ = write!(html, "<p><b>{}</b></p>", text(&grid.verdict));
    let notes = String::from_iter(grid.notes.iter().map(|note| format!("<li>{}", text(note))));
    let _ = write!(html, "<ul>{notes}</ul>");
    let links = Vec::from_iter(failures.iter().map(|it| link_to_failure(it, from)));
    for (index, finding) in failures.iter().enumerate() {
        write_failure(&mut html, index + 1, finding, links[index].as_deref());
    }
    assurance_section::write(&mut html, assurance);
    html += "<h2>Points and faults</h2>";
    html += LEGEND;
    write_table(&mut html, grid, &links);
    html + "</body></html>\n"
}

fn write_failure(html: &mut String, number: usize, finding: &Finding, link: Option<&str>) {
    let headline = text(&finding.failure().headline());
    let _ = write!(html, "<article><p><a{}>Failure {number}</a>: {headline}</p>", href(link));
    if let Some(repro) = &finding.repro {
        let _ = write!(html, "<p><code>quorate replay {}</code></p>", text(&shell_path(repro)));
    }
    *html += "</article>";
}

fn write_table(html: &mut String, grid: &Grid, links: &[Option<String>]) {
    *html += "<table><thead><tr><th>point";
    html.extend(grid.faults.iter().map(|fault| format!("<th>{}", text(&with_underscores(fault)))));
    *html += "<tbody>";
    for row in &grid.rows {
        let point = text(&row.point);
        let program = text(&row.program);
        let _ = write!(html, "\n<tr><th scope=row><code>{point}</code> <small>{program}</small>");
        for fault in &grid.faults {
            *html += "<td>";
            html.extend(row.runs_with(fault).map(|run| square(run, links)));
        }
    }
    *html += "</table>";
}

fn square(run: &Run, links: &[Option<String>]) -> String {
    let mut title = format!("seed {}", run.seed);
    title.extend(run.variant.iter().map(|it| format!(", {it}")));
    title.extend(run.in_recovery.iter().map(|it| format!(", and again in the recovery: {it}")));
    let (class, sign, link) = match run.result {
        RunResult::NotRun => ("not-run", "?".to_owned(), None),
        RunResult::Passed => ("passed", "✓".to_owned(), None),
        RunResult::NoEffect => ("no-effect", "–".to_owned(), None),
        RunResult::Unjudged => ("unjudged", "!".to_owned(), None),
        RunResult::Known => ("known", "k".to_owned(), None),
        RunResult::Failed(number) => {
            let link = number.checked_sub(1).and_then(|index| links.get(index)?.as_deref());
            ("failed", number.to_string(), link)
        }
    };
    format!("<a class=\"run {class}\" title=\"{}\"{}>{sign}</a>", text(&title), href(link))
}

fn href(link: Option<&str>) -> String {
    link.map(|link| format!(" href=\"{link}\"")).unwrap_or_default()
}

/// The name of a file may hold control characters as well as markup.
fn text(of_user: &str) -> String {
    escaped(&printable(of_user))
}
