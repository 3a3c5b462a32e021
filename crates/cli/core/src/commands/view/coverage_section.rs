//! The part of a campaign's page that shows which code has run.

use std::path::Path;

use crate::campaign::coverage::{Covered, Share, unreached_parts};
use crate::campaign::lcov::local_path;
use maud::{Markup, html};
use quorate_base::counts::{count, plural};
use quorate_engine::campaign::{Coverage, SourceFile};

pub(super) const STYLE: &str = "summary{cursor:pointer;overflow-wrap:anywhere}details p{margin:.3rem 1rem}\
    details .source{margin-bottom:.8rem;tab-size:4}.source>*{display:block;color:inherit}\
    .source mark{background:#d55e0033}.source hr{border:0;border-top:1px dashed #8888}";

/// This many lines are shown before and after an unreached one.
const CONTEXT_LINES: u32 = 2;
/// Files begin unfolded while their unreached lines together are at most these, about a screen.
const MAX_OPEN_LINES: u64 = 30;

pub(super) fn render(covered: &Covered) -> Markup {
    let total = covered.total().filter(|_| covered.files.len() > 1);
    let files = covered.files.iter().scan(0, |unreached, file| {
        *unreached += Share::of_lines([file]).unreached();
        Some(own_file(file, *unreached <= MAX_OPEN_LINES))
    });
    let section = html! {
        @for line in total.into_iter().chain(covered.unmeasured()) { p { (line) } }
        @for file in files { (file) }
        @for program in &covered.programs { (unreached_functions(program)) }
        @if !covered.libraries.is_empty() {
            details {
                summary { "Libraries and linked code (" (covered.libraries.len()) ")" }
                @for library in &covered.libraries { (unreached_functions(library)) }
            }
        }
    };
    html! { @if !section.0.is_empty() { h2 { "Code that the runs have reached" } (section) } }
}

fn own_file(file: &SourceFile, is_open: bool) -> Markup {
    let lines = Share::of_lines([file]);
    let parts = unreached_parts(file, usize::MAX);
    html! {
        details open[is_open && parts.is_some()] {
            summary {
                meter value=(lines.reached) max=(lines.all) {}
                " " b { (file.name) } ": " (lines) ", " (Share::of_functions([file]))
            }
            @match parts {
                Some(parts) => { p { "Never reached: " (parts) } (excerpts(file)) }
                None => { p { "All of it was reached." } }
            }
        }
    }
}

/// Shows the unreached lines amid their neighbours.
#[expect(clippy::disallowed_methods, reason = "a campaign does not store the sources")]
fn excerpts(file: &SourceFile) -> Markup {
    let path = Some(Path::new(local_path(file))).filter(|path| path.is_file());
    let source = path.and_then(|path| std::fs::read(path).ok());
    let Some(source) = source.filter(|it| file.has_text(it)) else {
        return html! { p { "The file has changed since the campaign, or cannot be read here." } };
    };
    let source = String::from_utf8_lossy(&source);
    let lines = &file.coverage.lines;
    let is_shown = |number: u32| {
        let mut near = lines.range(number.saturating_sub(CONTEXT_LINES)..=number + CONTEXT_LINES);
        near.any(|(_, is_reached)| !is_reached)
    };
    html! {
        pre .source {
            @for (number, line) in (1..).zip(source.lines()).filter(|it| is_shown(it.0)) {
                @if !is_shown(number - 1) { hr; }
                @if lines.get(&number) == Some(&false) { mark { (format!("{number:5} × {line}")) } }
                @else { span { (format!("{number:5}   {line}")) } }
            }
        }
    }
}

/// Lists the functions that no run has entered, by the package or module that their names begin with.
fn unreached_functions(binary: &Coverage) -> Markup {
    let missed = count(binary.unreached.len() as u64);
    let all = plural(binary.functions, "function");
    let modules = binary.unreached.chunk_by(|one, next| module_of(one) == module_of(next));
    html! {
        details {
            summary { (binary.program) ": " (missed) " of " (all) " never entered" }
            @for names in modules {
                @let list = html! { pre { (names.join("\n")) } };
                @match module_of(&names[0]) {
                    "" => { (list) }
                    module => { details { summary { (module) " (" (names.len()) ")" } (list) } }
                }
            }
        }
    }
}

fn module_of(function: &str) -> &str {
    let package = function.split(['(', '[', '<', ' ']).next().unwrap_or_default();
    let last_folder = package.rfind('/').unwrap_or(0);
    package[last_folder..].find(['.', ':']).map_or("", |end| &package[..last_folder + end])
}
