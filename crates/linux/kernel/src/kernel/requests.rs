//! Counts the requests between machines for the triggers that wait for one.
//!
//! The network reports the steps of requests that each write holds. Until a trigger is due, that
//! does not change the run.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_traffic::Shapes;
use quorate_world::{Nanos, NodeId, WorldTime};

use crate::request_points::{
    CallEvent, CallEventKind, FiredTrigger, RequestFault, RequestFilter, RequestPoint, RequestStep,
    Route,
};

#[derive(Clone, Debug, Default)]
pub struct Requests {
    /// For each machine, the first one of its service. Without them no connection is watched.
    pub services: Vec<NodeId>,
    /// By the simulation's numbers for them.
    pub triggers: BTreeMap<usize, RequestTrigger>,
    /// Whether no request counts for now.
    pub are_spared: bool,
    pub fired: Vec<FiredTrigger>,
    /// Those that the simulation has not taken yet, if it wants any.
    pub events: Option<Vec<CallEvent>>,
    /// The ports that programs have tried to connect to, each with whether it has ever accepted.
    pub tried_ports: BTreeMap<(Route, u16), bool>,
    outages: Vec<Outage>,
    /// By the callee's service.
    shapes: BTreeMap<NodeId, Shapes>,
}

/// A trigger that waits for its request.
#[derive(Clone, Debug)]
pub struct RequestTrigger {
    pub filter: RequestFilter,
    /// How many such requests are still to come, its own included.
    pub left: u32,
    pub fault: RequestFault,
    pub lasts: Nanos,
}

/// A time in which the repeats of a refused request get the same error.
#[derive(Clone, Debug)]
struct Outage {
    point: RequestPoint,
    fault: RequestFault,
    until: WorldTime,
}

impl Requests {
    pub(super) fn are_watched(&self) -> bool {
        !self.services.is_empty()
    }

    pub(super) fn note(&mut self, time: WorldTime, machines: Route, kind: CallEventKind) {
        if let Some(events) = &mut self.events {
            events.push(CallEvent { time, machines, kind });
        }
    }

    pub(super) fn point(
        &self,
        machines: Route,
        shape: &Arc<str>,
        step: RequestStep,
    ) -> RequestPoint {
        let route = Route {
            caller: self.services[machines.caller.index()],
            callee: self.services[machines.callee.index()],
        };
        RequestPoint { route, shape: Arc::clone(shape), step }
    }

    /// The point as the search knows it. A callee with too many shapes has wider ones there.
    pub(super) fn bounded(&mut self, point: &RequestPoint) -> RequestPoint {
        let shape = self.shapes.entry(point.route.callee).or_default().bounded(&point.shape);
        RequestPoint { shape, ..*point }
    }

    /// Counts a step of a request, and takes a trigger that is due at it. Any other that is due too
    /// waits for the next request. The `spared` machines must not die.
    pub(super) fn take_due(
        &mut self,
        point: &RequestPoint,
        machines: Route,
        spared: &[NodeId],
    ) -> Option<(usize, RequestTrigger)> {
        let mut due = None;
        for (number, trigger) in &mut self.triggers {
            let counts = !self.are_spared
                && trigger.fault.step() == point.step
                && trigger.fault.victim(machines).is_none_or(|it| !spared.contains(&it))
                && trigger.filter.accepts(point);
            if counts && trigger.left > 1 {
                trigger.left -= 1;
            } else if counts {
                due = due.or(Some(*number));
            }
        }
        self.triggers.remove_entry(&due?)
    }

    pub(super) fn begin_outage(
        &mut self,
        point: RequestPoint,
        fault: RequestFault,
        until: WorldTime,
    ) {
        self.outages.push(Outage { point, fault, until });
    }

    /// The error that a request gets because of an earlier trigger.
    pub(super) fn outage_at(&self, point: &RequestPoint, now: WorldTime) -> Option<RequestFault> {
        self.outages.iter().find(|it| now < it.until && it.point == *point).map(|it| it.fault)
    }

    pub(super) fn end_outages(&mut self) {
        self.outages.clear();
    }
}
