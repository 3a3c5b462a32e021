//! Writes the page with the picture of a counterexample, of a model or of the proof.
#![expect(clippy::disallowed_methods, reason = "it writes that file")]

use std::fs;
use std::path::Path;

use quorate_base::Error;
use quorate_base::user_text::shell_path;
use quorate_cli_core::output::Output;
use quorate_page::picture::{Caption, Picture};

/// What the report of a counterexample says if nobody has asked for the page.
pub(crate) const HINT: &str = "to see it as a picture, add --page FILE";

/// A picture without frames, of this many members.
pub(crate) fn picture_of(members: usize) -> Picture {
    Picture::new((0..members).map(|member| format!("n{member}")).collect())
}

/// Writes the page, and the folders that it lacks.
pub(crate) fn write(
    picture: &Picture,
    caption: &Caption,
    file: &Path,
    output: &Output,
) -> Result<(), Error> {
    let mut page = Vec::new();
    picture.write_page(caption, &mut page).expect("memory can be written");
    let folder = file.parent().map_or(Ok(()), fs::create_dir_all);
    folder.and_then(|()| fs::write(file, page)).map_err(|error| Error::unwritable(file, &error))?;
    output.message(format_args!("to see it: open {}", shell_path(file)));
    Ok(())
}
