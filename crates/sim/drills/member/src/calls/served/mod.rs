//! Clients call real members, give calls up, and repeat them elsewhere with the same lease or token.
//!
//! Meanwhile members lag, lose their leader, have full queues or restart, and an operator changes the
//! users. A call may also stall between any two of its turns, so that others overtake it.

mod call;
mod checks;
mod lock_checks;
mod server;

use bytes::Bytes;
use quorate_auth::passwords::{self, Cost};
use quorate_auth::{Permission, PermissionKind, Request as Auth, vouched};
use quorate_drill_kit::verdict::{require, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_member::calls::Check::{
    DataCorruption, LinearizableRead, NonLearner, SerializableRead,
};
use quorate_member::{
    Alarm, AlarmKind, AlarmRequest, Config, MembersRequest, OpenStreams, Request,
};
use quorate_mvcc::{LeaseId, RangeRequest};
use quorate_oracle::etcd_model::ROOT;

use self::call::Invocation;
use self::lock_checks::NAME;
use self::server::Server;
use super::faults::slow_cluster;
use crate::call_task::Method;
use crate::harness::{
    Cluster, MILLISECOND, SECOND, USER, attributes_of, auth_setup, await_agreement, compact,
    describe, get, grant, id_of, put, revoke, sender,
};

const STEPS: u32 = 70;
/// Longer than an election, so that a call can wait for one.
const REQUEST_TIMEOUT: u64 = 3 * SECOND;
const PASSWORDS: [&str; 2] = ["old", "new"];
const MAX_OPEN_CALLS: usize = 8;

/// What most calls of a drill are about. Each is dense in its own coincidences.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Workload {
    Locks,
    Logins,
    Maintenance,
}

#[derive(Clone, Copy)]
enum Action {
    Call,
    GiveUp,
    Resume,
    Operate,
    Fault,
    Wait,
    Rest,
}

struct Clients {
    server: Server,
    workload: Workload,
    has_users: bool,
    /// Each new role gets the next number.
    roles: u32,
}

pub(super) fn run(drill: &mut Drill, workload: Workload) -> Checked {
    let has_users = workload == Workload::Logins || drill.one_in(2);
    let server = Server::new(found(drill)?);
    let mut clients = Clients { server, workload, has_users, roles: 0 };
    let checked = clients.take_steps(drill);
    drill.set_time(clients.server.cluster.now);
    clients.server.judge.marks.iter().for_each(|mark| drill.mark(mark));
    checked
}

/// One or three voters, or two and a learner.
fn found(drill: &mut Drill) -> Result<Cluster, Breach> {
    let voters = drill.pick(&[1, 2, 2, 3, 3, 3, 3]);
    let configure = |config: &mut Config| config.request_timeout_ns = REQUEST_TIMEOUT;
    let mut cluster = slow_cluster(voters, &configure);
    cluster.start_all();
    if voters == 2 {
        cluster.with_member(0, |member, _| member.set_strict_reconfiguration(false));
        let peer_urls = attributes_of(voters).peer_urls;
        let add = MembersRequest::Add { id: id_of(voters), peer_urls, is_learner: true };
        same("learner-added", cluster.call(0, Request::Members(add)).err(), None)?;
        let learner = cluster.add_node(&configure);
        cluster.restart(learner);
    }
    await_agreement(&mut cluster)?;
    cluster.note(drill, || format!("{voters} of {} members vote", cluster.nodes.len()));
    Ok(cluster)
}

fn lease(drill: &mut Drill) -> LeaseId {
    LeaseId::from_wire(drill.pick(&[10, 10, 11, 11, 12])).expect("it is not 0")
}

fn lock_permission(kind: PermissionKind) -> Permission {
    Permission { kind, key: "lock/".into(), range_end: "lock0".into() }
}

fn new_password(name: &str, password: &str) -> Request {
    let password = passwords::hash(password, b"any salt", Cost::MIN);
    Request::Auth(Auth::UserChangePassword { name: name.into(), password })
}

impl Clients {
    fn take_steps(&mut self, drill: &mut Drill) -> Checked {
        let leases = (10..=12).map(|id| grant(LeaseId::from_wire(id), 1 << 20));
        let users = auth_setup(vec![lock_permission(PermissionKind::ReadWrite)])
            .chain([ROOT, USER].map(|name| new_password(name, PASSWORDS[0])));
        for request in leases.chain(users.filter(|_| self.has_users)) {
            self.server.cluster.request_as(0, Some(vouched(ROOT, None)), request);
            self.server.settle()?;
        }
        // Without faults, calls meet each other more often.
        let faults = drill.pick(&[0, 2, 5]);
        while drill.next_step(STEPS) {
            let action = drill.weighted(&[
                (22, Action::Call),
                (3, Action::GiveUp),
                (4, Action::Resume),
                (if self.workload == Workload::Locks { 3 } else { 8 }, Action::Operate),
                (faults, Action::Fault),
                (1 + faults, Action::Wait),
                (2, Action::Rest),
            ]);
            self.act(action, drill)?;
            self.server.settle()?;
        }
        self.finish(drill)
    }

    fn act(&mut self, action: Action, drill: &mut Drill) -> Checked {
        let Server { cluster, calls, .. } = &self.server;
        match action {
            Action::Call if calls.len() < MAX_OPEN_CALLS => self.call(drill),
            Action::Call | Action::GiveUp => {
                if let Some(position) = drill.any(0..calls.len()) {
                    cluster.note(drill, || format!("call {} is given up", calls[position].id));
                    self.server.give_up(position);
                }
            }
            Action::Resume => {
                let stalled = (0..calls.len()).filter(|position| calls[*position].is_stalled());
                if let Some(position) = drill.any(stalled) {
                    cluster.note(drill, || format!("call {} goes on", calls[position].id));
                    self.server.resume(position);
                }
            }
            Action::Operate => self.operate(drill),
            Action::Fault => self.disturb(drill),
            Action::Wait => return self.wait(drill),
            Action::Rest => return self.rest(drill),
        }
        Ok(())
    }

    fn call(&mut self, drill: &mut Drill) {
        let cluster = &self.server.cluster;
        let invocation = Invocation {
            node: drill.below(cluster.nodes.len() as u64) as usize,
            method: self.draw_method(drill),
            credential: self.draw_credential(drill),
            needs_leader: drill.one_in(6),
            signs: drill.one_in(4),
        };
        let stalls_after = drill.one_in(3).then(|| drill.within(1..=4) as u32);
        let id = self.server.begin(invocation.clone(), stalls_after);
        self.server.cluster.note(drill, || {
            let Invocation { node, method, credential, needs_leader, .. } = invocation;
            let need = if needs_leader { ", and needs a leader" } else { "" };
            let stall = stalls_after.map(|turns| format!("; it stalls after {turns} turns"));
            let from = sender(credential.as_deref());
            format!("call {id} at n{node}{from}: {method:?}{need}{}", stall.unwrap_or_default())
        });
    }

    fn draw_method(&self, drill: &mut Drill) -> Method {
        let others = [Workload::Locks, Workload::Logins, Workload::Maintenance];
        let workload = if drill.one_in(8) { drill.pick(&others) } else { self.workload };
        match workload {
            Workload::Locks => self.draw_lock_method(drill),
            Workload::Logins if drill.one_in(2) => Method::LogIn {
                user: drill.pick(&[ROOT, USER, USER]).to_owned(),
                password: drill.pick(&PASSWORDS).to_owned(),
            },
            _ => {
                let range = RangeRequest { key: "lock/a".into(), ..RangeRequest::default() };
                let local = Request::Range(RangeRequest { serializable: true, ..range });
                let single = drill.pick(&[put("key", "value"), get("lock/a"), local]);
                let checks = [DataCorruption, SerializableRead, LinearizableRead, NonLearner];
                let check = Some(drill.pick(&checks)).filter(|_| !drill.one_in(3));
                let lease = LeaseId::from_wire(drill.pick(&[0, 10, 13]));
                drill.weighted(&[
                    (3, Method::Status),
                    (2, Method::Members),
                    (4, Method::Backup),
                    (2, Method::Defragment),
                    (4, Method::Single(single)),
                    (4, Method::Health(check)),
                    (2, Method::TimeToLive(lease)),
                    (1, Method::RevokeNoLease),
                    (1, Method::ChangeNoAlarm),
                ])
            }
        }
    }

    fn draw_lock_method(&self, drill: &mut Drill) -> Method {
        let value = Bytes::from(drill.pick(&["", "a", "b"]));
        let granted = &self.server.judge.locks.granted;
        let place = if drill.one_in(6) { drill.any(granted) } else { granted.last() }.cloned();
        // A holder often asks again, as a client does that has missed an answer.
        let own = place.as_ref().map(|place| place.lease).filter(|_| drill.one_in(3));
        let lease = Some(own.unwrap_or_else(|| lease(drill))).filter(|_| !drill.one_in(24));
        match (drill.below(20), place) {
            (0, _) => Method::Leader(NAME),
            (1, _) => Method::Observe(NAME),
            (2..=4, Some(place)) => Method::Proclaim(place, value),
            (5..=9, Some(place)) => Method::Unlock(place.key),
            (10 | 11, Some(place)) => Method::Resign(place),
            _ => Method::Acquire { name: NAME, lease, value },
        }
    }

    fn draw_credential(&self, drill: &mut Drill) -> Option<String> {
        let judge = &self.server.judge;
        let root = Some(vouched(ROOT, None));
        match drill.below(if self.workload == Workload::Locks { 40 } else { 12 }) {
            _ if !self.has_users => None,
            0 => None,
            1 => {
                Some(format!("forged.{}", judge.model().last_index().0 + drill.pick(&[0, 1 << 20])))
            }
            2 | 3 => drill.any(&judge.tokens).cloned().or(root),
            4..=8 => judge.tokens.last().cloned().or(root),
            _ => Some(vouched(drill.pick(&[ROOT, USER]), None)),
        }
    }

    /// An operator's request goes past the admission, to the leader if there is one.
    fn operate(&mut self, drill: &mut Drill) {
        let present = self.server.judge.model().present();
        let changes_users =
            self.has_users && drill.one_in(if self.workload == Workload::Logins { 1 } else { 2 });
        let requests = match drill.below(6) {
            0 | 1 if changes_users => {
                vec![new_password(drill.pick(&[ROOT, USER, USER]), drill.pick(&PASSWORDS))]
            }
            2 if changes_users => {
                let toggle = if present.auth.enabled { Auth::Disable } else { Auth::Enable };
                vec![Request::Auth(if drill.one_in(2) { toggle } else { Auth::Enable })]
            }
            3 if changes_users => {
                use PermissionKind::{Read, ReadWrite, Write};
                let permission = Some(lock_permission(drill.pick(&[Read, Write, ReadWrite])));
                vec![Request::Auth(Auth::RoleGrantPermission { name: USER.into(), permission })]
            }
            _ if changes_users => {
                self.roles += 1;
                vec![Request::Auth(Auth::RoleAdd { name: format!("role{}", self.roles) })]
            }
            0 | 1 => {
                let id = lease(drill);
                vec![revoke(id), grant(Some(id), 1 << 20)]
            }
            2 | 3 => vec![put("key", "value"), compact(present.revision.next())],
            4 if self.workload == Workload::Maintenance => {
                let kind = drill.pick(&[AlarmKind::NoSpace, AlarmKind::Corrupt]);
                let raise = AlarmRequest::Activate(Alarm { member: id_of(0), kind });
                vec![Request::Alarm(
                    present.alarms.first().copied().map_or(raise, AlarmRequest::Disarm),
                )]
            }
            _ => vec![put("key", "value")],
        };
        let cluster = &mut self.server.cluster;
        for request in requests {
            cluster.note(drill, || format!("the operator sends {}", describe(&request)));
            cluster.request_as(cluster.leader().unwrap_or(0), Some(vouched(ROOT, None)), request);
        }
    }

    fn disturb(&mut self, drill: &mut Drill) {
        let server = &mut self.server;
        let node = drill.below(server.cluster.nodes.len() as u64) as usize;
        match drill.below(8) {
            0 | 1 => {
                server.cluster.note(drill, || format!("n{node} restarts"));
                server.restart(node);
            }
            2 => {
                let duration = drill.pick(&[50 * MILLISECOND, SECOND, 2 * REQUEST_TIMEOUT]);
                server
                    .cluster
                    .note(drill, || format!("n{node} is full for {} ms", duration / MILLISECOND));
                server.full_until[node] = server.cluster.now + duration;
            }
            3 => server.faults.end_all(&mut server.cluster, drill),
            _ => server.faults.begin(node, &mut server.cluster, drill),
        }
    }

    fn wait(&mut self, drill: &mut Drill) -> Checked {
        let timeouts = if drill.one_in(12) { 6 } else { 1 };
        let duration = drill.pick(&[SECOND / 5, 2 * SECOND, timeouts * REQUEST_TIMEOUT]);
        self.server.cluster.note(drill, || format!("{} ms pass", duration / MILLISECOND));
        self.server.advance(duration)?;
        let Server { cluster, faults, .. } = &self.server;
        let is_long = duration >= REQUEST_TIMEOUT && cluster.nodes.len() > 1;
        (0..cluster.nodes.len()).try_for_each(|node| {
            let member = cluster.member(node);
            let is_stalled = member.is_disk_stalled() && cluster.leader() != Some(node);
            let is_useless = is_long && faults.isolates(node) || is_stalled;
            require(!is_useless || !member.readiness().has_leader, "keeps-its-clients", || {
                format!("n{node} cannot serve its clients, and does not send them away")
            })
        })
    }

    /// Ends all faults and stalls. Each call then ends, or waits for another client.
    fn rest(&mut self, drill: &mut Drill) -> Checked {
        let server = &mut self.server;
        server.cluster.note(drill, || "the cluster comes to rest".to_owned());
        server.faults.end_all(&mut server.cluster, drill);
        server.full_until.fill(0);
        (0..server.calls.len()).for_each(|position| server.resume(position));
        server.settle()?;
        // A request that was lost takes its timeout.
        let deadline = server.cluster.now + 3 * REQUEST_TIMEOUT;
        loop {
            let checked = server.check_at_rest();
            if checked.is_ok() || server.cluster.now >= deadline {
                return checked;
            }
            server.advance(SECOND / 4)?;
        }
    }

    fn finish(&mut self, drill: &mut Drill) -> Checked {
        self.rest(drill)?;
        (0..self.server.calls.len()).rev().for_each(|position| self.server.give_up(position));
        self.rest(drill)?;
        // The requests of calls that were dropped may still wait for their timeouts.
        self.server.advance(REQUEST_TIMEOUT + SECOND)?;
        let cluster = &self.server.cluster;
        (0..cluster.nodes.len()).try_for_each(|node| {
            let all = cluster.member(node).leftovers(OpenStreams { watches: 0, renewals: 0 });
            same("leftover", all.into_iter().find(|(_, count)| *count > 0), None)
        })
    }
}
