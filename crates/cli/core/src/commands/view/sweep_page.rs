//! The page of a sweep: its failures, and all points against all faults.

use std::path::Path;

use maud::{Markup, PreEscaped, html};
use quorate_base::spelling::with_underscores;
use quorate_base::user_text::{printable, shell_path};
use quorate_engine::campaign::{Assurance, Finding};

use super::assurance_section;
use super::html::{document, link_to_failure};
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
    let links = Vec::from_iter(failures.iter().map(|it| link_to_failure(it, from)));
    let body = html! {
        h1 { code { (printable(&grid.command)) } }
        p { b { (printable(&grid.verdict)) } }
        ul { @for note in &grid.notes { li { (printable(note)) } } }
        @for (index, finding) in failures.iter().enumerate() {
            article {
                p {
                    a href=[&links[index]] { "Failure " (index + 1) }
                    ": " (printable(&finding.failure().headline()))
                }
                @if let Some(repro) = &finding.repro {
                    p { code { "quorate replay " (shell_path(repro)) } }
                }
            }
        }
        (assurance_section::render(assurance))
        h2 { "Points and faults" }
        (PreEscaped(LEGEND))
        (table(grid, &links))
    };
    document("a sweep", STYLE, &body)
}

fn table(grid: &Grid, links: &[Option<String>]) -> Markup {
    html! {
        table {
            thead { tr {
                th { "point" }
                @for fault in &grid.faults { th { (with_underscores(fault)) } }
            } }
            tbody { @for row in &grid.rows { tr {
                th scope="row" {
                    code { (printable(&row.point)) } " " small { (printable(&row.program)) }
                }
                @for fault in &grid.faults {
                    td { @for run in row.runs_with(fault) { (square(run, links)) } }
                }
            } } }
        }
    }
}

fn square(run: &Run, links: &[Option<String>]) -> Markup {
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
    html! { a class={ "run " (class) } title=(printable(&title)) href=[link] { (sign) } }
}
