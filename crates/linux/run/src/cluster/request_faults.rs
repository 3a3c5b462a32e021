//! Which faults the requests between two services may meet, and which of them to try first.
//!
//! Most follow from the faults that the file allows anyway, since they are those faults at a chosen
//! moment. So they ask nothing new of the system under test.
//!
//! A campaign begins with the lost answers of requests that change something. A file can also list
//! `lost_request`, `lost_answer` and `late_answer` without the faults that they follow from.
//!
//! # Limits
//!
//! - The machines of a service count as one caller or callee, and so do all clients.
//! - A listed fault waits for one of the first requests after a random time, and may find none.
//! - A fault affects a whole write, so a small pipeline is never cut in the middle. A reset or a
//!   delay also affects the other calls on its connection.
//! - Without a decoder, a request is the first write of a turn, so a stream in one direction is a
//!   single request. That also holds for Redis if its first command is inline, and for a connection
//!   whose first write is too short to recognize.
//! - An HTTP request whose head takes several writes gets no error answer. An answer that ends only
//!   with its connection gets no `callee_crash_after`. A stream has faults only at its beginning
//!   and its end, and in HTTP/2 `100 Continue` counts as the beginning of the answer. Faults at
//!   random times still reach all of these.
//! - The summary's table of calls counts only these faults, and not one at a random time that
//!   happens to hit a call.

use std::collections::BTreeMap;

use quorate_engine::campaign::Aim;
use quorate_engine::nemesis::FaultsSpec;
use quorate_engine::quantity::Within;
use quorate_engine::{Nanos, NodeId, Stream, WorldTime};
use quorate_linux::request_points::{RequestFault, RequestFilter, RequestPoint, Route};

use super::description::Description;
use super::fault_tables::{FaultTables, RequestFaults};
use super::node_specs::Group;
use super::triggered_faults::TriggeredSpec;
use crate::plan::requests::{AllowedRequestFaults, is_read, request_named};
use crate::plan::{FaultTrigger, RESET};

/// An application has hundreds of pairs of a request and a fault, and its campaign may have only
/// dozens of runs. So its default mixture has these at random requests too.
const USUAL_FAULTS: [RequestFault; 4] = [
    RequestFault::LostAnswer,
    RequestFault::CallerCrashAfter,
    RequestFault::Unavailable,
    RequestFault::TooManyRequests,
];
const MAX_USUAL_COUNT: u32 = 4;
/// The first request after a random time mostly begins a job or a poll. So a random trigger counts
/// up to this many, which reaches those within the job.
const MAX_OCCURRENCE: u32 = 12;
/// A delay or an outage lasts up to this many `time_unit`s by default, about as long as a pause.
const MAX_UNITS: u64 = 6;

/// A group of nodes, or the clients.
struct Service<'a> {
    first: NodeId,
    /// The clients have none.
    group: Option<&'a Group>,
    /// The faults that one of its machines may get.
    tables: FaultsSpec,
}

/// The two ends of a route.
#[derive(Clone, Copy)]
struct Ends<'a> {
    caller: &'a Service<'a>,
    callee: &'a Service<'a>,
}

impl Description {
    /// Each with the time for which it may last.
    pub(super) fn faults_at_request(
        &self,
        point: &RequestPoint,
    ) -> Vec<(RequestFault, Within<Nanos>)> {
        let caller = self.service_at(point.route.caller);
        let callee = self.service_at(point.route.callee);
        let ends = Ends { caller: &caller, callee: &callee };
        let faults = RequestFault::ALL.into_iter().filter(|fault| fault.step() == point.step);
        faults.filter_map(|fault| Some((fault, self.allowed_time(fault, ends)?))).collect()
    }

    /// Services with the same faults share an entry, since each plan of a campaign holds the list.
    pub(crate) fn allowed_request_faults(&self) -> Vec<AllowedRequestFaults> {
        let services = self.services();
        let mut callers = BTreeMap::<_, Vec<NodeId>>::new();
        for caller in &services {
            for faults_and_callees in self.callees_by_faults(caller, &services) {
                callers.entry(faults_and_callees).or_default().push(caller.first);
            }
        }
        callers
            .into_iter()
            .map(|((faults, callees), callers)| AllowedRequestFaults { callers, callees, faults })
            .collect()
    }

    fn callees_by_faults(
        &self,
        caller: &Service<'_>,
        services: &[Service<'_>],
    ) -> BTreeMap<Vec<RequestFault>, Vec<NodeId>> {
        let mut callees = BTreeMap::<_, Vec<NodeId>>::new();
        for callee in services {
            let mut faults = RequestFault::ALL.to_vec();
            faults.retain(|fault| self.allowed_time(*fault, Ends { caller, callee }).is_some());
            if !faults.is_empty() {
                callees.entry(faults).or_default().push(callee.first);
            }
        }
        callees
    }

    /// The search tries low ranks first. `None` if the aim is no request.
    pub(crate) fn rank_of_request(&self, aim: &Aim) -> Option<u32> {
        let point = request_named(&aim.point)?;
        // What a client does about a failed request is mostly the test's own code.
        let is_of_client = point.route.caller.0 >= self.groups.iter().map(Group::count).sum();
        Some(rank_at_request(&point, RequestFault::named(&aim.fault)?) + u32::from(is_of_client))
    }

    /// The faults of a run that wait for whichever request comes.
    pub(super) fn draw_request_triggers(
        &self,
        fault_time: Nanos,
        stream: &mut Stream,
    ) -> Vec<FaultTrigger> {
        let mut triggers = Vec::new();
        for (fault, listed_by, count) in self.draw_request_counts(stream) {
            let allowed = self.allowed_routes(fault, listed_by);
            for _ in (0..count).filter(|_| !allowed.is_empty()) {
                // A trigger has one duration, and the groups may allow different ones.
                let (_, range) = *stream.pick(&allowed);
                let routes = allowed.iter().filter(|it| it.1 == range).map(|it| it.0).collect();
                let filter = RequestFilter { routes, shape: "*".to_owned() };
                let at = WorldTime::ZERO + stream.between(Nanos::ZERO, fault_time);
                let trigger =
                    FaultTrigger::at_request(at, filter, fault, range.draw_magnitude(stream));
                let times = Within::new(1, MAX_OCCURRENCE).draw_magnitude(stream);
                triggers.push(FaultTrigger { times, ..trigger });
            }
        }
        triggers
    }

    /// Each with the group that lists it, unless it is the cluster's.
    fn draw_request_counts(&self, stream: &mut Stream) -> Vec<(RequestFault, Option<&Group>, u32)> {
        let of_groups = self.groups.iter().map(|group| (Some(group), &group.faults));
        let mut counts = Vec::new();
        for (group, tables) in [(None, &self.faults)].into_iter().chain(of_groups) {
            let named = tables.iter().flat_map(FaultTables::of_requests);
            counts.extend(named.map(|it| (it.fault, group, it.count.draw(stream))));
        }
        if self.has_random_request_faults {
            for fault in USUAL_FAULTS {
                // As with the other kinds, some runs lack each, so that none always hides another.
                if stream.below(2) == 0 {
                    counts.push((fault, None, Within::new(1, MAX_USUAL_COUNT).draw(stream)));
                }
            }
        }
        counts
    }

    /// The routes on which a table `[[triggered]]` counts requests.
    pub(super) fn routes_of(&self, spec: &TriggeredSpec) -> Vec<Route> {
        let Some(fault) = spec.fault.at_request() else { return Vec::new() };
        let nodes = self.node_plans();
        let services = self.services();
        let meant = all_ends(&services).filter(|ends| {
            let may_die = fault.victim(ends.route()).is_none_or(|victim| {
                nodes.get(victim.index()).is_some_and(|node| {
                    let is_named =
                        node.group.is_some() && [&spec.caller, &spec.callee].contains(&&node.group);
                    is_named || !node.is_spared(kind_of_death(fault))
                })
            });
            may_die
                && ends.caller.fits(spec.caller.as_ref())
                && ends.callee.fits(spec.callee.as_ref())
                && !ends.leave_out(fault.name())
        });
        meant.map(Ends::route).collect()
    }

    /// Each with the time for which the fault may last there. A group's own table applies only to
    /// the requests from it and to it, and an error answer only to the latter.
    pub(super) fn allowed_routes(
        &self,
        fault: RequestFault,
        listed_by: Option<&Group>,
    ) -> Vec<(Route, Within<Nanos>)> {
        let name = listed_by.and_then(|group| group.name.as_ref());
        all_ends(&self.services())
            .filter(|it| it.callee.fits(name) || it.caller.fits(name) && !fault.is_error_answer())
            .filter_map(|it| Some((it.route(), self.allowed_time(fault, it)?)))
            .collect()
    }

    /// For how long a fault may last between two services, or `None` if it is not allowed there.
    fn allowed_time(&self, fault: RequestFault, ends: Ends<'_>) -> Option<Within<Nanos>> {
        let Ends { caller, callee } = ends;
        let callee_group = callee.group?;
        if self.leaves_out(fault.name()) || ends.leave_out(fault.name()) {
            return None;
        }
        let of_caller = self.named_faults(caller, fault).filter(|_| !fault.is_error_answer());
        if let Some(named) = self.named_faults(callee, fault).or(of_caller) {
            return (named.count.most > 0).then(|| named.lasts.unwrap_or(self.usual_time(fault)));
        }
        let down = match fault {
            RequestFault::LostRequest | RequestFault::LostAnswer => {
                return self.may_reset(ends).then(|| self.usual_time(fault));
            }
            RequestFault::Unavailable | RequestFault::TooManyRequests => {
                let is_wanted = callee_group.error_answers.unwrap_or(self.error_answers);
                return is_wanted.then(|| self.usual_time(fault));
            }
            RequestFault::LateAnswer => return self.longest_silence(ends).map(delays_up_to),
            RequestFault::CallerCrashBefore | RequestFault::CallerCrashAfter => {
                &caller.tables.crash
            }
            RequestFault::CalleeCrashBefore | RequestFault::CalleeCrashAfter => {
                &callee.tables.crash
            }
            RequestFault::CalleePowerLoss => &callee.tables.power_loss,
        };
        down.as_ref().filter(|it| it.count.most > 0).map(|it| it.down)
    }

    fn usual_time(&self, fault: RequestFault) -> Within<Nanos> {
        let longest = self.time_unit * MAX_UNITS;
        match fault {
            RequestFault::LateAnswer => delays_up_to(longest),
            // The shortest outage refuses one request, and the longest outlasts most retries.
            _ => Within::new(Nanos::from_nanos(self.time_unit.as_nanos() / 100), longest),
        }
    }

    /// The tables that the user has written for a service, or else for the cluster.
    fn named_tables<'a>(&'a self, service: &Service<'a>) -> Option<&'a FaultTables> {
        service.group?.faults.as_ref().or(self.faults.as_ref())
    }

    fn named_faults(&self, service: &Service<'_>, fault: RequestFault) -> Option<RequestFaults> {
        self.named_tables(service)?.of_requests().into_iter().find(|it| it.fault == fault)
    }

    /// A reset of either service breaks the connection for both.
    fn may_reset(&self, ends: Ends<'_>) -> bool {
        let has_resets = [ends.caller, ends.callee].into_iter().any(|service| {
            match self.named_tables(service) {
                Some(own) => {
                    own.of_actions().iter().any(|it| it.kind == RESET && it.count.most > 0)
                }
                None => service.group.is_some() && self.has_default_faults(),
            }
        });
        has_resets && !self.leaves_out(RESET) && !ends.leave_out(RESET)
    }

    /// For how long a pause or a partition may keep an answer from its caller.
    fn longest_silence(&self, ends: Ends<'_>) -> Option<Nanos> {
        let pause = ends.callee.tables.pause.as_ref().map(|it| (it.count, it.lasts));
        let may_part = ends.caller.group.is_some() && !ends.leave_out("partition");
        let partition = self.nemesis().faults.partition.filter(|_| may_part);
        let both = pause.into_iter().chain(partition.map(|it| (it.count, it.lasts)));
        both.filter(|(count, _)| count.most > 0).map(|(_, lasts)| lasts.most).max()
    }

    fn services(&self) -> Vec<Service<'_>> {
        let mut services = Vec::new();
        let mut first = 0;
        for count in self.groups.iter().map(Group::count).chain([self.clients.count()]) {
            services.extend((count > 0).then(|| self.service_at(NodeId(first))));
            first += count;
        }
        services
    }

    fn service_at(&self, first: NodeId) -> Service<'_> {
        Service { first, group: self.group_of(first), tables: self.fault_tables_of(first) }
    }
}

impl Service<'_> {
    /// Any service fits if there is no name.
    fn fits(&self, name: Option<&String>) -> bool {
        name.is_none() || self.group.is_some_and(|group| group.name.as_ref() == name)
    }
}

impl Ends<'_> {
    fn route(self) -> Route {
        Route { caller: self.caller.first, callee: self.callee.first }
    }

    /// Whether either has this kind in its own `leave_out`.
    fn leave_out(self, kind: &str) -> bool {
        self.caller.group.into_iter().chain(self.callee.group).any(|it| it.leaves_out(kind))
    }
}

/// Clients are never callees, and a service calls itself only if it has several machines.
fn all_ends<'a>(services: &'a [Service<'a>]) -> impl Iterator<Item = Ends<'a>> {
    let pairs = services
        .iter()
        .flat_map(|caller| services.iter().map(move |callee| Ends { caller, callee }));
    pairs.filter(|Ends { caller, callee }| {
        callee.group.is_some_and(|group| caller.first != callee.first || group.count() > 1)
    })
}

fn kind_of_death(fault: RequestFault) -> &'static str {
    if fault == RequestFault::CalleePowerLoss { "power_loss" } else { "crash" }
}

/// A delay shows little unless it outlasts a timeout, so none is short.
fn delays_up_to(longest: Nanos) -> Within<Nanos> {
    Within::new(Nanos::from_nanos(longest.as_nanos() / 3), longest)
}

/// The order is by judgement.
fn rank_at_request(point: &RequestPoint, fault: RequestFault) -> u32 {
    let of_fault = match fault {
        // The work is done and the caller cannot know, or the user has asked for just this.
        RequestFault::LostAnswer | RequestFault::Unavailable => 0,
        RequestFault::CallerCrashAfter | RequestFault::TooManyRequests => 1,
        RequestFault::LateAnswer
        | RequestFault::CalleePowerLoss
        | RequestFault::CalleeCrashAfter => 2,
        // Nothing has happened yet, as after most faults at random times.
        RequestFault::LostRequest => 3,
        RequestFault::CallerCrashBefore | RequestFault::CalleeCrashBefore => 4,
    };
    // A read does no harm if it is repeated, but an error in place of its value may.
    let is_harmless = is_read(point) && !fault.is_error_answer();
    of_fault + if is_harmless { 2 } else { 0 }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use quorate_engine::Seed;

    use crate::Cluster;

    #[test]
    fn a_fault_that_a_group_lists_waits_only_for_its_requests() {
        for (kind, route_count) in [("lost_answer", 4), ("unavailable", 2)] {
            let text = format!(
                "error_answers = true\n[faults.reset]\n\
                 [group.a]\ncommand = 'x'\nfaults.{kind}.count = 1\n\
                 [group.b]\ncommand = 'x'\n[group.c]\ncommand = 'x'"
            );
            let plan = Cluster::from_text(Path::new("c.toml"), &text).unwrap().plan(Seed(1));
            let routes = &plan.triggers[0].request.as_ref().unwrap().routes;
            assert!(routes.iter().all(|it| it.caller.0 == 0 || it.callee.0 == 0), "{kind}");
            let between_nodes = routes.iter().filter(|it| it.caller.0 < 3);
            assert_eq!(between_nodes.count(), route_count, "{kind}");
        }
    }
}
