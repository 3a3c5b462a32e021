//! Keeps a report from replacing the user's input.

use std::path::Path;

use quorate_history::Error;

/// The endings of scenarios, cluster files and Compose files.
const INPUT_ENDINGS: [&str; 3] = ["toml", "yaml", "yml"];

/// Whoever takes `flag` for a switch gives it the next word, which is the campaign's input.
pub(super) fn refuse_input(flag: &str, file: &Path) -> Result<(), Error> {
    let is_input = file.extension().is_some_and(|own| INPUT_ENDINGS.iter().any(|it| own == *it));
    if file.is_file() && (is_input || is_program(file)) {
        return Err(Error::with_remedy(
            format!("{flag} would overwrite {}, which is no report", file.display()),
            format!("name the file to write right after {flag}"),
        ));
    }
    Ok(())
}

/// The mode would not tell, since some mounts show each file as executable.
fn is_program(file: &Path) -> bool {
    let text = quorate_engine::files::read(file).unwrap_or_default();
    text.starts_with("#!") || text.starts_with("\u{7f}ELF")
}
