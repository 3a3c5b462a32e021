//! The bodies of the server's answers.

use std::io;

use serde::Serialize;

/// A content type and a body, or the text of an error.
pub(super) type Answer = Result<(&'static str, Vec<u8>), String>;

pub(super) fn in_json(value: &impl Serialize) -> Answer {
    Ok(("application/json", serde_json::to_vec(value).map_err(|error| error.to_string())?))
}

pub(super) fn in_html(write: impl FnOnce(&mut Vec<u8>) -> io::Result<()>) -> Answer {
    let mut page = Vec::new();
    write(&mut page).map_err(|error| error.to_string())?;
    Ok(("text/html; charset=utf-8", page))
}
