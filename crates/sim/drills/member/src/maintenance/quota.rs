//! A full member refuses exactly the writes that need space. It raises its alarm soon after it
//! meets such a write, repeats that until the alarm is active, and raises it at no other time.

use std::collections::BTreeSet;

use prost::Message as _;
use quorate_auth::Request::RoleAdd;
use quorate_drill_kit::Checked;
use quorate_drill_kit::Drill;
use quorate_drill_kit::verdict::{require, same};
use quorate_member::{Alarm, AlarmKind, AlarmRequest, Error, LeaseRequest, PeerMessage, Request};
use quorate_mvcc::{DeleteRangeRequest, PutRequest, RequestOp, TxnRequest};
use quorate_oracle::etcd_model::{Kind, needs_space};
use quorate_proto::etcdserverpb::InternalRaftRequest;

use crate::harness::{
    Cluster, Delivery, MILLISECOND, await_agreement, check_outputs, compact, grant, id_of, put,
    sent_messages,
};

const STEPS: u32 = 30;
const RETRY: u64 = 200 * MILLISECOND;
/// Any pace near that of other retries neither floods the leader nor leaves it in the dark.
const MAX_DELAY: u64 = 5 * RETRY;

struct Quotas {
    cluster: Cluster,
    /// The members whose alarm has to be active.
    alarmed: BTreeSet<usize>,
}

pub(super) fn run(drill: &mut Drill) -> Checked {
    let snapshot_every = drill.pick(&[5, 1_000]);
    let mut cluster = Cluster::stopped(drill.pick(&[1, 2, 3]), &|config| {
        config.read_retry_ns = RETRY;
        config.snapshot_every = snapshot_every;
    });
    for node in &mut cluster.nodes {
        node.config.quota_bytes = Some(drill.within(50..=400)).filter(|_| !drill.one_in(6));
        drill.note(|| format!("a member has the quota {:?}", node.config.quota_bytes));
    }
    cluster.start_all();
    let mut quotas = Quotas { cluster, alarmed: BTreeSet::new() };
    while drill.next_step(STEPS) {
        drill.set_time(quotas.cluster.now);
        let node = drill.pick(&quotas.cluster.running());
        match drill.within(0..=11) {
            0 => quotas.free_space(drill)?,
            1 => quotas.restart(node, drill)?,
            2..=4 => quotas.disarm(drill)?,
            _ => quotas.write(node, drill)?,
        }
        quotas.cluster.advance(quotas.cluster.intervals.upkeep);
        quotas.check_alarms()?;
    }
    Ok(())
}

impl Quotas {
    fn write(&mut self, node: usize, drill: &mut Drill) -> Checked {
        let request = draw_write(drill);
        drill.note(|| format!("n{node} gets a request: {:?}", Kind::of(&request)));
        let needs_space = needs_space(&request);
        let was_full = self.is_full(node);
        let is_refused = needs_space && (was_full || !self.alarmed.is_empty());
        let loses_alarms = drill.one_in(3);
        self.cluster.network = Box::new(move |message| match loses_alarms && is_alarm(message) {
            true => Delivery::Drop,
            false => Delivery::Deliver,
        });
        let least = self.cluster.member(node).taken_bytes() + bytes_added_by(&request);
        let refusal = self.cluster.call(node, request).err();
        same("refusal", refusal, is_refused.then_some(Error::NoSpace))?;
        let taken = self.cluster.member(node).taken_bytes();
        require(is_refused || taken >= least, "state-not-counted", || {
            format!("n{node} counts {taken} bytes against its quota, and holds at least {least}")
        })?;
        // The others meet the write only if it becomes an entry.
        let mut due = if was_full { vec![node] } else { self.cluster.running() };
        due.retain(|node| needs_space && self.is_full(*node) && !self.alarmed.contains(node));
        let leader = self.cluster.leader();
        let (lost, raised): (Vec<_>, Vec<_>) =
            due.into_iter().partition(|node| loses_alarms && Some(*node) != leader);
        let written_at = self.cluster.now;
        self.cluster.advance(if raised.is_empty() { 0 } else { MAX_DELAY });
        self.alarmed.extend(raised);
        if !lost.is_empty() {
            self.repeat_alarms(lost, written_at, drill)?;
        }
        self.cluster.network = Box::new(|_| Delivery::Deliver);
        self.check_alarms()
    }

    /// Loses the alarms of these followers for a while.
    fn repeat_alarms(&mut self, mut lost: Vec<usize>, begun: u64, drill: &mut Drill) -> Checked {
        drill.note(|| format!("the alarms of {lost:?} are lost for a while"));
        drill.mark("maintenance-drill:alarm-lost");
        self.cluster.advance(3 * MAX_DELAY);
        for node in &lost {
            let sent = sent_messages(&self.cluster);
            let alarms = sent.filter(|(_, it)| it.from() == id_of(*node) && is_alarm(it));
            let times = Vec::from_iter(alarms.map(|(at, _)| at - begun));
            let is_paced =
                times.windows(2).all(|it| (RETRY / 4..=MAX_DELAY).contains(&(it[1] - it[0])));
            require(times.len() > 2 && times[0] <= MAX_DELAY && is_paced, "alarm-pace", || {
                format!(
                    "n{node} proposes its alarm after {times:?} ns, and retries each {RETRY} ns"
                )
            })?;
        }
        if drill.one_in(3) {
            self.free_space(drill)?;
            lost.retain(|node| self.is_full(*node));
        }
        self.cluster.network = Box::new(|_| Delivery::Deliver);
        self.cluster.advance(MAX_DELAY);
        self.alarmed.extend(lost);
        Ok(())
    }

    fn disarm(&mut self, drill: &mut Drill) -> Checked {
        let spared = drill.any(self.alarmed.clone()).filter(|_| drill.one_in(3));
        drill.note(|| format!("a client disarms the alarms, except that of {spared:?}"));
        for node in std::mem::replace(&mut self.alarmed, BTreeSet::from_iter(spared)) {
            if Some(node) != spared {
                let request = Request::Alarm(AlarmRequest::Disarm(alarm_of(node)));
                same("refusal", self.cluster.call(node, request).err(), None)?;
            }
        }
        Ok(())
    }

    fn free_space(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "a client deletes the key, and compacts".to_owned());
        let deleted = self.cluster.call(0, Request::DeleteRange(delete()));
        same("refusal", deleted.err(), None)?;
        let store = self.cluster.member(0).store();
        if store.compact_revision() < store.revision() {
            let request = compact(store.revision());
            same("refusal", self.cluster.call(0, request).err(), None)?;
        }
        self.cluster.advance(2 * self.cluster.intervals.upkeep);
        Ok(())
    }

    fn restart(&mut self, node: usize, drill: &mut Drill) -> Checked {
        let quota = drill.around(self.cluster.member(node).taken_bytes());
        drill.note(|| format!("n{node} restarts with the quota {quota}"));
        self.cluster.nodes[node].config.quota_bytes = Some(quota);
        self.cluster.restart(node);
        // The member carries out the compactions in its log again.
        self.cluster.advance(2 * self.cluster.intervals.upkeep);
        await_agreement(&mut self.cluster)
    }

    fn is_full(&self, node: usize) -> bool {
        let quota = self.cluster.nodes[node].config.quota_bytes;
        self.cluster.member(node).taken_bytes() > quota.unwrap_or(u64::MAX)
    }

    fn check_alarms(&mut self) -> Checked {
        let expected = Vec::from_iter(self.alarmed.iter().copied().map(alarm_of));
        for node in self.cluster.running() {
            let member = self.cluster.member(node);
            let active = Vec::from_iter(member.cluster_state().alarms().list(None));
            same("alarms-of-space", &active, &expected)?;
        }
        check_outputs(&mut self.cluster)
    }
}

fn draw_write(drill: &mut Drill) -> Request {
    match drill.within(0..=8) {
        0 => Request::DeleteRange(delete()),
        1 => grant(None, 1_000),
        2 | 3 => Request::Txn(draw_txn(drill)),
        4 => Request::Auth(RoleAdd { name: drill.next_u64().to_string() }),
        _ => put("k", vec![b'v'; drill.within(0..=120) as usize]),
    }
}

/// What a write has to add to the replicated state, however that is stored.
fn bytes_added_by(request: &Request) -> u64 {
    let bytes = match request {
        Request::Put(put) => put.value.len(),
        Request::Lease(LeaseRequest::Grant { .. }) => size_of::<i64>(),
        Request::Auth(RoleAdd { name }) => name.len(),
        _ => 0,
    };
    bytes as u64
}

/// A transaction with one write, in either branch and at any depth.
fn draw_txn(drill: &mut Drill) -> TxnRequest {
    let operation = match drill.within(0..=2) {
        0 => RequestOp::Txn(draw_txn(drill)),
        1 => RequestOp::DeleteRange(delete()),
        _ => RequestOp::Put(PutRequest { key: "k".into(), ..PutRequest::default() }),
    };
    let mut txn = TxnRequest::default();
    let branch = if drill.one_in(2) { &mut txn.success } else { &mut txn.failure };
    branch.push(operation);
    txn
}

fn delete() -> DeleteRangeRequest {
    DeleteRangeRequest { key: "k".into(), ..DeleteRangeRequest::default() }
}

fn alarm_of(node: usize) -> Alarm {
    Alarm { member: id_of(node), kind: AlarmKind::NoSpace }
}

fn is_alarm(message: &PeerMessage) -> bool {
    let PeerMessage::Propose { payload, .. } = message else { return false };
    InternalRaftRequest::decode(payload.clone()).is_ok_and(|request| request.alarm.is_some())
}
