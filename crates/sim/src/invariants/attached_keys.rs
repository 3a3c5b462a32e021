//! AttachedKeys: a lease knows exactly the keys that say that they are attached to it.
//!
//! A member keeps both sides: each key names its lease, and each lease lists its keys, which are deleted when it
//! ends. Clients see only the first, until then. So the sides are compared at the end of a run, and whenever a
//! member has met damage: it may have broken off a change half way, and a later write would cover that up.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_mvcc::{LeaseId, RangeRequest, Store};
use quorate_vfs::MemDisk;

use super::{Checked, Context, Event, Invariant, MemberStep, Violation, every_key};
use crate::engine::NodeId;

pub(super) const NAME: &str = "AttachedKeys";
pub(super) const STATEMENT: &str = "a lease has exactly the keys that are attached to it";

type Attached = BTreeSet<(LeaseId, Bytes)>;

/// How much damage each member had found in its store after its last step.
#[derive(Debug)]
pub(super) struct AttachedKeys(Vec<u64>);

impl Invariant for AttachedKeys {
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let (store, found) = (step.node.member.store(), step.node.member.health().found);
        let known = &mut self.0[run.member()];
        let is_due = !store.is_in_long_write() && std::mem::replace(known, found) < found;
        if is_due { check(run.step.node, store, step.disk) } else { Ok(()) }
    }

    fn on(&mut self, event: Event<'_>, run: &Context<'_>) -> Checked {
        let Event::End = event else { return Ok(()) };
        run.cluster.members().try_for_each(|(node, member, disk)| check(node, member.store(), disk))
    }
}

impl AttachedKeys {
    pub(super) fn new(members: usize) -> AttachedKeys {
        AttachedKeys(vec![0; members])
    }
}

fn check(node: NodeId, store: &Store, disk: &MemDisk) -> Checked {
    // A long write detaches keys before reads see them go. No client is told a lease's keys meanwhile.
    if store.is_in_long_write() {
        return Ok(());
    }
    let everything = RangeRequest { keys_only: true, ..every_key() };
    // Other invariants judge whether a member repairs a store that it cannot read.
    let Ok(found) = store.reader(disk).range(&everything) else { return Ok(()) };
    let by_keys: Attached =
        found.kvs.into_iter().filter_map(|kv| Some((kv.lease?, kv.key))).collect();
    let keys_of = |(id, _)| store.leases().keys(id).map(move |key| (id, key));
    let by_leases = store.leases().after(None).flat_map(keys_of);
    let by_leases = by_leases.map(|(id, key)| (id, Bytes::copy_from_slice(key))).collect();
    compare(node, &by_keys, &by_leases)
}

fn compare(node: NodeId, by_keys: &Attached, by_leases: &Attached) -> Checked {
    let Some(odd) = by_keys.symmetric_difference(by_leases).next() else { return Ok(()) };
    let (says, denies) = if by_keys.contains(odd) { ("key", "lease") } else { ("lease", "key") };
    let (id, key) = (LeaseId::to_wire(Some(odd.0)), odd.1.escape_ascii());
    let message = format!(
        "at {node}, key '{key}' is attached to lease {id} by what the {says} says, and not by the {denies}"
    );
    Err(Violation { invariant: NAME, message })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_and_its_lease_have_to_agree() {
        let attached = |pairs: &[(i64, &'static str)]| -> Attached {
            let pair = |(id, key): &(i64, &'static str)| {
                (LeaseId::from_wire(*id).expect("it is not 0"), Bytes::from(*key))
            };
            pairs.iter().map(pair).collect()
        };
        let both = attached(&[(1, "a"), (2, "b")]);
        assert!(compare(NodeId(0), &both, &both).is_ok());
        for (by_keys, by_leases, says) in [
            (&both, &attached(&[(1, "a")]), "lease 2 by what the key says"),
            (&attached(&[(2, "b")]), &both, "lease 1 by what the lease says"),
            (&attached(&[(1, "b")]), &attached(&[(2, "b")]), "lease 1 by what the key says"),
        ] {
            let violation = compare(NodeId(0), by_keys, by_leases).expect_err("they differ");
            assert!(violation.message.contains(says), "{}", violation.message);
        }
    }
}
