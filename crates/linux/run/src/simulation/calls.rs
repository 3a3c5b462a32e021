//! The calls of a run and the faults that they have met, for the summary of its campaign.

use quorate_engine::campaign::{Call, CallTable};
use quorate_linux::kernel::Kernel;
use quorate_linux::request_points::{RequestFault, RequestPoint};

use crate::plan::Plan;

pub(super) fn table(plan: &Plan, kernel: &Kernel) -> CallTable {
    let features = &kernel.world.features;
    let mut table = CallTable::default();
    for point in features.passed_requests.keys() {
        let mut call = call_at(plan, point);
        call.left.extend(allowed_at(plan, point).map(|fault| fault.name().to_owned()));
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

/// The faults of the point's route, and those that a table `[[triggered]]` asks for.
fn allowed_at(plan: &Plan, point: &RequestPoint) -> impl Iterator<Item = RequestFault> {
    let entries = plan.criteria.allowed_request_faults.iter().filter(|it| it.covers(point.route));
    let of_route = entries.flat_map(|it| &it.faults).copied();
    let of_triggers = plan.triggers.iter().filter_map(|trigger| {
        let filter = trigger.request.as_ref()?;
        trigger.fault.at_request().filter(|_| filter.accepts(point))
    });
    of_route.chain(of_triggers).filter(|fault| fault.step() == point.step)
}
