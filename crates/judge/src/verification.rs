//! The result of checking a certificate against the file of its history, as `quorate verify`
//! reports it.

use std::path::Path;

use quorate_base::Error;
use quorate_history::Remarks;
use serde::Serialize;

use crate::certificate_files::Proof;
use crate::find_and_verify_evidence::{self, Refusal};
use crate::input::{self, name_of};
use crate::memory_budget::MemoryBudget;
use crate::unchecked_input_notes::{in_words, notes};

/// Whether a certificate proves its verdict. It serializes as fields of `quorate verify`'s JSON.
#[derive(Clone, Debug, Serialize)]
#[non_exhaustive]
pub struct Verification {
    /// Whether the certificate proves its verdict.
    pub verified: bool,
    /// Whether the verifier reached a limit, so that the certificate may be true or false.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub undecided: bool,
    /// Why it is not verified.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    #[serde(flatten)]
    remarks: Remarks,
    #[serde(skip)]
    name: String,
}

impl Proof {
    /// Reads a history as `quorate check` did, and checks the certificate against it.
    ///
    /// # Errors
    /// If the file is no history. One that does not fit into the free memory is undecided.
    pub fn verify_file(&self, file: &Path) -> Result<Verification, Error> {
        let mut remarks = Remarks::default();
        let budget = MemoryBudget::free();
        let refusal = match input::read_noting(file, self.from, None, budget, &mut remarks) {
            Ok(history) => {
                find_and_verify_evidence::verify(&history, self.consistency, &self.certificate)
                    .err()
            }
            Err(error) if error.is_too_large() => {
                Some(Refusal { reason: budget.shortage(), is_at_limit: true })
            }
            Err(error) => return Err(error),
        };
        Ok(Verification {
            verified: refusal.is_none(),
            undecided: refusal.as_ref().is_some_and(|refusal| refusal.is_at_limit),
            reason: refusal.map(|refusal| refusal.reason),
            remarks,
            name: name_of(file),
        })
    }
}

impl Verification {
    /// What the reader skipped, moved or assumed, as in a report; each line follows a line break.
    pub fn details(&self) -> String {
        in_words(&self.remarks)
    }

    /// The notes about the file, as [`Judgement::notes`](crate::Judgement::notes) has them.
    pub fn notes(&self) -> Vec<String> {
        notes(&self.name, &self.remarks, false)
    }
}
