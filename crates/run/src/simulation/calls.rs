//! The calls of a run and the faults that they have met, for the summary of its campaign.

use quorate_engine::campaign::{Call, CallTable};
use quorate_linux::kernel::Kernel;
use quorate_linux::request_points::{RequestFault, RequestPoint};

use crate::plan::Plan;

/// A fault counts as left also if the user's file does not allow it, since it is just as untested.
pub(super) fn table(plan: &Plan, kernel: &Kernel) -> CallTable {
    let features = &kernel.world.features;
    let mut table = CallTable::default();
    for point in features.passed_requests.keys() {
        let possible = RequestFault::ALL.into_iter().filter(|it| can_happen(plan, point, *it));
        let mut call = call_at(plan, point);
        call.left.extend(possible.map(|fault| fault.name().to_owned()));
        table.add(&call);
    }
    for (point, fault) in &features.struck_requests {
        let mut call = call_at(plan, point);
        call.met.insert(fault.name().to_owned());
        table.add(&call);
    }
    table
}

fn call_at(plan: &Plan, point: &RequestPoint) -> Call {
    let caller = plan.name_of_service(point.route.caller);
    let callee = plan.name_of_service(point.route.callee);
    Call::new(&caller, &callee, &point.shape)
}

/// The machine of a client never dies.
fn can_happen(plan: &Plan, point: &RequestPoint, fault: RequestFault) -> bool {
    fault.step() == point.step
        && fault.victim(point.route).is_none_or(|victim| victim.index() < plan.nodes.len())
}
