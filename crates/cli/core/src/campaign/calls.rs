//! The part of a summary that says which calls between which services have met which faults.

use std::collections::BTreeSet;

use quorate_base::advice::verbose_has_all;
use quorate_base::counts::{count, plural};
use quorate_base::user_text::printable;
use quorate_engine::campaign::{Call, CallTable};

use super::searches::ByScenario;

/// With these the summary of a pass still fits on a screen.
const MAX_LINES: usize = 4;

/// A line for each pair of services, and with `is_verbose` one for each call instead.
pub(super) fn lines(searches: &ByScenario, is_verbose: bool) -> Vec<String> {
    let mut table = CallTable::default();
    searches.values().for_each(|search| table.pool(search.calls()));
    if is_verbose {
        return table.calls().chunks(1).map(line).collect();
    }
    let mut lines = Vec::from_iter(by_route(&table).map(line));
    if lines.len() > MAX_LINES {
        let more = lines.split_off(MAX_LINES - 1).len();
        lines.push(format!("and {more} more pairs of services{}", verbose_has_all()));
    }
    lines
}

/// The calls of each caller to each callee.
pub(crate) fn by_route(table: &CallTable) -> impl Iterator<Item = &[Call]> {
    table.calls().chunk_by(|one, next| one.caller == next.caller && one.callee == next.callee)
}

fn line(calls: &[Call]) -> String {
    let Call { caller, callee, request, .. } = &calls[0];
    let with_faults = calls.iter().filter(|it| !it.met.is_empty()).count();
    let all = plural(calls.len() as u64, "call");
    let subject = match calls.len() {
        1 => request.clone(),
        _ if with_faults == 0 => all,
        _ => format!("{} of {all}", count(with_faults as u64)),
    };
    let met = BTreeSet::from_iter(calls.iter().flat_map(|it| &it.met).map(String::as_str));
    let met = if met.is_empty() { "no fault".to_owned() } else { Vec::from_iter(met).join(", ") };
    printable(&format!("{caller} → {callee}: {subject} met {met}")).to_string()
}
