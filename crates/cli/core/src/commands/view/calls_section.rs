//! The table of a campaign's page with a row for each call, and a column for each fault.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use quorate_engine::campaign::{Call, CallTable};
use quorate_page::escaped;

use crate::campaign::calls::by_route;

pub(super) fn write(text: &mut String, scenario: &str, table: &CallTable) {
    if table.is_empty() {
        return;
    }
    let faults = BTreeSet::from_iter(table.calls().iter().flat_map(|it| it.met.union(&it.left)));
    let _ = write!(
        text,
        "<h2>Calls in {}</h2><p>The faults that were injected at each call. A dash means that the \
         fault cannot happen there, or that your file does not allow it. One that was not met needs \
         a longer campaign.</p><table>",
        escaped(scenario)
    );
    for calls in by_route(table) {
        let Call { caller, callee, .. } = &calls[0];
        let _ = write!(text, "<tr><th>{} → {}", escaped(caller), escaped(callee));
        text.extend(faults.iter().map(|it| format!("<th>{}", escaped(&it.replace('_', " ")))));
        for call in calls {
            let _ = write!(
                text,
                "<tr><td><code style=white-space:pre>{}</code>",
                escaped(&call.request)
            );
            text.extend(faults.iter().map(|fault| cell(call, fault)));
        }
    }
    *text += "</table>";
}

fn cell(call: &Call, fault: &str) -> &'static str {
    if call.met.contains(fault) {
        "<td><b>met</b>"
    } else if call.left.contains(fault) {
        "<td class=never>not met"
    } else {
        "<td>–"
    }
}
