//! FullOnlyWithData: a member whose replicated state fits into the quota is not full, so it
//! neither refuses writes nor raises NOSPACE.
//!
//! AsDocumented accepts `NoSpace` from any member that calls itself full. Here the size comes from
//! reading the history. A member is not judged while its index still has changes that no read sees:
//! before it has swept a compaction, and during a long write.

use prost::Message as _;
use quorate_member::Member;
use quorate_mvcc::Revision;

use super::frees_space::history_bytes;
use crate::invariants::{Checked, Context, Invariant, MemberStep, ensure};

pub(crate) const NAME: &str = "FullOnlyWithData";
pub(crate) const STATEMENT: &str =
    "a member whose replicated state fits into the quota does not count as full";

/// What a change takes in etcd's database besides its key and value, at the least.
const ETCD_CHANGE_BYTES: usize = 41;
/// What a lease takes there, at the least.
const ETCD_LEASE_BYTES: usize = 28;
/// What a member takes there besides its name and addresses: its id, and the JSON around them.
const ETCD_MEMBER_BYTES: usize = 48;

#[derive(Debug)]
pub(crate) struct FullOnlyWithData {
    /// Each member's revision and compaction when it was last found full with reason.
    judged: Vec<Option<(Revision, Revision)>>,
}

impl FullOnlyWithData {
    pub(crate) fn new(members: usize) -> FullOnlyWithData {
        FullOnlyWithData { judged: vec![None; members] }
    }
}

impl Invariant for FullOnlyWithData {
    #[inline]
    fn inspect(&mut self, step: &MemberStep<'_>, run: &Context<'_>) -> Checked {
        let Some(quota) = run.schedule.cluster.quota else { return Ok(()) };
        let member = &step.node.member;
        let store = member.store();
        if !member.is_full() || !store.has_swept() || store.is_in_long_write() {
            return Ok(());
        }
        let history = Some((store.revision(), store.compact_revision()));
        if std::mem::replace(&mut self.judged[run.member()], history) == history {
            return Ok(());
        }
        let size = |key: usize, value: usize| key + value + ETCD_CHANGE_BYTES;
        let Some(bytes) = history_bytes(member, step.disk, size) else { return Ok(()) };
        let bytes = bytes + bytes_beside_history(member);
        let node = &step.change.member;
        ensure(bytes > quota, NAME, "full-below-quota", &[node], || {
            format!("n{node} counts as full with {bytes} bytes of state, at a quota of {quota}")
        })
    }
}

fn bytes_beside_history(member: &Member) -> u64 {
    let state = member.cluster_state();
    let attributes = state.members().map(|known| &known.attributes);
    let texts =
        attributes.flat_map(|it| it.peer_urls.iter().chain(&it.client_urls).chain([&it.name]));
    let members =
        texts.map(String::len).sum::<usize>() + state.members().count() * ETCD_MEMBER_BYTES;
    let leases = member.store().leases().len() * ETCD_LEASE_BYTES;
    (members + leases + state.auth().encode().encoded_len()) as u64
}
