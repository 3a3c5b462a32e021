//! Certificates and their files. The checker supplies their contents. The verifier, which shares no
//! code with it, decides whether they prove anything.
#![expect(clippy::disallowed_types, reason = "certificates are files")]

use std::fs::File;
use std::io::{BufReader, ErrorKind};
use std::path::{Path, PathBuf};

use quorate_base::{Error, files};
use quorate_history::{Certificate, Consistency, FileFormat, History};
use serde::{Deserialize, Serialize};

use crate::{find_and_verify_evidence, memory_budget};

const FORMAT: &str = "quorate-certificate";
const VERSION: u64 = 1;
/// Parsing a line takes up to this many times its length.
const BYTES_PER_LINE_BYTE: u64 = 24;
const WRITTEN_BY: &str = "certificates are written by: quorate check HISTORY --certificate FILE";

/// A certificate, with the level that it is about.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Proof {
    /// `None` for the guarantees of the history's model.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consistency: Option<Consistency>,
    /// The format in which the history was read, if the caller chose one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<FileFormat>,
    /// An order that explains all answers, or a few answers that have none.
    #[serde(flatten)]
    pub certificate: Certificate,
}

/// A line of a file of certificates.
#[derive(Serialize, Deserialize)]
struct Line<P> {
    format: String,
    version: u64,
    /// The path of the history, as `quorate check` was given it.
    history: String,
    #[serde(flatten)]
    proof: P,
}

impl Proof {
    /// The verdict that it claims: `valid` or `invalid`.
    pub fn verdict(&self) -> &'static str {
        match self.certificate {
            Certificate::Valid { .. } => "valid",
            Certificate::Invalid { .. } => "invalid",
        }
    }

    /// Checks it against a history. [`Proof::verify_file`] also tells a limit from a false proof.
    ///
    /// # Errors
    /// Why it proves nothing, in one sentence.
    pub fn verify(&self, history: &History) -> Result<(), String> {
        find_and_verify_evidence::verify(history, self.consistency, &self.certificate)
            .map_err(|refusal| refusal.reason)
    }

    /// Its line in a file of certificates, which names the file of the history.
    pub fn to_line(&self, history: &Path) -> String {
        let (format, history) = (FORMAT.to_owned(), history.display().to_string());
        let line = Line { format, version: VERSION, history, proof: self };
        serde_json::to_string(&line).expect("a certificate is JSON")
    }

    /// Reads a file of certificates: for each line, the file of the history and its proof.
    ///
    /// # Errors
    /// If the file cannot be read or is empty, and for each line that is no certificate or
    /// [too large](Error::is_too_large).
    pub fn read(
        path: &Path,
    ) -> Result<impl Iterator<Item = Result<(PathBuf, Self), Error>>, Error> {
        let name = path.display();
        let file = File::open(path).map_err(|error| Error::unreadable(path, &error))?;
        let left_mib = memory_budget::bytes_left().unwrap_or(u64::MAX) >> 20;
        let lines =
            files::lines_within(BufReader::new(file), (left_mib / BYTES_PER_LINE_BYTE).max(1));
        let mut lines = lines.enumerate().peekable();
        if lines.peek().is_none() {
            return Err(Error::with_remedy(format!("{name} holds no certificate"), WRITTEN_BY));
        }
        Ok(lines.map(move |(index, line)| {
            let location = format!("{name}:{}", index + 1);
            let line = line.map_err(|error| match error.kind() {
                ErrorKind::FileTooLarge => Error::new(format!(
                    "{location}: it may take more memory than the {left_mib} MiB that are left"
                ))
                .of_kind(quorate_base::ErrorKind::TooLarge),
                _ => Error::new(format!("{location}: {error}")),
            })?;
            parse(&line, &location).map(|line| (line.history.into(), line.proof))
        }))
    }
}

fn parse(line: &str, location: &str) -> Result<Line<Proof>, Error> {
    let remedy = WRITTEN_BY;
    let parsed: Line<Proof> = serde_json::from_str(line).map_err(|error| {
        Error::with_remedy(format!("{location}: no certificate: {error}"), remedy)
    })?;
    if parsed.format != FORMAT || parsed.version != VERSION {
        let Line { format, version, .. } = parsed;
        let what = format!("{location}: {format} of version {version}, not {FORMAT} of {VERSION}");
        return Err(Error::with_remedy(what, remedy));
    }
    Ok(parsed)
}
