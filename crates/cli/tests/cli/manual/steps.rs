//! Reads a page's fenced blocks and `<!-- test: … -->` directives as steps.

use std::fs;
use std::path::Path;

use quorate_testing::markdown::{Part, file_name, parts};

/// One thing that a reader does, or sees.
pub(super) enum ReaderAction {
    /// The page needs these programs.
    Needs(String),
    /// The page builds on the files of this other page.
    FilesOf(String),
    /// The files are now those of the fixed example with this name.
    Fixed(String),
    Save {
        file: String,
        text: String,
    },
    Append {
        file: String,
        text: String,
    },
    Patch {
        file: String,
        diff: String,
    },
    Run {
        commands: String,
        exit_code: u8,
        is_hidden: bool,
    },
    /// The last visible commands have printed these lines.
    Output(String),
    Excerpt {
        file: String,
        text: String,
    },
}

/// The steps of a page, each with the number of its first line.
pub(super) fn read(page: &Path) -> Result<Vec<(usize, ReaderAction)>, String> {
    let text = fs::read_to_string(page).map_err(|error| format!("{}: {error}", page.display()))?;
    let mut steps = Vec::new();
    let mut for_next_block = None;
    for (number, part) in parts(&text) {
        let step = match part {
            Part::Prose(line) => {
                let Some(directive) = directive(line) else { continue };
                let step = of_directive(directive);
                if step.is_none() {
                    for_next_block = Some(directive);
                }
                step
            }
            Part::Block { language, text } => of_block(for_next_block.take(), language, text)
                .map_err(|problem| format!("{}:{number}: {problem}", page.display()))?,
        };
        steps.extend(step.map(|step| (number, step)));
    }
    Ok(steps)
}

/// The verb of a directive, and the rest of it.
fn directive(line: &str) -> Option<(&str, &str)> {
    line.trim().strip_prefix("<!-- test: ")?.strip_suffix(" -->")?.split_once(' ')
}

/// The step of a directive that needs no block.
fn of_directive((verb, rest): (&str, &str)) -> Option<ReaderAction> {
    match verb {
        "needs" => Some(ReaderAction::Needs(rest.into())),
        "files" => Some(ReaderAction::FilesOf(rest.strip_prefix("of ")?.into())),
        "fixed" => Some(ReaderAction::Fixed(rest.into())),
        "run" => Some(ReaderAction::Run { commands: rest.into(), exit_code: 0, is_hidden: true }),
        _ => None,
    }
}

fn of_block(
    directive: Option<(&str, &str)>,
    language: &str,
    text: String,
) -> Result<Option<ReaderAction>, String> {
    let step = match directive {
        Some(("skip,", _reason)) => return Ok(None),
        Some(("save", file)) => ReaderAction::Save { file: file.into(), text },
        Some(("append", file)) => ReaderAction::Append { file: file.into(), text },
        Some(("excerpt", file)) => ReaderAction::Excerpt { file: file.into(), text },
        Some(("exit", code)) => {
            let exit_code = code.parse().map_err(|_| format!("'{code}' is no exit code"))?;
            ReaderAction::Run { commands: text, exit_code, is_hidden: false }
        }
        Some((verb, _)) => return Err(format!("'{verb}' is no directive")),
        None => match (language, file_name(&text)) {
            ("diff", Some(file)) => ReaderAction::Patch { file, diff: text },
            (_, Some(file)) => ReaderAction::Save { file, text },
            ("sh", None) => ReaderAction::Run { commands: text, exit_code: 0, is_hidden: false },
            ("text", None) => ReaderAction::Output(text),
            _ => return Err("nothing tests this block; see CONTRIBUTING.md".into()),
        },
    };
    Ok(Some(step))
}
