//! The requests of a recording that are not in its history. Before the run they check access to the
//! cluster. After it they detect compactions, and remove the clients' keys and leases.

use std::collections::BTreeSet;
use std::sync::Arc;

use prost::Message as _;
use quorate_history::{
    Compare, CompareTarget, DeleteRange, EtcdOp, Event, EventKind, LeaseId, Op, Put, Range,
    Relation, Revision, Step, Txn, Version,
};
use quorate_proto::etcdserverpb::{ResponseHeader, TxnResponse};

use crate::connections::{Cluster, Connections};
use crate::error::Error;
use crate::error_classification::{Failure, FailureKind};
use crate::protobuf_conversion;
use crate::workload_keys::Keys;

/// How often to try a request at each member before giving up.
const ATTEMPTS_PER_MEMBER: usize = 2;

/// Probes each endpoint, and returns the store's revision. Reports silent endpoints to `status`.
pub(crate) async fn check_access(
    cluster: &Arc<Cluster>,
    keys: &Keys,
    status: &dyn Fn(&str),
) -> Result<u64, Error> {
    // The probe needs a quorum and the permission to read and write all keys, and changes nothing.
    let (key, range_end) = keys.all();
    let target = CompareTarget::Version(Version(0));
    let probe = EtcdOp::Txn(Txn {
        compare: vec![Compare { key, range_end, op: Relation::Less, target }],
        then: vec![EtcdOp::Put(Put { key: keys.key(0), ..Put::default() })],
        or_else: vec![delete_all(keys)],
    });
    let mut connections = Connections::new(cluster);
    let (mut first, mut silent) = (None::<(String, ResponseHeader)>, Vec::new());
    for (member, endpoint) in cluster.access.endpoints.iter().enumerate() {
        let endpoint = endpoint.to_string();
        let header = match connections.call(member, protobuf_conversion::call(&probe, false)).await
        {
            Ok(answer) => {
                TxnResponse::decode(answer).unwrap_or_default().header.unwrap_or_default()
            }
            Err(Failure { kind: FailureKind::Denied, message }) => {
                return Err(Error::Denied { endpoint, message });
            }
            Err(failure) => {
                silent.push(format!("{endpoint}: {}", failure.message));
                continue;
            }
        };
        let (one, known) = first.get_or_insert_with(|| (endpoint.clone(), header));
        if known.cluster_id != header.cluster_id {
            return Err(Error::TwoClusters { one: one.clone(), other: endpoint });
        }
    }
    let Some((_, header)) = first else { return Err(Error::Unreachable(silent)) };
    silent.iter().for_each(|silent| status(silent));
    Ok(header.revision.max(1) as u64)
}

/// Whether the store certainly can still read this revision.
pub(crate) async fn is_readable(cluster: &Arc<Cluster>, keys: &Keys, revision: u64) -> bool {
    let read = EtcdOp::Range(Range { at: Some(Revision(revision)), ..keys.list() });
    AnyMember::new(cluster).request(&read).await.is_ok()
}

/// Deletes the keys, and revokes every lease whose grant was invoked.
pub(crate) async fn clean_up(
    cluster: &Arc<Cluster>,
    keys: &Keys,
    events: &[Event],
) -> Result<(), Failure> {
    let mut any_member = AnyMember::new(cluster);
    any_member.request(&delete_all(keys)).await?;
    for id in leases(events) {
        match any_member.request(&EtcdOp::LeaseRevoke { id }).await {
            Err(failure) if failure.kind != FailureKind::Refused => return Err(failure),
            _ => {}
        }
    }
    Ok(())
}

fn leases(events: &[Event]) -> BTreeSet<LeaseId> {
    let granted = |event: &Event| match event.kind {
        EventKind::Operation {
            step: Step::Invoke(Op::Etcd(EtcdOp::LeaseGrant { id, .. })),
            ..
        } => Some(id),
        _ => None,
    };
    events.iter().filter_map(granted).collect()
}

fn delete_all(keys: &Keys) -> EtcdOp {
    let (key, range_end) = keys.all();
    EtcdOp::DeleteRange(DeleteRange { key, range_end, prev_kv: false })
}

/// Repeats a request at one member after the other, until the store answers or refuses it.
struct AnyMember {
    connections: Connections,
    members: usize,
    member: usize,
}

impl AnyMember {
    fn new(cluster: &Arc<Cluster>) -> Self {
        Self { connections: Connections::new(cluster), members: cluster.members(), member: 0 }
    }

    async fn request(&mut self, op: &EtcdOp) -> Result<(), Failure> {
        let mut attempts = ATTEMPTS_PER_MEMBER * self.members;
        loop {
            attempts -= 1;
            match self.connections.call(self.member, protobuf_conversion::call(op, false)).await {
                Err(failure) if failure.kind != FailureKind::Refused && attempts > 0 => {
                    self.member = (self.member + 1) % self.members;
                }
                outcome => return outcome.map(drop),
            }
        }
    }
}
