//! Certificates: `quorate check --certificate` writes them, and `quorate verify` checks them.
#![expect(clippy::disallowed_types, reason = "certificates are files")]

use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};

use crate::exit_codes::Exit;
use crate::output::Output;
use clap::Args;
use quorate_base::Error;
use quorate_judge::{Consistency, Proof, Verification};
use serde::Serialize;

const EXAMPLES: &str = "\
Examples:
  quorate check histories/valid/*.jsonl --certificate proof.jsonl
  quorate verify proof.jsonl";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub struct VerifyArgs {
    /// Files that 'quorate check --certificate' wrote; the histories must still be where they were
    #[arg(value_name = "FILE", required = true)]
    files: Vec<PathBuf>,
}

/// The file that certificates are written to. It keeps what it has until a history has been judged,
/// so that a mistyped name costs no certificate.
pub(crate) struct Certificates {
    path: PathBuf,
    file: File,
    is_replaced: bool,
}

impl Certificates {
    pub(crate) fn open(path: &Path) -> Result<Self, Error> {
        let file = File::options().append(true).create(true).open(path);
        let file = file.map_err(|error| Error::unwritable(path, &error))?;
        Ok(Self { path: path.to_owned(), file, is_replaced: false })
    }

    /// Takes the proof of a history that has been judged, if it has one.
    pub(crate) fn add(&mut self, history: &Path, proof: Option<&Proof>) -> Result<(), Error> {
        let unwritable = |error| Error::unwritable(&self.path, &error);
        if !std::mem::replace(&mut self.is_replaced, true) {
            self.file = File::create(&self.path).map_err(unwritable)?;
        }
        let Some(proof) = proof else { return Ok(()) };
        writeln!(self.file, "{}", proof.to_line(history)).map_err(unwritable)
    }
}

/// The result for one certificate, as a line of `--format json`.
#[derive(Serialize)]
struct VerifyLine {
    certificate: String,
    history: PathBuf,
    verdict: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    consistency: Option<Consistency>,
    #[serde(flatten)]
    verification: Verification,
}

/// Checks every certificate in the files.
pub(crate) fn run(args: &VerifyArgs, output: &Output) -> Result<Exit, Error> {
    let mut exit = Exit::Success;
    for path in &args.files {
        for (index, line) in Proof::read(path)?.enumerate() {
            let certificate = format!("{}:{}", path.display(), index + 1);
            let (history, proof) = match line {
                Err(error) if error.is_too_large() => {
                    output.message(error);
                    exit = exit.and(Exit::Undecided);
                    continue;
                }
                line => line?,
            };
            let verification = proof.verify_file(&history)?;
            verification.notes().iter().for_each(|note| output.message(note));
            if !verification.verified {
                exit = exit.and(if verification.undecided {
                    Exit::Undecided
                } else {
                    Exit::Violation
                });
            }
            let (verdict, consistency) = (proof.verdict(), proof.consistency);
            let result = VerifyLine { certificate, history, verdict, consistency, verification };
            if output.is_json() {
                output.json(&result);
            } else {
                output.data(format_result(&result, output));
            }
        }
    }
    Ok(exit)
}

fn format_result(result: &VerifyLine, output: &Output) -> String {
    let paint = output.paint();
    let history = result.history.display();
    let level = result.consistency.filter(|level| !level.is_strict());
    let level = level.map_or_else(String::new, |level| format!(" at {level}"));
    let heading = match &result.verification.reason {
        None => format!("{}  {history} is {}{level}", paint.green("proved  "), result.verdict),
        Some(reason) => format!(
            "{}  {history} is {}{level}, says {}: {reason}",
            match result.verification.undecided {
                true => paint.yellow("unknown "),
                false => paint.bold_red("unproved"),
            },
            result.verdict,
            result.certificate
        ),
    };
    heading + &result.verification.details()
}
