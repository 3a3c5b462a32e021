//! What an obligation says about the protocol.

use crate::smt_lib::Query;
use crate::theory::ProofStep;

#[derive(Debug)]
pub(crate) struct Claim<'a> {
    /// The step that has to keep the query's goal.
    pub(crate) step: Option<&'a ProofStep>,
    pub(crate) query: Query<'a>,
}
