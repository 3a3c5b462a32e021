//! What an obligation says about the protocol.

use crate::smt_lib::Query;
use crate::theory::Step;

#[derive(Debug)]
pub(crate) struct Claim<'a> {
    /// The step that has to keep the query's goal.
    pub(crate) step: Option<&'a Step>,
    pub(crate) query: Query<'a>,
}
