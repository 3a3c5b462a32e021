//! Asks git about the repository.

use std::path::Path;
use std::process::Command;

/// What git prints, or why it has failed.
pub(crate) fn output(root: &Path, arguments: &[&str]) -> Result<String, String> {
    let output = Command::new("git").args(arguments).current_dir(root).output();
    let output = output.map_err(|error| format!("git does not start: {error}"))?;
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).trim().to_owned());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// The files that these flags of `git ls-files` choose, without the ignored ones.
pub(crate) fn files(root: &Path, flags: &[&str]) -> Result<Vec<String>, String> {
    let names = output(root, &[&["ls-files", "-z", "--exclude-standard"], flags].concat())?;
    Ok(names.split_terminator('\0').map(str::to_owned).collect())
}
