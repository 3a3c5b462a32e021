//! Runs a program that has to succeed.

use std::path::PathBuf;
use std::process::Command;

use crate::Error;

/// Returns its output.
pub(crate) fn called(command: &mut Command) -> Result<Vec<u8>, Error> {
    let program = PathBuf::from(command.get_program());
    let output = command.output().map_err(Error::io("cannot start", &program))?;
    if !output.status.success() {
        let said = format!("{}: {}", output.status, String::from_utf8_lossy(&output.stderr).trim());
        return Err(Error::Called { program, said });
    }
    Ok(output.stdout)
}

/// Returns its output as text, without the space around it.
pub(crate) fn text_of(command: &mut Command) -> Result<String, Error> {
    Ok(String::from_utf8_lossy(&called(command)?).trim().to_owned())
}
