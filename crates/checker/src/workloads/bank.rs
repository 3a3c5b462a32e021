//! Jepsen's `bank`: every read of the accounts shows the same total, and no balance is nil or
//! negative.
//!
//! A history does not say how the test was set up. So the accounts are those of the first read and
//! of the transfers, and the total is the earliest one that two reads show.

use super::{Call, Checked, invalid, misfit, pass, unknown};
use crate::anomaly_class::AnomalyClass;
use crate::budget::Budget;
use crate::hash_table::{Set, Table};
use crate::verdict::Guarantee;

pub(super) fn check(calls: &[Call<'_>], allows_negative: bool, budget: &mut Budget<'_>) -> Checked {
    let mut reads: Vec<&Call<'_>> = calls.iter().filter(|call| call.got.is_some()).collect();
    reads.sort_by_key(|read| read.completed());
    let Some(first) = reads.iter().find(|read| read.elements().next().is_some()) else {
        return Err(unknown("nothing was observed: no balance was ever read"));
    };
    // A transfer is "2 from a to b", and a read "a=3 b=7".
    let transfers = calls.iter().filter_map(|call| call.given);
    let mut accounts: Set<&str> =
        transfers.flat_map(|it| it.split(' ').skip(2).step_by(2)).collect();
    accounts.extend(first.elements().filter_map(|entry| Some(entry.rsplit_once('=')?.0)));
    let (mut totals, mut overdraft) = (Vec::new(), None);
    for read in reads {
        let mut total = 0;
        for entry in read.elements() {
            pass(budget)?;
            let (account, balance) =
                entry.rsplit_once('=').ok_or_else(|| misfit(read.operation))?;
            let wrong = |guarantee, class, remark: &str| {
                let message =
                    format!("{read} read a balance of {balance} in account {account}{remark}");
                invalid(guarantee, class, message, &[read])
            };
            if !accounts.contains(account) {
                return Err(wrong(
                    Guarantee::ConstantTotal,
                    AnomalyClass::SurplusKey,
                    ", which neither the first read nor a transfer names",
                ));
            }
            let balance: i64 = balance
                .parse()
                .map_err(|_| wrong(Guarantee::ConstantTotal, AnomalyClass::GarbageRead, ""))?;
            if balance < 0 && !allows_negative {
                let remark = " (the model bank-allow-negative permits that)";
                overdraft.get_or_insert_with(|| {
                    wrong(Guarantee::NoNegativeBalances, AnomalyClass::NegativeBalance, remark)
                });
            }
            total += i128::from(balance);
        }
        totals.push((total, read));
    }
    // Many tests allow negative balances, so a wrong total is the better finding.
    check_totals(&totals)?;
    overdraft.map_or(Ok(()), Err)
}

fn check_totals(totals: &[(i128, &Call<'_>)]) -> Checked {
    let mut counts: Table<i128, usize> = Table::default();
    for (total, _) in totals {
        *counts.entry(*total).or_default() += 1;
    }
    let (usual, witness) = totals.iter().find(|(total, _)| counts[total] > 1).unwrap_or(&totals[0]);
    let Some((total, read)) = totals.iter().find(|(total, _)| total != usual) else {
        return Ok(());
    };
    let message = format!(
        "{read} read a total of {total} in all accounts, and {witness} a total of {usual} (reads with another total: {} of {})",
        totals.len() - counts[usual],
        totals.len()
    );
    Err(invalid(Guarantee::ConstantTotal, AnomalyClass::WrongTotal, message, &[read, witness]))
}
