//! Finds an answer that contradicts itself or its request. It is wrong whatever the store held, so
//! this check can refute a history whose search never comes as far as that answer.

use quorate_history::EtcdResponse;

use super::range_shape;
use crate::etcd::model::ranked_requests::Call;
use crate::etcd::prepare::indexed_history::{IndexedHistory, Item};
use crate::etcd::report::findings::{Difference, Finding, Impossibility, WrongAnswer};

/// # Errors
/// The first such answer.
pub(crate) fn check<'a>(history: &IndexedHistory<'a>) -> Result<(), Box<Finding<'a>>> {
    let Some(item) = history.items.iter().find(|item| is_wrong(item)) else { return Ok(()) };
    Err(Box::new(Finding::Mismatch(WrongAnswer {
        answered: item.op_ref(),
        serializable: item.serializable,
        revision: item.revision,
        difference: Difference::Impossible(Impossibility::WrongShape),
        writer: None,
        is_ambiguous: false,
    })))
}

/// Whether no state of the store gives this operation's answer.
pub(crate) fn is_wrong(item: &Item<'_>) -> bool {
    item.response.is_some_and(|response| !fits(&item.call, response))
}

fn fits(call: &Call<'_>, response: &EtcdResponse) -> bool {
    match (call, response) {
        (Call::Range(_, range), EtcdResponse::Range(answer)) => {
            !range_shape::is_impossible(range, answer)
        }
        (Call::Txn(txn), EtcdResponse::Txn(answer)) => {
            let Some(responses) = &answer.responses else { return true };
            let fits_branch = |branch: &[Call<'_>]| {
                branch.len() == responses.len()
                    && branch.iter().zip(responses).all(|(call, response)| fits(call, response))
            };
            match answer.succeeded {
                Some(true) => fits_branch(&txn.then),
                Some(false) => fits_branch(&txn.or_else),
                None => fits_branch(&txn.then) || fits_branch(&txn.or_else),
            }
        }
        _ => true,
    }
}
