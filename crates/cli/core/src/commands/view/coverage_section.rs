//! The part of a campaign's page that shows which code has run.

use std::fmt::Write as _;
use std::path::Path;

use crate::campaign::coverage::{Covered, Share, unreached_parts};
use crate::campaign::lcov::local_path;
use quorate_base::counts::{count, plural};
use quorate_engine::campaign::{Coverage, SourceFile};
use quorate_page::escaped;

pub(super) const STYLE: &str = "summary{cursor:pointer;overflow-wrap:anywhere}details p{margin:.3rem 1rem}\
    details .source{margin-bottom:.8rem;tab-size:4}.source>*{display:block;color:inherit}\
    .source mark{background:#d55e0033}.source hr{border:0;border-top:1px dashed #8888}";

/// This many lines are shown before and after an unreached one.
const CONTEXT_LINES: u32 = 2;
/// Files begin unfolded while their unreached lines together are at most these, about a screen.
const MAX_OPEN_LINES: u64 = 30;

pub(super) fn write(text: &mut String, covered: &Covered) {
    let mut section = String::new();
    let total = covered.total().filter(|_| covered.files.len() > 1);
    for line in total.into_iter().chain(covered.unmeasured()) {
        let _ = write!(section, "<p>{}</p>", escaped(&line));
    }
    let mut unreached = 0;
    for file in &covered.files {
        unreached += Share::of_lines([file]).unreached();
        own_file(&mut section, file, unreached <= MAX_OPEN_LINES);
    }
    unreached_functions(&mut section, &covered.programs);
    if !covered.libraries.is_empty() {
        let number = covered.libraries.len();
        let _ = write!(section, "<details><summary>Libraries and linked code ({number})</summary>");
        unreached_functions(&mut section, &covered.libraries);
        section += "</details>";
    }
    if !section.is_empty() {
        let _ = write!(text, "<h2>Code that the runs have reached</h2>{section}");
    }
}

fn own_file(text: &mut String, file: &SourceFile, is_open: bool) {
    let lines = Share::of_lines([file]);
    let parts = unreached_parts(file, usize::MAX);
    let _ = write!(
        text,
        "<details{}><summary><meter value={} max={}></meter> <b>{}</b>: {lines}, {}</summary>",
        if is_open && parts.is_some() { " open" } else { "" },
        lines.reached,
        lines.all,
        escaped(&file.name),
        Share::of_functions([file]),
    );
    if let Some(parts) = parts {
        let _ = write!(text, "<p>Never reached: {}</p>", escaped(&parts));
        excerpts(text, file);
    } else {
        *text += "<p>All of it was reached.</p>";
    }
    *text += "</details>";
}

/// Shows the unreached lines amid their neighbours.
#[expect(clippy::disallowed_methods, reason = "a campaign does not store the sources")]
fn excerpts(text: &mut String, file: &SourceFile) {
    let path = Some(Path::new(local_path(file))).filter(|path| path.is_file());
    let source = path.and_then(|path| std::fs::read(path).ok());
    let Some(source) = source.filter(|it| file.has_text(it)) else {
        *text += "<p>The file has changed since the campaign, or cannot be read here.</p>";
        return;
    };
    let source = String::from_utf8_lossy(&source);
    let lines = &file.coverage.lines;
    let is_shown = |number: u32| {
        let mut near = lines.range(number.saturating_sub(CONTEXT_LINES)..=number + CONTEXT_LINES);
        near.any(|(_, is_reached)| !is_reached)
    };
    *text += "<pre class=source>";
    for (number, line) in (1..).zip(source.lines()).filter(|(number, _)| is_shown(*number)) {
        let rule = if is_shown(number - 1) { "" } else { "<hr>" };
        let (tag, sign) =
            if lines.get(&number) == Some(&false) { ("mark", '×') } else { ("span", ' ') };
        let _ = write!(text, "{rule}<{tag}>{number:5} {sign} {}</{tag}>", escaped(line));
    }
    *text += "</pre>";
}

/// Lists the functions that no run has entered, by the package or module that their names begin with.
fn unreached_functions(text: &mut String, binaries: &[Coverage]) {
    for coverage in binaries {
        let missed = count(coverage.unreached.len() as u64);
        let all = plural(coverage.functions, "function");
        let _ = write!(
            text,
            "<details><summary>{}: {missed} of {all} never entered</summary>",
            escaped(&coverage.program)
        );
        for names in coverage.unreached.chunk_by(|one, next| module_of(one) == module_of(next)) {
            let list = escaped(&names.join("\n"));
            let _ = match module_of(&names[0]) {
                "" => write!(text, "<pre>{list}</pre>"),
                module => write!(
                    text,
                    "<details><summary>{} ({})</summary><pre>{list}</pre></details>",
                    escaped(module),
                    names.len()
                ),
            };
        }
        *text += "</details>";
    }
}

fn module_of(function: &str) -> &str {
    let package = function.split(['(', '[', '<', ' ']).next().unwrap_or_default();
    let last_folder = package.rfind('/').unwrap_or(0);
    package[last_folder..].find(['.', ':']).map_or("", |end| &package[..last_folder + end])
}
