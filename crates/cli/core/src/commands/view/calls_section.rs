//! The table of a campaign's page with a row for each call, and a column for each fault.

use std::collections::BTreeSet;

use maud::{Markup, html};
use quorate_engine::campaign::{Call, CallTable};

use crate::campaign::calls::by_route;

pub(super) fn render(scenario: &str, table: &CallTable) -> Markup {
    let faults = BTreeSet::from_iter(table.calls().iter().flat_map(|it| it.met.union(&it.left)));
    html! {
        @if !table.is_empty() {
            h2 { "Calls in " (scenario) }
            p {
                "The faults that were injected at each call. A dash means that the fault cannot "
                "happen there, or that your file does not allow it. One that was not met needs a "
                "longer campaign."
            }
            table {
                @for calls in by_route(table) {
                    tr {
                        th { (calls[0].caller) " → " (calls[0].callee) }
                        @for fault in &faults { th { (fault.replace('_', " ")) } }
                    }
                    @for call in calls {
                        tr {
                            td { code style="white-space:pre" { (call.request) } }
                            @for fault in &faults { (cell(call, fault)) }
                        }
                    }
                }
            }
        }
    }
}

fn cell(call: &Call, fault: &str) -> Markup {
    html! {
        @if call.met.contains(fault) { td { b { "met" } } }
        @else if call.left.contains(fault) { td .never { "not met" } }
        @else { td { "–" } }
    }
}
