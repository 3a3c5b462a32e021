//! Carries out the steps of a page.
#![expect(clippy::print_stdout, reason = "the author of a page copies its output from here")]

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::time::Instant;

use quorate_base::user_text::shell_path;
use quorate_testing::need_programs;

use super::excerpt;
use super::steps::{self, ReaderAction};
use crate::prerequisites::need_ptrace;
use crate::terminal::Terminal;

/// Follows a page from top to bottom. With `--nocapture` the test shows all output.
pub(super) fn follow(page: &Path) -> Result<(), String> {
    let steps = steps::read(page)?;
    if need_programs(&["bash"]).is_err() || need_ptrace().is_err() {
        return Ok(());
    }
    let begun = Instant::now();
    let mut reader = Reader { page, terminal: Terminal::open(), last_output: String::new() };
    for (line, step) in steps {
        if let ReaderAction::Needs(tools) = &step
            && need_programs(&Vec::from_iter(tools.split(' '))).is_err()
        {
            break;
        }
        reader.take(step).map_err(|problem| format!("{}:{line}: {problem}", page.display()))?;
    }
    println!("followed {} in {:.1?}", page.display(), begun.elapsed());
    Ok(())
}

/// Writes each fixed example of a page into a folder of its name, and runs none of the commands.
pub(super) fn export_fixed_examples(page: &Path, to: &Path) -> Result<(), String> {
    let steps = steps::read(page)?;
    let Some(last) = steps.iter().rposition(|(_, step)| matches!(step, ReaderAction::Fixed(_)))
    else {
        return Ok(());
    };
    let mut reader = Reader { page, terminal: Terminal::open(), last_output: String::new() };
    for (_, step) in steps.into_iter().take(last + 1) {
        match step {
            ReaderAction::Fixed(name) => {
                reader.terminal.run(&format!("cp -R . {}", shell_path(to.join(name))), 0)?;
            }
            ReaderAction::Run { .. } | ReaderAction::Output(_) | ReaderAction::Excerpt { .. } => {}
            edit => reader.take(edit)?,
        }
    }
    Ok(())
}

struct Reader<'a> {
    page: &'a Path,
    terminal: Terminal,
    last_output: String,
}

impl Reader<'_> {
    fn take(&mut self, step: ReaderAction) -> Result<(), String> {
        match step {
            ReaderAction::Needs(_) | ReaderAction::Fixed(_) => {}
            ReaderAction::FilesOf(other) => {
                for (_, step) in steps::read(&self.page.with_file_name(other))? {
                    if let ReaderAction::Save { file, text } = step {
                        self.save(&file, &text);
                    }
                }
            }
            ReaderAction::Save { file, text } => self.save(&file, &text),
            ReaderAction::Append { file, text } => {
                let old = self.read(&file)?;
                self.save(&file, &(old + &text));
            }
            ReaderAction::Patch { file, diff } => {
                let old = self.read(&file)?;
                self.save(&file, &patched(old, &diff)?);
            }
            ReaderAction::Run { commands, exit_code, is_hidden } => {
                let output = self.terminal.run(&commands, exit_code)?;
                println!("$ {}\n{output}", commands.trim_end());
                if !is_hidden {
                    self.last_output = output;
                }
            }
            ReaderAction::Output(shown) => excerpt::check_output(&self.last_output, &shown)?,
            ReaderAction::Excerpt { file, text } => excerpt::check_file(&self.read(&file)?, &text)?,
        }
        Ok(())
    }

    /// The shell reads the file, since its path may have variables and patterns.
    fn read(&mut self, file: &str) -> Result<String, String> {
        self.terminal.run(&format!("(IFS=; cat {file})"), 0)
    }

    fn save(&self, file: &str, text: &str) {
        let path = self.terminal.folder.join(file);
        fs::create_dir_all(path.parent().expect(file)).expect(file);
        fs::write(&path, text).expect(file);
        if text.starts_with("#!") {
            fs::set_permissions(&path, Permissions::from_mode(0o755)).expect(file);
        }
    }
}

/// Applies a diff without line numbers, whose first line names the file.
fn patched(mut text: String, diff: &str) -> Result<String, String> {
    let lines: Vec<&str> = diff.lines().skip(1).collect();
    for hunk in lines.split(|line| line.starts_with("@@")).filter(|hunk| !hunk.is_empty()) {
        let without = |sign| -> String {
            let kept = hunk.iter().filter(|line| !line.starts_with(sign));
            kept.flat_map(|line| [line.get(1..).unwrap_or_default(), "\n"]).collect()
        };
        let old = without('+');
        if text.matches(&old).count() != 1 {
            return Err(format!("this has to be in the file exactly once:\n{old}"));
        }
        text = text.replace(&old, &without('-'));
    }
    Ok(text)
}
